//! A backup and a restore of PostgreSQL are killed at points that spread over their whole run.

use std::time::Duration;

use tokio::time::{Instant, sleep};

use crate::postgres::backups::{Site, old_database};
use crate::support::wait::until_async;

const KILLS: u32 = 24;

/// Returns what the command has printed until it was killed.
async fn kill_after(site: &Site, arguments: &str, delay: Duration) -> String {
    let mut process = site.command(arguments).spawn().unwrap();
    sleep(delay).await;
    process.kill().unwrap();
    String::from_utf8(process.wait_with_output().unwrap().stdout).unwrap()
}

/// The delays of the kills. The last ones are after the end of an undisturbed run.
fn delays(site: &Site, arguments: &str) -> impl Iterator<Item = Duration> + use<> {
    let begun = Instant::now();
    site.run(arguments).unwrap();
    let took = begun.elapsed();
    (1..=KILLS).map(move |number| took * number / (KILLS - 4))
}

#[tokio::test]
async fn killed_backup_leaves_only_whole_backups() {
    let site = Site::start().await;
    let command = "db backup backups --keep 2";
    for delay in delays(&site, command) {
        kill_after(&site, command, delay).await;
        let names = site.path("backups").read_dir().unwrap().map(|entry| entry.unwrap().file_name());
        let names = Vec::from_iter(
            names.filter_map(|name| name.into_string().ok()).filter(|name| !name.starts_with('.')),
        );
        assert!(!names.is_empty());
        for name in names {
            assert!(site.run(&format!("db drill backups/{name}")).unwrap().contains("1 zone with"));
        }
    }
}

#[tokio::test]
async fn killed_restore_has_happened_whole_or_not_at_all() {
    let site = Site::start().await;
    site.run("db backup backup.db").unwrap();
    let schema = site.schema().await;
    let command = "db restore backup.db";
    for (number, delay) in delays(&site, command).enumerate() {
        let before = format!("before{number}");
        site.add(&before);
        let printed = kill_after(&site, command, delay).await;
        assert!(site.is_served("www").await, "DNS has stopped");
        // This waits for the end of the killed restore's transaction.
        site.add(&format!("after{number}"));
        if !site.names().contains(&before) {
            until_async("the backup's answers", async || !site.is_served(&before).await).await;
            site.run(&format!("db restore {}", old_database(&printed))).unwrap();
            assert!(site.names().contains(&before));
        }
        until_async("the answer from before", async || site.is_served(&before).await).await;
    }
    site.run(command).unwrap();
    assert_eq!(site.schema().await, schema);
    assert_eq!(site.names(), ["www"]);
}

//! The first of two servers loses its database, or goes back, while a robot writes.

use std::collections::BTreeSet;
use std::net::TcpStream;
use std::path::Path;
use std::process::Command;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use hickory_proto::rr::RecordType;

use super::{Host, ask};
use crate::support::part::program;
use crate::support::server::Server;
use crate::support::wait::{LIMIT, until, until_async};

/// What both servers answer after [`Site::work_for_a_day`]. An empty text stands for no records.
const NEWER: [(&str, RecordType, &str); 6] = [
    ("www.example.org.", RecordType::A, "192.0.2.2"),
    ("vpn.example.org.", RecordType::A, "192.0.2.3"),
    ("old.example.org.", RecordType::A, ""),
    ("www.example.net.", RecordType::A, "192.0.2.4"),
    ("www.shop.example.net.", RecordType::A, "192.0.2.5"),
    ("www.rolled.example.", RecordType::A, "192.0.2.6"),
];
const SIGNED: [&str; 4] = ["example.org.", "example.net.", "shop.example.net.", "rolled.example."];

struct Site {
    first: Host,
    second: Host,
    ns1: Server,
    ns2: Server,
    /// The DNSKEY sets of [`SIGNED`].
    keys: Vec<BTreeSet<String>>,
    /// The robot's changes that both servers have confirmed.
    robot_changes: usize,
}

fn copy(from: &Path, to: &Path) {
    assert!(Command::new("cp").arg("-a").arg(from).arg(to).status().unwrap().success());
}

/// Runs a command whose exit code may be any, and returns that with its output.
fn attempt(host: &Host, arguments: &str) -> (bool, String) {
    let mut command = Command::new(program());
    command.args(arguments.split(' ')).current_dir(&host.folder).env("ORDAIN_CONFIG", "etc/ordain.toml");
    let output = command.env("ORDAIN_URL", format!("http://{}", host.api)).output().unwrap();
    (output.status.success(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
}

pub(super) fn status(host: &Host) -> String {
    attempt(host, "status").1
}

fn number(host: &Host, query: &str) -> i64 {
    let database = rusqlite::Connection::open(host.path("data/ordain.db")).unwrap();
    database.query_row(query, [], |row| row.get(0)).unwrap()
}

async fn keys(server: &Server) -> Vec<BTreeSet<String>> {
    let mut keys = Vec::new();
    for zone in SIGNED {
        keys.push(BTreeSet::from_iter(ask(server, zone, RecordType::DNSKEY).await));
    }
    keys
}

async fn older_answer(server: &Server) -> Option<String> {
    for (name, kind, wanted) in NEWER {
        let answer = ask(server, name, kind).await;
        if answer.concat() != wanted {
            return Some(format!("{name}: {answer:?}"));
        }
    }
    None
}

impl Site {
    /// Sets up both servers, and leaves the backup `archive.db` and the machine's snapshot `snapshot`.
    async fn after_a_day() -> Self {
        let first = Host::new();
        let second = Host::new();
        first.init(0, "--ns ns1.example.org=127.0.0.1");
        second.init(0, &format!("--ns ns2.example.org=127.0.0.1 --secondary-of {}", first.dns));
        let mut ns1 = first.start();
        let ns2 = second.start();
        first.run(0, "pool add-server", &second.read("etc/join-code"));
        ns1.terminate();
        ns1.set("ORDAIN__DNSSEC__MARGIN", String::from("0s"));
        ns1.set("ORDAIN__ALIAS__RESOLVERS", first.dns.to_string());
        ns1.start_again();
        for command in [
            "zone create example.org",
            "zone create robot.example",
            "zone create gone.example",
            "zone create quiet.example",
            "zone create rolled.example --ttl 1",
            "zone dnssec enable rolled.example",
            "record set example.org old A 192.0.2.9",
            "record set example.org www A 192.0.2.1 --wait",
        ] {
            first.as_admin(command);
        }
        for (name, options) in [("leaver", "--project admin --roles admin"), ("team", "--project team")] {
            let token = attempt(&first, &format!("token create {name} {options}")).1;
            std::fs::write(first.path(&format!("{name}.token")), token.lines().next().unwrap()).unwrap();
        }
        until("the first signatures", || {
            number(&first, "SELECT COUNT(*) FROM zones WHERE status <> 'ACTIVE'") == 0
        });
        until("the DS record", || first.as_admin("zone dnssec show rolled.example").contains(" DS "));
        first.run(0, "db backup archive.db --archive", "");
        ns1.terminate();
        copy(&first.path("data"), &first.path("snapshot"));
        ns1.start_again();
        let mut site = Self { first, second, ns1, ns2, keys: Vec::new(), robot_changes: 0 };
        site.work_for_a_day().await;
        site
    }

    async fn work_for_a_day(&mut self) {
        let first = &self.first;
        let old_keys = keys(&self.ns2).await;
        first.run(0, "token revoke leaver", "");
        for command in [
            "zone create example.net",
            "zone dnssec enable example.net",
            "zone create shop.example.net",
            "zone dnssec enable shop.example.net",
            "record set shop.example.net www A 192.0.2.5",
            "record set example.net www A 192.0.2.4",
            "record set example.net @ ALIAS www.example.net.",
        ] {
            first.run(0, &format!("{command} --token-file team.token"), "");
        }
        for command in [
            "zone delete gone.example --yes --wait",
            "zone dnssec enable example.org",
            "zone set quiet.example --email new@quiet.example",
            // This rollover stays unfinished, because no parent gets the new DS record.
            "zone dnssec rollover rolled.example",
            "record set rolled.example www A 192.0.2.6",
            "record set example.org www A 192.0.2.2",
            "record delete example.org old A",
            "record set example.org vpn A 192.0.2.3 --wait",
        ] {
            first.as_admin(command);
        }
        until_async("the newer answers and keys", async || {
            let mut pairs = keys(&self.ns2).await.into_iter().zip(&old_keys);
            older_answer(&self.ns2).await.is_none() && pairs.all(|(new, old)| new.len() > old.len())
        })
        .await;
        self.keys = keys(&self.ns2).await;
    }

    /// Kills the first server amid the robot's changes, once the second has the day's work in its deposit.
    fn crash(&mut self) {
        let confirmed = AtomicUsize::new(0);
        let has_crashed = AtomicBool::new(false);
        let Self { first, second, ns1, .. } = self;
        std::thread::scope(|scope| {
            scope.spawn(|| {
                let begun = tokio::time::Instant::now();
                while !has_crashed.load(Ordering::SeqCst) && begun.elapsed() < LIMIT {
                    let next = confirmed.load(Ordering::SeqCst);
                    let command =
                        format!("record set robot.example n{next} A 192.0.2.8 --token-file etc/admin.token");
                    if attempt(first, &command).0 {
                        confirmed.store(next + 1, Ordering::SeqCst);
                    }
                }
            });
            let head = || {
                let database = rusqlite::Connection::open(second.path("data/ordain.db")).unwrap();
                database
                    .query_row("SELECT head FROM deposits WHERE id NOT LIKE 'backup%'", [], |row| {
                        row.get::<_, String>(0)
                    })
                    .ok()
            };
            // The second of two writes has begun after the day's work.
            for _ in 0..2 {
                let before = head();
                until("a write to the deposit", || head() != before);
            }
            let served = "SELECT COUNT(*) FROM recordsets WHERE name LIKE 'n%.robot.example.'";
            until("the robot's changes", || number(second, served) > 0);
            self.robot_changes = usize::try_from(number(second, served)).unwrap();
            ns1.kill();
            has_crashed.store(true, Ordering::SeqCst);
        });
    }

    /// Exchanges the first server's data folder for `other`, and keeps the present one as `kept`.
    fn swap_data(&self, kept: &str, other: Option<&str>) {
        std::fs::rename(self.first.path("data"), self.first.path(kept)).unwrap();
        if let Some(other) = other {
            std::fs::rename(self.first.path(other), self.first.path("data")).unwrap();
        }
    }

    /// Returns what `ordain init` has printed. The lost machine's folders stay as `old` and `old-etc`.
    fn rebuild(&mut self) -> String {
        let config = self.first.read("etc/ordain.toml");
        let key = format!("{}\n", config.lines().find(|line| line.starts_with("keys")).unwrap());
        self.swap_data("old", None);
        std::fs::rename(self.first.path("etc"), self.first.path("old-etc")).unwrap();
        let printed = self.first.run(0, "init --data-dir data --from-backup archive.db", &key);
        self.ns1.start_again();
        printed
    }

    async fn expect_access_and_keys(&self) {
        assert!(self.first.run(1, "zone list --token-file leaver.token", "").contains("401"));
        for zone in ["example.org.", "rolled.example."] {
            let wanted = &self.keys[SIGNED.iter().position(|signed| *signed == zone).unwrap()];
            for server in [&self.ns1, &self.ns2] {
                assert_eq!(
                    BTreeSet::from_iter(ask(server, zone, RecordType::DNSKEY).await),
                    *wanted,
                    "{zone}"
                );
            }
        }
    }

    /// Nothing may be older than before the accident, on either server, before or after a further change.
    async fn expect_everything(&self) {
        for changed in [Some("example.org"), Some("rolled.example"), None] {
            for server in [&self.ns1, &self.ns2] {
                assert_eq!(older_answer(server).await, None);
                assert_eq!(keys(server).await, self.keys);
            }
            if let Some(zone) = changed {
                let address = format!("192.0.2.{}", self.robot_changes % 256);
                self.first.as_admin(&format!("record set {zone} later A {address} --wait"));
            }
        }
        self.expect_access_and_keys().await;
        assert!(
            ask(&self.ns1, "quiet.example.", RecordType::SOA).await.concat().contains("new.quiet.example.")
        );
        let records = self.first.as_admin("record list robot.example");
        assert!(records.matches("192.0.2.8").count() >= self.robot_changes, "{records}");
    }

    fn expect_the_teams_zones(&self) {
        let records = self.first.run(0, "record list example.net --token-file team.token", "");
        assert!(records.contains("ALIAS"), "{records}");
        let owners_ds = "SELECT COUNT(*) FROM recordsets WHERE kind = 'DS' AND NOT managed";
        assert_eq!(number(&self.first, owners_ds), 0);
    }
}

#[tokio::test]
async fn rebuild_recovers_everything_and_the_old_first_server_waits() {
    let mut site = Site::after_a_day().await;
    site.crash();
    let printed = site.rebuild();
    assert!(printed.contains("recovered example.net.") && !printed.contains("warning"), "{printed}");
    site.expect_everything().await;
    site.expect_the_teams_zones();
    assert!(status(&site.first).contains("deleted after the backup are served again (1): gone.example."));
    site.first.run(0, "db recover --dismiss", "");
    assert!(site.first.run(1, "db recover --former-primary", "").contains("nothing was changed"));
    site.first.as_admin("record set example.org new A 192.0.2.11 --wait");
    site.crash();

    site.swap_data("new", Some("old"));
    site.ns1.start_until(LIMIT, |server| server.log().contains("this is a former primary"));
    assert!(status(&site.first).contains("ordain db recover --former-primary"));
    assert!(TcpStream::connect(site.first.dns).is_err(), "the old server answers DNS");
    assert_eq!(ask(&site.ns2, "new.example.org.", RecordType::A).await, ["192.0.2.11"]);

    // The verdict outlasts a restart while the second server is down.
    site.ns1.kill();
    site.ns2.terminate();
    site.ns1.start_until(LIMIT, |_| status(&site.first).contains("this is a former primary"));
    site.ns2.start_again();

    site.first.run(0, "db recover --former-primary", "");
    copy(&site.first.path("old-etc/admin.token"), &site.first.path("etc/admin.token"));
    until("the API", || attempt(&site.first, "zone list --token-file etc/admin.token").0);
    assert_eq!(ask(&site.ns1, "new.example.org.", RecordType::A).await, ["192.0.2.11"]);
    site.expect_everything().await;
}

#[tokio::test]
async fn snapshot_keeps_access_and_keys_and_saves_every_version() {
    let mut site = Site::after_a_day().await;
    site.crash();
    site.swap_data("lost", Some("snapshot"));
    site.ns1.start_again();
    site.expect_access_and_keys().await;
    site.first.as_admin("record set example.org _challenge TXT robot --wait");
    site.expect_access_and_keys().await;

    let advice = status(&site.first);
    assert!(advice.contains("versions of zones that the database lacks are saved"), "{advice}");
    assert!(site.first.run(0, "db recover example.org", "").contains("+ vpn.example.org. "));
    site.first.run(0, "db recover --all --apply", "");
    for server in [&site.ns1, &site.ns2] {
        until_async("the versions", async || older_answer(server).await.is_none()).await;
    }
    site.expect_everything().await;
    site.expect_the_teams_zones();
    assert_eq!(ask(&site.ns2, "_challenge.example.org.", RecordType::TXT).await.len(), 1);
}

#[tokio::test]
async fn zones_that_a_restore_has_dropped_come_back_with_their_keys_and_owners() {
    for is_saved_by_restore in [true, false] {
        let mut site = Site::after_a_day().await;
        site.first.as_admin("zone create plain.example --wait");
        // Recovering this namesake would replace the restored zone.
        site.first.as_admin("zone create gone.example --wait");
        site.ns1.terminate();
        if !is_saved_by_restore {
            site.ns2.terminate();
        }
        site.first.run(0, "db restore archive.db", "");
        let saved = attempt(&site.first, "db recover").1;
        assert!(
            saved.contains("plain.example.") == is_saved_by_restore && !saved.contains("gone.example."),
            "{saved}"
        );
        if !is_saved_by_restore {
            site.ns2.start_again();
        }
        site.ns1.start_again();
        let text = attempt(&site.first, "pool verify --remove-unknown").1;
        assert_eq!(text.matches("lacks; removed").count(), 3, "{text}");

        // The ledger knows the owners of only signed zones.
        let (is_complete, text) = attempt(&site.first, "db recover --all --apply");
        assert_eq!(
            (is_complete, text.contains("--project")),
            (is_saved_by_restore, !is_saved_by_restore),
            "{text}"
        );
        for server in [&site.ns1, &site.ns2] {
            until_async("the keys", async || keys(server).await == site.keys).await;
        }
        assert!(site.first.run(0, "zone list --token-file team.token", "").contains("shop.example.net."));
    }
}

#[tokio::test]
async fn rebuild_while_the_second_server_is_down_warns_and_loses_nothing() {
    let mut site = Site::after_a_day().await;
    site.crash();
    site.ns2.terminate();
    assert!(site.rebuild().contains("cannot read the ledger"));
    assert!(status(&site.first).contains("no ledger has survived"));
    site.first.as_admin("record set example.org _challenge TXT robot");
    let is_published = async || !ask(&site.ns1, "_challenge.example.org.", RecordType::TXT).await.is_empty();
    until_async("the robot's change", is_published).await;
    site.ns2.start_again();

    until("the ledger", || !status(&site.first).contains("no ledger has survived"));
    site.first.run(0, "db recover --all --apply", "");
    for server in [&site.ns1, &site.ns2] {
        until_async("the versions", async || older_answer(server).await.is_none()).await;
    }
    site.expect_everything().await;
    assert_eq!(ask(&site.ns2, "_challenge.example.org.", RecordType::TXT).await.len(), 1);
}

#[tokio::test]
async fn own_deposit_does_not_end_the_report_of_a_missing_ledger() {
    let mut site = Site::after_a_day().await;
    site.crash();
    site.ns2.terminate();
    let second = rusqlite::Connection::open(site.second.path("data/ordain.db")).unwrap();
    second.execute_batch("DELETE FROM deposit_entries; DELETE FROM deposits").unwrap();
    site.ns2.start_again();
    site.rebuild();
    until("the new deposit", || number(&site.second, "SELECT COUNT(*) FROM deposits") == 1);

    site.ns1.terminate();
    site.ns1.start_again();
    assert!(status(&site.first).contains("no ledger has survived"));
}

#[tokio::test]
async fn missing_database_is_recovered_with_a_backup_or_without() {
    let mut site = Site::after_a_day().await;
    for (command, has_old_file) in
        [("db restore archive.db", false), ("db restore archive.db", true), ("db accept-empty", false)]
    {
        site.crash();
        for file in ["ordain.db", "ordain.db-wal", "ordain.db-shm"] {
            drop(std::fs::remove_file(site.first.path(&format!("data/{file}"))));
        }
        if has_old_file {
            copy(&site.first.path("archive.db"), &site.first.path("data/ordain.db"));
        }
        assert!(site.first.run(0, command, "").contains("recovered example.net."), "{command}");
        if command.ends_with("empty") {
            let token = attempt(&site.first, "token create admin --project admin --roles admin").1;
            std::fs::write(site.first.path("etc/admin.token"), token.lines().next().unwrap()).unwrap();
        }
        site.ns1.start_again();
        site.expect_everything().await;
    }
}

#[tokio::test]
async fn restart_recovers_nothing_and_a_restore_on_purpose_goes_back() {
    let mut site = Site::after_a_day().await;
    site.crash();
    let serial = "SELECT serial FROM zones WHERE name = 'example.org.'";
    let before = number(&site.first, serial);
    site.ns1.start_again();
    site.expect_everything().await;
    assert!(number(&site.first, serial) < before + 1000, "the serial has jumped");
    assert_eq!(number(&site.first, "SELECT COUNT(*) FROM recovered_zones"), 0);
    assert!(
        !site.ns1.log().contains("gone back") && !site.ns1.log().contains("was restored"),
        "{}",
        site.ns1.log()
    );

    site.ns1.terminate();
    assert!(!site.first.run(0, "db restore archive.db", "").contains("recovered"));
    site.ns1.start_again();
    for server in [&site.ns1, &site.ns2] {
        let is_back = async || ask(server, "www.example.org.", RecordType::A).await == ["192.0.2.1"];
        until_async("the backup's record", is_back).await;
    }
    site.expect_access_and_keys().await;
    assert!(!site.first.run(0, "db recover", "").contains("example.org."));
}

#[tokio::test]
async fn saved_version_replaces_no_zone_that_was_created_since() {
    let mut site = Site::after_a_day().await;
    site.crash();
    site.swap_data("lost", Some("snapshot"));
    site.ns1.start_again();
    site.first.as_admin("zone create example.net");
    site.first.as_admin("record set example.net mine A 192.0.2.12");
    assert!(site.first.run(1, "db recover example.net --apply", "").contains("another zone of this name"));
    assert!(site.first.as_admin("record list example.net").contains("192.0.2.12"));
}

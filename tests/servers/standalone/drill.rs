//! What `ordain db drill` says that a backup lacks.

use std::fs;
use std::path::Path;

use serde_json::json;

use crate::standalone::backup::{SETTINGS, add, fill};
use crate::support::client::Client as _;
use crate::support::server::{Server, run};
use crate::support::update::create_zone;
use crate::support::wait::until;

const KEYS: [&str; 4] = [
    "the backup lacks DNSSEC keys of zones (1): example.org.\n",
    "the backup lacks TSIG keys (1): later\n",
    "the backup lacks revocations (1): TSIG key key\n",
    "a restore brings those keys and revocations back",
];
const NO_NEW_KEYS: &str = "the backup has every key and revocation";

fn db(folder: &Path, command: &str, backup: &str) -> String {
    run(&["db", command, backup, "--config", &folder.join("ordain.toml").to_string_lossy()]).unwrap()
}

/// Repeats the drill until the state folder has caught up.
fn until_drill_says(folder: &Path, backup: &str, parts: &[&str]) {
    until(&format!("the drill to say {parts:?}"), || {
        let text = db(folder, "drill", backup);
        assert!(text.ends_with("the backup is usable\n"), "{text}");
        parts.iter().all(|part| text.contains(part))
    });
}

fn make_later_changes(server: &Server, zone: &str) {
    let key = server.read("/v2/tsigkeys")["tsigkeys"][0].clone();
    server.delete(&format!("/v2/tsigkeys/{}", key["id"].as_str().unwrap())).is(204);
    for name in ["brief", "later"] {
        let new = json!({"name": name, "algorithm": "hmac-sha256", "secret": "c2VjcmV0", "scope": "ZONE", "resource_id": key["resource_id"]});
        let made = server.post("/v2/tsigkeys", &new).is(201).body;
        if name == "brief" {
            server.delete(&format!("/v2/tsigkeys/{}", made["id"].as_str().unwrap())).is(204);
        }
    }
    add(server, zone, "later");
    create_zone(server, "new.example.");
    server.put(&format!("{zone}/dnssec"), json!({"enabled": true})).is(200);
}

#[test]
fn drill_lists_keys_and_revocations_and_needs_no_state_folder() {
    let folder = tempfile::tempdir().unwrap();
    let (folder, state) = (folder.path(), folder.path().join("coordinator"));
    let backup = &folder.join("backup.db").display().to_string();
    let mut server = Server::serve_natively(folder, SETTINGS);
    let zone = fill(&server);
    db(folder, "backup", backup);
    until_drill_says(folder, backup, &[NO_NEW_KEYS]);
    make_later_changes(&server, &zone);
    until_drill_says(folder, backup, &[&KEYS[..], &["this host has no local copy"]].concat());
    server.terminate();

    fs::write(state.join("ledger.db"), "damaged ".repeat(100)).unwrap();
    until_drill_says(folder, backup, &["warning: keys and revocations since the backup are unknown"]);
    assert!(fs::read_to_string(state.join("ledger.db")).unwrap().starts_with("damaged"));
    fs::remove_dir_all(&state).unwrap();
    until_drill_says(folder, backup, &["what the backup lacks is unknown"]);
    assert!(!state.exists());
}

mod postgres {
    use super::*;
    use crate::support::postgres::Postgres;

    #[tokio::test]
    async fn drill_lists_the_zones_of_the_local_copy() {
        let (folder, postgres) = (tempfile::tempdir().unwrap(), Postgres::shared());
        let (folder, url) = (folder.path(), postgres.database().await);
        let mut server = Server::on_database_with(folder, &url, SETTINGS);
        let zone = fill(&server);
        server.until_status(&create_zone(&server, "same.example."), "ACTIVE");
        server.terminate();
        let name = url.rsplit('/').next().unwrap().split('?').next().unwrap();
        let copying = format!("CREATE DATABASE {name}_copy TEMPLATE {name}");
        postgres.client("postgres").await.batch_execute(&copying).await.unwrap();
        let backup = &postgres.url(&format!("{name}_copy"));

        server.start_again();
        until_drill_says(
            folder,
            backup,
            &["the backup has every change in this host's local copy", NO_NEW_KEYS],
        );
        make_later_changes(&server, &zone);
        let zones = [
            "the backup lacks zones (1): new.example.\n",
            "the backup lacks changes of zones (1): example.org.\n",
            "this host brings those zones and changes back",
        ];
        until_drill_says(folder, backup, &[&KEYS[..], &zones].concat());
    }
}

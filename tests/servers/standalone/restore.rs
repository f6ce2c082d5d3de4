//! `ordain db restore` and `ordain db drill`.

use std::fs;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};

use hickory_proto::rr::RecordType;
use ordain_domain::dns::host_port::HostPort;
use serde_json::json;
use tempfile::TempDir;

use crate::standalone::backup::{SETTINGS, add, assert_works, fill};
use crate::support::client::Client as _;
use crate::support::dns::answer;
use crate::support::part::program;
use crate::support::ports::free_port;
use crate::support::server::{Server, run};
use crate::support::update::create_zone;
use crate::support::wait::until_async;

/// A process that ends with the test.
struct Running(Child);

impl Drop for Running {
    fn drop(&mut self) {
        drop(self.0.kill());
        drop(self.0.wait());
    }
}

/// A running server with a backup, and with a change that the backup lacks.
struct BackedUp {
    server: Server,
    zone: String,
    folder: TempDir,
}

impl BackedUp {
    fn new() -> Self {
        let folder = tempfile::tempdir().unwrap();
        let server = Server::serve_natively(folder.path(), &format!("{SETTINGS}dnssec.margin = \"0s\"\n"));
        let this = Self { zone: fill(&server), server, folder };
        this.db("backup", "backup.db", &[]).unwrap();
        add(&this.server, &this.zone, "lost");
        this.server.until_status(&this.zone, "ACTIVE");
        this
    }

    fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    fn db(&self, command: &str, file: &str, more: &[&str]) -> Result<String, String> {
        let [file, config] = [file, "ordain.toml"].map(|name| self.path(name).display().to_string());
        run(&[&["db", command, &file, "--config", &config], more].concat())
    }

    async fn has_lost_record(&self) -> bool {
        answer(&self.server.dns(), "lost.example.org.", RecordType::A, false).await.is_ok()
    }

    fn files(&self, prefix: &str) -> Vec<String> {
        let names = fs::read_dir(self.folder.path()).unwrap().map(|file| file.unwrap().file_name());
        names.map(|name| name.into_string().unwrap()).filter(|name| name.starts_with(prefix)).collect()
    }
}

#[tokio::test]
async fn restore_says_what_changes_and_keeps_the_old_database() {
    let mut host = BackedUp::new();
    let key = host.server.read("/v2/tsigkeys")["tsigkeys"][0]["id"].as_str().unwrap().to_owned();
    host.server.delete(&format!("/v2/tsigkeys/{key}")).is(204);
    host.server.post("/v2/zones", json!({"name": "new.example.", "email": "a@example.org"})).is(202);
    host.server.post(&format!("{}/shares", host.zone), json!({"target_project_id": "guest"})).is(201);
    host.server.post(&format!("{}/update_keys", host.zone), json!({"name": "certbot"})).is(201);
    host.server.kill();
    run(&[
        "token",
        "create",
        "ci",
        "--project",
        "p1",
        "--config",
        host.path("ordain.toml").to_str().unwrap(),
    ])
    .unwrap();
    assert!(host.db("restore", "backup.db", &["--dry-run"]).unwrap().contains("nothing was changed"));
    let text = host.db("restore", "backup.db", &[]).unwrap();
    for part in [
        "will be lost (1): new.example.",
        "since the backup (1): example.org.",
        "the TSIG key key stays revoked",
        "lost with the restore: shares: 1 (example.org. with guest), static tokens: 1 (ci), update keys: 1 (certbot of example.org.)",
    ] {
        assert!(text.contains(part), "{text}");
    }
    assert!(!text.contains("back in force") && !text.contains("no ledger"), "{text}");
    host.server.start_again();
    assert_eq!(host.server.read("/v2/tsigkeys")["tsigkeys"], json!([]));
    assert!(!host.has_lost_record().await && host.server.log().contains("the database was restored"));
    assert_works(&host.server, &host.zone).await;

    // The old database is the way back, with the changes that were only in its WAL.
    host.server.kill();
    let aside = host.files("ordain.db.before-restore-");
    assert_eq!(aside.len(), 1, "{aside:?}");
    host.db("restore", &aside[0], &[]).unwrap();
    host.server.start_again();
    assert!(host.has_lost_record().await && host.files(".ordain").is_empty());
}

#[tokio::test]
async fn revert_refuses_to_lose_a_key_or_a_revocation() {
    let mut host = BackedUp::new();
    assert!(host.db("unpack", "backup.db", &[]).unwrap_err().contains("stop Ordain first"));
    let signing = format!("{}/dnssec", create_zone(&host.server, "signed.example."));
    host.server.put(&signing, json!({"enabled": true})).is(200);
    let key = host.server.read("/v2/tsigkeys")["tsigkeys"][0]["id"].as_str().unwrap().to_owned();
    host.server.delete(&format!("/v2/tsigkeys/{key}")).is(204);
    host.server.kill();
    let database = rusqlite::Connection::open(host.path("ordain.db")).unwrap();
    // A zone that has moved in has a DS record at once, and no wait for caches.
    let sql = "UPDATE dnssec_zones SET state = json_set(state, '$.lifecycle.has_moved_in', json('true'))";
    database.execute(sql, []).unwrap();
    drop(database);
    host.db("backup", "signed.db", &[]).unwrap();

    let refusal = host.db("unpack", "backup.db", &[]).unwrap_err();
    assert!(refusal.contains("key-signing keys (signed.example.)"), "{refusal}");
    assert!(refusal.contains("would work again (TSIG keys: 1 (key))"), "{refusal}");
    assert!(host.db("unpack", "ordain.toml", &["--force"]).is_err());
    assert_eq!(host.files("ordain.db.before-unpack-"), [""; 0]);
    host.db("unpack", "signed.db", &[]).unwrap();
    host.db("unpack", "backup.db", &["--force"]).unwrap();
    assert_eq!(host.files("ordain.db.before-unpack-").len(), 2);
    host.server.start_again();
    assert!(!host.has_lost_record().await && host.files(".ordain").is_empty());
}

#[test]
fn revert_minds_a_replaced_secret_but_no_expired_token() {
    let mut host = BackedUp::new();
    let key = host.server.read("/v2/tsigkeys")["tsigkeys"][0]["id"].as_str().unwrap().to_owned();
    host.server.patch(&format!("/v2/tsigkeys/{key}"), json!({"secret": "YW5vdGhlciBzZWNyZXQ="})).is(200);
    host.server.kill();
    let refusal = host.db("unpack", "backup.db", &[]).unwrap_err();
    assert!(refusal.contains("would get their earlier secrets (key)"), "{refusal}");

    let config = host.path("ordain.toml");
    run(&["token", "create", "old", "--project", "p1", "--config", config.to_str().unwrap()]).unwrap();
    let execute = |sql| rusqlite::Connection::open(host.path("ordain.db")).unwrap().execute(sql, []).unwrap();
    assert_eq!(execute("UPDATE static_tokens SET expires_at = 1 WHERE name = 'old'"), 1);
    host.db("backup", "expired.db", &[]).unwrap();
    execute("DELETE FROM static_tokens WHERE name = 'old'");
    host.db("unpack", "expired.db", &[]).unwrap();
}

#[test]
fn restore_deletes_leftover_copies_except_its_own_source() {
    let mut host = BackedUp::new();
    host.server.kill();
    for folder in [".ordain-copy-left", ".ordain-copy-used"] {
        fs::create_dir(host.path(folder)).unwrap();
        fs::copy(host.path("backup.db"), host.path(folder).join("copy.db")).unwrap();
    }
    host.db("restore", "backup.db", &["--dry-run"]).unwrap();
    assert_eq!(host.files(".ordain").len(), 2);
    host.db("restore", ".ordain-copy-used/copy.db", &[]).unwrap();
    assert_eq!(host.files(".ordain"), [".ordain-copy-used"]);
}

#[tokio::test]
async fn refused_restore_leaves_the_database_as_it_was() {
    let mut host = BackedUp::new();
    assert!(host.db("restore", "backup.db", &[]).unwrap_err().contains("stop Ordain first"));
    assert!(host.db("restore", "backup.db", &["--dry-run"]).unwrap().contains("the backup can be restored"));
    host.server.kill();
    let backup = fs::read(host.path("backup.db")).unwrap();
    let mut damaged = backup.clone();
    damaged[backup.len() / 2..].fill(0xff);
    for (name, bytes) in [
        ("empty", &[][..]),
        ("half", &backup[..backup.len() / 2]),
        ("short", &backup[..backup.len() - 1]),
        ("damaged", &damaged),
        ("text", &b"-- PostgreSQL database dump\n".repeat(500)),
    ] {
        fs::write(host.path(name), bytes).unwrap();
    }
    rusqlite::Connection::open(host.path("other")).unwrap().execute_batch("CREATE TABLE t (n)").unwrap();
    for name in ["missing", "empty", "half", "short", "damaged", "text", "other"] {
        for command in ["restore", "drill"] {
            let text = host.db(command, name, &[]).unwrap_err();
            assert!(text.contains(&host.path(name).display().to_string()), "{command} {name}: {text}");
        }
    }
    assert!(host.db("restore", "ordain.db", &[]).unwrap_err().contains("the database itself"));

    let config = fs::read_to_string(host.path("ordain.toml")).unwrap();
    fs::write(host.path("ordain.toml"), config.replace("one:MDEy", "one:NDEy")).unwrap();
    assert!(host.db("restore", "backup.db", &[]).unwrap_err().contains("does not fit the backup"));
    assert!(host.db("drill", "backup.db", &[]).unwrap_err().contains("has problems"));
    fs::write(host.path("ordain.toml"), config).unwrap();
    host.server.start_again();
    assert!(host.has_lost_record().await && !host.server.log().contains("the database was restored"));
}

#[tokio::test]
async fn missing_or_damaged_database_is_restored() {
    let mut host = BackedUp::new();
    // The header has 100 bytes, and the schema follows it.
    for intact in [Some(0), Some(100), None] {
        host.server.kill();
        match intact {
            Some(intact) => {
                let mut bytes = fs::read(host.path("ordain.db")).unwrap();
                bytes[intact..4096].fill(7);
                fs::write(host.path("ordain.db"), bytes).unwrap();
                fs::write(host.path("ordain.db-wal"), [7; 8192]).unwrap();
            }
            // The WAL stays, and must not be applied to the backup.
            None => fs::remove_file(host.path("ordain.db")).unwrap(),
        }
        assert!(host.db("restore", "backup.db", &[]).unwrap().contains("missing or cannot be read"));
        host.server.start_again();
        assert_works(&host.server, &host.zone).await;
    }
}

#[test]
fn restore_without_a_ledger_lists_the_credentials_and_can_revoke_them() {
    let mut host = BackedUp::new();
    host.server.kill();
    // Another machine has neither the database nor its state folder.
    let folder = tempfile::tempdir().unwrap();
    let config = fs::read_to_string(host.path("ordain.toml")).unwrap();
    let [old, new] = [host.folder.path(), folder.path()].map(|path| path.display().to_string());
    fs::write(folder.path().join("ordain.toml"), config.replace(&old, &new)).unwrap();
    let (backup, config) = (format!("{old}/backup.db"), format!("{new}/ordain.toml"));
    let restore = |flag: &str| run(&["db", "restore", &backup, "--config", &config, flag]).unwrap();
    let text = restore("--dry-run");
    for part in ["no ledger has survived", "will work (1): TSIG key key", "--revoke-credentials"] {
        assert!(text.contains(part), "{text}");
    }
    assert!(restore("--revoke-credentials").contains("revoked (1): TSIG key key"));
    assert!(restore("--dry-run").contains("the TSIG key key stays revoked"));
}

#[tokio::test]
async fn drill_serves_the_backup_beside_the_running_server() {
    let host = BackedUp::new();
    let before = fs::read(host.path("backup.db")).unwrap();
    let text = host.db("drill", "backup.db", &[]).unwrap();
    assert!(text.contains("1 zone with 3 records loaded\n1 secrets found\nthe backup is usable"), "{text}");
    assert!(
        host.db("drill", "backup.db", &["--listen", "0.0.0.0:0"]).unwrap_err().contains("not a loopback")
    );

    let config = host.path("ordain.toml").display().to_string();
    let refusal =
        run(&["db", "drill", "mysql://user:hush@127.0.0.1:9/dns", "--config", &config]).unwrap_err();
    assert!(refusal.contains("invalid URL") && !refusal.contains("hush"), "{refusal}");

    let at = free_port();
    let mut command = Command::new(program());
    command.args(["db", "drill", "backup.db", "--config", "ordain.toml", "--listen", &at.to_string()]);
    let command = command.current_dir(host.folder.path()).env("TMPDIR", host.folder.path());
    let _drill = Running(command.stdout(Stdio::null()).spawn().unwrap());
    until_async("the drill to listen", async || std::net::TcpStream::connect(at).is_ok()).await;
    let drill = HostPort::new("127.0.0.1", at.port());
    assert_eq!(answer(&drill, "www.example.org.", RecordType::A, false).await.unwrap(), ["192.0.2.1"]);
    assert!(answer(&drill, "lost.example.org.", RecordType::A, false).await.is_err());
    assert!(host.has_lost_record().await && fs::read(host.path("backup.db")).unwrap() == before);
}

#[tokio::test]
async fn zone_signing_key_that_rolled_after_the_backup_is_kept() {
    let mut host = BackedUp::new();
    let zone = crate::support::update::create_zone_with_ttl(&host.server, "split.example.", 1);
    let dnssec = format!("{zone}/dnssec");
    host.server.until_status(&zone, "ACTIVE");
    host.server.put(&dnssec, json!({"enabled": true, "key_scheme": "split"})).is(200);
    host.server.until(&dnssec, |_, status| status["ds"][0].is_string());
    host.db("backup", "signed.db", &[]).unwrap();
    host.server.post(&format!("{dnssec}/rollover"), json!({"role": "zsk"})).is(200);
    host.server.until(&dnssec, |_, status| status["keys"][2].is_null());
    host.server.until_status(&zone, "ACTIVE");
    let dns = host.server.dns();
    let in_use = answer(&dns, "split.example.", RecordType::DNSKEY, true).await.unwrap();
    host.server.kill();

    assert!(host.db("restore", "signed.db", &[]).unwrap().contains("keeps its newest DNSSEC keys"));
    host.server.start_again();
    let restored = answer(&dns, "split.example.", RecordType::DNSKEY, true).await.unwrap();
    assert!(!restored.is_empty() && restored.iter().all(|key| in_use.contains(key)), "{restored:?}");
}

#[test]
fn keys_that_were_given_up_return_only_with_the_replaced_database() {
    let mut host = BackedUp::new();
    let switch = |host: &BackedUp, zone: &str, enabled: bool| {
        host.server.put(&format!("{zone}/dnssec"), json!({"enabled": enabled})).is(200);
        host.server.until_status(zone, "ACTIVE");
    };
    let create = |host: &BackedUp| {
        let zone = create_zone(&host.server, "again.example.");
        switch(host, &zone, true);
        zone
    };
    let first = create(&host);
    switch(&host, &host.zone, true);
    host.db("backup", "older.db", &[]).unwrap();
    // One zone gets other keys, and the other is created again.
    switch(&host, &host.zone, false);
    switch(&host, &host.zone, true);
    host.server.delete(&first).is(202);
    host.server.until(&first, |status, _| status == 404);
    create(&host);
    host.server.kill();
    let kept = |file: &str, more: &[&str]| {
        host.db("restore", file, more).unwrap().matches("keeps its newest DNSSEC").count()
    };
    assert_eq!(kept("older.db", &["--dry-run"]), 2);
    assert_eq!(kept("older.db", &["--dnssec-keys", "backup"]), 0);
    // No ledger brings the lost keys back, and the backup's keys do not replace them when the restore is undone.
    assert!(!host.db("restore", "older.db", &["--dry-run"]).unwrap().contains("example.org. keeps"));
    assert_eq!(kept(&host.files("ordain.db.before-restore-")[0], &[]), 0);
}

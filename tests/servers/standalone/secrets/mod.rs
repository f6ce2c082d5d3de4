//! `[secrets] keys` that disagree with the database: what refuses to run, and how it is repaired.

mod commands;
mod races;
mod start_up;

use std::net::SocketAddr;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use ordain_store::{Row, Store, Vault};
use serde_json::json;

use crate::support::client::Client as _;
use crate::support::part::Part;
use crate::support::ports::free_port;
use crate::support::server::{Server, configure_on, run};
use crate::support::update::create_zone;

/// Named keys, each given by the octet that it repeats.
type Keys<'a> = &'a [(&'a str, u8)];

const MAIN: (&str, u8) = ("main", 1);
/// Another key of the same name.
const WRONG: (&str, u8) = ("main", 2);
const NEW: (&str, u8) = ("new", 3);
const SECRET: &str = "aHVudGVyMg==";

fn vault(keys: Keys<'_>) -> Vault {
    Vault::new(keys.iter().map(|(name, octet)| ((*name).to_owned(), [*octet; 32])))
}

fn setting(keys: Keys<'_>) -> String {
    let keys = keys.iter().map(|(name, octet)| format!("{name}:{}", BASE64.encode([*octet; 32])));
    format!("secrets.keys = {:?}\n", keys.collect::<Vec<_>>())
}

/// One database, and processes with any keys on it.
struct SealedDatabase {
    folder: tempfile::TempDir,
    url: String,
    api: SocketAddr,
    dns: SocketAddr,
}

impl SealedDatabase {
    /// `url` defaults to SQLite.
    fn new(url: Option<String>) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let url = url.unwrap_or_else(|| format!("sqlite:{}/ordain.db", folder.path().display()));
        Self { folder, url, api: free_port(), dns: free_port() }
    }

    /// Starts all services, and waits until they are healthy.
    fn serve(&self, keys: Keys<'_>) -> Server {
        let settings = format!("producer.zone_tasks.interval = \"200ms\"\n{}", setting(keys));
        configure_on(self.folder.path(), self.api, self.dns, &self.url, &settings);
        Server::configured(self.folder.path(), self.api, self.dns)
    }

    /// Starts some services without waiting for them.
    fn start(&self, name: &str, service: &str, keys: Keys<'_>) -> Part {
        let listen = format!("api.listen = [\"{}\"]\nmdns.listen = [\"{}\"]", free_port(), self.dns);
        let settings = format!("database.url = \"{}\"\n{listen}\n{}", self.url, setting(keys));
        Part::start(self.folder.path(), name, service, &settings)
    }

    /// Asserts that a service waits for its keys, and returns its health report.
    #[track_caller]
    fn held_back(&self, service: &str, keys: Keys<'_>) -> String {
        let mut part = self.start(&format!("held-{}", free_port().port()), service, keys);
        let report = part.until_health(|report| report.contains("[secrets] keys") || report == "OK");
        crate::support::wait::until("the log line", || {
            part.log().contains("[secrets] keys") || report == "OK"
        });
        assert!(report != "OK" && !part.log().contains("mounted"), "{report}\n{}", part.log());
        report
    }

    /// Runs a command. Returns its stdout, or its stderr on failure.
    fn run(&self, keys: Keys<'_>, words: &str) -> Result<String, String> {
        let config = self.folder.path().join("command.toml");
        std::fs::write(&config, format!("database.url = \"{}\"\n{}", self.url, setting(keys))).unwrap();
        run(&[&words.split(' ').collect::<Vec<_>>()[..], &["--config", config.to_str().unwrap()]].concat())
    }

    async fn sql(&self, sql: &str) -> Vec<Row> {
        let store = Store::open(&self.url).await.unwrap();
        store.transact(|tx| tx.query(sql.to_owned().into(), Vec::new())).await.unwrap()
    }

    /// The column `t` of a query.
    async fn texts(&self, sql: &str) -> Vec<String> {
        self.sql(sql).await.into_iter().map(|mut row| row.text("t").unwrap()).collect()
    }

    /// Removes the check values, which an earlier release did not write.
    async fn make_earlier(&self) {
        self.sql("DELETE FROM secret_keys").await;
    }

    /// Encrypts the DNSSEC keys of a zone with `key`, as a misconfigured central of an earlier release did.
    async fn strand(&self, zone: &str, key: (&str, u8)) {
        let sql = format!(
            "SELECT k.id, k.secret FROM dnssec_keys k, zones z WHERE z.id = k.zone_id AND z.name = '{zone}'"
        );
        for mut row in self.sql(&sql).await {
            let context = format!("dnssec_keys.secret.{}", row.id::<uuid::Uuid>("id").unwrap());
            let old = row.text("secret").unwrap();
            let new = vault(&[key]).seal(&context, &vault(&[MAIN]).open(&context, &old).unwrap()).unwrap();
            self.sql(&format!("UPDATE dnssec_keys SET secret = '{new}' WHERE secret = '{old}'")).await;
        }
    }
}

/// Creates a signed zone and returns its path.
fn signed_zone(server: &Server, name: &str) -> String {
    let zone = create_zone(server, name);
    server.put(&format!("{zone}/dnssec"), json!({"enabled": true})).is(200);
    server.until_status(&zone, "ACTIVE");
    zone
}

/// Creates a TSIG key for the zone at this path, and returns its path.
fn tsig_key(server: &Server, zone: &str, secret: &str) -> String {
    let id = zone.rsplit('/').next();
    let key = json!({"name": "key", "algorithm": "hmac-sha256", "secret": secret, "scope": "ZONE", "resource_id": id});
    format!("/v2/tsigkeys/{}", server.post("/v2/tsigkeys", &key).is(201)["id"].as_str().unwrap())
}

#[track_caller]
fn assert_has(text: &str, parts: &[&str]) {
    assert!(parts.iter().all(|part| text.contains(part)), "{parts:?}\n{text}");
}

//! Undeleting zones on PostgreSQL, also while they are being purged.

use ordain_domain::ids::ZoneId;
use ordain_store::repo::zones;
use ordain_store::{Mode, Store};
use serde_json::json;

use crate::support::client::Client as _;
use crate::support::dnssec::{ORIGIN, transfer, verify};
use crate::support::postgres::Postgres;
use crate::support::server::Server;
use crate::support::update::create_zone;

#[tokio::test]
async fn zone_returns_signed_unless_the_purge_has_locked_it() {
    let (url, folder) = (Postgres::shared().database().await, tempfile::tempdir().unwrap());
    let server = Server::on_database(folder.path(), &url);
    let zone = create_zone(&server, ORIGIN);
    let undelete = format!("{zone}/tasks/undelete");
    let set = json!({"name": ORIGIN, "type": "A", "records": ["192.0.2.1"]});
    server.post(&format!("{zone}/recordsets"), &set).is(202);
    let delete = || {
        server.delete(&zone).is(202);
        server.until(&zone, |status, _| status == 404);
    };
    let served = || {
        server.until_status(&zone, "ACTIVE");
        let mut records = transfer(server.dns().port, ORIGIN);
        if records.iter().any(|line| line.contains(" IN DNSKEY ")) {
            verify(folder.path(), ORIGIN, &records);
        }
        records.retain(|line| !line.contains(" IN SOA ") && !line.contains(" IN RRSIG "));
        records.sort();
        records
    };
    for enabled in [false, true] {
        server.put(&format!("{zone}/dnssec"), json!({"enabled": enabled})).is(200);
        let before = served();
        delete();
        let listed = server.read("/v2/deleted_zones?name=exam*");
        assert_eq!(listed["zones"][0]["name"], ORIGIN);
        server.post_empty(&undelete).is(202);
        assert_eq!(served(), before);
    }

    delete();
    let id: ZoneId = zone.rsplit('/').next().unwrap().parse().unwrap();
    let store = Store::open(&url).await.unwrap();
    let mut purge = store.begin(Mode::Write).await.unwrap();
    assert_eq!(zones::empty(&mut *purge, id, 1).await.unwrap(), 1);
    let request = tokio::task::spawn_blocking(move || server.post_empty(&undelete).status);
    let waiting = "SELECT 1 AS n FROM pg_stat_activity \
                   WHERE datname = current_database() AND wait_event_type = 'Lock'";
    let is_waiting =
        async || !store.read(|tx| tx.query(waiting.into(), Vec::new())).await.unwrap().is_empty();
    crate::support::wait::until_async("the undeletion to wait for the purge", is_waiting).await;
    purge.commit().await.unwrap();
    assert_eq!(request.await.unwrap(), 404);
}

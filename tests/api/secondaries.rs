//! Secondary zones: which requests schedule a refresh and wake a worker, and the refresh state they store.

use ordain::actors::worker::api::RefreshZone;
use ordain::testing::Wire;
use ordain_domain::zone::status::Outcome;
use ordain_store::StoreError;
use ordain_store::repo::refreshes::{self, Refresh};
use serde_json::{Value, json};

use crate::support::client::Client as _;
use crate::support::{Rig, on_every_wire};

on_every_wire!(secondary_zone_requests_schedule_refresh);

const UNKNOWN: &str = "11111111-2222-4333-8444-555555555555";

async fn refresh(rig: &Rig, zone: &str) -> Option<Refresh> {
    let id = zone.parse().unwrap();
    let read = rig.store.read(|tx| Box::pin(async move { refreshes::get(tx, id).await }));
    read.await.map_err(|error: StoreError| error).unwrap()
}

fn secondary_zone_requests_schedule_refresh(wire: &Wire) {
    wire.run(async {
        let rig = Rig::on(wire).await;
        let member = rig.member();
        let primary = member.zone("example.net.").await;
        assert_eq!(refresh(&rig, &primary).await, None);
        let body = json!({"name": "example.org.", "type": "SECONDARY", "masters": ["192.0.2.1"]});
        let created = member.post("/v2/zones", body).await.is(202).has("transferred_at", Value::Null);
        let zone = created.id();
        let wait_for_refreshes = async |count| rig.worker().answered::<RefreshZone>(count).await;
        wait_for_refreshes(1).await;
        let due =
            |at, forced| Some(Refresh { due_at: at, forced, attempts: 0, checked_at: None, expired: false });
        assert_eq!(refresh(&rig, &zone).await, due(rig.now(), true));

        rig.wait(100).await;
        let path = &format!("/v2/zones/{zone}/tasks/xfr");
        assert_eq!(member.post_empty(path).await.is(202).text, "\"\"");
        wait_for_refreshes(2).await;
        assert_eq!(refresh(&rig, &zone).await, due(rig.now(), true), "a pending forced refresh stays forced");
        // The body is ignored.
        member.upload("POST", path, "text/plain", b"}").await.is(202);
        wait_for_refreshes(3).await;

        rig.of("p1", "reader").post_empty(path).await.refused(403, "forbidden");
        rig.of("p2", "member,reader").post_empty(path).await.refused(404, "zone_not_found");
        let of = |zone: &str| format!("/v2/zones/{zone}/tasks/xfr");
        member.post_empty(&of(UNKNOWN)).await.refused(404, "zone_not_found");
        member.post_empty(&of(&primary)).await.refused(400, "bad_request");

        let patched = member.patch(&format!("/v2/zones/{zone}"), json!({"description": "d"})).await;
        patched.is(202).has("serial", 1);
        rig.wait(100).await;
        let masters = json!({"masters": ["192.0.2.2", "[2001:db8::1]:5354"]});
        let patched = member.patch(&format!("/v2/zones/{zone}"), masters.clone()).await;
        assert_eq!((patched.status, &patched.body["masters"]), (202, &masters["masters"]));
        wait_for_refreshes(4).await;
        assert_eq!(refresh(&rig, &zone).await, due(rig.now(), true));
        assert_eq!(rig.worker().count::<RefreshZone>(), 4);

        member.delete(&format!("/v2/zones/{zone}")).await.is(202);
        member.post_empty(path).await.refused(400, "bad_request");
        rig.report(&zone, Outcome::Propagated).await;
        member.post_empty(path).await.refused(404, "zone_not_found");
        assert_eq!(refresh(&rig, &zone).await, None);
    });
}

//! Trimming the journal to its maximum size, while the test decides what is published.

use std::time::Duration;

use ordain::actors::central::api::Central;
use ordain::actors::central::api::work::{PublishZones, Selection};
use ordain::actors::central::api::zones::TrimJournals;
use ordain::testing::Wire;
use ordain::transport::Cx;
use ordain_domain::ids::InstanceId;
use ordain_domain::service::periodic::tick::Tick;
use serde_json::json;

use crate::support::client::Client as _;
use crate::support::{Caller, Rig, on_every_wire};

on_every_wire!(
    unpublished_entries_stay_and_cost_no_other_project,
    entries_count_for_the_present_owner,
    entry_counts_once_for_each_kib
);

/// Seconds. The paused clock runs every timer on its way, so a day would take half a minute.
const MAX_AGE: u64 = 600;

async fn trim(rig: &Rig, run: u64) -> u64 {
    let tick = Tick::new("test", &[], 0, run);
    let message = TrimJournals { token: u64::from(u32::MAX), older_than: MAX_AGE, limit: 1, tick };
    rig.world.service::<Central>().call(&Cx::system(Duration::from_secs(30)), message).await.unwrap()
}

/// Adds an entry, for the SOA record.
async fn publish(rig: &Rig, zone: &str) {
    let message = PublishZones {
        worker: InstanceId::random(),
        selection: Selection::TakeOver(zone.parse().unwrap()),
        batch_window: Duration::ZERO,
        claim_for: Duration::from_secs(1),
        cached_pools: Vec::new(),
    };
    rig.world.service::<Central>().call(&Cx::system(Duration::from_secs(30)), message).await.unwrap();
}

/// Adds `count` entries, after the one for the creation.
async fn zone_with_changes(owner: Caller<'_>, name: &str, count: usize) -> String {
    let zone = owner.zone(name).await;
    for number in 0..count {
        owner.recordset(&zone, &format!("n{number}.{name}"), "A", &["192.0.2.1"]).await;
    }
    zone
}

async fn changes(owner: Caller<'_>, zone: &str) -> usize {
    owner.get(&format!("/v2/zones/{zone}/changes?type=A&limit=max")).await.body["changes"]
        .as_array()
        .unwrap()
        .len()
}

fn unpublished_entries_stay_and_cost_no_other_project(wire: &Wire) {
    wire.run(async {
        let rig = Rig::configured(wire, |config| config.central.journal_max_lines = 11).await;
        let (one, two) = (rig.member(), rig.of("p2", "member,reader"));
        let quiet = zone_with_changes(one, "quiet.example.", 3).await;
        publish(&rig, &quiet).await;
        let busy = zone_with_changes(two, "busy.example.", 20).await;
        assert_eq!(trim(&rig, 1).await, 1, "only the entry of its creation is published");
        assert_eq!((changes(one, &quiet).await, changes(two, &busy).await), (3, 20));

        publish(&rig, &busy).await;
        assert_eq!(trim(&rig, 1).await, 0, "a repeated message does nothing");
        assert_eq!((trim(&rig, 2).await, trim(&rig, 3).await), (1, 0));
        assert_eq!((changes(one, &quiet).await, changes(two, &busy).await), (3, 5));

        rig.wait(2 * MAX_AGE).await;
        trim(&rig, 4).await;
        assert_eq!(
            (changes(one, &quiet).await, changes(two, &busy).await),
            (0, 0),
            "old entries go in any case"
        );
    });
}

fn entries_count_for_the_present_owner(wire: &Wire) {
    wire.run(async {
        let rig = Rig::configured(wire, |config| config.central.journal_max_lines = 12).await;
        let (one, two) = (rig.member(), rig.of("p2", "member,reader"));
        let kept = zone_with_changes(one, "kept.example.", 4).await;
        let given = zone_with_changes(one, "given.example.", 20).await;
        let own = zone_with_changes(two, "own.example.", 20).await;
        let offer = one.post(&format!("/v2/zones/{given}/tasks/transfer_requests"), json!({})).await.body;
        let accept = json!({"key": offer["key"], "zone_transfer_request_id": offer["id"]});
        two.post("/v2/zones/tasks/transfer_accepts", accept).await.is(201);
        for zone in [&kept, &given, &own] {
            publish(&rig, zone).await;
        }
        assert_eq!(trim(&rig, 1).await, 2);
        assert_eq!((changes(one, &kept).await, changes(two, &own).await), (4, 2));
    });
}

fn entry_counts_once_for_each_kib(wire: &Wire) {
    wire.run(async {
        let rig = Rig::configured(wire, |config| config.central.journal_max_lines = 40).await;
        let (one, two) = (rig.member(), rig.of("p2", "member,reader"));
        let quiet = zone_with_changes(one, "quiet.example.", 10).await;
        let busy = two.zone("busy.example.").await;
        // Each entry has 10 KiB.
        let text = vec![format!("\"{}\"", "x".repeat(240)); 40].join(" ");
        for number in 0..5 {
            two.recordset(&busy, &format!("n{number}.busy.example."), "TXT", &[&text]).await;
        }
        for zone in [&quiet, &busy] {
            publish(&rig, zone).await;
        }
        assert_eq!((trim(&rig, 1).await, trim(&rig, 2).await), (1, 0));
        let left = two.get(&format!("/v2/zones/{busy}/changes?type=TXT")).await.body;
        assert_eq!((changes(one, &quiet).await, left["changes"].as_array().unwrap().len()), (10, 2));
    });
}

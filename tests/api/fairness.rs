//! One project's requests wait for each other, and not in front of another project's.

use std::time::Duration;

use futures::future::{join, join_all};
use ordain::actors::central::api::Central;
use ordain::actors::central::api::changes::ApplyChangeset;
use ordain::actors::central::api::lookups::CancelSearch;
use ordain::testing::Wire;
use ordain::transport::Cx;
use ordain_domain::dns::name::Name;
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::zone::changeset::{Item, Step, Subject};
use ordain_store::Mode;
use serde_json::json;
use tokio::time::{Instant, sleep};

use crate::support::Rig;
use crate::support::client::Client as _;
use crate::support::zones::IMPORTS;

#[test]
fn backlog_of_writes_delays_no_read_and_is_served_in_the_end() {
    Wire::Typed.run(async {
        let rig = Rig::configured(&Wire::Typed, |config| config.central.quotas.zones = -1).await;
        let (busy, other) = (rig.member(), rig.of("p2", "member,reader"));
        let only_writer = rig.store.begin(Mode::Write).await.unwrap();
        let create =
            |n| busy.post("/v2/zones", json!({"name": format!("z{n}.example."), "email": "a@example.org"}));
        let reads = async {
            // The clock is paused, so this ends once all writes wait.
            sleep(Duration::from_secs(1)).await;
            let begun = Instant::now();
            other.get("/v2/zones").await.is(200);
            busy.get("/v2/zones").await.is(200);
            assert!(begun.elapsed() < Duration::from_secs(1));
            only_writer.rollback().await;
        };
        let (writes, ()) = join(join_all((0..128).map(create)), reads).await;
        assert_eq!(writes.iter().filter(|reply| reply.status == 202).count(), 128);
    });
}

#[test]
fn revocation_passes_the_waiting_writes_and_the_rate_limit_of_its_project() {
    Wire::Typed.run(async {
        let rig = Rig::configured(&Wire::Typed, |config| {
            config.central.quotas.zones = -1;
            config.api.rate_limit = 1;
            config.api.rate_burst = 64;
        })
        .await;
        let member = rig.member();
        let only_writer = rig.store.begin(Mode::Write).await.unwrap();
        let create =
            |n| member.post("/v2/zones", json!({"name": format!("z{n}.example."), "email": "a@example.org"}));
        let revocation = async {
            // The clock is paused, so this ends once all writes wait.
            sleep(Duration::from_millis(100)).await;
            member.get("/v2/zones").await.is(429);
            // Only the handler refuses this id, and it needs no database for that.
            member.delete("/v2/tokens/malformed").await.is(400);
            only_writer.rollback().await;
        };
        let (writes, ()) = join(join_all((0..64).map(create)), revocation).await;
        assert!(writes.iter().all(|reply| reply.status == 202));
    });
}

#[test]
fn more_plans_than_the_share_of_a_project_are_all_served() {
    Wire::Typed.run(async {
        let rig = Rig::on(&Wire::Typed).await;
        let member = rig.member();
        let path = format!("/v2/zones/{}/plans", member.zone("example.org.").await);
        let plan = |_| member.post(&path, json!({"merge": {"snippet": "www A 192.0.2.1"}}));
        assert!(join_all((0..70).map(plan)).await.iter().all(|reply| reply.status == 200));
    });
}

#[test]
fn policy_is_checked_before_a_large_zone_file_is_buffered() {
    Wire::Typed.run(async {
        let rig = Rig::on(&Wire::Typed).await;
        // Only a caller whose whole body is read can learn that it is no JSON.
        let body = " ".repeat(2 << 20) + "{";
        for (path, refused) in [(IMPORTS, "reader"), ("/v2/zones/tasks/plan", "none")] {
            rig.of("p1", refused).upload("POST", path, "application/json", &body).await.is(403);
            rig.member().upload("POST", path, "application/json", &body).await.is(400);
        }
    });
}

#[test]
fn designateclient_gets_only_refusals_that_it_recognises() {
    Wire::Typed.run(async {
        let rig = Rig::configured(&Wire::Typed, |config| {
            config.api.rate_limit = 1;
            config.api.rate_burst = 1;
        })
        .await;
        let python = rig.member().with("User-Agent", "python-designateclient-7.0.0");
        python.delete("/v2/zones").await.refused(400, "method_not_allowed");
        for (caller, status) in [(rig.member(), 429), (python, 503)] {
            let reply = caller.get("/v2/zones").await.refused(status, "too_many_requests").says("rate limit");
            assert!(reply.header("retry-after").is_some());
        }
    });
}

#[test]
fn large_write_is_dropped_if_its_client_has_gone_before_its_turn() {
    Wire::Typed.run(async {
        let rig = Rig::on(&Wire::Typed).await;
        let zone = rig.member().zone("example.org.").await;
        let item = |at| Item {
            at,
            step: Step::Create,
            subject: Subject::Named(Name::parse(&format!("h{at}.example.org.")).unwrap(), RecordType::A),
            ttl: None,
            description: None,
            records: vec!["192.0.2.1".into()],
            if_version: None,
        };
        let items = (0..60).map(item).collect();
        let write = ApplyChangeset { zone_id: zone.parse().unwrap(), if_serial: None, dry_run: false, items };
        let central = rig.world.service::<Central>();
        let [abandoned, wanted] = [(); 2].map(|()| Cx::system(Duration::from_secs(60)));
        central.call(&abandoned, CancelSearch).await.unwrap();
        assert_eq!(central.call(&abandoned, write.clone()).await.unwrap_err().code.status(), 499);
        // The creations would fail if the first request had written anything.
        central.call(&wanted, write).await.unwrap();
    });
}

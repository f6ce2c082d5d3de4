//! An ALIAS that replaces a CNAME, or takes its name from a wildcard, starts with its addresses.

use std::time::Duration;

use ordain::testing::{ServerBehaviour, run};
use serde_json::json;
use tokio::time::Instant;

use crate::support::alias::{AliasZone, TARGET, WWW};
use crate::support::changes::{delete, upsert};
use crate::support::client::Client as _;
use crate::support::powerdns::{self, ZONES};

impl AliasZone {
    /// Asserts that no change in the history has given the name a placeholder, and that it has its addresses now.
    async fn assert_no_gap(&self, name: &str) {
        assert_eq!(self.set(name, "A").await["records"], json!(["192.0.2.1"]));
        assert_eq!(self.api().read("/changes?type=PTR").await["changes"], json!([]));
    }
}

#[test]
fn every_kind_of_request_writes_the_alias_with_its_addresses() {
    run(async {
        let site = AliasZone::with(|settings| settings.api.powerdns = true).await;
        let back = [delete(WWW, "ALIAS"), upsert(WWW, "CNAME", &[TARGET])];
        site.change(&back[1..]).await;
        let aliased = site.change(&[delete(WWW, "CNAME"), upsert(WWW, "ALIAS", &[TARGET])]).await;
        site.assert_no_gap(WWW).await;

        site.change(&back).await;
        site.roll_back(aliased).await;
        site.assert_no_gap(WWW).await;

        site.change(&back).await;
        let rrsets = [powerdns::delete(WWW, "CNAME"), powerdns::replace(WWW, "ALIAS", &[TARGET])];
        site.world.api().patch(&format!("{ZONES}/example.org."), json!({"rrsets": rrsets})).await.is(204);
        site.assert_no_gap(WWW).await;

        site.change(&[upsert("*.example.org.", "A", &["192.0.2.66"])]).await;
        let name = "pay.eu.example.org.";
        site.api()
            .post("/recordsets", json!({"name": name, "type": "ALIAS", "records": [TARGET]}))
            .await
            .is(202);
        site.assert_no_gap(name).await;
        Ok(())
    });
}

#[test]
fn undo_copy_and_powerdns_creation_write_the_alias_with_its_addresses() {
    run(async {
        let mut site = AliasZone::with(|settings| settings.api.powerdns = true).await;
        let api = site.world.api().clone();
        let rrsets = [powerdns::replace("www.example.com.", "ALIAS", &[TARGET])];
        let zone = json!({"name": "example.com.", "kind": "Native", "rrsets": rrsets});
        api.post(ZONES, zone).await.is(201);
        let found = api.read("/v2/zones?name=example.com.").await;
        site.zone = found["zones"][0]["id"].as_str().unwrap().to_owned();
        site.assert_no_gap("www.example.com.").await;

        site.change(&[delete("www.example.com.", "ALIAS")]).await;
        let undo = site.api().post("/plans", json!({"undo": {}})).await;
        site.api().post("/changesets", &undo["changeset"]).await.is(202);
        site.assert_no_gap("www.example.com.").await;

        let copy = site.api().post("/plans", json!({"copy": {"name": "copy.example."}})).await;
        site.zone = api.create_zone("copy.example.").await?.id;
        site.api().post("/changesets", &copy["changeset"]).await.is(202);
        site.assert_no_gap("www.copy.example.").await;
        Ok(())
    });
}

#[test]
fn dead_target_delays_only_its_own_write_and_not_for_long() {
    run(async {
        let site = AliasZone::with(|settings| settings.alias.resolvers.extend_from_within(..)).await;
        site.change(&[upsert(WWW, "CNAME", &[TARGET])]).await;
        site.world.resolver().behave(ServerBehaviour::Silent);
        let (start, swap) = (Instant::now(), [delete(WWW, "CNAME"), upsert(WWW, "ALIAS", &[TARGET])]);
        let other = async {
            site.world.advance(Duration::from_millis(200)).await;
            // Unlike a change set, this request does not run beside others of its zone.
            site.api().patch("", json!({"ttl": 600})).await.succeeds();
            site.change(&[upsert("other.example.org.", "A", &["192.0.2.9"])]).await;
            assert!(site.world.resolver().queries() > 0 && site.set(WWW, "ALIAS").await.is_null());
        };
        tokio::join!(site.try_change(&swap), other).0.is(202);
        assert!(start.elapsed() <= Duration::from_secs(6), "{:?}", start.elapsed());
        assert!(site.set(WWW, "PTR").await.is_object());
        Ok(())
    });
}

#[test]
fn refused_write_and_dry_run_look_nothing_up() {
    run(async {
        let site = AliasZone::start().await;
        site.change(&[upsert(WWW, "CNAME", &[TARGET])]).await;
        let swap = [delete(WWW, "CNAME"), upsert(WWW, "ALIAS", &[TARGET])];
        site.api().post("/changesets", json!({"changes": swap, "dry_run": true})).await.is(200);
        site.refuses(&[&swap[..], &[delete(WWW, "TXT")]].concat(), "Could not find").await;
        assert_eq!(site.world.resolver().queries(), 0);
        Ok(())
    });
}

#[test]
fn target_that_the_same_change_writes_is_not_asked_of_a_resolver() {
    run(async {
        let site = AliasZone::start().await;
        site.change(&[upsert(WWW, "CNAME", &[TARGET])]).await;
        let (step, balancer) = ("step.example.org.", "lb.example.org.");
        site.change(&[
            delete(WWW, "CNAME"),
            upsert(WWW, "ALIAS", &[step]),
            upsert(step, "CNAME", &[balancer]),
            upsert(balancer, "A", &["192.0.2.1"]),
        ])
        .await;
        site.assert_no_gap(WWW).await;
        Ok(())
    });
}

#[test]
fn wildcard_that_the_same_change_writes_gives_the_first_addresses() {
    run(async {
        let site = AliasZone::start().await;
        site.change(&[upsert(WWW, "CNAME", &[TARGET])]).await;
        let wildcard = upsert("*.lb.example.org.", "A", &["192.0.2.1"]);
        site.change(&[delete(WWW, "CNAME"), upsert(WWW, "ALIAS", &["app.lb.example.org."]), wildcard]).await;
        site.assert_no_gap(WWW).await;
        site.try_change(&[delete("*.lb.example.org.", "A")])
            .await
            .is(202)
            .mentions("[target_without_address]");
        Ok(())
    });
}

#[test]
fn write_follows_only_some_targets_and_asks_for_the_others() {
    run(async {
        let site = AliasZone::start().await;
        site.change(&[upsert("*.example.org.", "TXT", &["cover"])]).await;
        let alias = |n: u32, target: u32| {
            upsert(&format!("a{n}.example.org."), "ALIAS", &[&format!("t{target}.example.org.")])
        };
        let target = |n: u32| upsert(&format!("t{n}.example.org."), "A", &["192.0.2.1"]);
        // Forty aliases share one target, and 32 have one each.
        let aliases = (0..72).map(|n| alias(n, n.saturating_sub(39)));
        site.change(&Vec::from_iter(aliases.chain((0..33).map(target)))).await;
        assert!(site.set("a70.example.org.", "A").await.is_object());
        assert!(site.set("a71.example.org.", "A").await.is_null());
        Ok(())
    });
}

#[test]
fn record_below_a_delegation_gives_no_address() {
    run(async {
        let (site, hidden) = (AliasZone::start().await, "app.sub.example.org.");
        site.change(&[upsert(WWW, "CNAME", &[hidden]), upsert(hidden, "A", &["192.0.2.9"])]).await;
        site.change(&[upsert("sub.example.org.", "NS", &["ns.example.net."])]).await;
        site.change(&[delete(WWW, "CNAME"), upsert(WWW, "ALIAS", &[hidden])]).await;
        assert!(site.set(WWW, "A").await.is_null());
        Ok(())
    });
}

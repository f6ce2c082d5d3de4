//! DNAME conflicts in a zone that is too large to scan under its lock, and in large dynamic updates.

use std::net::IpAddr;
use std::time::Duration;

use ordain::testing::{Spec, run};
use ordain_domain::ids::{FloatingIpId, ProjectId};
use ordain_domain::zone::floating_ip::FloatingIp;
use ordain_store::Mode;
use ordain_store::repo::recordsets::{self, managed};
use ordain_store::repo::zones;
use serde_json::json;

use super::{APEX, GUEST, OWNER, Set, SharedZone, body, changeset, data};
use crate::support::client::Client as _;
use crate::support::zones::import;

const HOSTS: usize = 1001;

impl SharedZone {
    /// Adds a recordset in one of the ways to write, and returns true if that is accepted.
    async fn add(&self, way: &str, set: Set) -> bool {
        let status = match way {
            "recordsets" => self.api(OWNER).post("/recordsets", body(set)).await.status,
            "changesets" => self.api(OWNER).post("/changesets", changeset(&[(set, true)])).await.status,
            "dry run" => {
                let body = json!({"changes": changeset(&[(set, true)])["changes"], "dry_run": true});
                self.api(OWNER).post("/changesets", body).await.status
            }
            "powerdns" => {
                let (labels, kind) = set;
                let body = json!({"rrsets": [{"name": format!("{labels}{APEX}"), "type": kind, "ttl": 60,
                    "changetype": "REPLACE", "records": [{"content": data(kind)}]}]});
                let path = format!("/api/v1/servers/localhost/zones/{APEX}");
                self.world.member_of(OWNER).patch(&path, body).await.status
            }
            _ => return self.update(&[(set, true)]).await,
        };
        assert!(status < 500, "{way}: {status}");
        status < 300
    }
}

#[test]
fn every_way_to_write_finds_the_names_below_a_dname() {
    run(async {
        let zone = SharedZone::with_hosts(&[("x.y.old.", "A")], HOSTS).await?;
        let ways = [
            ("recordsets", "a."),
            ("changesets", "b."),
            ("dry run", "c."),
            ("powerdns", "d."),
            ("update", "ld."),
        ];
        for (way, free) in ways {
            assert!(!zone.add(way, ("old.", "DNAME")).await, "{way}");
            assert!(zone.add(way, (free, "DNAME")).await, "{way}");
        }
        zone.api(GUEST).post("/recordsets", body(("old.", "NS"))).await.is(403);
        zone.api(OWNER).post("/recordsets", body(("", "DNAME"))).await.is(400);
        let replacement = changeset(&[(("old.", "DNAME"), true), (("x.y.old.", "A"), false)]);
        zone.api(OWNER).post("/changesets", replacement).await.is(202);
        Ok(())
    });
}

/// A new reverse zone is large from the start if it copies many PTR records of floating IPs from its parent.
#[test]
fn large_new_zone_of_the_powerdns_api_can_have_a_dname() {
    run(async {
        let world = SharedZone::with_hosts(&[], 1).await?.world;
        let (api, owner) = (world.member_of(OWNER), ProjectId::new(OWNER));
        let lines = (0..HOSTS).map(|n| format!("{}.{}.0 PTR host.example.org.\n", n % 256, n / 256));
        let soa = "$ORIGIN 10.in-addr.arpa.\n@ 300 SOA ns. admin.example.org. 1 3600 600 86400 60\n";
        let parent = import(&world, &api, &format!("{soa}{}", String::from_iter(lines))).await?;
        let id = parent["zone_id"].as_str().unwrap().parse()?;
        let mut tx = world.store().begin(Mode::Write).await?;
        let parent = zones::get_any(&mut *tx, id).await?.unwrap();
        let sets = recordsets::page_after(&mut *tx, &parent, None, 2000).await?;
        for set in sets.iter().filter(|set| set.name != parent.name) {
            let address = IpAddr::from([10, 0, 0, 1]).into();
            let ip = FloatingIp { region: "R1".into(), id: FloatingIpId::random(), address };
            managed::assign(&mut *tx, set, &owner, &ip, world.clock().now()).await?;
        }
        tx.commit().await?;

        let create = |labels: &str| {
            let dname = json!({"name": format!("{labels}.0.10.in-addr.arpa."), "type": "DNAME", "ttl": 60,
                "records": [{"content": data("DNAME")}]});
            let zone = json!({"name": "0.10.in-addr.arpa.", "kind": "Native", "rrsets": [dname]});
            api.post("/api/v1/servers/localhost/zones", zone)
        };
        create("1").await.is(422).mentions("no records below it");
        create("200").await.is(201);
        Ok(())
    });
}

#[test]
fn name_that_is_added_after_the_scan_conflicts_too() {
    run(async {
        let zone = SharedZone::with_hosts(&[], HOSTS).await?;
        let store = zone.world.store();
        for (dname, below, is_trimmed) in [("a.", "x.a.", false), ("b.", "x.b.", true)] {
            // The write connection goes to each in turn: the DNAME's first attempt, a pause in which it scans, the
            // address, the trimming, and its second attempt.
            let after = async |millis| tokio::time::sleep(Duration::from_millis(millis)).await;
            let hold = async |start, millis| {
                after(start).await;
                let tx = store.begin(Mode::Write).await.unwrap();
                after(millis).await;
                tx.rollback().await;
            };
            let address = async {
                after(300).await;
                zone.add("recordsets", (below, "A")).await
            };
            let trim = async {
                after(400).await;
                let sql = format!("DELETE FROM zone_journal WHERE {is_trimmed}");
                store.transact(|tx| tx.execute(sql.clone().into(), Vec::new())).await.unwrap();
            };
            let dname = async {
                after(100).await;
                zone.add("update", (dname, "DNAME")).await
            };
            let ((), has_dname, (), has_address, ()) =
                tokio::join!(hold(0, 500), dname, hold(200, 500), address, trim);
            assert_eq!((has_dname, has_address), (false, true), "{below}");
        }
        Ok(())
    });
}

#[test]
fn large_update_is_checked_against_its_key_and_the_dnames_above_its_names() {
    run(async {
        let mut zone = SharedZone::start(&[("old.", "DNAME")]).await?;
        let key = json!({"name": "narrow", "names": ["a.*"], "types": ["A"]});
        zone.key = zone.api(OWNER).post("/update_keys", key).await.id();
        let with_last = |last: Set| {
            let mut edits = vec![(("a.b.c.d.e.f.g.h.i.j.", "A"), true); 60];
            edits.push((last, true));
            edits
        };
        for refused in [("b.", "A"), ("a.new.", "NS"), ("a.old.", "A")] {
            assert!(!zone.update(&with_last(refused)).await, "{refused:?}");
        }
        assert!(zone.update(&with_last(("a.new.", "A"))).await);

        // These have more ancestors than are looked up one by one.
        let deep = |n: usize, end: &str| {
            let name = format!("{}h{n}.{end}{APEX}", "a.".repeat(100));
            json!({"op": "create", "name": name, "type": "A", "records": [data("A")]})
        };
        for (end, status) in [("old.", 400), ("new.", 202)] {
            let changes = Vec::from_iter((0..6).map(|n| deep(n, if n == 5 { end } else { "" })));
            zone.api(OWNER).post("/changesets", json!({ "changes": changes })).await.is(status);
        }
        Ok(())
    });
}

#[test]
fn warnings_of_a_large_zone_are_a_search() {
    for searches in [0, 6] {
        run(async {
            let spec = Spec::all_in_one().with_settings(|settings| {
                settings.central.searches.max_accepted_per_project = searches;
                settings.transport.call_timeout = Duration::from_secs(10);
            });
            let zone = SharedZone::of_spec(spec, &[("old.", "DNAME"), ("www.old.", "A")], 0).await?;
            let path = zone.path(("old.", "DNAME")).await;
            let sql = "UPDATE zones SET recordset_count = 5001";
            zone.world.store().transact(|tx| tx.execute(sql.into(), Vec::new())).await?;
            for reply in futures::future::join_all((0..30).map(|_| zone.api(OWNER).get(&path))).await {
                if searches == 0 {
                    reply.refused(503, "overloaded");
                } else {
                    assert_eq!(reply.is(200)["warnings"].as_array().unwrap().len(), 1);
                }
            }
            Ok(())
        });
    }
}

//! Paging while items are deleted, and lookups of wildcard names.

use ordain::testing::Wire;
use serde_json::json;

use crate::support::client::Client as _;
use crate::support::{Caller, Rig, on_every_wire};
use crate::zone_tasks::imported;

on_every_wire!(every_list_continues_after_a_deleted_marker, wildcard_name_is_listed_first);

#[test]
fn large_pages_end_at_their_budget_and_link_to_the_rest() {
    Wire::Codec.run(async {
        let rig = Rig::configured(&Wire::Codec, |config| {
            config.central.quotas.zone_records = -1;
            config.central.quotas.zones = -1;
        })
        .await;
        let (member, text) = (rig.member(), crate::large_requests::largest_text("a"));
        let zone = member.zone("example.org.").await;
        for n in 0..70 {
            member.recordset(&zone, &format!("t{n}.example.org."), "TXT", &[&text]).await;
        }
        let sets = format!("/v2/zones/{zone}/recordsets");
        for (list, count) in [
            (format!("{sets}?"), 72),
            (format!("{sets}?type=TXT&sort_key=name&sort_dir=desc&"), 70),
            (format!("{sets}?name=*.example.org.&"), 70),
            ("/v2/recordsets?sort_key=ttl&".to_owned(), 72),
        ] {
            let first = member.get(&format!("{list}limit=max")).await.is(200);
            assert!((4_000_000..4_400_000).contains(&first.text.len()), "{list}: {}", first.text.len());
            assert_eq!(first.body["metadata"]["total_count"], count, "{list}");
            let next = first.body["links"]["next"].as_str().unwrap().replace("http://dns.example", "");
            let rest = member.get(&next).await.is(200);
            assert!(rest.body["links"]["next"].is_null(), "{list}");
            let ids = [first.column("recordsets", "id"), rest.column("recordsets", "id")].concat();
            assert_eq!(ids.len(), count, "{list}");
            // A page of few items is read in another way, and must have the same order.
            assert_eq!(
                member.get(&format!("{list}limit=5")).await.column("recordsets", "id"),
                ids[..5],
                "{list}"
            );
        }
    });
}

/// Follows `links.next` with one item per page. `visit` gets each item's id.
async fn page_through(
    caller: &Caller<'_>,
    list: &str,
    collection: &str,
    visit: impl AsyncFn(&str),
) -> Vec<String> {
    let (mut next, mut ids) = (Some(format!("{list}limit=1")), Vec::new());
    while let Some(path) = next {
        let page = caller.get(&path).await;
        for id in page.column(collection, "id") {
            visit(&id).await;
            ids.push(id);
        }
        next = page.body["links"]["next"].as_str().map(|url| url.replace("http://dns.example", ""));
    }
    ids
}

fn every_list_continues_after_a_deleted_marker(wire: &Wire) {
    wire.run(async {
        let rig = Rig::on(wire).await;
        let admin = rig.admin();
        let zone = admin.zone("example.org.").await;
        for n in 0..3 {
            admin.recordset(&zone, &format!("a{n}.example.org."), "A", &["192.0.2.1"]).await;
            admin.post(&format!("/v2/zones/{zone}/shares"), json!({"target_project_id": format!("q{n}")})).await;
            admin.post_empty(&format!("/v2/zones/{zone}/tasks/export")).await;
            let other = imported(&rig, &admin, &format!("z{n}.example. 60 SOA a. b. 1 2 3 4 5\n")).await;
            let requests = format!("/v2/zones/{}/tasks/transfer_requests", other["zone_id"].as_str().unwrap());
            admin.post(&requests, json!({})).await;
            admin.post("/v2/blacklists", json!({"pattern": format!("^bad{n}")})).await;
            let key = json!({"name": format!("k{n}"), "algorithm": "hmac-sha256", "secret": "c2VjcmV0", "scope": "ZONE",
                             "resource_id": zone});
            admin.post("/v2/tsigkeys", key).await;
        }
        for tld in ["org", "net", "com"] {
            admin.post("/v2/tlds", json!({"name": tld})).await;
        }
        for (path, query, collection) in [
            (format!("/v2/zones/{zone}/recordsets"), "type=A&sort_key=name&sort_dir=desc&", "recordsets"),
            (format!("/v2/zones/{zone}/shares"), "", "shared_zones"),
            ("/v2/zones/tasks/exports".into(), "", "exports"),
            ("/v2/zones/tasks/imports".into(), "", "imports"),
            ("/v2/zones/tasks/transfer_requests".into(), "", "transfer_requests"),
            ("/v2/blacklists".into(), "sort_key=pattern&", "blacklists"),
            ("/v2/tsigkeys".into(), "sort_key=name&", "tsigkeys"),
            ("/v2/tlds".into(), "sort_key=name&", "tlds"),
        ] {
            let all = admin.get(&format!("{path}?{query}")).await.column(collection, "id");
            let delete = async |id: &str| assert!(admin.delete(&format!("{path}/{id}")).await.status < 300, "{path}");
            assert_eq!(page_through(&admin, &format!("{path}?{query}"), collection, delete).await, all, "{path}");
            assert_eq!(all.len(), 3, "{path}");
        }
        let abandon = async |id: &str| {
            admin.post_empty(&format!("/v2/zones/{id}/tasks/abandon")).await.is(204);
        };
        assert_eq!(page_through(&admin, "/v2/zones?", "zones", abandon).await.len(), 4);
        rig.of("p2", "reader").get(&format!("/v2/zones?marker={zone}")).await.refused(400, "marker_not_found");
    });
}

fn wildcard_name_is_listed_first(wire: &Wire) {
    wire.run(async {
        let rig = Rig::on(wire).await;
        let member = rig.member();
        let zone = member.zone("example.org.").await;
        let mut ids = Vec::new();
        for (name, kind) in [("one", "A"), ("*", "A"), ("two", "A"), ("*", "TXT")] {
            ids.push(
                member.recordset(&zone, &format!("{name}.lab.example.org."), kind, &["192.0.2.1"]).await,
            );
            rig.wait(1).await;
        }
        let ordered = |order: &[usize]| order.iter().map(|at| ids[*at].clone()).collect::<Vec<_>>();
        for list in [format!("/v2/zones/{zone}/recordsets"), "/v2/recordsets".to_owned()] {
            for (query, expected) in [
                ("name=*.LAB.example.org.", ordered(&[1, 3, 0, 2])),
                ("name=*.lab.example.org.&sort_dir=desc", ordered(&[3, 1, 2, 0])),
                ("name=*.lab.example.org.&sort_key=created_at", ordered(&[0, 1, 2, 3])),
                ("name=%5C*.lab.example.org.", ordered(&[1, 3])),
                ("name=%5C*.*", ordered(&[1, 3])),
            ] {
                let list = format!("{list}?{query}&");
                assert_eq!(member.get(&list).await.column("recordsets", "id"), expected, "{list}");
                assert_eq!(
                    page_through(&member, &list, "recordsets", async |_| ()).await,
                    expected,
                    "{list}"
                );
            }
        }
    });
}

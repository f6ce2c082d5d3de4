//! List filters ignore case, as Designate's do on MySQL.

use ordain::testing::Wire;
use serde_json::json;

use crate::support::client::Client as _;
use crate::support::{Rig, on_every_wire};

on_every_wire!(filters_find_the_same_in_any_case);

fn filters_find_the_same_in_any_case(wire: &Wire) {
    wire.run(async {
        let rig = Rig::on(wire).await;
        let admin = rig.admin();
        let new = json!({"name": "example.org.", "email": "Ada@example.org", "description": "By Neutron"});
        let zone = format!("zones/{}", admin.post("/v2/zones", new).await.is(202).id());
        let set = json!({
            "name": "www.example.org.", "type": "CNAME", "records": ["Web.example.net."], "description": "Shop",
        });
        let (sets, shares) = (format!("{zone}/recordsets"), format!("{zone}/shares"));
        admin.post(&format!("/v2/{sets}"), set).await.is(202);
        admin.post(&format!("/v2/{shares}"), json!({"target_project_id": "Abc"})).await.succeeds();
        admin.post(&format!("/v2/{zone}/tasks/transfer_requests"), json!({})).await.succeeds();
        admin.post("/v2/blacklists", json!({"pattern": "Evil"})).await.is(201);
        rig.heartbeat("worker", "Node1").await;
        for (list, collection, filter, value) in [
            ("zones", "zones", "type", "PRIMARY"),
            ("zones", "zones", "type", "P*"),
            ("zones", "zones", "status", "PENDING"),
            ("zones", "zones", "email", "Ada@example.org"),
            ("zones", "zones", "description", "*Neutron"),
            ("recordsets", "recordsets", "type", "SOA"),
            ("recordsets", "recordsets", "data", "Web.*"),
            (sets.as_str(), "recordsets", "type", "CNAME"),
            (sets.as_str(), "recordsets", "status", "PENDING"),
            (sets.as_str(), "recordsets", "data", "Web.example.net."),
            (sets.as_str(), "recordsets", "description", "Shop"),
            (shares.as_str(), "shared_zones", "target_project_id", "Abc"),
            ("zones/tasks/transfer_requests", "transfer_requests", "status", "ACTIVE"),
            ("blacklists", "blacklists", "pattern", "Evil"),
            ("service_statuses", "service_statuses", "hostname", "Node1"),
        ] {
            let mut found = Vec::new();
            for spelling in [value.to_owned(), value.to_lowercase(), value.to_uppercase()] {
                let page = admin.get(&format!("/v2/{list}?{filter}={spelling}")).await.is(200);
                found.push(page.column(collection, "id"));
            }
            assert!(!found[0].is_empty(), "{list} {filter}");
            assert!(found.iter().all(|ids| *ids == found[0]), "{list} {filter}: {found:?}");
        }
    });
}

//! Zones such as `lan.`.

use hickory_proto::rr::RecordType;
use ordain::testing::{Spec, World, run};
use ordain_config::Settings;
use serde_json::{Value, json};

use crate::support::client::{Client as _, Scope as _};
use crate::support::zones::{add, callers, create, import, remove, settled};

const FILE: &str = "$ORIGIN lan.\n$TTL 300\n@ SOA ns admin 1 3600 600 86400 60\nnas A 192.0.2.1\n";

fn spec() -> Spec {
    Spec::all_in_one()
        .with_settings(|settings| settings.central.zones.one_label_names = vec!["LAN".into(), "corp.".into()])
}

fn zone(name: &str) -> Value {
    json!({"name": name, "email": "admin@example.org"})
}

#[test]
fn setting_takes_single_labels_only() {
    for name in ["", ".", "a.lan", "*"] {
        let errors =
            Settings::from_tree(json!({"central": {"zones": {"one_label_names": [name]}}})).unwrap_err();
        assert!(errors[0].to_string().contains("single label"), "{name}: {errors:?}");
    }
}

#[test]
fn name_must_be_listed_and_no_tenant_takes_it_from_others() {
    run(async {
        let world = World::start(spec()).await?;
        let (member, admin) = callers(&world);
        admin.post("/v2/zones", zone("com.")).await.is(400).says("More than one label is required");
        let task = import(&world, &admin, &FILE.replace("lan.", "com.")).await?;
        assert!(task["message"].as_str().unwrap().contains("More than one label is required"), "{task}");

        member.post("/v2/zones", zone("lan.")).await.is(403).says("create_one_label_zone");
        let task = import(&world, &member, FILE).await?;
        assert!(task["message"].as_str().unwrap().contains("create_one_label_zone"), "{task}");
        let lan = create(&world, &admin, "lan.").await?;
        remove(&world, &member, &lan).await?;
        let undelete = format!("/v2/zones/{lan}/tasks/undelete");
        member.post_empty(&undelete).await.is(403).says("create_one_label_zone");

        create(&world, &world.member_of("p2"), "a.b.lan.").await?;
        admin.post("/v2/zones", zone("lan.")).await.refused(403, "illegal_parent");
        admin.post_empty(&undelete).await.refused(403, "illegal_parent");
        Ok(())
    });
}

#[test]
fn zone_is_served_with_children_whatever_tlds_are_listed() {
    run(async {
        let world = World::start(spec()).await?;
        let (member, admin) = callers(&world);
        admin.post("/v2/tlds", json!({"name": "corp"})).await.is(201);
        admin.post("/v2/zones", zone("corp.")).await.is(400).says("same as a TLD");
        member.post("/v2/zones", zone("lab.lan.")).await.is(400).says("Invalid TLD");

        let task = import(&world, &admin, FILE).await?;
        let lan = task["zone_id"].as_str().unwrap().to_owned();
        add(&member, &lan, "lan.", "MX", "10 nas.lan.").await;
        member.in_zone(&lan).put("/dnssec", json!({"enabled": true})).await.is(200);
        create(&world, &member, "lab.lan.").await?;
        settled(&world, &lan).await?;
        assert_eq!(world.resolve("nas.lan.", RecordType::A).await?, ["192.0.2.1"]);
        assert_eq!(world.resolve("lan.", RecordType::MX).await?, ["10 nas.lan."]);
        assert_eq!(world.resolve("lan.", RecordType::DNSKEY).await?.len(), 1);
        let other = world.member_of("p2");
        other.post("/v2/zones", zone("nas.lan.")).await.refused(403, "illegal_child");
        Ok(())
    });
}

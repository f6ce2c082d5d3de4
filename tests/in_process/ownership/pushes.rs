//! A tool that pushes a whole zone, or an old file, does not harm what Ordain has added.

use super::*;

#[test]
fn push_of_a_whole_zone_keeps_what_ordain_has_added() {
    run(async {
        let site = Site::start().await?;
        let (api, owner) = (site.world.member_of("shop"), site.member("shop"));
        site.world.resolver().set("app.example.net.", 60, &["192.0.2.80"]).unwrap();
        change(&owner, upsert("example.org.", "ALIAS", &["app.example.net."])).await;
        let has_addresses = async || Ok(!site.served("example.org.", RecordType::A).await?.is_empty());
        site.world.until("the alias's addresses", has_addresses).await?;
        let key = owner.post("/update_keys", json!({"name": "key"})).await.id();
        let operations = vec![
            (Name::parse(NS1)?, Operation::DeleteName),
            (Name::parse("example.org.")?, Operation::DeleteSet("A".parse()?)),
            (Name::parse(WWW)?, addition("A", "192.0.2.1")),
        ];
        assert!(dynamic_update(&site.world, &site.zone, &key, operations).await);
        let rrsets = [rrset(NS1, "A", &[]), rrset(WWW, "TXT", &["\"pushed\""])];
        api.patch(POWERDNS, json!({"rrsets": rrsets})).await.is(204);
        for (name, address) in [(NS1, "192.0.2.53"), ("example.org.", "192.0.2.80"), (WWW, "192.0.2.1")] {
            assert_eq!(site.served(name, RecordType::A).await?, [address]);
        }
        assert_eq!(site.served(WWW, RecordType::TXT).await?.len(), 1);
        Ok(())
    });
}

#[test]
fn push_never_writes_an_old_ds_record_of_a_hosted_child() {
    run(async {
        let site = Site::start().await?;
        let api = site.world.member_of("shop");
        site.member("shop").put("/dnssec", json!({"enabled": true})).await.succeeds();
        let child = zones::create(&site.world, &api, CHILD).await?;
        site.world.until("the delegation", async || Ok(!site.set(CHILD, "NS").await.is_null())).await?;
        let key = site.member("shop").post("/update_keys", json!({"name": "key"})).await.id();
        let old = format!("1 13 2 {}", "ab".repeat(32));
        let push = async |host: &str, refusal: &str| {
            let before = site.state(CHILD, "DS").await;
            let operations = vec![(Name::parse(CHILD).unwrap(), addition("DS", &old))];
            assert!(dynamic_update(&site.world, &site.zone, &key, operations).await);
            let rrsets = [rrset(CHILD, "DS", &[&old]), rrset(host, "A", &["192.0.2.1"])];
            api.patch(POWERDNS, json!({"rrsets": rrsets})).await.is(204);
            let of_file = json!({"from_zone_file": true, "changes": [upsert(CHILD, "DS", &[&old])]});
            site.member("shop").post("/changesets", of_file).await.is(400).mentions(refusal);
            assert_eq!(site.state(CHILD, "DS").await, before);
            assert!(!site.set(host, "A").await.is_null());
        };
        let file = format!("{}{CHILD} 60 DS {old}\n", zones::export(&site.world, &api, &site.zone).await?);
        let plan = api.post("/v2/zones/tasks/plan", json!({"zonefile": file})).await.is(200);
        site.member("shop").post("/changesets", &plan["changeset"]).await.is(400).mentions("fit no key");
        push("unsigned.example.org.", "fit no key").await;
        api.in_zone(&child).put("/dnssec", json!({"enabled": true})).await.succeeds();
        for _ in 0..200 {
            if site.set(CHILD, "DS").await.is_null() {
                site.world.advance(Duration::from_mins(30)).await;
            }
        }
        assert!(!site.set(CHILD, "DS").await.is_null());
        push("signed.example.org.", "Managed records").await;
        let rrsets = [rrset(CHILD, "NS", &["ns.example.net."]), rrset(CHILD, "DS", &[&old])];
        for _ in 0..2 {
            api.patch(POWERDNS, json!({"rrsets": rrsets})).await.is(204);
            site.world.advance(Duration::from_mins(1)).await;
        }
        assert!(site.set(CHILD, "DS").await.is_null());
        Ok(())
    });
}

//! Where an ALIAS may be, and who may change its addresses.

use ordain::testing::{Spec, World, run};
use serde_json::json;

use crate::support::alias::{APEX, AliasZone, TARGET, WWW};
use crate::support::changes::{delete, upsert};
use crate::support::client::Client as _;
use crate::support::zones::transfer;

#[test]
fn alias_is_refused_until_resolvers_are_set() {
    run(async {
        let world = World::start(Spec::all_in_one()).await?;
        let site = AliasZone { zone: world.api().create_zone(APEX).await?.id, world };
        site.refuses(&[upsert(APEX, "ALIAS", &[TARGET])], "[alias] resolvers").await;
        let file = format!("$ORIGIN example.com.\n@ 60 SOA a. b. 1 1 1 1 1\n@ 60 ALIAS {TARGET}\n");
        let message = site.import(&file).await["message"].to_string();
        assert!(message.contains("line 3") && message.contains("[alias] resolvers"), "{message}");
        Ok(())
    });
}

#[test]
fn single_calls_and_change_sets_name_the_broken_rule() {
    run(async {
        let site = AliasZone::start().await;
        let name = |label: &str| format!("{label}.{APEX}");
        site.change(&[
            upsert(&name("a"), "A", &["192.0.2.9"]),
            upsert(&name("empty"), "AAAA", &[]),
            upsert(&name("cname"), "CNAME", &[TARGET]),
            upsert(&name("ns"), "NS", &["ns.example.net."]),
            upsert(&name("dname"), "DNAME", &["example.net."]),
            upsert(&name("alias"), "ALIAS", &[TARGET]),
            upsert(&name("alias"), "MX", &["10 mail.example.net."]),
        ])
        .await;
        site.becomes(&name("alias"), "resolved").await;
        let refusals: [(&str, &str, &[&str], &str); 14] = [
            ("a", "ALIAS", &[TARGET], "provides the A and AAAA"),
            ("empty", "ALIAS", &[TARGET], "provides the A and AAAA"),
            ("alias", "AAAA", &["2001:db8::1"], "provides the A and AAAA"),
            ("cname", "ALIAS", &[TARGET], "may not share a name"),
            ("alias", "CNAME", &[TARGET], "may not share a name"),
            ("ns", "ALIAS", &[TARGET], "the delegation at ns.example.org."),
            ("x.y.ns", "ALIAS", &[TARGET], "the delegation at ns.example.org."),
            ("x.dname", "ALIAS", &[TARGET], "below the DNAME"),
            ("www", "ALIAS", &[], "exactly one record"),
            ("www", "ALIAS", &[TARGET, "other.example.net."], "exactly one record"),
            ("www", "ALIAS", &["WWW.example.org."], "its own name"),
            ("www", "ALIAS", &["app"], "must end with a dot"),
            ("www", "ALIAS", &["."], "cannot be the root"),
            ("www", "ALIAS", &["\\# 3 016100"], "one absolute name"),
        ];
        for (label, kind, records, cause) in refusals {
            site.refuses(&[upsert(&name(label), kind, records)], cause).await;
            let body = json!({"name": name(label), "type": kind, "records": records});
            site.api().post("/recordsets", &body).await.is(400).mentions(cause);
        }
        site.refuses(&[upsert(&name("alias"), "A", &["192.0.2.9"])], "Managed records").await;
        let create = json!({"op": "create", "name": name("alias"), "type": "A", "records": ["192.0.2.9"]});
        site.try_change(&[create]).await.is(409).mentions("provides the A and AAAA");
        site.refuses(&[delete(&name("alias"), "A")], "Managed records").await;

        let secondary = json!({"name": "example.com.", "type": "SECONDARY", "masters": ["192.0.2.53"]});
        let zone = site.world.api().post("/v2/zones", &secondary).await.body;
        let path = format!("/v2/zones/{}/recordsets", zone["id"].as_str().unwrap());
        let alias = json!({"name": "example.com.", "type": "ALIAS", "records": [TARGET]});
        site.world.api().post(&path, &alias).await.is(400).mentions("Only a primary zone");
        Ok(())
    });
}

#[test]
fn later_delegation_shows_on_the_alias_and_a_dname_can_replace_it() {
    run(async {
        let site = AliasZone::start().await;
        let name = "x.www.example.org.";
        site.alias(name, TARGET).await;
        site.change(&[upsert(WWW, "NS", &["ns.example.net."])]).await;
        assert!(site.becomes(name, "failing").await["error"].as_str().unwrap().ends_with(WWW));
        let dname = [delete(WWW, "NS"), upsert(WWW, "DNAME", &["example.net."]), delete(name, "ALIAS")];
        site.refuses(&dname[..2], "no records below it").await;
        site.change(&dname).await;
        assert!(site.set(name, "A").await.is_null());
        Ok(())
    });
}

#[test]
fn quotas_do_not_limit_addresses_and_aliases_have_a_limit_of_their_own() {
    run(async {
        let site = AliasZone::with(|settings| {
            settings.alias.max_per_project = 1;
            let quotas = &mut settings.central.quotas;
            (quotas.zone_recordsets, quotas.zone_records, quotas.recordset_records) = (3, 1, 1);
        })
        .await;
        site.target(&["192.0.2.1", "192.0.2.2", "2001:db8::1"]);
        site.alias(APEX, TARGET).await;
        assert_eq!(site.served(APEX).await.len(), 3);

        let other = site.world.api().create_zone("example.com.").await?.id;
        let alias = json!({"name": "example.com.", "type": "ALIAS", "records": [TARGET]});
        let path = format!("/v2/zones/{other}/recordsets");
        site.world.api().post(&path, &alias).await.refused(413, "over_quota");
        let file = format!("$ORIGIN example.info.\n@ 60 SOA a. b. 1 1 1 1 1\n@ 60 ALIAS {TARGET}\n");
        assert!(site.import(&file).await["message"].to_string().contains("max_per_project"));

        // Neither a deletion nor another project is a way around it.
        let guest = site.world.member_of("p2");
        let theirs = guest.create_zone("example.edu.").await?.id;
        guest.create_recordset(&theirs, "example.edu.", "ALIAS", &[TARGET]).await?;
        transfer(site.world.api(), &guest, &site.zone).await.is(413);
        site.change(&[upsert(APEX, "A", &["192.0.2.9"]), delete(APEX, "ALIAS")]).await;
        site.target(&[]);
        site.change(&[delete(APEX, "A")]).await;
        site.change(&[upsert(APEX, "ALIAS", &[TARGET])]).await;
        site.world.api().delete_zone(&site.zone).await?;
        site.world.zone_vanishes(&site.zone).await?;
        site.world.api().post(&path, &alias).await.is(202);
        site.api().post_empty("/tasks/undelete").await.is(413).mentions("max_per_project");
        Ok(())
    });
}

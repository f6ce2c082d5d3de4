//! Aliases together with rollback, zone files, dynamic updates, shares, transfers and undeletion.

use std::time::Duration;

use ordain::testing::{RecordType, ServerBehaviour, run};
use ordain_domain::dns::name::Name;
use ordain_domain::zone::update::Operation;
use serde_json::{Value, json};

use crate::support::alias::{APEX, AliasZone, ROUND, TARGET, WWW};
use crate::support::changes::{delete, upsert};
use crate::support::client::Client as _;
use crate::support::zones::{IMPORTS, addition, dynamic_update, export, finished, transfer};

impl AliasZone {
    /// Imports a file, and returns the finished task.
    pub(super) async fn import(&self, file: &str) -> Value {
        let task = self.world.api().upload("POST", IMPORTS, "text/dns", file).await.id();
        finished(&self.world, self.world.api(), &format!("{IMPORTS}/{task}")).await.unwrap()
    }

    pub(super) async fn roll_back(&self, serial: u32) {
        self.api().post("/tasks/rollback", json!({ "serial": serial })).await.succeeds();
        self.serial().await;
    }
}

#[test]
fn rollback_restores_the_alias_or_the_users_records_but_no_old_addresses() {
    run(async {
        let site = AliasZone::start().await;
        let plain = site.change(&[upsert(APEX, "A", &["198.51.100.1"])]).await;
        site.change(&[delete(APEX, "A"), upsert(APEX, "ALIAS", &[TARGET])]).await;
        site.becomes(APEX, "resolved").await;
        let aliased = site.serial().await;
        site.target(&["192.0.2.2", "2001:db8::2"]);
        site.world.advance(ROUND).await;
        site.roll_back(aliased).await;
        assert_eq!(site.served(APEX).await, ["192.0.2.2", "2001:db8::2"]);

        site.roll_back(plain).await;
        assert_eq!(site.served(APEX).await, ["198.51.100.1"]);
        assert!(
            site.set(APEX, "A").await["description"].is_null() && site.set(APEX, "ALIAS").await.is_null()
        );

        // An empty recordset is in no journal entry, and is replaced.
        site.change(&[upsert(APEX, "AAAA", &[])]).await;
        site.world.resolver().behave(ServerBehaviour::Failing);
        site.roll_back(aliased).await;
        assert_eq!(site.served(APEX).await, ["198.51.100.1"]);
        site.world.resolver().behave(ServerBehaviour::Normal);
        assert_eq!(site.becomes(APEX, "resolved").await["addresses"], json!(["192.0.2.2", "2001:db8::2"]));
        Ok(())
    });
}

#[test]
fn export_has_the_addresses_and_its_import_has_the_alias() {
    run(async {
        let mut site = AliasZone::with(|settings| settings.central.quotas.recordset_records = 1).await;
        site.target(&["192.0.2.1", "192.0.2.2", "2001:db8::1"]);
        site.alias(APEX, TARGET).await;
        let file = export(&site.world, site.world.api(), &site.zone).await?;
        assert!(file.contains("\nexample.org.  IN A 192.0.2.2\n"), "{file}");
        let mentions: Vec<&str> = file.lines().filter(|line| line.contains("ALIAS")).collect();
        assert_eq!(mentions, ["; ordain-alias: example.org.  IN ALIAS app.example.net."]);

        site.world.api().delete_zone(&site.zone).await?;
        site.world.zone_vanishes(&site.zone).await?;
        site.world.resolver().behave(ServerBehaviour::Failing);
        let task = site.import(&format!("{file}www 60 IN alias app.example.net.\n")).await;
        site.zone = task["zone_id"].as_str().unwrap_or_else(|| panic!("{task}")).to_owned();
        site.serial().await;
        assert_eq!(site.served(APEX).await, ["192.0.2.1", "192.0.2.2", "2001:db8::1"]);
        site.refuses(&[delete(APEX, "A")], "Managed records").await;

        site.target(&["192.0.2.3"]);
        site.world.resolver().behave(ServerBehaviour::Normal);
        site.world.advance(ROUND).await;
        assert_eq!([site.served(APEX).await, site.served(WWW).await], [["192.0.2.3"]; 2]);

        // Undeletion compares the zone's counters with its rows.
        site.world.api().delete_zone(&site.zone).await?;
        site.world.zone_vanishes(&site.zone).await?;
        site.target(&["192.0.2.4"]);
        let queries = site.world.resolver().queries();
        site.world.advance(ROUND).await;
        assert_eq!(site.world.resolver().queries(), queries, "a deleted zone needs no lookups");
        site.api().post_empty("/tasks/undelete").await.is(202);
        site.world.advance(Duration::from_secs(10)).await;
        assert_eq!(site.served(APEX).await, ["192.0.2.4"]);
        Ok(())
    });
}

#[test]
fn import_names_the_line_of_a_bad_alias() {
    run(async {
        let site = AliasZone::start().await;
        for (lines, error) in [
            (
                "@ ALIAS a.example.\n@ ALIAS b.example.",
                "line 4: example.com.: An ALIAS recordset must have exactly",
            ),
            ("www ALIAS www", "line 3: www.example.com.: An ALIAS cannot have its own name"),
            ("www ALIAS a.example.\nwww CNAME a.example.", "line 4: a CNAME cannot share"),
            ("; ordain-alias: www ALIAS a. b.", "line 3: 'a. b.' is not valid ALIAS data"),
        ] {
            let task =
                site.import(&format!("$ORIGIN example.com.\n@ 60 SOA a. b. 1 1 1 1 1\n{lines}\n")).await;
            assert!(task["status"] == "ERROR" && task["message"].to_string().contains(error), "{task}");
        }
        Ok(())
    });
}

#[test]
fn dynamic_updates_change_neither_the_alias_nor_its_addresses() {
    run(async {
        let site = AliasZone::start().await;
        let bare = "bare.example.org.";
        site.change(&[upsert(bare, "ALIAS", &["nowhere.example.net."])]).await;
        let serial = site.alias(WWW, TARGET).await;
        let key = site.api().post("/update_keys", json!({"name": "key"})).await.id();
        for (name, operation, is_refused) in [
            (WWW, Operation::DeleteName, false),
            (WWW, Operation::DeleteSet("A".parse()?), false),
            (WWW, addition("A", "192.0.2.9"), false),
            (WWW, addition("AAAA", "2001:db8::9"), true),
            (WWW, addition("ALIAS", "other.example.net."), true),
            // It is ignored, like any CNAME beside other records (RFC 2136).
            (bare, addition("CNAME", TARGET), false),
            (bare, Operation::DeleteName, false),
        ] {
            let shown = format!("{name} {operation:?}");
            let is_accepted =
                dynamic_update(&site.world, &site.zone, &key, vec![(Name::parse(name)?, operation)]).await;
            assert_eq!(!is_accepted, is_refused, "{shown}");
        }
        assert_eq!(site.serial().await, serial);
        Ok(())
    });
}

#[test]
fn addresses_belong_to_the_project_of_their_alias() {
    run(async {
        let site = AliasZone::start().await;
        let [guest, buyer] = ["p2", "p3"].map(|project| site.world.member_of(project));
        let share = site.api().post("/shares", json!({"target_project_id": "p2"})).await.id();
        let alias = guest.create_recordset(&site.zone, WWW, "ALIAS", &[TARGET]).await?;
        site.becomes(WWW, "resolved").await;
        assert_eq!(site.set(WWW, "A").await["project_id"], "p2");
        guest.delete_recordset(&site.zone, &alias.id).await?;
        site.api().delete(&format!("/shares/{share}")).await.is(204);

        site.alias(APEX, TARGET).await;
        transfer(site.world.api(), &buyer, &site.zone).await.succeeds();
        site.target(&["192.0.2.2", "2001:db8::2"]);
        site.world.advance(ROUND).await;
        assert_eq!(site.world.resolve(APEX, RecordType::A).await?, ["192.0.2.2"]);
        let list = buyer.get("/v2/recordsets?type=A*").await.body;
        assert_eq!(list["recordsets"].as_array().unwrap().len(), 3, "{list}");
        Ok(())
    });
}

//! Aliases as clients of the PowerDNS API write and read them.

use ordain::testing::{ServerBehaviour, run};
use serde_json::{Value, json};

use crate::support::alias::{APEX, AliasZone, ROUND, TARGET};
use crate::support::client::Client as _;
use crate::support::powerdns::{contents, delete, replace};

const ZONE: &str = "/api/v1/servers/localhost/zones/example.org.";

impl AliasZone {
    async fn with_powerdns() -> Self {
        Self::with(|settings| settings.api.powerdns = true).await
    }

    /// Returns the serial once the zone is ACTIVE.
    async fn patch(&self, rrsets: &[Value]) -> u32 {
        assert_eq!(self.world.api().patch(ZONE, json!({ "rrsets": rrsets })).await.is(204).body, Value::Null);
        self.serial().await
    }

    async fn refuses_beside(&self, rrsets: &[Value]) {
        let reply = self.world.api().patch(ZONE, json!({"rrsets": rrsets})).await;
        reply.is(422).says("provides the A and AAAA");
    }

    /// The recordsets that a GET shows, as `TYPE CONTENT`, without those of the pool.
    async fn shown(&self, query: &str) -> Vec<String> {
        let zone = self.world.api().get(&format!("{ZONE}{query}")).await.body;
        let sets = zone["rrsets"].as_array().unwrap().iter();
        let line = |set: &Value| {
            format!("{} {}", set["type"].as_str().unwrap(), contents(&set["records"]).join(" "))
        };
        sets.filter(|set| set["type"] != "SOA" && set["type"] != "NS").map(line).collect()
    }
}

#[test]
fn addresses_are_served_but_can_be_neither_read_nor_written() {
    run(async {
        let site = AliasZone::with_powerdns().await;
        site.target(&["192.0.2.1", "2001:db8::1"]);
        site.patch(&[replace(APEX, "ALIAS", &[TARGET])]).await;
        site.becomes(APEX, "resolved").await;
        let serial = site.serial().await;
        for query in ["", "?rrset_name=example.org."] {
            assert_eq!(site.shown(query).await, [format!("ALIAS {TARGET}")]);
        }
        assert!(site.shown("?rrset_name=example.org.&rrset_type=A").await.is_empty());

        let idle = [delete(APEX, "A"), replace(APEX, "AAAA", &[]), replace(APEX, "ALIAS", &[TARGET])];
        assert_eq!(site.patch(&idle).await, serial);
        // Not even with the data that they have.
        site.refuses_beside(&[replace(APEX, "A", &["192.0.2.1"]), replace(APEX, "ALIAS", &[TARGET])]).await;
        assert_eq!(site.served(APEX).await, ["192.0.2.1", "2001:db8::1"]);

        site.patch(&[delete(APEX, "ALIAS")]).await;
        assert!(site.served(APEX).await.is_empty() && site.shown("").await.is_empty());
        Ok(())
    });
}

#[test]
fn addresses_and_an_alias_replace_each_other_with_an_answer_at_every_moment() {
    for deletion in ["first", "last", "in a further request"] {
        run(async {
            let site = AliasZone::with_powerdns().await;
            let (address, alias) = (replace(APEX, "A", &["198.51.100.1"]), replace(APEX, "ALIAS", &[TARGET]));
            let switch = async |old: &str, new: &Value| {
                site.patch(&match deletion {
                    "first" => vec![delete(APEX, old), new.clone()],
                    "last" => vec![new.clone(), delete(APEX, old)],
                    _ => vec![new.clone()],
                })
                .await;
                assert_eq!(site.served(APEX).await, ["198.51.100.1"]);
                site.patch(&[delete(APEX, old)]).await;
            };
            site.patch(std::slice::from_ref(&address)).await;
            site.refuses_beside(&[alias.clone(), address.clone()]).await;
            assert_eq!(site.shown("").await, ["A 198.51.100.1"]);

            site.world.resolver().behave(ServerBehaviour::Failing);
            switch("A", &alias).await;
            assert_eq!(site.served(APEX).await, ["198.51.100.1"]);
            site.world.resolver().behave(ServerBehaviour::Normal);
            site.becomes(APEX, "resolved").await;
            site.serial().await;
            assert_eq!(site.shown("").await, [format!("ALIAS {TARGET}")]);
            assert_eq!(site.served(APEX).await, ["192.0.2.1"]);

            switch("ALIAS", &address).await;
            assert_eq!(site.served(APEX).await, ["198.51.100.1"]);
            site.world.advance(ROUND).await;
            assert_eq!(site.served(APEX).await, ["198.51.100.1"]);
            assert_eq!(site.shown("").await, ["A 198.51.100.1"]);
            Ok(())
        });
    }
}

//! Zone files that swap addresses and an ALIAS, sent as `ordain zone apply` sends them.

use ordain::testing::{RecordType, ServerBehaviour, run};
use serde_json::{Value, json};

use crate::support::alias::{APEX, AliasZone, ROUND, WWW};
use crate::support::client::Client as _;

const PLAIN: &str = "@ A 198.51.100.1\n@ AAAA 2001:db8::9\nwww TXT plain\n";
const ALIASED: &str = "@ ALIAS app.example.net.\nwww TXT aliased\nnew TXT added\n";

impl AliasZone {
    /// The change set that makes the zone equal to a file with these records, or null.
    async fn plan(&self, records: &str) -> Value {
        let file = format!("$ORIGIN {APEX}\n$TTL 300\n@ SOA ns admin 1 3600 600 86400 300\n{records}");
        let body = json!({ "zonefile": file });
        let plan = self.world.api().post("/v2/zones/tasks/plan", body).await;
        plan.is(200).has("total_errors", 0).body["changeset"].take()
    }

    /// Returns the serial once the zone is ACTIVE.
    async fn apply(&self, records: &str) -> u32 {
        self.api().post("/changesets", self.plan(records).await).await.succeeds();
        assert_eq!(self.plan(records).await, Value::Null, "a second run changes nothing");
        self.serial().await
    }
}

#[test]
fn file_swaps_addresses_and_an_alias_without_a_gap() {
    run(async {
        let site = AliasZone::start().await;
        site.apply(PLAIN).await;
        site.world.resolver().behave(ServerBehaviour::Failing);
        site.apply(ALIASED).await;
        assert_eq!(site.served(APEX).await, ["198.51.100.1", "2001:db8::9"]);
        site.world.resolver().behave(ServerBehaviour::Normal);
        site.becomes(APEX, "resolved").await;
        site.serial().await;
        assert_eq!(site.served(APEX).await, ["192.0.2.1"]);
        assert_eq!(site.plan(ALIASED).await, Value::Null, "the addresses are no difference");

        // The file's address is the one that the alias has, and must outlive it.
        site.apply("@ 3600 A 192.0.2.1\n").await;
        site.target(&["192.0.2.2"]);
        site.world.advance(ROUND).await;
        assert_eq!(site.served(APEX).await, ["192.0.2.1"]);
        Ok(())
    });
}

#[test]
fn rollback_undoes_an_applied_file() {
    run(async {
        let site = AliasZone::start().await;
        let plain = site.apply(PLAIN).await;
        let text = site.world.resolve(WWW, RecordType::TXT).await?;
        site.apply(ALIASED).await;
        site.becomes(APEX, "resolved").await;
        assert_ne!(site.serial().await, plain);
        assert_ne!(site.world.resolve(WWW, RecordType::TXT).await?, text);

        site.roll_back(plain).await;
        site.world.advance(ROUND).await;
        assert_eq!(site.served(APEX).await, ["198.51.100.1", "2001:db8::9"]);
        assert_eq!(site.world.resolve(WWW, RecordType::TXT).await?, text);
        assert!(site.world.resolve("new.example.org.", RecordType::TXT).await?.is_empty());
        assert_eq!(site.plan(PLAIN).await, Value::Null);
        Ok(())
    });
}

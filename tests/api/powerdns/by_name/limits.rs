//! The size limits of the PowerDNS API. Large zones and lists are made in the database, which is much faster.

use ordain::testing::{Failure, run};
use ordain_store::Mode;
use serde_json::{Value, json};

use super::{ORIGIN, TwoPools, WWW, ZONE, patch, records};
use crate::support::client::Client as _;
use crate::support::powerdns::{ZONES, contents, replace, with};

impl TwoPools {
    async fn execute(&self, sql: &str) -> Result<(), Failure> {
        self.world.store().transact(|tx| tx.execute(sql.to_owned().into(), Vec::new())).await?;
        Ok(())
    }

    /// Copies the row of the zone [`ORIGIN`] under names below it.
    async fn copy_zone(&self, first: u32, last: u32) -> Result<(), Failure> {
        let mut tx = self.world.store().begin(Mode::Read).await?;
        let rows = tx.query("SELECT name FROM pragma_table_info('zones')".into(), Vec::new()).await?;
        tx.rollback().await;
        let mut values = Vec::new();
        for mut row in rows {
            let column = row.text("name")?;
            values.push(match column.as_str() {
                "id" => "randomblob(16)".to_owned(),
                "name" | "name_key" => format!("'z' || n || '.' || {column}"),
                "name_rev" => "name_rev || 'z' || n || '.'".to_owned(),
                other => other.to_owned(),
            });
        }
        self.execute(&format!(
            "WITH RECURSIVE numbers (n) AS (SELECT {first} UNION ALL SELECT n + 1 FROM numbers WHERE n < {last}) \
             INSERT INTO zones SELECT {} FROM zones, numbers WHERE name = '{ORIGIN}'",
            values.join(", ")
        ))
        .await
    }
}

#[test]
fn request_beyond_a_limit_changes_nothing() {
    run(async {
        let site = TwoPools::with(|settings| settings.central.max_changeset_items = 2).await?;
        let admin = &site.admin;
        let sets = |zone: &str| {
            ["www", "a", "b"].map(|label| replace(&format!("{label}.{zone}"), "A", &["192.0.2.1"]))
        };
        patch(admin, &sets(ORIGIN)).await.is(413).says("More than 2");
        let padded = with(replace(WWW, "A", &["192.0.2.1"]), "padding", "x".repeat(2 << 20));
        assert!(patch(admin, &[padded]).await.is(413)["error"].is_string());
        assert!(records(admin, WWW, "A").await.is_empty());
        patch(admin, &sets(ORIGIN)[..2]).await.is(204);
        assert_eq!(records(admin, WWW, "A").await, ["192.0.2.1"]);

        let zone = json!({"name": "example.com.", "kind": "Native", "rrsets": sets("example.com.")});
        admin.post(ZONES, &zone).await.is(413);
        admin.get(&format!("{ZONES}/example.com.")).await.is(404);
        Ok(())
    });
}

#[test]
fn recordset_beyond_a_dns_message_is_refused_before_the_transaction() {
    run(async {
        let site = TwoPools::with(|_| ()).await?;
        let name = "_acme-challenge.example.org.";
        let contents = Vec::from_iter((0..38_000).map(|n| format!("\"{n}\"")));
        let contents = Vec::from_iter(contents.iter().map(String::as_str));
        let extend = |content: &&str| with(replace(name, "TXT", &[content]), "changetype", "EXTEND");
        let list: Value = contents.iter().map(|content| json!({ "content": content })).collect();
        let mut rrsets = vec![with(replace(name, "TXT", &[]), "records", list)];
        rrsets.extend(contents[..800].iter().map(extend));
        let zone = json!({"name": "example.org.", "kind": "Native", "rrsets": rrsets[..1]});

        // The only write connection is taken.
        let writer = site.world.store().begin(Mode::Write).await?;
        let refusals =
            [patch(&site.admin, &rrsets).await.is(422), site.admin.post(ZONES, &zone).await.is(422)];
        for refusal in refusals {
            let error = format!("RRset {name} IN TXT: the records do not fit in one DNS message");
            refusal.says(&error);
        }
        writer.rollback().await;

        // Only the result counts against the quota.
        let prune = |content: &&str| with(extend(content), "changetype", "PRUNE");
        let mut rrsets = vec![replace(name, "TXT", &contents[..500])];
        rrsets.extend(contents[1..500].iter().map(prune).chain(contents[..3].iter().map(extend)));
        patch(&site.admin, &rrsets).await.is(204);
        assert_eq!(records(&site.admin, name, "TXT").await, contents[..3]);
        Ok(())
    });
}

#[test]
fn zone_that_is_too_large_to_read_whole_is_read_by_name() {
    run(async {
        let site = TwoPools::with(|_| ()).await?;
        patch(&site.admin, &[replace(WWW, "A", &["192.0.2.1"])]).await.is(204);
        site.execute("UPDATE zones SET recordset_count = 100000").await?;
        assert_eq!(records(&site.admin, WWW, "A").await, ["192.0.2.1"]);
        for sql in [
            "UPDATE zones SET recordset_count = 100001",
            "UPDATE recordsets SET description = hex(zeroblob(8 << 20)) WHERE kind = 'NS'",
        ] {
            site.execute("UPDATE zones SET recordset_count = 3").await?;
            site.execute(sql).await?;
            site.admin.get(ZONE).await.is(413).says("rrset_name=");
            let part = site.admin.read(&format!("{ZONE}?rrset_name={WWW}")).await;
            assert_eq!(contents(&part["rrsets"][0]["records"]), ["192.0.2.1"]);
        }
        Ok(())
    });
}

#[test]
fn list_is_complete_or_refused() {
    run(async {
        let site = TwoPools::with(|_| ()).await?;
        site.copy_zone(2, 20_000).await?;
        assert_eq!(site.admin.read(ZONES).await.as_array().unwrap().len(), 20_000);
        site.copy_zone(20_001, 20_001).await?;
        site.admin.get(ZONES).await.is(413).says("zone=");
        assert_eq!(site.admin.read(&format!("{ZONES}?zone={ORIGIN}")).await[0]["name"], ORIGIN);
        assert_eq!(site.admin.read(&format!("{ZONES}?zone=*.")).await, json!([]));
        Ok(())
    });
}

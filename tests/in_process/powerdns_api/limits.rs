//! The size limits of the PowerDNS API. Large zones and lists are made in the database, which is much faster.

use ordain::store::Mode;
use ordain::testing::{Failure, run};
use serde_json::{Value, json};

use super::{ORIGIN, Site, WWW, ZONE};
use crate::support::powerdns::{ZONES, contents, replace, with};

impl Site {
    async fn execute(&self, sql: &str) -> Result<(), Failure> {
        self.world.store().transact(|tx| tx.execute(sql.to_owned().into(), Vec::new())).await?;
        Ok(())
    }

    async fn is_too_large(&self, path: &str, advice: &str) {
        let refusal = self.admin.expect(413, "GET", path, Value::Null).await;
        assert!(refusal["error"].to_string().contains(advice), "{refusal}");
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
        let site = Site::with(|settings| settings.central.max_changeset_items = 2).await?;
        let admin = &site.admin;
        let sets = |zone: &str| {
            ["www", "a", "b"].map(|label| replace(&format!("{label}.{zone}"), "A", &["192.0.2.1"]))
        };
        let refusal = admin.patch(413, &sets(ORIGIN)).await;
        assert!(refusal["error"].to_string().contains("More than 2"), "{refusal}");
        let padded = with(replace(WWW, "A", &["192.0.2.1"]), "padding", "x".repeat(2 << 20));
        assert!(admin.patch(413, &[padded]).await["error"].is_string());
        assert!(admin.read(WWW, "A").await.is_empty());
        admin.patch(204, &sets(ORIGIN)[..2]).await;
        assert_eq!(admin.read(WWW, "A").await, ["192.0.2.1"]);

        let zone = json!({"name": "example.com.", "kind": "Native", "rrsets": sets("example.com.")});
        admin.expect(413, "POST", ZONES, zone).await;
        admin.expect(404, "GET", &format!("{ZONES}/example.com."), Value::Null).await;
        Ok(())
    });
}

#[test]
fn recordset_beyond_a_dns_message_is_refused_before_the_transaction() {
    run(async {
        let site = Site::with(|_| ()).await?;
        let name = "_acme-challenge.example.org.";
        let contents = Vec::from_iter((0..38_000).map(|n| format!("\"{n}\"")));
        let contents = Vec::from_iter(contents.iter().map(String::as_str));
        let extend = |content: &&str| with(replace(name, "TXT", &[content]), "changetype", "EXTEND");
        let records: Value = contents.iter().map(|content| json!({ "content": content })).collect();
        let mut rrsets = vec![with(replace(name, "TXT", &[]), "records", records)];
        rrsets.extend(contents[..800].iter().map(extend));
        let zone = json!({"name": "example.org.", "kind": "Native", "rrsets": rrsets[..1]});

        // The only write connection is taken.
        let writer = site.world.store().begin(Mode::Write).await?;
        let refusals =
            [site.admin.patch(422, &rrsets).await, site.admin.expect(422, "POST", ZONES, zone).await];
        for refusal in refusals {
            let error = format!("RRset {name} IN TXT: the records do not fit in one DNS message");
            assert!(refusal["error"].to_string().contains(&error), "{refusal}");
        }
        writer.rollback().await;

        // Only the result counts against the quota.
        let prune = |content: &&str| with(extend(content), "changetype", "PRUNE");
        let mut rrsets = vec![replace(name, "TXT", &contents[..500])];
        rrsets.extend(contents[1..500].iter().map(prune).chain(contents[..3].iter().map(extend)));
        site.admin.patch(204, &rrsets).await;
        assert_eq!(site.admin.read(name, "TXT").await, contents[..3]);
        Ok(())
    });
}

#[test]
fn zone_that_is_too_large_to_read_whole_is_read_by_name() {
    run(async {
        let site = Site::with(|_| ()).await?;
        site.admin.patch(204, &[replace(WWW, "A", &["192.0.2.1"])]).await;
        site.execute("UPDATE zones SET recordset_count = 100000").await?;
        assert_eq!(site.admin.read(WWW, "A").await, ["192.0.2.1"]);
        for sql in [
            "UPDATE zones SET recordset_count = 100001",
            "UPDATE recordsets SET description = hex(zeroblob(8 << 20)) WHERE kind = 'NS'",
        ] {
            site.execute("UPDATE zones SET recordset_count = 3").await?;
            site.execute(sql).await?;
            site.is_too_large(ZONE, "rrset_name=").await;
            let part = site.admin.get(&format!("{ZONE}?rrset_name={WWW}")).await;
            assert_eq!(contents(&part["rrsets"][0]["records"]), ["192.0.2.1"]);
        }
        Ok(())
    });
}

#[test]
fn list_is_complete_or_refused() {
    run(async {
        let site = Site::with(|_| ()).await?;
        site.copy_zone(2, 20_000).await?;
        assert_eq!(site.admin.get(ZONES).await.as_array().unwrap().len(), 20_000);
        site.copy_zone(20_001, 20_001).await?;
        site.is_too_large(ZONES, "zone=").await;
        assert_eq!(site.admin.get(&format!("{ZONES}?zone={ORIGIN}")).await[0]["name"], ORIGIN);
        assert_eq!(site.admin.get(&format!("{ZONES}?zone=*.")).await, json!([]));
        Ok(())
    });
}

//! Zone export during concurrent changes.

use std::time::Duration;

use ordain::actors::central::api::Central;
use ordain::actors::central::api::tasks::{ExportOf, ReadExport};
use ordain::testing::Wire;
use ordain::transport::Cx;
use serde_json::json;

use crate::support::client::Client as _;
use crate::support::zones::finished;
use crate::support::{Rig, on_every_wire};
use crate::zone_tasks::{EXPORTS, imported};

on_every_wire!(export_is_consistent_while_zone_changes);

/// Each part of the file is a separate request that any central can serve, and the zone may change in between.
fn export_is_consistent_while_zone_changes(wire: &Wire) {
    wire.run(async {
        let rig = Rig::on(wire).await;
        let (member, admin) = (rig.member(), rig.admin());
        admin
            .patch(
                "/v2/quotas/p1",
                json!({"zone_recordsets": 9000, "zone_records": 9000, "api_export_size": -1}),
            )
            .await;
        let long = "x".repeat(240);
        let lines: String = (0..3000).map(|n| format!("h{n:04} IN TXT \"{long}\"\n")).collect();
        let file = format!("$ORIGIN example.org.\n$TTL 300\n@ IN SOA ns.a. host.a. 1 2 3 4 5\n{lines}");
        let zone = imported(&rig, &member, &file).await["zone_id"].as_str().unwrap().to_owned();
        let export = member.post_empty(&format!("/v2/zones/{zone}/tasks/export")).await.id();
        finished(&rig.world, &member, &format!("{EXPORTS}/{export}")).await.unwrap();
        let whole = member.get(&format!("{EXPORTS}/{export}/export")).await.text;
        assert_eq!(whole.lines().filter(|line| line.contains(" TXT ")).count(), 3000);

        let of = ExportOf::Task(export.parse().unwrap());
        let central = rig.world.service::<Central>();
        let mut read = String::new();
        let (mut after, mut parts) = (None, 0);
        loop {
            let part =
                central.call(&Cx::system(Duration::from_secs(30)), ReadExport { of, after }).await.unwrap();
            read.push_str(&part.text);
            assert!(part.text.len() < 300_000, "part too large: {} octets", part.text.len());
            (after, parts) = (part.next, parts + 1);
            if after.is_none() {
                break;
            }
            for n in [parts * 100, 2999 - parts] {
                let name = format!("h{n:04}.example.org.");
                let found = member.get(&format!("/v2/zones/{zone}/recordsets?name={name}")).await;
                let id = found.column("recordsets", "id")[0].to_owned();
                member.delete(&format!("/v2/zones/{zone}/recordsets/{id}")).await.is(202);
                member.recordset(&zone, &format!("h{n:04}-new.example.org."), "A", &["192.0.2.1"]).await;
            }
        }
        assert!(parts > 2);
        assert_eq!(read, whole);
        assert_ne!(
            member.get(&format!("{EXPORTS}/{export}/export")).await.text,
            whole,
            "a new download shows the changes"
        );
    });
}

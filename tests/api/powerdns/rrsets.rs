//! PATCH, and the recordsets of a GET.

use hickory_proto::rr;
use ordain::testing::{Spec, Wire};
use ordain_domain::dns::record_type::RecordType;
use serde_json::{Value, json};

use super::{ORIGIN, WWW, ZONE, patch, records, replace, rig, start, until_active};
use crate::support::client::Client as _;
use crate::support::on_every_wire;
use crate::support::powerdns::delete;

on_every_wire!(patch_is_one_change_and_reports_every_error, writing_back_what_was_read_changes_nothing);

fn patch_is_one_change_and_reports_every_error(wire: &Wire) {
    wire.run(async {
        let rig = rig(wire).await;
        let member = rig.member();
        let zone = member.zone(ORIGIN).await;
        let (mail, address) =
            (replace(ORIGIN, "MX", &["10 mail.example.net."]), replace(WWW, "A", &["192.0.2.1"]));
        let invalid = [replace("a.example.org.", "A", &["x"]), replace("b.example.org.", "AAAA", &["y"])];
        let refused = patch(member, &[&[delete(WWW, "TXT"), address.clone()], &invalid[..]].concat()).await;
        let refused = refused.is(422).says("RRset a.example.org. IN A: 'x'");
        refused.is(422).says("RRset b.example.org. IN AAAA: 'y'");
        assert!(records(member).await.is_empty());

        patch(member, &[delete(WWW, "TXT"), address, mail]).await.is(204);
        assert_eq!(
            records(member).await,
            ["example.org. MX 10 mail.example.net.", "www.example.org. A 192.0.2.1"]
        );
        let history = member.get(&format!("/v2/zones/{zone}/changes")).await.body;
        assert_eq!(history["changes"].as_array().unwrap().len(), 1, "{history}");
        assert_eq!(history["changes"][0]["recordsets"].as_array().unwrap().len(), 2);
    });
}

fn writing_back_what_was_read_changes_nothing(wire: &Wire) {
    wire.run(async {
        let rig = rig(wire).await;
        let member = rig.member();
        let zone = member.zone(ORIGIN).await;
        member.recordset(&zone, "WWW.example.org.", "TXT", &["v=1;a", "\"two words\""]).await;
        member.recordset(&zone, ORIGIN, "CAA", &["0 issue ca.example.net"]).await;
        member.recordset(&zone, "empty.example.org.", "A", &[]).await;
        let shown =
            ["example.org. CAA 0 issue \"ca.example.net\"", "www.example.org. TXT \"v=1;a\", \"two words\""];
        assert_eq!(records(member).await, shown);

        let native = format!("/v2/zones/{zone}/recordsets");
        let before = member.get(&native).await.body;
        let mut rrsets = member.get(ZONE).await.body["rrsets"].as_array().unwrap().clone();
        for set in &mut rrsets {
            assert_eq!(set["ttl"], 3600);
            set["changetype"] = json!("REPLACE");
            set["records"].as_array_mut().unwrap().reverse();
        }
        patch(member, &rrsets).await.is(204);
        assert_eq!(member.get(&native).await.body, before);
    });
}

#[test]
fn pool_records_are_accepted_only_unchanged() {
    Wire::Codec.run(async {
        let rig = rig(&Wire::Codec).await;
        let admin = rig.admin().with("X-Designate-Edit-Managed-Records", "true");
        admin.zone(ORIGIN).await;
        let soa = admin.get(&format!("{ZONE}?rrset_name={ORIGIN}&rrset_type=SOA")).await.body;
        let soa = soa["rrsets"][0]["records"][0]["content"].as_str().unwrap();
        let with_field = |at: usize, value| {
            let mut fields: Vec<&str> = soa.split(' ').collect();
            fields[at] = value;
            replace(ORIGIN, "SOA", &[&fields.join(" ")])
        };
        let ns = replace(ORIGIN, "NS", &["NS2.example.net.", "ns1.example.net."]);
        patch(admin, &[with_field(2, "1"), delete(ORIGIN, "NS"), ns.clone()]).await.is(204);

        patch(admin, &[with_field(0, "other.example.net.")]).await.is(422).says(soa);
        patch(admin, &[delete(ORIGIN, "SOA")]).await.is(422).says(soa);
        let mut short = ns;
        short["ttl"] = json!(60);
        for change in [short, replace(ORIGIN, "NS", &["ns1.example.net."]), delete(ORIGIN, "NS")] {
            let refused = patch(admin, &[replace(WWW, "A", &["192.0.2.1"]), change]).await;
            refused.is(422).says("ttl 3600 and the content 'ns1.example.net.', 'ns2.example.net.'");
        }
        patch(admin, &[replace(WWW, "SOA", &[soa])]).await.is(422).says("SOA");
        assert!(records(admin).await.is_empty());
    });
}

#[test]
fn extend_prune_and_comments_keep_the_rest() {
    Wire::Codec.run(async {
        let rig = rig(&Wire::Codec).await;
        let member = rig.member();
        let zone = member.zone(ORIGIN).await;
        let one = |changetype: &str, content: &str| json!({"name": WWW, "type": "AAAA", "changetype": changetype, "records": [{"content": content}]});
        let comment = |comments: Value| json!({"name": WWW, "type": "AAAA", "changetype": "REPLACE", "comments": comments});
        patch(member, &[comment(json!([{"content": "web"}]))]).await.is(422).says("needs a recordset");
        patch(
            member,
            &[one("PRUNE", "2001:db8::1"), one("EXTEND", "2001:db8::1"), one("extend", "2001:db8::2")],
        )
        .await
        .is(204);
        patch(member, &[comment(json!([{"content": "web"}]))]).await.is(204);
        patch(member, &[comment(json!([{"content": "x".repeat(161)}]))]).await.is(422).says("160");
        patch(member, &[one("EXTEND", "2001:DB8:0::2"), one("PRUNE", "2001:db8:0::1")]).await.is(204);
        let native = member.get(&format!("/v2/zones/{zone}/recordsets?type=AAAA")).await.body;
        let set = &native["recordsets"][0];
        assert_eq!(
            json!([set["records"], set["description"], set["ttl"]]),
            json!([["2001:db8::2"], "web", null])
        );

        patch(member, &[one("PRUNE", "2001:db8::2")]).await.is(204);
        let native = member.get(&format!("/v2/zones/{zone}/recordsets?type=AAAA")).await.body;
        assert_eq!(native["recordsets"], json!([]));
    });
}

#[test]
fn policy_quotas_and_limits_apply() {
    Wire::Codec.run(async {
        let rig = start(Spec::held(), |settings| {
            settings.central.min_ttl = 60;
            settings.central.supported_record_type = vec![RecordType::A];
        })
        .await;
        let (owner, guest) = (rig.member(), rig.of("p2", "member,reader"));
        let zone = owner.zone(ORIGIN).await;
        let address = replace(WWW, "A", &["192.0.2.1"]);
        let mut short = address.clone();
        short["ttl"] = json!(59);
        patch(owner, &[short]).await.is(422).says("TTL is below the minimum");
        patch(owner, &[replace(WWW, "TXT", &["\"x\""])]).await.is(422).says("not supported");
        let many: Vec<String> = (0..21).map(|host| format!("192.0.2.{host}")).collect();
        let many: Vec<&str> = many.iter().map(String::as_str).collect();
        patch(owner, &[replace(WWW, "A", &many)]).await.is(413).says("recordset_records");
        // The quota is checked before any record is.
        patch(owner, &[replace(WWW, "A", &[&many[..], &["x"]].concat())])
            .await
            .is(413)
            .says("recordset_records");
        patch(rig.of("p1", "reader"), &[delete(WWW, "A")]).await.is(403).says("The policy denies it");

        patch(owner, &[address]).await.is(204);
        patch(guest, &[delete(WWW, "A")]).await.is(404).says("Zone");
        owner.post(&format!("/v2/zones/{zone}/shares"), json!({"target_project_id": "p2"})).await.is(201);
        patch(guest, &[replace("guest.example.org.", "A", &["192.0.2.2"])]).await.is(204);
        patch(guest, &[delete(WWW, "A")]).await.is(403).says("RRset www.example.org. IN A");
        guest.put(ZONE, json!({"account": "guest"})).await.is(403);
        assert_eq!(records(guest).await, ["guest.example.org. A 192.0.2.2", "www.example.org. A 192.0.2.1"]);
    });
}

#[test]
fn changes_are_served_and_can_be_rolled_back() {
    Wire::Codec.run(async {
        let rig = start(Spec::all_in_one(), |_| ()).await;
        let member = rig.member();
        let zone = member.zone(ORIGIN).await;
        let native = format!("/v2/zones/{zone}");
        let publish = async |rrsets: &[Value]| {
            patch(member, rrsets).await.is(204);
            until_active(&rig, &zone).await;
        };
        let long = format!("\"{}\"", "k".repeat(300));
        publish(&[replace(WWW, "TXT", &[&long])]).await;
        let served = rig.world.dig(WWW, rr::RecordType::TXT).await.unwrap();
        let rr::RData::TXT(text) = &served.answers[0].data else { panic!("{served}") };
        assert_eq!(text.txt_data.iter().map(|string| string.len()).collect::<Vec<_>>(), [255, 45]);
        let serial = member.get(ZONE).await.body["serial"].clone();

        publish(&[replace(WWW, "CNAME", &["host.example.net."]), delete(WWW, "TXT")]).await;
        assert_eq!(rig.world.resolve(WWW, rr::RecordType::CNAME).await.unwrap(), ["host.example.net."]);
        member.post(&format!("{native}/tasks/rollback"), json!({"serial": serial})).await.is(202);
        assert_eq!(records(member).await, [format!("{WWW} TXT {long}")]);
    });
}

#[test]
fn declared_soa_sets_the_mailbox_and_timers() {
    Wire::Codec.run(async {
        let rig = start(Spec::all_in_one(), |_| ()).await;
        let member = rig.member();
        let zone = member.zone(ORIGIN).await;
        until_active(&rig, &zone).await;
        let soa = |rest: &str| replace(ORIGIN, "SOA", &[&format!("ns1.example.net. {rest}")]);
        let www = replace(WWW, "A", &["192.0.2.1"]);
        for (rest, cause) in [
            ("dns.example.org. 0 7200 1 604800 1440", "retry must be"),
            ("root. 0 7200 900 604800 1440", "mailbox"),
        ] {
            patch(member, &[www.clone(), soa(rest)]).await.is(422).says(cause);
        }
        assert!(records(member).await.is_empty());

        let declared = [www, soa("dns.example.org. 0 7200 900 604800 1440")];
        patch(member, &declared).await.is(204);
        until_active(&rig, &zone).await;
        member.get(ZONE).await.mentions(" dns.example.org. ").mentions(" 7200 900 604800 1440").mentions(WWW);
        let path = format!("/v2/zones/{zone}");
        let before = member.get(&path).await.has("email", "dns@example.org");
        patch(member, &declared).await.is(204);
        assert_eq!(member.read(&path).await, before.body);
    });
}

#[test]
fn only_the_quotas_limit_the_size_of_a_push() {
    let wire = &Wire::Codec;
    wire.run(async {
        let rig = start(Spec::held().over(wire), |settings| {
            settings.central.quotas.zone_recordsets = 3100;
            settings.central.quotas.zone_records = 3100;
        })
        .await;
        let member = rig.member();
        member.zone(ORIGIN).await;
        // These texts make the body larger than 1 MiB.
        let text = format!("\"{}\" \"{0}\"", "x".repeat(150));
        let sets =
            |count| Vec::from_iter((0..count).map(|at| replace(&format!("h{at}.{ORIGIN}"), "TXT", &[&text])));
        patch(member, &sets(3200)).await.is(413).says("Quota exceeded");
        patch(member, &sets(3000)).await.is(204);
        assert_eq!(records(member).await.len(), 3000);
    });
}

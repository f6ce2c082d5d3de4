//! A secondary zone becomes primary in place. `tests/servers/standalone/make_primary.rs` runs the manual's commands.

use std::time::Duration;

use data_encoding::HEXLOWER;
use hickory_proto::dnssec::DigestType;
use hickory_proto::dnssec::rdata::DNSSECRData;
use hickory_proto::rr::{RData, Record, RecordType};
use hickory_proto::serialize::binary::BinEncodable as _;
use ordain::testing::{Failure, ServerBehaviour, Spec, World, run};
use ordain_domain::dns::name::Name;
use serde_json::{Value, json};

use super::caches::Served;
use super::move_in::{files, public};
use super::validator::{Validator, Verdict};
use super::{HOUR, SETTLE, later, status, switch};
use crate::support::client::{Client as _, Scope as _};
use crate::support::idle::with_fewer_ticks;
use crate::support::reply::Reply;
use crate::support::zones::IMPORTS;

const ZONE: &str = "example.org.";
const WWW: &str = "www.example.org.";
const MASTER: &str = "192.0.2.10";
const TASK: &str = "/tasks/make_primary";

/// An unsigned zone that expires after 300 s.
fn file(serial: u32, more: &str) -> String {
    format!(
        "$ORIGIN {ZONE}\n$TTL 300\n@ SOA ns.example.net. admin {serial} 60 10 300 60\n@ NS ns.example.net.\n{more}\n"
    )
}

fn both_keys() -> Value {
    json!({"keys": [files(1, 257), files(2, 256)]})
}

fn served(world: &World) -> Vec<Record> {
    world.nameserver(1).zones().remove(&Name::parse(ZONE).unwrap()).unwrap_or_default()
}

/// A zone file that another deployment has signed with [`both_keys`] and NSEC3.
fn signed_file() -> String {
    let line = |record: &Record| {
        let (name, ttl, kind) = (record.name.to_ascii(), record.ttl, record.record_type());
        let RData::DNSSEC(_) = record.data else { return format!("{name} {ttl} {kind} {}\n", record.data) };
        let wire = record.data.to_bytes().unwrap();
        format!("{name} {ttl} {kind} \\# {} {}\n", wire.len(), HEXLOWER.encode(&wire))
    };
    let mut text = String::new();
    run(async {
        let world = World::start(with_fewer_ticks().nameservers(1)).await?;
        let dnssec = json!({"keys": both_keys()["keys"], "key_scheme": "split", "denial": "nsec3"});
        let zonefile = file(7, "www A 192.0.2.1").replace(" 60 10 300 60", " 3600 600 86400 60");
        world.api().post(IMPORTS, json!({"zonefile": zonefile, "dnssec": dnssec})).await.is(202);
        world.until("the signed zone", async || Ok(!served(&world).is_empty())).await?;
        text = served(&world).iter().map(line).collect();
        Ok(())
    });
    text
}

async fn with_secondary(spec: Spec, text: &str) -> Result<(World, String), Failure> {
    let world = World::start(spec.nameservers(1)).await?;
    world.master(MASTER)?.serve(ZONE, text)?;
    let body = json!({"name": ZONE, "type": "SECONDARY", "masters": [MASTER], "description": "mine"});
    let zone = world.api().post("/v2/zones", body).await.is(202).id();
    world.zone_becomes(&zone, "ACTIVE").await?;
    Ok((world, zone))
}

async fn make_primary(world: &World, zone: &str, body: Value) -> Reply {
    world.api().in_zone(zone).post(TASK, body).await
}

/// Has the zone transferred from a new file.
async fn transfer(world: &World, zone: &str, serial: u32, more: &str) -> Result<(), Failure> {
    world.master(MASTER)?.serve(ZONE, &file(serial, more))?;
    world.api().in_zone(zone).post_empty("/tasks/xfr").await.is(202);
    world.until("the transfer", async || Ok(world.nameserver(1).serial_of(ZONE)? == Some(serial))).await
}

/// Validates the answers of the built-in name server, from the key-signing key among `trusted`.
async fn validate(world: &World, trusted: &[Record]) -> Verdict {
    let digest = |record: &Record| match &record.data {
        RData::DNSSEC(DNSSECRData::DNSKEY(key)) if key.secure_entry_point() => {
            Some(HEXLOWER.encode(key.to_digest(&record.name, DigestType::SHA256).unwrap().as_ref()))
        }
        _ => None,
    };
    let anchor = &Vec::from_iter(trusted.iter().filter_map(digest));
    Validator { world, top: ZONE, anchor, now: world.clock().now().seconds() }.zone(ZONE).await
}

/// All that the API and the name server show of the zone.
async fn everything(world: &World, zone: &str) -> (Value, Value, Value, Vec<Record>) {
    let api = world.api().in_zone(zone);
    (api.read("").await, api.read("/recordsets?limit=max").await, api.read("/dnssec").await, served(world))
}

#[test]
fn zone_keeps_its_records_and_history_and_leaves_its_master() {
    run(async {
        let tlsa = format!("3 1 1 {}", "ab".repeat(32));
        let records = |address| format!("www A {address}\n_443._tcp.www TLSA {tlsa}");
        let (world, zone) =
            with_secondary(with_fewer_ticks(), &file(3_000_000_000, &records("192.0.2.1"))).await?;
        transfer(&world, &zone, 3_000_000_001, &records("192.0.2.2")).await?;

        let made =
            world.api().in_zone(&zone).post(TASK, json!({})).await.is(202).mentions("replaced by the pool's");
        let shown = ["id", "type", "masters", "description"].map(|field| &made["zone"][field]);
        assert_eq!(json!(shown), json!([zone, "PRIMARY", [], "mine"]));
        assert_eq!(world.resolve(WWW, RecordType::A).await?, ["192.0.2.2"]);
        world.zone_becomes(&zone, "ACTIVE").await?;
        let serial = world.nameserver(1).serial_of(ZONE)?.unwrap();
        assert!((1..1 << 31).contains(&serial.wrapping_sub(3_000_000_001)), "{serial}");
        assert_eq!(world.nameserver(1).resolve(ZONE, RecordType::NS)?, ["ns1.world.test."]);
        let stored = super::records(&world, &zone, "_443._tcp.www.example.org.", "TLSA").await;
        assert_eq!(stored.to_string().to_lowercase(), json!([tlsa]).to_string());
        make_primary(&world, &zone, json!({})).await.is(400).mentions("PRIMARY already");

        let asked = world.master(MASTER)?.asked();
        world
            .api()
            .in_zone(&zone)
            .post("/tasks/rollback", json!({"serial": 3_000_000_000_u32}))
            .await
            .is(202);
        world.advance(20 * SETTLE).await;
        assert_eq!(world.nameserver(1).resolve(WWW, RecordType::A)?, ["192.0.2.1"]);
        assert_eq!(world.master(MASTER)?.asked(), asked);
        Ok(())
    });
}

#[test]
fn signed_zone_is_valid_at_every_moment() {
    let text = signed_file();
    run(async {
        let (world, zone) = with_secondary(with_fewer_ticks(), &text).await?;
        let (mut versions, masters) = (Served::default(), served(&world));
        let mut observe = |world: &World| {
            let now = world.clock().now().seconds();
            versions.saw(&served(world), (now, now + 1));
        };
        observe(&world);
        // Signing cannot commit while this trigger exists.
        let sql =
            async |text: &'static str| world.store().transact(|tx| tx.execute(text.into(), Vec::new())).await;
        sql("CREATE TRIGGER stop BEFORE INSERT ON dnssec_owners BEGIN SELECT RAISE(ABORT, 'stopped'); END")
            .await?;
        make_primary(&world, &zone, json!({"dnssec": both_keys()})).await.is(202);
        // After the restart, the built-in name server reads the zone from the database again.
        let world = later(world, Duration::from_secs(1)).await?;
        assert_eq!(served(&world), masters);
        assert_eq!(validate(&world, &masters).await, Verdict::Secure);
        observe(&world);

        world.store().transact(|tx| tx.execute("DROP TRIGGER stop".into(), Vec::new())).await?;
        world.zone_becomes(&zone, "ACTIVE").await?;
        observe(&world);
        assert_ne!(served(&world), masters);
        assert_eq!(validate(&world, &masters).await, Verdict::Secure);
        let shown = status(&world, &zone).await;
        assert_eq!(json!([shown["denial"], shown["keys"][0]["dnskey"]]), json!(["nsec3", public(1, 257)]));
        let ds = u16::try_from(shown["keys"][0]["key_tag"].as_u64().unwrap()).unwrap();
        assert!(versions.check(&[((0, i64::MAX), [ds].into())]) > 0);
        let types =
            world.api().in_zone(&zone).get("/recordsets?sort_key=type").await.column("recordsets", "type");
        assert_eq!(types, ["A", "NS", "SOA"]);

        // The counts of a zone must match its rows, or it cannot be undeleted.
        world.api().delete_zone(&zone).await?;
        world.api().in_zone(&zone).post_empty("/tasks/undelete").await.is(202);
        Ok(())
    });
}

#[test]
fn signed_zone_without_matching_keys_is_refused_unless_forced() {
    let text = signed_file();
    run(async {
        let (world, zone) = with_secondary(with_fewer_ticks(), &text).await?;
        let before = everything(&world, &zone).await;
        for (dnssec, code, cause) in [
            (json!({"enabled": false}), 409, "make-primary --key"),
            (json!({}), 409, "--force"),
            (json!({"extra_dnskeys": [public(1, 257), public(2, 256)]}), 409, "--force"),
            (
                json!({"keys": [files(2, 256)], "extra_dnskeys": [public(1, 257)]}),
                409,
                "give its private key",
            ),
            (json!({"keys": [files(1, 257)]}), 409, "keys or extra_dnskeys"),
            (json!({"keys": [files(3, 257)]}), 400, "left out"),
            (json!("yes"), 400, "must be an object"),
        ] {
            make_primary(&world, &zone, json!({ "dnssec": dnssec })).await.is(code).mentions(cause);
        }
        world.advance(SETTLE).await;
        assert_eq!(everything(&world, &zone).await, before);

        world
            .api()
            .in_zone(&zone)
            .post(&format!("{TASK}?force=true"), json!({}))
            .await
            .is(202)
            .mentions("were removed");
        world.zone_becomes(&zone, "ACTIVE").await?;
        assert_eq!(served(&world).len(), 3, "SOA, NS and A");
        Ok(())
    });
}

#[test]
fn records_that_an_import_would_refuse_change_nothing() {
    for (more, code, cause) in [
        ("a A 192.0.2.1\nb A 192.0.2.2\nc A 192.0.2.3", 413, "zone_records"),
        ("* NS ns.example.net.", 400, "*.example.org. NS: an NS record cannot have the wildcard owner"),
    ] {
        run(async {
            let spec = with_fewer_ticks().configured(|config| config.central.quotas.zone_records = 2);
            let (world, zone) = with_secondary(spec, &file(1, more)).await?;
            let before = everything(&world, &zone).await;
            make_primary(&world, &zone, json!({})).await.is(code).mentions(cause);
            assert_eq!(everything(&world, &zone).await, before);
            Ok(())
        });
    }
}

#[test]
fn change_whose_notify_was_lost_is_transferred_first() {
    run(async {
        let (world, zone) = with_secondary(with_fewer_ticks(), &file(1, "www A 192.0.2.1")).await?;
        world.master(MASTER)?.serve(ZONE, &file(2, "www A 192.0.2.2"))?;
        make_primary(&world, &zone, json!({})).await.is(202);
        world.zone_becomes(&zone, "ACTIVE").await?;
        assert_eq!(world.resolve(WWW, RecordType::A).await?, ["192.0.2.2"]);
        Ok(())
    });
}

#[test]
fn expired_zone_is_served_again() {
    run(async {
        let (world, zone) = with_secondary(with_fewer_ticks(), &file(1, "www A 192.0.2.1")).await?;
        world.master(MASTER)?.behave(ServerBehaviour::Silent);
        let world = later(world, HOUR).await?;
        world.zone_becomes(&zone, "ERROR").await?;
        make_primary(&world, &zone, json!({})).await.is(202).mentions("no master confirmed");
        world.zone_becomes(&zone, "ACTIVE").await?;
        assert_eq!(world.resolve(WWW, RecordType::A).await?, ["192.0.2.1"]);
        assert_eq!(world.nameserver(1).resolve(ZONE, RecordType::NS)?, ["ns1.world.test."]);
        Ok(())
    });
}

#[test]
fn ttl_that_the_master_has_lowered_delays_the_ds_record() {
    run(async {
        let (world, zone) = with_secondary(with_fewer_ticks(), &file(1, "www 86400 A 192.0.2.1")).await?;
        transfer(&world, &zone, 2, "www A 192.0.2.1").await?;
        make_primary(&world, &zone, json!({})).await.is(202);
        switch(&world, &zone, true).await.is(200);
        super::lowered_ttls::ds_is_ready_after(world, &zone, 24).await
    });
}

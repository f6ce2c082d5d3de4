//! Undeleting signed zones: they validate with the DS records that their parents had.

use std::collections::BTreeSet;

use hickory_proto::op::ResponseCode;
use hickory_proto::rr::{Record, RecordType};
use ordain::testing::{Failure, World, run};
use ordain_domain::dns::name::Name;

use super::caches::Served;
use super::{HOUR, SETTLE, later, status, switch};
use crate::support::idle::with_fewer_ticks;
use crate::support::zones::{remove, try_undelete, undelete};

const PARENT: &str = "example.org.";
const CHILD: &str = "child.example.org.";

/// The name server's copy of a zone.
fn copy(world: &World, zone: &str) -> Vec<Record> {
    world.nameserver(1).zones().remove(&Name::parse(zone).unwrap()).unwrap_or_default()
}

fn data(world: &World, zone: &str, name: &str, kind: RecordType) -> Vec<String> {
    let is_wanted = |record: &Record| record.name.to_ascii() == name && record.record_type() == kind;
    copy(world, zone).into_iter().filter(is_wanted).map(|record| record.data.to_string()).collect()
}

/// Asserts that the name server's copy of a zone validates now, from a DS record with this key tag.
fn assert_validates(world: &World, zone: &str, tag: u16) {
    let (mut served, now) = (Served::default(), world.clock().now().seconds());
    served.saw(&copy(world, zone), (now, now));
    assert!(served.check(&[((now, now), BTreeSet::from([tag]))]) > 0);
}

/// Creates and signs a zone. Returns its id and the tag of its key.
async fn signed(world: &World, name: &str) -> Result<(String, u16), Failure> {
    let zone = world.api().create_zone(name).await?.id;
    world.api().create_recordset(&zone, &format!("www.{name}"), "A", &["192.0.2.1"]).await?;
    let shown = switch(world, &zone, true).await.body;
    assert_eq!(shown["ds_was_offered"], false);
    Ok((zone, serde_json::from_value(shown["keys"][0]["key_tag"].clone())?))
}

/// A world that keeps deleted zones for longer than signatures are valid.
async fn start() -> Result<World, Failure> {
    let spec = with_fewer_ticks().nameservers(1);
    World::start(spec.configured(|config| config.producer.zone_purge.time_threshold = 1000 * HOUR)).await
}

#[test]
fn child_is_signed_again_with_its_key_and_its_ds_returns() {
    run(async {
        let world = start().await?;
        let ((_, parent_tag), (child, tag)) = (signed(&world, PARENT).await?, signed(&world, CHILD).await?);
        let world = later(world, 2 * HOUR).await?;
        assert_eq!(status(&world, &child).await["ds_was_offered"], true);
        let chain = |world: &World| {
            (data(world, PARENT, CHILD, RecordType::DS), data(world, CHILD, CHILD, RecordType::DNSKEY))
        };
        let before = chain(&world);
        assert_eq!((before.0.len(), before.1.len()), (1, 1));
        let mut world = world;
        // After 20 days, the signatures from before the deletion have expired.
        for absence in [HOUR, 480 * HOUR] {
            remove(&world, world.api(), &child).await?;
            world = later(world, absence).await?;
            assert_eq!(chain(&world), (Vec::new(), Vec::new()));
            let sql = "SELECT 1 AS n FROM dnssec_zones WHERE due_at IS NOT NULL OR expires_at IS NOT NULL";
            assert_eq!(
                world.store().read(|tx| tx.query(sql.into(), Vec::new())).await?.len(),
                1,
                "only the parent"
            );

            undelete(&world, &child).await?;
            assert_validates(&world, CHILD, tag);
            world.advance(SETTLE).await;
            assert_eq!(chain(&world), before);
            assert_validates(&world, PARENT, parent_tag);
        }
        // Renewals resume.
        let world = later(world, 240 * HOUR).await?;
        let world = later(world, 120 * HOUR).await?;
        assert_validates(&world, CHILD, tag);
        switch(&world, &child, false).await;
        let shown = status(&world, &child).await;
        assert!(shown["ds"][0].is_null() && shown["ds_was_offered"] == true, "{shown}");
        Ok(())
    });
}

#[test]
fn parent_delegates_a_child_that_was_created_meanwhile() {
    run(async {
        let world = start().await?;
        let (parent, tag) = signed(&world, PARENT).await?;
        let world = later(world, 2 * HOUR).await?;
        remove(&world, world.api(), &parent).await?;
        signed(&world, CHILD).await?;
        let world = later(world, 2 * HOUR).await?;
        undelete(&world, &parent).await?;
        assert_eq!(data(&world, PARENT, CHILD, RecordType::NS), ["ns1.world.test."]);
        assert_eq!(data(&world, PARENT, CHILD, RecordType::DS).len(), 1);
        assert_validates(&world, PARENT, tag);
        Ok(())
    });
}

#[test]
fn zone_that_cannot_be_signed_is_not_served() {
    run(async {
        let world = start().await?;
        let (zone, _) = signed(&world, PARENT).await?;
        let world = later(world, 2 * HOUR).await?;
        remove(&world, world.api(), &zone).await?;
        world.store().transact(|tx| tx.execute("DELETE FROM dnssec_keys".into(), Vec::new())).await?;
        try_undelete(world.api(), &zone).await.is(202);
        world.zone_becomes(&zone, "ERROR").await?;
        world.advance(SETTLE).await;
        let answer = world.dig(PARENT, RecordType::SOA).await?;
        assert!(answer.metadata.response_code != ResponseCode::NoError, "{answer}");
        assert_eq!(copy(&world, PARENT), []);
        Ok(())
    });
}

#[test]
fn zone_whose_keys_an_earlier_release_removed_returns_unsigned() {
    run(async {
        let world = start().await?;
        let (zone, _) = signed(&world, PARENT).await?;
        let world = later(world, 2 * HOUR).await?;
        remove(&world, world.api(), &zone).await?;
        world.store().transact(|tx| tx.execute("DELETE FROM dnssec_zones".into(), Vec::new())).await?;
        undelete(&world, &zone).await?;
        let kinds: BTreeSet<_> = copy(&world, PARENT).iter().map(Record::record_type).collect();
        assert_eq!(kinds, [RecordType::SOA, RecordType::NS, RecordType::A].into());
        Ok(())
    });
}

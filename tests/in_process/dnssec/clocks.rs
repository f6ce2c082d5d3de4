//! Signatures that are not valid now are replaced, whatever clock they were made under.

use std::time::Duration;

use hickory_proto::rr::RecordType;
use hickory_proto::serialize::binary::BinEncodable as _;
use ordain::testing::{Failure, ServerBehaviour, Spec, Status, World, run};
use ordain_domain::time::Timestamp;
use serde_json::{Value, json};

use super::{HOUR, SETTLE, later, status, switch};
use crate::alarms::checks;
use crate::support::client::{Client as _, Scope as _};
use crate::support::idle::with_fewer_ticks;

const DAY: i64 = 86_400;

/// A signed zone with this many names besides its apex.
async fn start(names: usize) -> Result<(World, String), Failure> {
    let spec = with_fewer_ticks().nameservers(1).configured(|config| {
        config.central.quotas.zone_recordsets = 5000;
        config.central.quotas.zone_records = 5000;
    });
    let world = World::start(spec).await?;
    let zone = world.api().create_zone("example.org.").await?.id;
    for part in Vec::from_iter(0..names).chunks(700) {
        let set = |n| json!({"op": "create", "name": format!("h{n}.example.org."), "type": "TXT", "records": ["x"]});
        let changes = json!({"changes": part.iter().map(set).collect::<Vec<_>>()});
        world.api().in_zone(&zone).post("/changesets", &changes).await.is(202);
    }
    switch(&world, &zone, true).await;
    Ok((later(world, 2 * HOUR).await?, zone))
}

/// The latest inception and the earliest expiration of the signatures on the name server, in seconds from now.
fn validity(world: &World) -> (i64, i64) {
    let (records, now) = (world.nameserver(1).zones().into_values().flatten(), world.clock().now().seconds());
    let signatures = records.filter(|record| record.record_type() == RecordType::RRSIG);
    let data: Vec<_> = signatures.map(|record| record.data.to_bytes().unwrap()).collect();
    let times = |at: usize| {
        data.iter().map(move |data| i64::from(u32::from_be_bytes(data[at..at + 4].try_into().unwrap())) - now)
    };
    (times(12).max().unwrap(), times(8).min().unwrap())
}

async fn shift(world: World, days: i64) -> Result<World, Failure> {
    let now = Timestamp::from_micros(world.clock().now().micros() + days * DAY * 1_000_000);
    let world = world.crash_and_set_clock(now).await?;
    world.advance(SETTLE).await;
    Ok(world)
}

/// Makes the stored state look as release 0.2.0 and the migration leave it.
async fn forget_signing_time(world: &World) -> Result<(), Failure> {
    let sql = "UPDATE dnssec_zones SET state = json_remove(state, '$.signed.signed_at'), signed_at = NULL, due_at = 0";
    world.store().transact(|tx| tx.execute(sql.into(), Vec::new())).await?;
    Ok(())
}

#[test]
fn signatures_made_under_a_wrong_clock_are_replaced() {
    for (days, has_change, is_old) in
        [(400, false, false), (2, true, false), (-20, true, false), (-10, true, false), (2, true, true)]
    {
        run(async move {
            let (world, zone) = start(3).await?;
            let world = shift(world, days).await?;
            if has_change {
                world.api().create_recordset(&zone, "new.example.org.", "A", &["192.0.2.1"]).await?;
                world.zone_becomes(&zone, "ACTIVE").await?;
            }
            let world = match is_old {
                true => {
                    let now = world.clock().now().minus(Duration::from_secs(2 * 86_400));
                    world.advance(SETTLE).await;
                    forget_signing_time(&world).await?;
                    let world = world.crash_and_set_clock(now).await?;
                    world.advance(SETTLE).await;
                    world
                }
                false => shift(world, -days).await?,
            };
            let ((from, until), shown) = (validity(&world), status(&world, &zone).await);
            assert!(from < 0 && until > 7 * DAY, "after {days} days: valid from {from} until {until} s");
            assert_eq!(shown["error"], Value::Null);
            let stated: jiff::civil::DateTime = shown["signatures_expire_at"].as_str().unwrap().parse()?;
            let stated = stated.to_zoned_datetime(jiff::tz::TimeZone::UTC)?.timestamp().as_second();
            assert!(stated <= world.clock().now().seconds() + until, "{shown}");
            Ok(())
        });
    }
}

#[test]
fn large_zone_is_renewed_without_pauses() {
    // After 10 days in slices, and after 15 at once.
    for days in [10, 15] {
        run(async move {
            let (world, _) = start(2100).await?;
            let world = shift(world, days).await?;
            assert!(validity(&world).1 > 13 * DAY, "after {days} days");
            Ok(())
        });
    }
}

#[test]
fn signatures_that_cannot_be_renewed_are_a_finding_before_they_expire() {
    run(async {
        let (world, _) = start(0).await?;
        assert!(checks(&world).await.is_empty());
        world.store().transact(|tx| tx.execute("DELETE FROM dnssec_keys".into(), Vec::new())).await?;
        let world = shift(world, 10).await?;
        assert!(validity(&world).1 > 0);
        assert_eq!(checks(&world).await[0], "signatures");
        Ok(())
    });
}

#[test]
fn skip_ends_the_wait_for_caches_and_returns_with_valid_signatures() {
    for days in [1_u32, 30] {
        run(async move {
            let world = World::start(Spec::all_in_one().nameservers(1)).await?;
            let zone = world.api().create_zone("example.org.").await?.id;
            world.await_zone(&zone, Status::Active).await?;
            switch(&world, &zone, true).await.is(200);
            world.skip_time(HOUR * 24 * days).await?;
            assert!(validity(&world).1 > 0, "expired signatures after {days} days");
            let shown = status(&world, &zone).await;
            assert!(shown["ds"][0].is_string(), "after {days} days: {shown}");

            world.nameserver(1).behave(ServerBehaviour::Silent);
            let begun = tokio::time::Instant::now();
            world.skip_time(HOUR * 24 * days).await?;
            assert!(begun.elapsed() < SETTLE, "a silent server has held the skip for {:?}", begun.elapsed());
            Ok(())
        });
    }
}

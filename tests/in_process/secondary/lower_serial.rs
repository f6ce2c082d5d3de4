//! Masters whose serial goes back, forced transfers, and the reasons of failed ones.

use ordain_store::repo::versions;

use super::*;
use crate::support::idle::with_fewer_ticks;

async fn www(world: &World) -> Result<Vec<String>, Failure> {
    world.resolve("www.example.org.", RecordType::A).await
}

async fn until_www(world: &World, address: &str) -> Result<(), Failure> {
    world.until(address, async || Ok(www(world).await? == [address])).await
}

async fn force(world: &World, id: &str) -> Result<(), Failure> {
    world.api().post_empty(&format!("/v2/zones/{id}/tasks/xfr")).await.is(202);
    Ok(())
}

/// Whether the serial is recorded as published, and whether IXFR can start from it.
async fn version(world: &World, id: &str, serial: u32) -> Result<(bool, bool), Failure> {
    let (id, serial) = (id.parse::<ZoneId>()?, Serial::new(serial));
    let read = world.store().read(|tx| {
        Box::pin(async move {
            let is_recorded = versions::published_at(tx, id, serial).await?.is_some();
            Ok::<_, StoreError>((is_recorded, versions::find(tx, id, serial).await?.is_some()))
        })
    });
    Ok(read.await?)
}

#[test]
fn zone_expires_and_is_transferred_again() {
    // The second serial is lower only in the arithmetic of RFC 1982.
    for (old, new) in [(2_026_122_601, 2_026_010_101), (5, 4_000_000_000)] {
        run(async {
            let world = World::start(with_fewer_ticks()).await?;
            let master = world.master(MASTER)?;
            master.serve(ORIGIN, &zone(old, "www A 192.0.2.1\n"))?;
            let id = create(&world, &[MASTER]).await?;
            shows(&world, &id, old).await?;
            let begun = tokio::time::Instant::now();
            master.serve(ORIGIN, &zone(new, "www A 192.0.2.2\n"))?;

            let owner = world.member_of("noauth-project");
            let reason = format!("the masters have serial {new}, which is lower than {old}");
            let has_reason = async || {
                let shown = owner.get(&format!("/v2/zones/{id}")).await.body;
                Ok(shown["status_reason"] == reason.as_str())
            };
            world.until("the reason", has_reason).await?;
            assert_eq!(www(&world).await?, ["192.0.2.1"]);

            shows(&world, &id, new).await?;
            assert!((295..320).contains(&begun.elapsed().as_secs()), "{:?}", begun.elapsed());
            assert_eq!(www(&world).await?, ["192.0.2.2"]);
            assert_eq!(show(&world, &id).await.get("status_reason"), None);
            assert_eq!((version(&world, &id, old).await?, master.transfers()), ((false, false), 2));
            Ok(())
        });
    }
}

#[test]
fn xfr_task_accepts_lower_and_equal_serials() {
    run(async {
        let world = World::start(with_fewer_ticks()).await?;
        let master = world.master(MASTER)?;
        master.serve(ORIGIN, &zone(5, "www A 192.0.2.1\n"))?;
        let id = create(&world, &[MASTER]).await?;
        shows(&world, &id, 5).await?;
        for (serial, address) in [(9, "192.0.2.2"), (7, "192.0.2.3"), (7, "192.0.2.4")] {
            let begun = tokio::time::Instant::now();
            master.serve(ORIGIN, &zone(serial, &format!("www A {address}\n")))?;
            force(&world, &id).await?;
            until_www(&world, address).await?;
            shows(&world, &id, serial).await?;
            assert!(begun.elapsed() < Duration::from_secs(10), "{:?}", begun.elapsed());
        }
        for (serial, expected) in [(5, (true, true)), (7, (true, false)), (9, (false, false))] {
            assert_eq!(version(&world, &id, serial).await?, expected, "{serial}");
        }
        Ok(())
    });
}

#[test]
fn reused_serial_that_a_server_still_has_is_no_ixfr_base() {
    run(async {
        let world = World::start(spec()).await?;
        let master = world.master(MASTER)?;
        master.serve(ORIGIN, &zone(9, "www A 192.0.2.1\n"))?;
        let id = create(&world, &[MASTER]).await?;
        shows(&world, &id, 9).await?;
        for (serial, address) in [(8, "192.0.2.2"), (9, "192.0.2.3")] {
            master.serve(ORIGIN, &zone(serial, &format!("www A {address}\n")))?;
            force(&world, &id).await?;
            until_www(&world, address).await?;
        }
        assert_eq!(version(&world, &id, 9).await?, (true, false));
        Ok(())
    });
}

#[test]
fn lagging_master_neither_expires_the_zone_nor_takes_it_back() {
    run(async {
        let world = World::start(spec()).await?;
        let (master, lagging) = (world.master(MASTER)?, world.master(OTHER)?);
        master.serve(ORIGIN, &zone(6, "www A 192.0.2.6\n"))?;
        let id = create(&world, &[MASTER, OTHER]).await?;
        shows(&world, &id, 6).await?;
        lagging.serve(ORIGIN, &zone(5, "www A 192.0.2.5\n"))?;
        let transfers = (master.transfers(), lagging.transfers());
        world.advance(Duration::from_secs(600)).await;
        assert_eq!((master.transfers(), lagging.transfers()), transfers);
        // Masters are tried in random order.
        for round in 1..=8 {
            force(&world, &id).await?;
            let is_done = async || Ok(!refresh(&world, &id).await.forced);
            world.until("the forced transfer", is_done).await?;
            assert_eq!((master.transfers(), lagging.transfers()), (transfers.0 + round, transfers.1));
        }
        let shown = show(&world, &id).await;
        assert_eq!(
            (&shown["status"], &shown["serial"], shown.get("status_reason")),
            (&json!("ACTIVE"), &json!(6), None)
        );
        Ok(())
    });
}

#[test]
fn pending_zone_shows_why_its_first_transfer_fails() {
    run(async {
        let world = World::start(spec()).await?;
        world.master(MASTER)?.serve(ORIGIN, "@ 60 SOA ns.example.net. a.example.org. 1 60 10 300 60\n")?;
        let id = create(&world, &[MASTER]).await?;
        world.until("a failure", async || Ok(refresh(&world, &id).await.attempts > 0)).await?;
        let path = format!("/v2/zones/{id}");
        let shown = world.member_of("noauth-project").get(&path).await.body;
        let reason = json!("the masters sent an invalid zone (it has no NS record)");
        assert_eq!((&shown["status"], &shown["status_reason"]), (&json!("PENDING"), &reason));
        Ok(())
    });
}

//! Tests that a zone whose recovery has failed stays served from the copy.

use super::*;

const NAME: &str = "w0.example.org.";
const NEW: &str = "192.0.2.9";
const OLD: &str = "192.0.2.1";
const GO_BACK: &str = "UPDATE zones SET serial = 1, published_generation = 1 WHERE name = 'example.org.'";
const REMOVE: &str = "DELETE FROM zones WHERE name = 'example.org.'";
const DISMISS: &str = "UPDATE recovered_zones SET is_dismissed = TRUE";

impl Site {
    /// Creates example.org, whose second version has the address `NEW`.
    async fn changed_zone(&self) -> ZoneId {
        let id = self.fx.create("example.org.", 1).await;
        self.fx.change(id, NAME, Some(NEW)).await;
        self.fx.publish(id).await;
        id
    }

    /// Records that the published version of example.org could not be recovered.
    async fn fail_recovery(&self) {
        self.run("INSERT INTO database_gaps (kept_mark, next_mark, noticed_at, is_deliberate, is_recovered, edit_id) \
             VALUES (1, 2, 2, FALSE, TRUE, 'edit')").await;
        self.run(
            "INSERT INTO recovered_zones (kept_mark, zone_id, name, generation, host, outcome, is_dismissed) \
             SELECT 1, id, name, published_generation, 'ns1', 'failed', FALSE FROM zones WHERE name = 'example.org.'",
        )
        .await;
    }
}

#[tokio::test(start_paused = true)]
async fn copy_is_served_and_kept_until_the_entry_ends() {
    let delete = "UPDATE zones SET action = 'DELETE', published_generation = 1";
    let losses = [(GO_BACK, Some(1)), (REMOVE, None), (delete, None)];
    for ((loss, stored), answer_queries) in losses.into_iter().flat_map(|loss| [(loss, true), (loss, false)])
    {
        for restarts in [false, true] {
            let case = format!("{loss} {answer_queries} {restarts}");
            let mut site = Site::new().await;
            site.settings.mdns.answer_queries = answer_queries;
            let id = site.changed_zone().await;
            let mut process = site.start().await;
            let before = process.transfer("example.org.").await;
            assert!(before.concat().contains(NEW));
            site.fail_recovery().await;
            site.run(loss).await;
            if restarts {
                process = site.process(DEPLOYMENT);
            }
            // The second round has the periodic sweeps of the follower and of the writer.
            for _ in 0..2 {
                process.follow().await;
                nudge(&process.mdns, id).await;
                process.follow().await;
                assert_eq!(serial(&process.mdns, "example.org.").await, Some(2), "{case}");
                assert_eq!(process.transfer("example.org.").await, before, "{case}");
                assert_eq!(
                    site.start_without_database().await.transfer("example.org.").await,
                    before,
                    "{case}"
                );
                tokio::time::sleep(Duration::from_secs(3600)).await;
            }
            process.follow().await;
            assert_eq!(process.copy.state().unwrap().age_seconds, 0, "{case}");

            site.run(DISMISS).await;
            process.follow().await;
            let in_memory = process.mdns.loader.zone_table().version(id);
            assert_eq!(in_memory.map(|zone| zone.serial.number()), stored, "{case}");
            assert_eq!(
                serial(&site.start_without_database().await.mdns, "example.org.").await,
                stored,
                "{case}"
            );
        }
    }
}

#[tokio::test(start_paused = true)]
async fn copy_is_served_until_the_applied_version_is_published() {
    let site = Site::new().await;
    let id = site.changed_zone().await;
    let mut process = site.start().await;
    site.fail_recovery().await;
    site.run(GO_BACK).await;
    process.follow().await;
    site.run("UPDATE recovered_zones SET outcome = 'applied'").await;
    process.follow().await;
    assert_eq!(serial(&process.mdns, "example.org.").await, Some(2));

    site.run("UPDATE zones SET serial = 7, generation = 3, published_generation = 3").await;
    process.follow().await;
    assert_eq!(process.mdns.loader.zone_table().version(id).map(|zone| zone.serial.number()), Some(7));
}

#[tokio::test(start_paused = true)]
async fn evicted_zone_comes_from_the_copy_while_others_follow_the_database() {
    let site = Site::new().await;
    let (id, other) = (site.changed_zone().await, site.fx.create("example.net.", 1).await);
    let mut process = site.start().await;
    site.fail_recovery().await;
    site.run(GO_BACK).await;
    site.fx.change(other, "w0.example.net.", Some(NEW)).await;
    site.fx.publish(other).await;
    process.follow().await;
    let zone_table = process.mdns.loader.zone_table();
    zone_table.remove(id);
    zone_table.list(id, PoolId::DEFAULT, &Name::parse("example.org.").unwrap());
    assert_eq!(process.addresses(NAME).await, NEW);
    assert_eq!(process.addresses("w0.example.net.").await, NEW);
    assert_eq!(site.start_without_database().await.addresses("w0.example.net.").await, NEW);
}

#[tokio::test(start_paused = true)]
async fn copy_that_is_older_than_the_database_is_not_served() {
    let site = Site::new().await;
    let id = site.fx.create("example.org.", 1).await;
    drop(site.start().await);
    for address in [NEW, "192.0.2.10"] {
        site.fx.change(id, NAME, Some(address)).await;
        site.fx.publish(id).await;
    }
    site.fail_recovery().await;
    site.run("UPDATE zones SET serial = 2, published_generation = 2").await;
    assert_eq!(site.start().await.addresses(NAME).await, NEW);
}

#[tokio::test(start_paused = true)]
async fn zone_is_served_instead_of_the_older_one_of_its_name() {
    let site = Site::new().await;
    // Of two zones with one name, a lookup meets the lower id first, so the older zone gets that.
    let is_high = |id: ZoneId| id.uuid().as_u128() > u128::MAX / 2;
    while !is_high(site.changed_zone().await) {
        site.run(REMOVE).await;
    }
    let mut process = site.start().await;
    site.fail_recovery().await;
    site.run(REMOVE).await;
    while is_high(site.fx.create("example.org.", 1).await) {
        site.run(REMOVE).await;
    }
    process.follow().await;
    assert_eq!(
        (serial(&process.mdns, "example.org.").await, &*process.addresses(NAME).await),
        (Some(2), NEW)
    );
    site.run(DISMISS).await;
    process.follow().await;
    assert_eq!(process.addresses(NAME).await, OLD);
}

#[tokio::test(start_paused = true)]
async fn held_secondary_zone_expires_and_its_parent_denies_nothing() {
    let site = Site::new().await;
    let id = site.fx.create("example.org.", 1).await;
    site.run("UPDATE zones SET kind = 'SECONDARY', transferred_at = created_at, expire = 600").await;
    let now = site.fx.clock.now();
    site.fx.store.transact(|tx| Box::pin(refreshes::ask(tx, id, false, now))).await.unwrap();
    site.fx.create("org.", 0).await;
    let mut process = site.start().await;
    site.fail_recovery().await;
    site.run(REMOVE).await;
    for answer in [OLD, OLD, "ServFail", "ServFail"] {
        process.follow().await;
        assert_eq!(process.addresses(NAME).await, answer);
        tokio::time::sleep(Duration::from_secs(400)).await;
    }
    site.run(DISMISS).await;
    process.follow().await;
    assert_eq!(process.addresses(NAME).await, "NXDomain");
}

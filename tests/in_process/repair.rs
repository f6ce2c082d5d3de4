//! The audit, and name servers that are ahead of the database.

use std::collections::BTreeSet;
use std::time::Duration;

use hickory_proto::rr::RecordType;
use ordain::internal::actors::central::pools::recheck::{recheck, retransfer};
use ordain::internal::dns::fake_server::ServerBehaviour;
use ordain::testing::{Failure, Spec, World, run};
use ordain_config::TaskName;
use ordain_domain::dns::name::Name;
use ordain_domain::ids::PoolId;
use ordain_domain::time::Timestamp;
use ordain_domain::zone::recovery::Outcome;
use ordain_store::repo::recovered_zones::{self, Dismissed};
use ordain_store::repo::recovery;
use serde_json::json;

use crate::support::client::Client as _;
use crate::support::zones::add;

const ZONE: &str = "example.org.";
const HOUR: Duration = Duration::from_secs(3600);
const SECOND: Duration = Duration::from_secs(1);

async fn sql(world: &World, statement: &'static str) -> Result<u64, Failure> {
    Ok(world.store().transact(|tx| tx.execute(statement.into(), Vec::new())).await?)
}

/// A world with two name servers and an ACTIVE zone with a date serial. Returns the zone's id.
async fn start(spec: Spec) -> Result<(World, String), Failure> {
    // Fewer ticks make the hours pass faster.
    let spec = spec.nameservers(2).configured(|config| {
        config.producer.enabled_tasks = vec![TaskName::Recovery];
        config.producer.recovery.interval = 20 * SECOND;
        config.mdns.follow_interval = 20 * SECOND;
        config.heartbeat_interval = HOUR;
    });
    let world = World::start(spec).await?;
    let id = import(&world, "first").await?;
    world.zone_becomes(&id, "ACTIVE").await?;
    Ok((world, id))
}

async fn import(world: &World, host: &str) -> Result<String, Failure> {
    let file = format!(
        "$ORIGIN {ZONE}\n$TTL 300\n@ SOA ns1.world.test. admin 2026122601 3600 600 86400 300\n\
         @ NS ns1.world.test.\n{host} A 192.0.2.1\n"
    );
    world.api().upload("POST", "/v2/zones/tasks/imports", "text/dns", file).await;
    world.advance(SECOND).await;
    Ok(world.api().read("/v2/zones").await["zones"][0]["id"].as_str().ok_or("no zone")?.to_owned())
}

/// The first labels of a server's A records.
fn hosts(world: &World, server: usize) -> Vec<String> {
    let records = world.nameserver(server).zones().remove(&Name::parse(ZONE).unwrap()).unwrap_or_default();
    let addresses = records.iter().filter(|record| record.record_type() == RecordType::A);
    let mut hosts: Vec<_> =
        addresses.map(|record| record.name.to_ascii().replace(&format!(".{ZONE}"), "")).collect();
    hosts.sort();
    hosts
}

/// Publishes a change, and then takes the database back to the first version.
async fn lose_a_change(world: &World, id: &str) -> Result<(), Failure> {
    add(world.api(), id, "lost.example.org.", "A", "192.0.2.1").await;
    world.advance(20 * SECOND).await;
    for statement in [
        "DELETE FROM recordsets WHERE name LIKE 'lost.%'",
        "DELETE FROM zone_journal WHERE generation > 1",
        "DELETE FROM zone_versions WHERE generation > 1",
        "UPDATE nameserver_states SET serial = serial - 1",
        "UPDATE zones SET serial = serial - 1, generation = 1, published_generation = 1, propagated_generation = 1, \
         failed_generation = 0, status = 'ACTIVE', action = 'NONE'",
    ] {
        sql(world, statement).await?;
    }
    Ok(())
}

async fn mark_as_restored(world: &World) -> Result<(), Failure> {
    assert_eq!(sql(world, "UPDATE database_identity SET identity = 'backup'").await?, 1);
    Ok(())
}

#[test]
fn audit_leaves_equal_zones_alone_and_brings_back_a_lost_one() {
    run(async {
        let (world, id) = start(Spec::all_in_one()).await?;
        let paths = [format!("/v2/zones/{id}"), format!("/v2/zones/{id}/nameservers/status")];
        let before = (world.api().read(&paths[0]).await, world.api().read(&paths[1]).await);
        let queries = world.nameserver(1).queries();
        world.advance(HOUR).await;
        assert!((1..=2).contains(&(world.nameserver(1).queries() - queries)));
        assert_eq!((world.api().read(&paths[0]).await, world.api().read(&paths[1]).await), before);

        world.nameserver(1).behave(ServerBehaviour::Silent);
        world.nameserver(2).remove_zone(&Name::parse(ZONE)?);
        world.advance(HOUR).await;
        assert_eq!(hosts(&world, 2), ["first"], "a silent server does not stop the audit");
        Ok(())
    });
}

#[test]
fn audit_repairs_a_server_that_missed_a_change_below_the_threshold() {
    run(async {
        let (world, id) =
            start(Spec::all_in_one().configured(|c| c.worker.threshold_percentage = 50)).await?;
        // It starts no transfer within the test.
        world.nameserver(2).lag(100 * HOUR);
        add(world.api(), &id, "second.example.org.", "A", "192.0.2.1").await;
        world.zone_becomes(&id, "ACTIVE").await?;
        world.advance(60 * SECOND).await;
        world.nameserver(2).lag(Duration::ZERO);
        assert_eq!(hosts(&world, 2), ["first"]);
        world.advance(HOUR).await;
        assert_eq!(hosts(&world, 2), ["first", "second"]);
        Ok(())
    });
}

#[test]
fn audit_publishes_above_servers_after_an_unnoticed_restore() {
    run(async {
        let (world, id) = start(Spec::all_in_one()).await?;
        lose_a_change(&world, &id).await?;
        world.advance(HOUR).await;
        assert_eq!([hosts(&world, 1), hosts(&world, 2)], [["first"], ["first"]]);
        assert_eq!(world.api().zone(&id).await?.status, "ACTIVE");
        assert_eq!(
            saved_versions(&world).await?,
            [(Outcome::Saved, "first.example.org. lost.example.org.".into())]
        );
        Ok(())
    });
}

#[test]
fn restore_on_purpose_excuses_only_the_versions_of_its_own_round() {
    for (is_later_accident, saved) in [(false, 0), (true, 1)] {
        run(async {
            let (world, id) = start(Spec::all_in_one()).await?;
            if !is_later_accident {
                lose_a_change(&world, &id).await?;
            }
            world.store().transact(|tx| Box::pin(recovery::go_back(tx))).await?;
            mark_as_restored(&world).await?;
            if is_later_accident {
                world.advance(HOUR).await;
                sql(&world, "CREATE TABLE backup AS SELECT * FROM zones").await?;
                add(world.api(), &id, "lost.example.org.", "A", "192.0.2.1").await;
                world.advance(20 * SECOND).await;
                sql(&world, "DELETE FROM recordsets WHERE name LIKE 'lost.%'").await?;
                sql(&world, "UPDATE zones SET serial = (SELECT serial FROM backup)").await?;
                recheck(world.store(), PoolId::DEFAULT).await?;
            }
            world.advance(HOUR).await;
            assert_eq!(saved_versions(&world).await?.len(), saved, "{is_later_accident}");
            Ok(())
        });
    }
}

async fn saved_versions(world: &World) -> Result<Vec<(Outcome, String)>, Failure> {
    let mut found = Vec::new();
    for outcome in [Outcome::Saved, Outcome::Unsaved] {
        for zone in world.store().read(|tx| Box::pin(recovered_zones::open(tx, outcome, 10))).await? {
            let since = Timestamp::default();
            let saved =
                world.store().read(|tx| Box::pin(recovered_zones::saved(tx, &zone.name, since))).await?;
            let sets = saved.into_iter().take(1).flat_map(|saved| saved.served.sets);
            let names = sets.filter(|set| set.kind.number() == 1).map(|set| set.name.to_string());
            found.push((outcome, Vec::from_iter(BTreeSet::from_iter(names)).join(" ")));
        }
    }
    Ok(found)
}

/// A world that has started from a snapshot, whose servers refuse transfers or not. Its first change follows at once.
async fn change_after_snapshot(refuses_transfers: bool) -> Result<(World, String), Failure> {
    let spec = Spec::all_in_one().configured(|config| config.producer.audit.interval = Duration::ZERO);
    let (world, id) = start(spec).await?;
    lose_a_change(&world, &id).await?;
    [1, 2].into_iter().for_each(|server| world.nameserver(server).refuse_transfers(refuses_transfers));
    let world = world.crash().await?;
    add(world.api(), &id, "robot.example.org.", "A", "192.0.2.1").await;
    world.advance(60 * SECOND).await;
    Ok((world, id))
}

#[test]
fn first_change_after_a_snapshot_saves_the_servers_version() {
    run(async {
        let (world, id) = change_after_snapshot(false).await?;
        assert_eq!(
            saved_versions(&world).await?,
            [(Outcome::Saved, "first.example.org. lost.example.org.".into())]
        );
        assert_eq!([hosts(&world, 1), hosts(&world, 2)], [["first", "robot"], ["first", "robot"]]);
        world.zone_becomes(&id, "ACTIVE").await?;
        Ok(())
    });
}

#[test]
fn version_that_cannot_be_saved_holds_its_zone_until_it_can_or_a_person_gives_it_up() {
    for is_given_up in [false, true] {
        run(async move {
            let (world, id) = change_after_snapshot(true).await?;
            assert_eq!(saved_versions(&world).await?, [(Outcome::Unsaved, String::new())]);
            assert_eq!(hosts(&world, 1), ["first", "lost"]);
            let found = world.api().read(&format!("/v2/zones/{id}/nameservers/status")).await;
            assert!(found["reason"].as_str().unwrap().contains("ordain db recover"), "{found}");
            let dismiss = async |which| {
                world.store().transact(|tx| Box::pin(recovered_zones::dismiss(tx, which))).await
            };
            assert_eq!(dismiss(Dismissed::Reports).await?, 0);

            if is_given_up {
                dismiss(Dismissed::All).await?;
            } else {
                world.nameserver(2).refuse_transfers(false);
            }
            world.advance(HOUR).await;
            assert_eq!(hosts(&world, 1), ["first", "robot"]);
            assert_eq!(saved_versions(&world).await?.len(), usize::from(!is_given_up));
            Ok(())
        });
    }
}

#[test]
fn ordinary_start_skips_no_serial_and_waits_once_for_a_silent_server() {
    run(async {
        let (world, id) = start(Spec::all_in_one()).await?;
        let other = world.api().create_zone("example.net.").await?.id;
        world.zone_becomes(&other, "ACTIVE").await?;
        world.advance(60 * SECOND).await;
        world.nameserver(2).behave(ServerBehaviour::Silent);
        let world = world.crash().await?;
        for (zone, name, is_delayed) in [(&id, ZONE, true), (&other, "example.net.", false)] {
            let served = || world.nameserver(1).serial(&Name::parse(name).unwrap());
            let before = served();
            add(world.api(), zone, &format!("www.{name}"), "A", "192.0.2.1").await;
            world.advance(SECOND / 2).await;
            assert_eq!(served() == before, is_delayed, "{name}");
            world.advance(5 * SECOND).await;
        }
        assert_eq!(world.api().read(&format!("/v2/zones/{id}")).await["serial"], 2_026_122_602);
        Ok(())
    });
}

#[test]
fn zone_that_only_a_target_has_is_saved() {
    run(async {
        let (world, _) = start(Spec::all_in_one()).await?;
        sql(&world, "DELETE FROM zones").await?;
        let world = world.crash().await?;
        world.advance(HOUR).await;
        assert_eq!(saved_versions(&world).await?, [(Outcome::Saved, "first.example.org.".into())]);
        Ok(())
    });
}

#[test]
fn zone_that_is_created_again_after_a_loss_saves_the_servers_zone_first() {
    for is_noticed in [true, false] {
        run(async {
            let spec =
                Spec::all_in_one().configured(|config| config.producer.audit.interval = Duration::ZERO);
            let (world, _) = start(spec).await?;
            if is_noticed {
                recheck(world.store(), PoolId::DEFAULT).await?;
            }
            world.advance(60 * SECOND).await;
            sql(&world, "DELETE FROM zones").await?;
            let id = world.api().create_zone(ZONE).await?.id;
            world.zone_becomes(&id, "ACTIVE").await?;
            assert_eq!(saved_versions(&world).await?, [(Outcome::Saved, "first.example.org.".into())]);
            Ok(())
        });
    }
}

#[test]
fn version_that_a_host_has_recovered_is_not_saved_from_a_server_again() {
    run(async {
        let (world, _) = start(Spec::all_in_one()).await?;
        for statement in [
            "INSERT INTO database_gaps (kept_mark, next_mark, noticed_at, is_deliberate, is_recovered, edit_id) \
             VALUES (1, 2, 2, FALSE, TRUE, '1e4fab51a16f000')",
            "INSERT INTO recovered_zones (kept_mark, zone_id, name, generation, host, outcome, is_dismissed, pool_id, \
             serial) SELECT 1, id, name, generation, 'ns1', 'applied', TRUE, pool_id, serial FROM zones",
            "DELETE FROM zones",
        ] {
            sql(&world, statement).await?;
        }
        let id = world.api().create_zone(ZONE).await?.id;
        world.zone_becomes(&id, "ACTIVE").await?;
        assert_eq!(saved_versions(&world).await?, []);
        Ok(())
    });
}

#[test]
fn audit_runs_soon_after_a_start() {
    run(async {
        let spec = Spec::all_in_one().with_settings(|settings| settings.producer.audit.interval = 100 * HOUR);
        let (world, id) = start(spec).await?;
        lose_a_change(&world, &id).await?;
        assert_eq!(hosts(&world, 1), ["first", "lost"]);
        let world = world.crash().await?;
        world.advance(60 * SECOND).await;
        assert_eq!(hosts(&world, 1), ["first"]);
        Ok(())
    });
}

#[test]
fn audit_follows_the_configured_interval() {
    for (interval, expected) in [(100 * HOUR, vec!["first", "lost"]), (60 * SECOND, vec!["first"])] {
        run(async move {
            let spec =
                Spec::all_in_one().with_settings(|settings| settings.producer.audit.interval = interval);
            let (world, id) = start(spec).await?;
            lose_a_change(&world, &id).await?;
            world.advance(180 * SECOND).await;
            assert_eq!(hosts(&world, 1), expected);
            Ok(())
        });
    }
}

#[test]
fn server_that_is_down_during_a_restore_blocks_no_other_and_heals_later() {
    run(async {
        let (world, id) = start(Spec::all_in_one()).await?;
        // Only the server that goes down has the lost version.
        world.nameserver(1).lag(100 * HOUR);
        lose_a_change(&world, &id).await?;
        world.nameserver(2).behave(ServerBehaviour::Silent);
        world.nameserver(1).lag(Duration::ZERO);
        mark_as_restored(&world).await?;
        add(world.api(), &id, "kept.example.org.", "A", "192.0.2.1").await;
        world.advance(10 * SECOND).await;
        assert_eq!([hosts(&world, 1), hosts(&world, 2)], [["first", "kept"], ["first", "lost"]]);
        assert_ne!(world.api().zone(&id).await?.status, "ACTIVE");
        world.nameserver(2).behave(ServerBehaviour::Normal);
        world.zone_becomes(&id, "ACTIVE").await?;
        assert_eq!(hosts(&world, 2), ["first", "kept"]);
        Ok(())
    });
}

#[test]
fn retransfer_cures_equal_serials_with_other_data() {
    run(async {
        let (world, id) = start(Spec::all_in_one()).await?;
        lose_a_change(&world, &id).await?;
        add(world.api(), &id, "kept.example.org.", "A", "192.0.2.1").await;
        world.zone_becomes(&id, "ACTIVE").await?;
        assert_eq!(hosts(&world, 1), ["first", "lost"], "no serial shows this");
        retransfer(world.store(), PoolId::DEFAULT, world.clock().now()).await?;
        world.zone_becomes(&id, "ACTIVE").await?;
        assert_eq!([hosts(&world, 1), hosts(&world, 2)], [["first", "kept"], ["first", "kept"]]);
        assert_eq!(world.resolve(&format!("lost.{ZONE}"), RecordType::A).await?, [""; 0]);
        Ok(())
    });
}

#[test]
fn new_zone_replaces_one_of_the_same_serial_that_the_backup_lacks() {
    run(async {
        let (world, _) = start(Spec::all_in_one()).await?;
        sql(&world, "DELETE FROM zones").await?;
        mark_as_restored(&world).await?;
        world.advance(HOUR).await;
        assert_eq!(hosts(&world, 1), ["first"], "nothing is deleted without a command");
        let id = import(&world, "other").await?;
        world.zone_becomes(&id, "ACTIVE").await?;
        assert_eq!([hosts(&world, 1), hosts(&world, 2)], [["other"], ["other"]]);
        Ok(())
    });
}

#[test]
fn import_replaces_a_copy_of_the_same_serial_that_the_servers_had_already() {
    run(async {
        let (world, _) = start(Spec::all_in_one()).await?;
        sql(&world, "DELETE FROM zones").await?;
        world.advance(HOUR).await;
        let id = import(&world, "other").await?;
        world.zone_becomes(&id, "ACTIVE").await?;
        assert_eq!([hosts(&world, 1), hosts(&world, 2)], [["other"], ["other"]]);
        assert_eq!(
            world.api().read(&format!("/v2/zones/{id}")).await["serial"],
            2_026_123_602,
            "raised once"
        );
        Ok(())
    });
}

#[test]
fn server_that_stays_ahead_is_shown_unless_the_pool_counts_its_own_serials() {
    run(async {
        let (world, id) = start(Spec::all_in_one()).await?;
        lose_a_change(&world, &id).await?;
        sql(&world, r#"UPDATE pools SET attributes = '{"own_serials": "true"}'"#).await?;
        recheck(world.store(), PoolId::DEFAULT).await?;
        world.zone_becomes(&id, "ACTIVE").await?;
        let path = format!("/v2/zones/{id}/nameservers/status");
        let found = world.api().read(&path).await;
        assert_eq!(
            (&found["serial"], &found["nameservers"][0]["state"]),
            (&json!(2_026_122_601), &json!("CURRENT"))
        );

        // As if the limit of new serials were reached.
        sql(&world, "UPDATE pools SET attributes = '{}'").await?;
        recheck(world.store(), PoolId::DEFAULT).await?;
        let spend = "INSERT INTO zone_checks SELECT z.id, c.round, 0, 0, 10, z.updated_at FROM zones z, pool_checks c";
        sql(&world, spend).await?;
        world.zone_becomes(&id, "ERROR").await?;
        let found = world.api().read(&path).await;
        assert_eq!(found["nameservers"][0]["state"], "AHEAD");
        assert!(
            found["reason"].as_str().unwrap().contains("has serial 2026122602, which is newer"),
            "{found}"
        );

        assert_eq!(recheck(world.store(), PoolId::DEFAULT).await?, 1, "a zone in ERROR is included");
        world.zone_becomes(&id, "ACTIVE").await?;
        assert_eq!(hosts(&world, 1), ["first"]);
        Ok(())
    });
}

#[test]
fn zone_created_after_a_restore_starts_above_the_same_name_in_the_old_database() {
    run(async {
        let (world, _) = start(Spec::all_in_one()).await?;
        let lead = async |name: &str| {
            let body = json!({"name": name, "email": "admin@example.org"});
            let zone = world.api().post("/v2/zones", body).await.is(202).body;
            zone["serial"].as_i64().unwrap() - world.clock().now().seconds()
        };
        assert!(lead("before.test.").await <= 0);
        mark_as_restored(&world).await?;
        assert!(lead("unnoticed.test.").await > 990);
        world.advance(60 * SECOND).await;
        assert!(lead("noticed.test.").await > 900);
        world.advance(HOUR).await;
        assert!(lead("later.test.").await <= 0);
        Ok(())
    });
}

#[test]
fn undelete_does_not_end_a_hold_for_lost_keys() {
    run(async {
        let (world, id) = start(Spec::all_in_one()).await?;
        let zone = format!("/v2/zones/{id}");
        world.api().post(&format!("{zone}/tasks/abandon"), json!({})).await.is(204);
        let hold = r#"INSERT INTO key_holds (zone_id, served, is_confirmed) SELECT id, '{"serial": 2026122601,
            "expires_at": 4000000000000000, "copy": {"server": {"host": "192.0.2.9", "port": 53},
            "is_outside": true, "serial": 2026122605, "keys": null}}', 0 FROM zones"#;
        sql(&world, hold).await?;
        world.api().post(&format!("{zone}/tasks/undelete"), json!({})).await.is(202);
        world.zone_becomes(&id, "ERROR").await?;
        assert_eq!(world.api().read(&zone).await["serial"], 2_026_122_601);

        sql(&world, "UPDATE key_holds SET served = json_set(served, '$.expires_at', 0)").await?;
        world.zone_becomes(&id, "ACTIVE").await?;
        assert!(world.api().read(&zone).await["serial"].as_u64() > Some(2_026_122_605));
        Ok(())
    });
}

/// A copy knows that its original runs by the advance of the latest heartbeat.
#[test]
fn heartbeat_from_the_future_does_not_stay_the_latest() {
    run(async {
        let world = World::start(Spec::all_in_one()).await?;
        world.advance(SECOND).await;
        let ahead =
            "UPDATE service_statuses SET hostname = 'killed', heartbeated_at = heartbeated_at + 7200000000";
        assert!(sql(&world, ahead).await? > 0);
        world.advance(30 * SECOND).await;
        let latest = "UPDATE service_statuses SET status = status WHERE hostname <> 'killed' \
                      AND heartbeated_at = (SELECT MAX(heartbeated_at) FROM service_statuses)";
        assert!(sql(&world, latest).await? > 0);
        Ok(())
    });
}

//! The write path through a whole deployment, on a paused clock: statuses, thresholds, recovery and crashes.

use std::time::Duration;

use hickory_proto::op::ResponseCode;
use hickory_proto::rr::RecordType;
use ordain::actors::central::api::Central;
use ordain::actors::central::api::services::SweepServiceStatuses;
use ordain::actors::central::api::zones::PurgeZones;
use ordain::internal::actors::central::pools::apply::{Options, apply};
use ordain::testing::{Failure, ServerBehaviour, Spec, World, run};
use ordain::transport::Cx;
use ordain_config::TaskName;
use ordain_config::files::pool_file::TargetSpec;
use ordain_domain::dns::host_port::HostPort;
use ordain_domain::dns::name::Name;
use ordain_domain::dns::serial::Serial;
use ordain_domain::pool::Target;
use ordain_domain::service::periodic::shard::Shard;
use ordain_domain::service::periodic::shard_lease::ShardLease;
use ordain_domain::service::periodic::tick::Tick;
use ordain_store::repo::pools;
use serde_json::json;

fn name(text: &str) -> Name {
    Name::parse(text).unwrap()
}

/// A deployment that can skip days cheaply: only `task` runs, and heartbeats and mDNS polls are hourly.
fn for_days(task: TaskName) -> Spec {
    Spec::all_in_one().configured(move |config| {
        let hour = Duration::from_secs(3600);
        (config.heartbeat_interval, config.mdns.follow_interval) = (hour, hour);
        config.producer.enabled_tasks = vec![task];
        for task in [&mut config.producer.zone_purge, &mut config.producer.journal_trim] {
            task.interval /= TIME_SCALE;
            task.time_threshold /= TIME_SCALE;
        }
    })
}

/// Factor by which retention tests shorten the default settings. Health probes and lease renewals run every few seconds,
/// so a real week costs a minute of CPU time even on a paused clock.
const TIME_SCALE: u32 = 24;

fn scaled_days(days: u64) -> Duration {
    Duration::from_secs(days * 86_400) / TIME_SCALE
}

#[test]
fn new_records_resolve_within_a_second() {
    run(async {
        let world = World::start(Spec::all_in_one()).await?;
        let before = world.clock().now();
        let zone = world.api().create_zone("example.org.").await?;
        assert_eq!((zone.status.as_str(), zone.action.as_str()), ("PENDING", "CREATE"));
        world.zone_becomes(&zone.id, "ACTIVE").await?;

        let set = world.api().create_recordset(&zone.id, "www.example.org.", "A", &["192.0.2.1"]).await?;
        assert_eq!((set.status.as_str(), set.action.as_str()), ("PENDING", "CREATE"));
        world.zone_becomes(&zone.id, "ACTIVE").await?;
        assert_eq!(world.resolve("www.example.org.", RecordType::A).await?, ["192.0.2.1"]);
        let set = world.api().recordset(&zone.id, &set.id).await?;
        assert_eq!((set.status.as_str(), set.action.as_str()), ("ACTIVE", "NONE"));
        assert!(world.clock().now().since(before) < Duration::from_secs(1));
        Ok(())
    });
}

#[test]
fn updates_and_deletes_reach_dns() {
    run(async {
        let world = World::start(Spec::all_in_one()).await?;
        let zone = world.api().create_zone("example.org.").await?;
        let set = world.api().create_recordset(&zone.id, "www.example.org.", "A", &["192.0.2.1"]).await?;
        world.zone_becomes(&zone.id, "ACTIVE").await?;

        let changes = json!({ "records": ["192.0.2.2", "192.0.2.3"] });
        world.api().update_recordset(&zone.id, &set.id, &changes).await?;
        world.zone_becomes(&zone.id, "ACTIVE").await?;
        assert_eq!(world.resolve("www.example.org.", RecordType::A).await?, ["192.0.2.2", "192.0.2.3"]);

        world.api().delete_recordset(&zone.id, &set.id).await?;
        world.zone_becomes(&zone.id, "ACTIVE").await?;
        let answer = world.dig("www.example.org.", RecordType::A).await?;
        assert_eq!(answer.metadata.response_code, ResponseCode::NXDomain);

        world.api().delete_zone(&zone.id).await?;
        world.zone_vanishes(&zone.id).await?;
        let answer = world.dig("example.org.", RecordType::SOA).await?;
        assert_eq!(answer.metadata.response_code, ResponseCode::Refused);
        Ok(())
    });
}

#[test]
fn every_name_server_of_the_pool_gets_every_change() {
    run(async {
        let world = World::start(Spec::all_in_one().nameservers(3)).await?;
        let zone = world.api().create_zone("example.org.").await?;
        world.api().create_recordset(&zone.id, "www.example.org.", "A", &["192.0.2.1"]).await?;
        world.zone_becomes(&zone.id, "ACTIVE").await?;
        let serial = world.api().zone(&zone.id).await?.serial;
        for number in 1..=3 {
            let server = world.nameserver(number);
            assert_eq!(server.serial(&name("example.org.")), Some(Serial::new(serial)));
            let records = server.records(&name("example.org."), &name("www.example.org."), RecordType::A);
            assert_eq!(records.len(), 1);
        }
        world.api().delete_zone(&zone.id).await?;
        world.zone_vanishes(&zone.id).await?;
        assert!((1..=3).all(|number| !world.nameserver(number).has_zone(&name("example.org."))));
        Ok(())
    });
}

#[test]
fn zone_recovers_from_error_when_name_server_returns() {
    run(async {
        let world = World::start(Spec::all_in_one().nameservers(2)).await?;
        let zone = world.api().create_zone("example.org.").await?;
        world.zone_becomes(&zone.id, "ACTIVE").await?;

        world.nameserver(1).behave(ServerBehaviour::Silent);
        let set = world.api().create_recordset(&zone.id, "www.example.org.", "A", &["192.0.2.1"]).await?;
        world.zone_becomes(&zone.id, "ERROR").await?;
        let shown = world.api().recordset(&zone.id, &set.id).await?;
        assert_eq!((shown.status.as_str(), shown.action.as_str()), ("ERROR", "CREATE"));

        world.nameserver(1).behave(ServerBehaviour::Normal);
        world.zone_becomes(&zone.id, "ACTIVE").await?;
        let serial = world.api().zone(&zone.id).await?.serial;
        assert_eq!(world.nameserver(1).serial(&name("example.org.")), Some(Serial::new(serial)));
        Ok(())
    });
}

#[test]
fn lower_threshold_tolerates_silent_name_server() {
    run(async {
        let spec = Spec::all_in_one().nameservers(2).configured(|c| c.worker.threshold_percentage = 50);
        let world = World::start(spec).await?;
        world.nameserver(2).behave(ServerBehaviour::Silent);
        let zone = world.api().create_zone("example.org.").await?;
        world.zone_becomes(&zone.id, "ACTIVE").await
    });
}

#[test]
fn late_removal_spares_recreated_zone() {
    run(async {
        let spec = Spec::all_in_one().nameservers(2).configured(|c| c.worker.threshold_percentage = 50);
        let world = World::start(spec).await?;
        let late = world.nameserver(2);
        for (wait, zone_name) in [(0, "a.test."), (1, "b.test."), (5, "c.test."), (20, "d.test.")] {
            let old = world.api().create_zone(zone_name).await?;
            world.zone_becomes(&old.id, "ACTIVE").await?;
            world
                .until("both servers to have the zone", async || Ok(late.has_zone(&name(zone_name))))
                .await?;
            let old_serial = world.api().zone(&old.id).await?.serial;
            late.behave(ServerBehaviour::Silent);
            world.api().delete_zone(&old.id).await?;
            world.zone_vanishes(&old.id).await?;
            world.advance(Duration::from_secs(wait)).await;

            let new = world.api().create_zone(zone_name).await?;
            world.zone_becomes(&new.id, "ACTIVE").await?;
            late.behave(ServerBehaviour::Normal);
            let serial = world.api().zone(&new.id).await?.serial;
            assert!(serial > old_serial, "{serial}, {old_serial}");
            world
                .until("both servers to have the new zone", async || {
                    Ok(late.serial(&name(zone_name)) == Some(Serial::new(serial)))
                })
                .await?;
            world.advance(Duration::from_secs(120)).await;
            assert!(late.has_zone(&name(zone_name)), "{zone_name}");
        }
        Ok(())
    });
}

#[test]
fn deletion_is_retried_until_confirmed() {
    run(async {
        let world = World::start(Spec::all_in_one().nameservers(2)).await?;
        let zone = world.api().create_zone("example.org.").await?;
        world.zone_becomes(&zone.id, "ACTIVE").await?;
        world.nameserver(2).behave(ServerBehaviour::Silent);
        world.api().delete_zone(&zone.id).await?;
        world.zone_becomes(&zone.id, "ERROR").await?;
        assert_eq!(world.api().zone(&zone.id).await?.action, "DELETE");
        let again = world.api().create_zone("example.org.").await;
        assert!(again.unwrap_err().to_string().contains("duplicate_zone"), "the name is still taken");

        world.nameserver(2).behave(ServerBehaviour::Normal);
        world.zone_vanishes(&zone.id).await?;
        assert!(!world.nameserver(2).has_zone(&name("example.org.")));
        world.api().create_zone("example.org.").await?;
        Ok(())
    });
}

#[test]
fn subzone_of_deleted_zone_is_reparented() {
    run(async {
        let world = World::start(Spec::all_in_one().nameservers(1)).await?;
        let parent = world.api().create_zone("example.org.").await?;
        world.zone_becomes(&parent.id, "ACTIVE").await?;
        world.nameserver(1).behave(ServerBehaviour::Silent);
        world.api().delete_zone(&parent.id).await?;
        let child = world.api().create_zone("sub.example.org.").await?;
        world.nameserver(1).behave(ServerBehaviour::Normal);
        world.zone_vanishes(&parent.id).await?;

        let again = world.api().create_zone("example.org.").await?;
        let refused = world.api().create_recordset(&again.id, "www.sub.example.org.", "A", &["192.0.2.1"]);
        assert!(refused.await.unwrap_err().to_string().contains("child zone"));
        let refused = world.api().delete_zone(&again.id).await;
        assert!(refused.unwrap_err().to_string().contains("zone_has_sub_zone"));
        world.zone_becomes(&child.id, "ACTIVE").await
    });
}

#[test]
fn changes_in_batch_window_share_serial() {
    run(async {
        let world = World::start(Spec::all_in_one()).await?;
        let zone = world.api().create_zone("example.org.").await?;
        world.zone_becomes(&zone.id, "ACTIVE").await?;
        world.advance(Duration::from_secs(10)).await;
        let first = world.api().zone(&zone.id).await?.serial;
        for number in 0..20 {
            let owner = format!("h{number}.example.org.");
            world.api().create_recordset(&zone.id, &owner, "A", &["192.0.2.1"]).await?;
        }
        world.zone_becomes(&zone.id, "ACTIVE").await?;
        let last = world.api().zone(&zone.id).await?.serial;
        let published = last.wrapping_sub(first);
        let elapsed = u32::try_from(world.clock().now().seconds() - i64::from(first)).unwrap();
        assert!(last > first && published <= elapsed + 2, "from {first} to {last} in {elapsed} s");
        Ok(())
    });
}

#[test]
fn acknowledged_changes_survive_crash() {
    run(async {
        let world = World::start(Spec::all_in_one().nameservers(2)).await?;
        let mut zones = Vec::new();
        for number in 0..10 {
            let zone = world.api().create_zone(&format!("z{number}.example.")).await?;
            world
                .api()
                .create_recordset(&zone.id, &format!("www.z{number}.example."), "A", &["192.0.2.9"])
                .await?;
            zones.push(zone);
        }
        let world = world.crash().await?;
        for (number, zone) in zones.iter().enumerate() {
            world.zone_becomes(&zone.id, "ACTIVE").await?;
            let (apex, owner) =
                (name(&format!("z{number}.example.")), name(&format!("www.z{number}.example.")));
            assert_eq!(world.nameserver(1).records(&apex, &owner, RecordType::A).len(), 1);
        }
        Ok(())
    });
}

#[test]
fn lost_zone_is_restored_on_next_change() {
    run(async {
        let world = World::start(Spec::all_in_one().nameservers(1)).await?;
        let zone = world.api().create_zone("example.org.").await?;
        world.zone_becomes(&zone.id, "ACTIVE").await?;
        world.nameserver(1).remove_zone(&name("example.org."));
        world.api().create_recordset(&zone.id, "www.example.org.", "A", &["192.0.2.1"]).await?;
        world.zone_becomes(&zone.id, "ACTIVE").await?;
        assert!(world.nameserver(1).has_zone(&name("example.org.")));
        Ok(())
    });
}

#[test]
fn rebuilt_name_server_gets_all_zones() {
    run(async {
        let world = World::start(Spec::all_in_one().nameservers(2)).await?;
        let mut zones = Vec::new();
        for zone in ["one.example.", "two.example."] {
            zones.push(world.api().create_zone(zone).await?);
        }
        for zone in &zones {
            world.zone_becomes(&zone.id, "ACTIVE").await?;
            world.nameserver(1).remove_zone(&name(&zone.name));
        }
        let pool = ordain_domain::ids::PoolId::DEFAULT;
        assert_eq!(ordain::internal::actors::central::pools::recheck::recheck(world.store(), pool).await?, 2);
        for zone in &zones {
            world.zone_becomes(&zone.id, "ACTIVE").await?;
            assert!(world.nameserver(1).has_zone(&name(&zone.name)));
            assert_eq!(world.api().zone(&zone.id).await?.serial, zone.serial);
            world.nameserver(1).remove_zone(&name(&zone.name));
        }
        // Changing the masters of the pool's targets also pushes all zones again.
        let found = world.store().read(|tx| Box::pin(pools::get(tx, pool))).await?;
        let spec = |target: Target| TargetSpec {
            driver: target.driver,
            description: target.description,
            masters: [target.masters, vec![HostPort::new("192.0.2.99", 53)]].concat(),
            options: target.options,
            tsigkey_id: target.tsigkey_id,
        };
        let mut specs = ordain_config::files::pool_file::parse("- name: default")?;
        specs[0].targets = found.map(|pool| pool.targets.into_iter().map(spec).collect());
        apply(world.store(), world.clock(), &specs, Options::default()).await?;
        let are_there = async || -> Result<(), Failure> {
            for zone in &zones {
                let is_there = async || Ok(world.nameserver(1).has_zone(&name(&zone.name)));
                world.until("the zone to be restored", is_there).await?;
                world.zone_becomes(&zone.id, "ACTIVE").await?;
                world.nameserver(1).remove_zone(&name(&zone.name));
            }
            Ok(())
        };
        are_there().await?;
        // A producer resumes the work if the process crashed right after such a change.
        let found = world.store().read(|tx| Box::pin(pools::get(tx, pool))).await?;
        let mut other = found.ok_or("there is a pool")?;
        for target in &mut other.targets {
            target.masters.push(HostPort::new("192.0.2.98", 53));
        }
        let now = world.clock().now();
        world.store().transact(|tx| Box::pin(pools::put(tx, &other, now))).await?;
        are_there().await
    });
}

#[test]
fn deleted_zones_are_purged_days_later() {
    run(async {
        let world = World::start(for_days(TaskName::ZonePurge)).await?;
        let zone = world.api().create_zone("example.org.").await?;
        world.zone_becomes(&zone.id, "ACTIVE").await?;
        world.api().delete_zone(&zone.id).await?;
        world.zone_vanishes(&zone.id).await?;
        let rows = async || -> Result<usize, Failure> {
            let before = ordain_domain::time::Timestamp::from_micros(i64::MAX);
            let all = Shard::FIRST..=Shard::LAST;
            let gone = world
                .store()
                .read(|tx| {
                    let ranges = [all.clone()];
                    Box::pin(
                        async move { ordain_store::repo::zones::purgeable(tx, before, &ranges, 10).await },
                    )
                })
                .await?;
            Ok(gone.len())
        };
        assert_eq!(rows().await?, 1);
        world.advance(scaled_days(6)).await;
        assert_eq!(rows().await?, 1);
        world.advance(scaled_days(2)).await;
        assert_eq!(rows().await?, 0);
        Ok(())
    });
}

#[test]
fn duplicate_and_fenced_ticks_have_no_effect() {
    run(async {
        let hour = Duration::from_secs(3600);
        let spec = Spec::all_in_one().configured(|config| {
            config.producer.enabled_tasks.clear();
            config.heartbeat_interval = hour;
            config.mdns.follow_interval = hour;
        });
        let world = World::start(spec).await?;
        for name in ["a.example.", "b.example.", "c.example."] {
            let zone = world.api().create_zone(name).await?;
            world.zone_becomes(&zone.id, "ACTIVE").await?;
            world.api().delete_zone(&zone.id).await?;
            world.zone_vanishes(&zone.id).await?;
        }
        world.advance(Duration::from_secs(60)).await;
        let purge = async |token: u64, number: u64| {
            let leases = vec![ShardLease { first: Shard::FIRST, last: Shard::LAST, token }];
            let tick = Tick::new("zone_purge", &leases, 1, number);
            let message = PurgeZones { leases, older_than: 1, limit: 1, tick };
            world.service::<Central>().call(&Cx::system(Duration::from_secs(10)), message).await
        };
        assert_eq!(purge(50, 1).await, Ok(1));
        assert_eq!(purge(50, 1).await, Ok(0), "a repeated tick must do nothing");
        assert_eq!(purge(50, 2).await, Ok(1));
        // The newer token is recorded first, so the older one is fenced.
        let sweep = |token: u64, number: u64| SweepServiceStatuses {
            down_after: None,
            remove_after: None,
            leased: None,
            token,
            tick: Tick::new("service_status", &[], 1, number),
        };
        let cx = Cx::system(Duration::from_secs(10));
        let central = world.service::<Central>();
        assert_eq!(central.call(&cx, sweep(70, 1)).await, Ok(0));
        let overtaken = central.call(&cx, sweep(60, 2)).await.unwrap_err();
        assert_eq!(overtaken.kind, "fenced");
        assert_eq!(central.call(&cx, sweep(70, 3)).await, Ok(0));
        Ok(())
    });
}

#[test]
fn transfers_work_after_journal_trim() {
    run(async {
        let world = World::start(for_days(TaskName::JournalTrim).nameservers(1)).await?;
        let zone = world.api().create_zone("example.org.").await?;
        world.api().create_recordset(&zone.id, "old.example.org.", "A", &["192.0.2.1"]).await?;
        world.zone_becomes(&zone.id, "ACTIVE").await?;
        let id: ordain_domain::ids::ZoneId = zone.id.parse()?;
        let lines = async || -> Result<usize, Failure> {
            let first = ordain_domain::zone::generation::Generation::NEVER;
            let read =
                world.store().read(|tx| Box::pin(ordain_store::repo::journal::since(tx, id, first))).await?;
            Ok(read.len())
        };
        assert!(lines().await? > 0);
        world.advance(scaled_days(8)).await;
        assert_eq!(lines().await?, 0);

        world.api().create_recordset(&zone.id, "new.example.org.", "A", &["192.0.2.2"]).await?;
        world.zone_becomes(&zone.id, "ACTIVE").await?;
        let (server, apex) = (world.nameserver(1), name("example.org."));
        for owner in ["old.example.org.", "new.example.org."] {
            assert_eq!(server.records(&apex, &name(owner), RecordType::A).len(), 1, "{owner}");
        }
        Ok(())
    });
}

#[test]
fn worlds_are_isolated() {
    run(async {
        let one = World::start(Spec::all_in_one()).await?;
        let other = World::start(Spec::all_in_one().typed()).await?;
        let zone = one.api().create_zone("example.org.").await?;
        one.zone_becomes(&zone.id, "ACTIVE").await?;
        assert!(other.api().zone(&zone.id).await.is_err());
        assert!(other.resolve("example.org.", RecordType::SOA).await?.is_empty());
        assert_eq!(
            other.dig("example.org.", RecordType::SOA).await?.metadata.response_code,
            ResponseCode::Refused
        );
        other.api().create_zone("example.org.").await?;
        one.drain().await;
        other.drain().await;
        Ok(())
    });
}

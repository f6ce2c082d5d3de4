//! Many aliases whose targets stay the same.

use std::time::Duration;

use ordain::testing::{RecordType, World, run};
use serde_json::{Value, json};

use crate::support::changes::upsert;
use crate::support::client::Client as _;
use crate::support::idle::with_fewer_ticks;

const ALIASES_PER_ZONE: usize = 100;
const ALIASES_PER_TARGET: usize = 25;
const HOUR: Duration = Duration::from_secs(3600);

/// Runs the aliases for `hours`, in which the resolver varies the order and the TTL of its answers.
pub(crate) fn unchanged_targets_cause_no_serial(aliases: usize, hours: u32) {
    run(async {
        let spec = with_fewer_ticks().with_aliases().with_settings(|settings| {
            settings.alias.max_per_project = u32::MAX;
            settings.central.quotas.zones = -1;
            // Idle tasks would take most of the run's time.
            settings.producer.enabled_tasks = vec![ordain_config::TaskName::Recovery];
            settings.producer.recovery.interval = Duration::from_secs(30);
            settings.producer.audit.interval = Duration::ZERO;
        });
        let (world, targets) = (World::start(spec).await?, aliases / ALIASES_PER_TARGET);
        let addresses =
            |target: usize| [1, 2].map(|last| format!("10.{}.{}.{last}", target / 256, target % 256));
        let set_targets = |ttl: u32| {
            for target in 0..targets {
                let [one, other] = addresses(target);
                world.resolver().set(&format!("t{target}.example.net."), ttl, &[&one, &other]).unwrap();
            }
        };
        set_targets(3600);
        let name = |n: usize| format!("a{n}.z{}.test.", n / ALIASES_PER_ZONE);
        for zone in 0..aliases / ALIASES_PER_ZONE {
            let id = world.api().create_zone(&format!("z{zone}.test.")).await?.id;
            let alias =
                |n| upsert(&name(n), "ALIAS", &[&format!("t{}.example.net.", n / ALIASES_PER_TARGET)]);
            let changes: Vec<Value> = (zone * ALIASES_PER_ZONE..).take(ALIASES_PER_ZONE).map(alias).collect();
            let path = format!("/v2/zones/{id}/changesets");
            world.api().post(&path, json!({ "changes": changes })).await.is(202);
        }
        world.advance(Duration::from_secs(300)).await;
        for n in 0..aliases {
            assert_eq!(world.resolve(&name(n), RecordType::A).await?, addresses(n / ALIASES_PER_TARGET));
        }
        let serials = async || {
            let mut all = Vec::new();
            for zone in 0..aliases / ALIASES_PER_ZONE {
                all.extend(world.resolve(&format!("z{zone}.test."), RecordType::SOA).await.unwrap());
            }
            all
        };
        let (before, queries) = (serials().await, world.resolver().queries());
        for hour in 0..hours {
            set_targets(3600 - hour);
            world.advance(HOUR).await;
        }
        assert_eq!(serials().await, before);

        // Every target was looked up about hourly, and mostly once for all its aliases.
        let lookups = (world.resolver().queries() - queries) / 2;
        let rounds = u64::from(hours) * 9 / 10 - 1;
        assert!((rounds * targets as u64..rounds * aliases as u64 / 2).contains(&lookups), "{lookups}");
        let oldest = "SELECT min(resolved_at) AS at FROM aliases";
        let oldest = world.store().read(|tx| tx.query(oldest.into(), Vec::new())).await?[0].time("at")?;
        assert!(world.clock().now().since(oldest) < HOUR * 12 / 10);
        Ok(())
    });
}

#[test]
fn few_aliases_with_unchanged_targets_cause_no_serial() {
    unchanged_targets_cause_no_serial(200, 3);
}

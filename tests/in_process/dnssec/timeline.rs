//! A parent and its hosted child through months of changes, rollovers, crashes and a name server that falls behind.

use std::time::Duration;

use ordain::testing::{Failure, FakeServer, ServerBehaviour, World, run};
use ordain_domain::dns::name::Name;
use ordain_domain::dns::serial::Serial;
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};
use serde_json::{Value, json};

use super::caches::{Delegation, Served};
use super::status;
use crate::support::client::{Client as _, Scope as _};
use crate::support::idle::with_fewer_ticks;

const DAY: i64 = 86_400;
const NAMES: [&str; 2] = ["example.org.", "child.example.org."];
const POLL: Duration = Duration::from_millis(250);

/// The requests to make in turn, each with its zone. One that conflicts with a running rollover is repeated.
fn script() -> Vec<(usize, &'static str, Value)> {
    let on = |name: &str, value: &str| json!({"enabled": true, name: value});
    vec![
        (0, "", on("key_scheme", "split")),
        (1, "", on("denial", "nsec3")),
        (0, "/rollover", json!({"role": "zsk"})),
        (1, "/rollover", json!({})),
        (0, "/rollover", json!({"role": "ksk"})),
        (1, "", on("algorithm", "ed25519")),
        (0, "", on("denial", "nsec3")),
        (1, "", on("key_scheme", "split")),
        (1, "", json!({"enabled": false})),
        (0, "", on("algorithm", "ed25519")),
        (1, "", on("denial", "nsec")),
        (1, "/rollover", json!({})),
        (0, "", json!({"enabled": false})),
        (0, "", on("key_scheme", "split")),
    ]
}

/// What the outside world has seen.
#[derive(Default)]
struct Observer {
    zones: [Served; 2],
    /// The parent's DS sets at its registrar, whose TTL is a day. The last has no end yet.
    registered: Vec<Delegation>,
    /// Each server's zones at the last look.
    serials: Vec<Option<u32>>,
}

impl Observer {
    /// Notes what each server has, also one that our workers cannot reach. Returns true if that changed.
    fn look(&mut self, world: &World, force: bool) -> bool {
        let names = NAMES.map(|name| Name::parse(name).unwrap());
        let servers = [1, 2].map(|number| world.nameserver(number));
        let serials = servers
            .iter()
            .flat_map(|server| names.iter().map(|name| server.serial(name).map(Serial::number)));
        let serials: Vec<_> = serials.collect();
        let (now, has_changed) = (world.clock().now().seconds(), serials != self.serials);
        if has_changed || force {
            for zones in servers.iter().map(FakeServer::zones) {
                for (served, name) in self.zones.iter_mut().zip(&names) {
                    served.saw(zones.get(name).map_or(&[], Vec::as_slice), (now, now + 1));
                }
            }
        }
        self.serials = serials;
        has_changed
    }

    /// Does at the registrar what the parent's status asks for, and confirms it.
    async fn register(&mut self, world: &World, zone: &str) -> Result<(), Failure> {
        let (shown, now) = (status(world, zone).await, world.clock().now().seconds());
        if shown["next_step"]["waits_for"].as_str().is_some_and(|what| what.starts_with("ds_")) {
            if let Some(((_, until), _)) = self.registered.last_mut() {
                *until = (*until).min(now + DAY);
            }
            let tag = |ds: &Value| ds.as_str().unwrap().split(' ').nth(3).unwrap().parse().unwrap();
            let tags = shown["ds"].as_array().unwrap().iter().map(tag).collect();
            self.registered.push(((now, i64::MAX), tags));
            world.api().in_zone(zone).post_empty("/dnssec/confirm").await.is(200);
        }
        Ok(())
    }
}

/// Runs for `days`, with at least `pause` days between two requests of the script.
pub(crate) fn simulate(days: i64, pause: i64) {
    run(async {
        let (mut rng, mut seen) = (StdRng::seed_from_u64(days.unsigned_abs()), Observer::default());
        let mut world = World::start(with_fewer_ticks().nameservers(2)).await?;
        let mut ids = Vec::new();
        for name in NAMES {
            let id = world.api().create_zone(name).await?.id;
            world.api().update_zone(&id, &json!({"ttl": 30_000})).await?;
            world.api().create_recordset(&id, &format!("www.{name}"), "A", &["192.0.2.1"]).await?;
            world.zone_becomes(&id, "ACTIVE").await?;
            ids.push(id);
        }
        let start = world.clock().now().seconds();
        let (mut script, mut next_request) = (script().into_iter().cycle().peekable(), start);
        while world.clock().now().seconds() < start + days * DAY {
            if let Some((zone, path, body)) =
                script.peek().filter(|_| world.clock().now().seconds() >= next_request)
            {
                let method = if path.is_empty() { "PUT" } else { "POST" };
                let api = world.api().in_zone(&ids[*zone]);
                let reply = api.request(method, &format!("/dnssec{path}"), Some(body)).await;
                assert!(matches!(reply.status, 200 | 409), "{reply:?}");
                if reply.status == 200 {
                    script.next();
                    next_request = world.clock().now().seconds() + pause * DAY;
                }
            }
            if rng.random_ratio(1, 4) {
                let (zone, ttl) = (rng.random_range(0..2), rng.random_range(60..2 * DAY));
                let name = format!("n{}.{}", rng.random_range(0..3), NAMES[zone]);
                let set = json!({"op": "upsert", "name": name, "type": "TXT", "ttl": ttl, "records": [ttl.to_string()]});
                world.api().in_zone(&ids[zone]).post("/changesets", json!({"changes": [set]})).await;
            }
            seen.register(&world, &ids[0]).await?;
            let is_cut_off =
                world.nameserver(2).behaviour() == ServerBehaviour::Normal && rng.random_ratio(1, 10);
            world.nameserver(2).behave(if is_cut_off {
                ServerBehaviour::Silent
            } else {
                ServerBehaviour::Normal
            });

            // First a crash within a step or right after its publication, then enough time to recover.
            for _ in 0..rng.random_range(0..20) {
                world.advance(POLL).await;
                if seen.look(&world, false) {
                    break;
                }
            }
            world = world.crash().await?;
            for _ in 0..100 {
                world.advance(POLL).await;
                seen.look(&world, false);
            }
            // Short outages show a step that comes too early.
            let longest = if rng.random() { DAY / 4 } else { 2 * DAY };
            let outage = rng.random_range(0..longest);
            world = world.crash_for(Duration::from_secs(outage.unsigned_abs())).await?;
            seen.look(&world, true);
        }
        let [parent, child] = &seen.zones;
        seen.registered.retain(|(_, tags)| !tags.is_empty());
        let combinations = [parent.check(&seen.registered), child.check(&parent.delegations(NAMES[1]))];
        let keys = [parent.distinct_keys(), child.distinct_keys()];
        println!("{combinations:?} combinations, {keys:?} keys");
        assert!(
            combinations.iter().all(|count| *count > 100) && keys[0] + keys[1] >= 4 + days as usize / 20,
            "{keys:?}"
        );
        Ok(())
    });
}

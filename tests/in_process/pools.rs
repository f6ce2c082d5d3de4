//! Applying a pool file, and propagating pool changes to zones.

use std::time::Duration;

use hickory_proto::rr::RecordType;
use ordain::internal::actors::central::pools::apply::{Change, Notices, Options, PoolUpdateError, apply};
use ordain::testing::{Failure, Spec, World, run};
use ordain_config::files::pool_file::{self, PoolSpec};
use ordain_domain::dns::record_type::RecordType as ZoneType;
use ordain_domain::dns::ttl::Ttl;
use ordain_domain::ids::{NsRecordId, PoolId, ZoneId};
use ordain_domain::pool::{self, Pool};
use ordain_domain::time::Timestamp;
use ordain_store::StoreError;
use ordain_store::repo::{outbox, pool_work, pools, recordsets, zones};
use serde_json::json;

use crate::support::client::Client as _;

fn specs(text: &str) -> Vec<PoolSpec> {
    pool_file::parse(text).unwrap()
}

async fn update(world: &World, text: &str, options: Options) -> Result<Vec<Change>, PoolUpdateError> {
    apply(world.store(), world.clock(), &specs(text), options).await
}

async fn default_pool(world: &World) -> Result<Pool, Failure> {
    let found = world.store().read(|tx| Box::pin(pools::get(tx, PoolId::DEFAULT))).await?;
    found.ok_or_else(|| "no default pool".into())
}

const TWO_SERVERS: &str = "
- name: default
  ns_records:
    - { hostname: ns1.world.test., priority: 1 }
    - { hostname: extra.world.test., priority: 5 }
";

#[test]
fn new_ns_record_reaches_every_zone() {
    run(async {
        let world = World::start(Spec::all_in_one()).await?;
        let zone = world.api().create_zone("example.org.").await?;
        world.zone_becomes(&zone.id, "ACTIVE").await?;
        let (before, old) = (default_pool(&world).await?, world.api().zone(&zone.id).await?.serial);

        let changes = update(&world, TWO_SERVERS, Options::default()).await?;
        let [Change::Updated { pool, zones }] = changes.as_slice() else { panic!("{changes:?}") };
        assert_eq!(zones.len(), 1);
        assert_eq!((pool.version, &pool.nameservers), (before.version + 1, &before.nameservers));
        assert!(pool.ns_records.contains(&before.ns_records[0]), "an unchanged NS record keeps its ID");

        world.zone_becomes(&zone.id, "ACTIVE").await?;
        assert!(world.api().zone(&zone.id).await?.serial > old);
        let shown = world.resolve("example.org.", RecordType::NS).await?;
        assert_eq!(shown, ["extra.world.test.", "ns1.world.test."]);

        assert_eq!(
            update(&world, TWO_SERVERS, Options::default()).await?,
            [],
            "the update must be idempotent"
        );
        Ok(())
    });
}

#[test]
fn start_and_reload_visit_zones_only_after_a_pool_change() {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, "- name: default\n").unwrap();
    let path = file.path().to_owned();
    run(async move {
        let world =
            World::start(Spec::all_in_one().configured(|config| config.pools_file = Some(path))).await?;
        world.api().create_zone("example.org.").await?;
        std::fs::write(&file, TWO_SERVERS)?;
        world.deployment().reload().await?;
        assert_eq!(update(&world, TWO_SERVERS, Options::default()).await?, [], "the reload updated the zone");

        let edit = "UPDATE recordsets SET records = '[\"edited.test.\"]' WHERE kind = 'NS'";
        world.store().transact(|tx| tx.execute(edit.into(), Vec::new())).await?;
        world.deployment().reload().await?;
        assert_eq!(update(&world, TWO_SERVERS, Options::default()).await?.len(), 1, "the reload did not");
        Ok(())
    });
}

#[test]
fn new_ns_record_is_published_without_worker_wakeup() {
    run(async {
        let world = World::start(Spec::all_in_one()).await?;
        let zone = world.api().create_zone("example.org.").await?;
        world.zone_becomes(&zone.id, "ACTIVE").await?;
        world.advance(Duration::from_secs(60)).await;
        update(&world, TWO_SERVERS, Options::default()).await?;
        let before = world.clock().now();
        world.zone_becomes(&zone.id, "ACTIVE").await?;
        let took = world.clock().now().since(before);
        assert!(took < Duration::from_secs(2), "{took:?}");
        Ok(())
    });
}

#[test]
fn restored_ns_set_is_counted() {
    run(async {
        let world = World::start(Spec::all_in_one()).await?;
        let zone = world.api().create_zone("example.org.").await?;
        world.zone_becomes(&zone.id, "ACTIVE").await?;
        let id = zone.id.parse().unwrap();
        let counted = async || -> Result<u64, Failure> {
            let found = world.store().read(|tx| Box::pin(zones::get_any(tx, id))).await?;
            Ok(found.ok_or("no zone")?.recordset_count)
        };
        assert_eq!(counted().await?, 2);

        let sets = format!("/v2/zones/{}/recordsets", zone.id);
        let listed = world.api().get(&format!("{sets}?type=NS")).await.body;
        let set = listed["recordsets"][0]["id"].as_str().unwrap().to_owned();
        let api = world.api().clone().with("X-Designate-Edit-Managed-Records", "true");
        api.delete_recordset(&zone.id, &set).await?;
        assert_eq!(counted().await?, 1);
        update(&world, TWO_SERVERS, Options::default()).await?;
        assert_eq!(counted().await?, 2);
        Ok(())
    });
}

#[test]
fn apex_ns_set_stays_managed_while_missing() {
    run(async {
        let world = World::start(Spec::all_in_one()).await?;
        let zone = world.api().create_zone("example.org.").await?;
        world.zone_becomes(&zone.id, "ACTIVE").await?;
        let id = zone.id.parse().unwrap();
        let counted = async || -> Result<(u64, u64), Failure> {
            let found = world.store().read(|tx| Box::pin(zones::get_any(tx, id))).await?;
            let zone = found.ok_or("no zone")?;
            Ok((zone.recordset_count, zone.record_count))
        };
        let sets = format!("/v2/zones/{}/recordsets", zone.id);
        let listed = world.api().get(&format!("{sets}?type=NS")).await.body;
        let set = listed["recordsets"][0]["id"].as_str().unwrap().to_owned();
        let admin = world.api().clone().with("X-Designate-Edit-Managed-Records", "true");
        admin.delete_recordset(&zone.id, &set).await?;

        let own =
            json!({ "name": "example.org.", "type": "NS", "records": ["ns.elsewhere.test."], "ttl": 60 });
        world.api().post(&sets, &own).await.refused(409, "duplicate_recordset");
        assert_eq!(counted().await?, (1, 0));

        let made = admin.post(&sets, &own).await.is(202);
        assert_eq!(counted().await?, (2, 0), "managed records are exempt from quotas");
        update(&world, TWO_SERVERS, Options::default()).await?;
        assert_eq!(counted().await?, (2, 0));
        let shown = world.api().get(&format!("{sets}?type=NS")).await.body;
        let shown = &shown["recordsets"][0];
        assert_eq!((&shown["id"], &shown["ttl"]), (&made["id"], &json!(null)));
        let reply = world.api().delete(&format!("{sets}/{}", shown["id"].as_str().unwrap())).await;
        assert_eq!(reply.status, 400, "the NS set is managed");
        world.zone_becomes(&zone.id, "ACTIVE").await?;
        assert_eq!(
            world.resolve("example.org.", RecordType::NS).await?,
            ["extra.world.test.", "ns1.world.test."]
        );
        Ok(())
    });
}

#[test]
fn client_written_ns_set_becomes_managed() {
    run(async {
        let world = World::start(Spec::all_in_one()).await?;
        let zone = world.api().create_zone("example.org.").await?;
        world.zone_becomes(&zone.id, "ACTIVE").await?;
        let id = zone.id.parse().unwrap();
        // Simulate an apex NS set written by a client, which an earlier version allowed.
        let disowned = world.store().transact(|tx| {
            Box::pin(async move {
                let mut found = zones::lock(tx, id).await?.unwrap();
                let mut set = recordsets::by_name_type(tx, id, &found.name, ZoneType::Ns).await?.unwrap();
                let now = found.created_at;
                (set.managed, set.ttl) = (false, Some(Ttl::new(60).unwrap()));
                recordsets::update(tx, &mut set, now).await?;
                found.record_count += 1;
                zones::update(tx, &mut found, now).await
            })
        });
        disowned.await.map_err(|error: StoreError| error)?;
        update(&world, TWO_SERVERS, Options::default()).await?;
        let (zone, set) = world
            .store()
            .read(|tx| {
                Box::pin(async move {
                    let zone = zones::get_any(tx, id).await?.unwrap();
                    let set = recordsets::by_name_type(tx, id, &zone.name, ZoneType::Ns).await?.unwrap();
                    Ok::<_, StoreError>((zone, set))
                })
            })
            .await?;
        assert_eq!((zone.recordset_count, zone.record_count), (2, 0));
        assert_eq!((set.managed, set.ttl, set.records.len()), (true, None, 2));
        Ok(())
    });
}

#[test]
fn pool_update_keeps_pending_deletions() {
    run(async {
        let world = World::start(Spec::all_in_one().nameservers(1)).await?;
        let zone = world.api().create_zone("example.org.").await?;
        world.zone_becomes(&zone.id, "ACTIVE").await?;
        world.nameserver(1).behave(ordain::testing::ServerBehaviour::Silent);
        world.api().delete_zone(&zone.id).await?;
        update(&world, TWO_SERVERS, Options::default()).await?;
        assert_eq!(world.api().zone(&zone.id).await?.action, "DELETE");
        world.nameserver(1).behave(ordain::testing::ServerBehaviour::Normal);
        world.zone_vanishes(&zone.id).await
    });
}

#[test]
fn dry_run_reports_without_applying() {
    run(async {
        let world = World::start(Spec::all_in_one()).await?;
        let before = default_pool(&world).await?;
        let options = Options { dry_run: true, ..Options::default() };
        assert!(matches!(update(&world, TWO_SERVERS, options).await?.as_slice(), [Change::Updated { .. }]));
        assert_eq!(default_pool(&world).await?, before);
        Ok(())
    });
}

#[test]
fn dry_run_ignores_an_order_that_is_not_stored() {
    run(async {
        let world = World::start(Spec::all_in_one()).await?;
        let unsorted = TWO_SERVERS.replace("priority: 1", "priority: 9");
        update(&world, &unsorted, Options::default()).await?;
        let options = Options { dry_run: true, ..Options::default() };
        assert_eq!(update(&world, &unsorted, options).await?, []);
        Ok(())
    });
}

#[test]
fn only_empty_pools_are_deleted() {
    run(async {
        let world = World::start(Spec::all_in_one()).await?;
        let second = "
- name: second
  ns_records: [{ hostname: ns.second.test., priority: 1 }]
";
        let changes = update(&world, second, Options::default()).await?;
        assert!(matches!(changes.as_slice(), [Change::Created(pool)] if pool.name == "second"));

        let only_default = Options { delete_absent: true, ..Options::default() };
        let changes = update(&world, TWO_SERVERS, only_default.clone()).await?;
        assert!(matches!(changes.last(), Some(Change::Deleted(pool)) if pool.name == "second"));

        world.api().create_zone("example.org.").await?;
        let refused = update(&world, second, only_default).await;
        assert!(matches!(refused, Err(PoolUpdateError::NotEmpty { zones: 1, .. })), "{refused:?}");
        default_pool(&world).await?;
        Ok(())
    });
}

#[test]
fn invalid_pool_file_changes_nothing() {
    run(async {
        let world = World::start(Spec::all_in_one()).await?;
        world.api().create_zone("example.org.").await?;
        let before = default_pool(&world).await?;
        let cases = [
            "[{ name: default, id: 11111111-2222-3333-4444-555555555555 }]",
            "[{ name: default, ns_records: [] }]",
            "[{ name: default, catalog_zone: { catalog_zone_fqdn: example.org. } }]",
        ];
        for text in cases {
            assert!(update(&world, text, Options::default()).await.is_err(), "{text}");
            assert_eq!(default_pool(&world).await?, before, "{text}");
        }
        Ok(())
    });
}

#[test]
fn first_pool_without_id_becomes_default() {
    run(async {
        let store = ordain_store::Store::open("sqlite::memory:").await?;
        store.migrate().await?;
        let clock = ordain_runtime::clock::Clock::system();
        let text = "[{ name: first }, { name: second }]";
        let changes = apply(&store, clock, &specs(text), Options::default()).await?;
        let ids: Vec<_> =
            changes.iter().map(|c| matches!(c, Change::Created(p) if p.id == PoolId::DEFAULT)).collect();
        assert_eq!(ids, [true, false]);
        Ok(())
    });
}

/// Simulates a crash after the first transaction of a pool update: the pool has new NS records, its zones do not.
async fn interrupted_update(world: &World) -> Result<(), Failure> {
    let mut pool = default_pool(world).await?;
    let extra = pool::NsRecord {
        id: NsRecordId::random(),
        hostname: "extra.world.test.".parse().unwrap(),
        priority: 5,
    };
    pool.ns_records.push(extra);
    let (pool, now) = (&pool, world.clock().now());
    world.store().transact(|tx| Box::pin(pools::put(tx, pool, now))).await?;
    Ok(())
}

#[test]
fn producer_finishes_interrupted_pool_update() {
    run(async {
        let world = World::start(Spec::all_in_one()).await?;
        let zone = world.api().create_zone("example.org.").await?;
        world.zone_becomes(&zone.id, "ACTIVE").await?;
        interrupted_update(&world).await?;
        // The unfinished work must be found even after the pool's version changes again.
        let (target, named) = (format!("/v2/pools/{}", PoolId::DEFAULT), json!({"description": "changed"}));
        world.api().patch(&target, &named).await.is(202);
        world
            .until("the zone to have the NS set of its pool", async || {
                Ok(world.resolve("example.org.", RecordType::NS).await?.len() == 2)
            })
            .await?;
        let left = async || {
            world.store().read(|tx| Box::pin(pool_work::due(tx, Timestamp::from_micros(i64::MAX)))).await
        };
        world.until("the pool work to finish", async || Ok(left().await?.is_none())).await
    });
}

#[test]
fn interrupted_pool_update_resumes_at_cursor() {
    run(async {
        let unlimited = |config: &mut ordain_config::Settings| config.central.quotas.zones = -1;
        let world = World::start(Spec::all_in_one().configured(unlimited)).await?;
        let mut ids = Vec::new();
        for number in 0..120 {
            ids.push(world.api().create_zone(&format!("z{number}.example.org.")).await?.id.parse().unwrap());
        }
        ids.sort_unstable();
        interrupted_update(&world).await?;
        // The first of two batches is recorded as committed and must not be repeated.
        let reached: ZoneId = ids[100];
        let (pool, now) = (default_pool(&world).await?, world.clock().now());
        world
            .store()
            .transact(|tx| Box::pin(pool_work::advance(tx, pool.id, pool.version, reached, now)))
            .await?;
        let left = async || {
            world.store().read(|tx| Box::pin(pool_work::due(tx, Timestamp::from_micros(i64::MAX)))).await
        };
        world.until("the pool work to finish", async || Ok(left().await?.is_none())).await?;
        let mut with_two = 0;
        for id in ids {
            let zone = world.store().read(|tx| Box::pin(zones::get_any(tx, id))).await?.ok_or("no zone")?;
            let set = world
                .store()
                .read(|tx| Box::pin(recordsets::by_name_type(tx, id, &zone.name, ZoneType::Ns)))
                .await?
                .ok_or("no NS set")?;
            with_two += usize::from(set.records.len() == 2);
        }
        assert_eq!(with_two, 19, "only zones after the cursor are updated");
        Ok(())
    });
}

#[test]
fn pool_file_changes_emit_notifications() {
    run(async {
        let world = World::start(Spec::held()).await?;
        let mut config = ordain_config::Settings::default().notifications;
        config.driver = ordain_config::NotificationDriver::Log;
        let notices = Notices::new(&config, "host1");
        let options = Options { delete_absent: true, notices, ..Options::default() };
        let second = format!(
            "{TWO_SERVERS}\n- name: second\n  ns_records: [{{ hostname: ns.second.test., priority: 1 }}]\n"
        );
        for text in [second.as_str(), &second, TWO_SERVERS] {
            update(&world, text, options.clone()).await?;
        }
        let told = world.store().read(|tx| Box::pin(outbox::first(tx, "info", 10))).await?;
        let told: Vec<serde_json::Value> =
            told.iter().map(|waiting| serde_json::from_str(&waiting.body).unwrap()).collect();
        let events: Vec<_> = told
            .iter()
            .map(|told| (&told["event_type"], &told["payload"]["name"], &told["publisher_id"]))
            .collect();
        let event = |event: &str, pool: &str| (json!(event), json!(pool), json!("central.host1"));
        let expected = [
            event("dns.pool.update", "default"),
            event("dns.pool.create", "second"),
            event("dns.pool.delete", "second"),
        ];
        assert_eq!(events, expected.iter().map(|(a, b, c)| (a, b, c)).collect::<Vec<_>>());
        Ok(())
    });
}

#[test]
fn returning_server_loses_only_the_zones_that_were_deleted() {
    run(async {
        let world = World::start(Spec::all_in_one().nameservers(2)).await?;
        let mut paths = Vec::new();
        for name in ["abandoned.test.", "again.test.", "deleted.test.", "live.test.", "newer.test."] {
            let zone = world.api().create_zone(name).await?;
            world.zone_becomes(&zone.id, "ACTIVE").await?;
            paths.push(format!("/v2/zones/{}", zone.id));
        }
        let put = async |pool: &Pool| {
            let now = world.clock().now();
            world.store().transact(|tx| Box::pin(pools::put(tx, pool, now))).await
        };
        let both = default_pool(&world).await?;
        let (nameservers, targets) = (both.nameservers[..1].to_vec(), both.targets[..1].to_vec());
        put(&Pool { nameservers, targets, ..both.clone() }).await?;
        world.api().post(&format!("{}/tasks/abandon", paths[0]), json!({})).await.is(204);
        for at in [1, 2, 4] {
            world.api().delete(&paths[at]).await.is(202);
        }
        world.advance(Duration::from_secs(5)).await;
        world.api().create_zone("again.test.").await?;
        let older = "UPDATE zones SET serial = serial - 1 WHERE name = 'newer.test.'";
        world.store().transact(|tx| tx.execute(older.into(), Vec::new())).await?;
        assert_eq!(world.nameserver(2).zones().len(), 5);

        put(&both).await?;
        world.advance(Duration::from_secs(30)).await;
        let mut left: Vec<_> = world.nameserver(2).zones().keys().map(ToString::to_string).collect();
        left.sort();
        assert_eq!(left, ["abandoned.test.", "again.test.", "live.test.", "newer.test."]);
        Ok(())
    });
}

#[test]
fn key_that_a_pool_names_cannot_be_deleted() {
    run(async {
        let world = World::start(Spec::all_in_one()).await?;
        let key = json!({"name": "k", "algorithm": "hmac-sha256", "secret": "c2VjcmV0", "scope": "POOL",
            "resource_id": PoolId::DEFAULT.to_string()});
        let created = world.api().post("/v2/tsigkeys", key).await.is(201).body;
        let id = created["id"].as_str().unwrap();
        let (path, named) = (format!("/v2/tsigkeys/{id}"), format!(", tsigkey_id: {id}"));
        for (server, target) in [(named.as_str(), ""), ("", &named), ("", "")] {
            let parts = format!(
                "nameservers: [{{ host: ns.test, port: 53{server} }}], targets: [{{ type: native{target} }}]"
            );
            update(&world, &format!("[{{ name: default, {parts} }}]"), Options::default()).await?;
            let deleted = world.api().delete(&path).await;
            if server == target {
                deleted.is(204);
            } else {
                deleted.refused(409, "tsigkey_in_use");
            }
        }
        Ok(())
    });
}

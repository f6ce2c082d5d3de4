//! Three `ordain serve` processes that form a Raft cluster and share one PostgreSQL are killed, stopped and suspended.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::time::Duration;

use ordain_store::Store;
use ordain_store::repo::fences;
use serde_json::Value;
use tokio::time::Instant;

use crate::support::part::{Part, Surroundings, program};
use crate::support::ports::free_port;
use crate::support::postgres::Postgres;
use crate::support::producers::{status, until};
use crate::support::server::run;
use crate::support::wait::LIMIT;

/// Lease TTL: short because tests wait for expiry, but long enough for renewal on a busy machine.
const TTL: &str = "4s";
/// A fencing token as a standalone process issues it: the time in milliseconds.
const ALONE: u64 = 1_800_000_000_000;

fn start(folder: &Path, database: &str) -> Vec<Part> {
    start_with(folder, database, TTL, &Surroundings::default())
}

fn start_with(folder: &Path, database: &str, ttl: &str, surroundings: &Surroundings) -> Vec<Part> {
    let ports: Vec<_> = (0..3).map(|_| free_port().to_string()).collect();
    let begin = |(at, listen): (usize, &String)| {
        let name = format!("p{at}");
        let settings = format!(
            "node.host = \"{name}\"\ndatabase.url = \"{database}\"\nmdns.listen = [\"{}\"]\nheartbeat.interval = \"1s\"\n\
             coordinator.kind = \"raft\"\ncoordinator.lease_ttl = \"{ttl}\"\ncoordinator.state_path = \"{}\"\n\
             coordinator.raft.listen = \"{listen}\"\ncoordinator.raft.peers = {ports:?}\n\
             coordinator.raft.secret = \"the secret of these tests\"\n",
            free_port(),
            folder.join(format!("{name}.coordinator")).display(),
        );
        Part::start_in(folder, &name, "central,worker,producer", &settings, surroundings.clone())
    };
    ports.iter().enumerate().map(begin).collect()
}

#[tokio::test]
async fn shards_fail_over_and_tokens_increase_after_kills() {
    let postgres = Postgres::shared();
    let database = postgres.database().await;
    let folder = tempfile::tempdir().unwrap();
    let mut parts = start(folder.path(), &database);
    let (all, first) = until(&parts[0], "three producers", |members| members.len() == 3);

    let leader = status(&parts[0]).unwrap()["leader"].clone();
    let members = status(&parts[0]).unwrap()["members"].clone();
    let at = |name: &str| {
        members.as_array().unwrap().iter().find(|member| member["peer"]["name"] == name).cloned()
    };
    let killed = (0..3).find(|n| at(&format!("p{n}")).unwrap()["node"] == leader).unwrap();
    let asked = (killed + 1) % 3;
    parts[killed].kill();
    let (left, second) = until(&parts[asked], "the killed leader's shards", |members| members.len() == 2);
    assert!(left.is_subset(&all) && second > first);

    parts[killed].start_again();
    let (_, third) = until(&parts[asked], "the producer to rejoin", |members| members.len() == 3);
    assert!(third > second);

    for part in &mut parts {
        part.kill();
    }
    for part in &mut parts {
        part.start_again();
    }
    let before = left.clone();
    let (_, last) = until(&parts[0], "three producers after a full restart", |members| {
        members.len() == 3 && members.is_disjoint(&before)
    });
    assert!(last > third, "fencing tokens did not increase");

    parts[killed].terminate();
    until(&parts[asked], "the terminated producer's shards", |members| members.len() == 2);
    assert!(parts[killed].until_ended().success());
}

#[tokio::test]
async fn suspended_producer_detects_lost_lease_and_rejoins() {
    let postgres = Postgres::shared();
    let database = postgres.database().await;
    let folder = tempfile::tempdir().unwrap();
    // If the suspended process leads the Raft cluster, the others cannot renew their leases until they have elected a
    // new leader. On a busy machine that takes longer than `TTL` allows.
    let parts = start_with(folder.path(), &database, "15s", &Surroundings::default());
    let (all, _) = until(&parts[0], "three producers", |members| members.len() == 3);
    parts[1].signal("-STOP");
    let (left, _) = until(&parts[0], "the others to serve its shards", |members| members.len() == 2);
    let gone: BTreeSet<_> = all.difference(&left).cloned().collect();
    assert!(gone.iter().all(|name| name.starts_with("p1:")), "{gone:?}");
    parts[1].signal("-CONT");
    until(&parts[0], "the producer to rejoin", |members| members.len() == 3);
    let log = parts[1].log();
    assert!(log.contains("lost membership in the producer group"), "{log}");
}

/// The members of a group, by session.
fn group_members(status: &Value, group: &str) -> BTreeMap<String, String> {
    let groups = status["groups"].as_array().unwrap();
    let members =
        groups.iter().filter(|one| one["group"] == group).flat_map(|one| one["members"].as_array().unwrap());
    let text = |value: &Value| value.as_str().unwrap().to_owned();
    members.map(|member| (text(&member["session"]), text(&member["member"]))).collect()
}

#[tokio::test]
async fn rolling_restart_keeps_other_leases() {
    replace_one_by_one(program()).await;
}

/// Starts three processes of the binary `first` and replaces each in turn with this build.
pub(crate) async fn replace_one_by_one(first: String) {
    let postgres = Postgres::shared();
    let database = postgres.database().await;
    let folder = tempfile::tempdir().unwrap();
    let surroundings = Surroundings { program: Some(first), ..Surroundings::default() };
    // A long TTL tolerates a busy machine and costs no time here, because a graceful shutdown leaves the group
    // immediately.
    let mut parts = start_with(folder.path(), &database, "30s", &surroundings);
    let (_, mut last) = until(&parts[0], "three producers", |members| members.len() == 3);
    for replaced in 0..3 {
        let asked = (replaced + 1) % 3;
        let before = group_members(&status(&parts[asked]).unwrap(), "producer");
        parts[replaced].stop();
        parts[replaced].set_program(program());
        parts[replaced].start_again();
        let (_, epoch) = until(&parts[asked], "the replacement to join", |members| members.len() == 3);
        assert!(epoch > last, "fencing tokens did not increase");
        last = epoch;
        let after = group_members(&status(&parts[asked]).unwrap(), "producer");
        let (stayed, gone): (Vec<_>, Vec<_>) =
            before.iter().partition(|(session, _)| after.contains_key(*session));
        assert!(
            stayed.len() == 2 && gone.iter().all(|(_, name)| name.starts_with(&format!("p{replaced}:"))),
            "{before:?} {after:?}"
        );
    }
}

#[tokio::test]
async fn cluster_status_matches_service_statuses() {
    let postgres = Postgres::shared();
    let database = postgres.database().await;
    let folder = tempfile::tempdir().unwrap();
    let mut parts = start(folder.path(), &database);
    until(&parts[0], "three producers", |members| members.len() == 3);
    let client = {
        let name = database.split('/').next_back().unwrap().split('?').next().unwrap().to_owned();
        postgres.client(&name).await
    };
    let begun = Instant::now();
    loop {
        // Instances report their shards with every heartbeat.
        let sql = "SELECT hostname, instance::text, stats FROM service_statuses \
                   WHERE service_name = 'producer' AND status = 'UP'";
        let rows = client.query(sql, &[]).await.unwrap();
        let told: BTreeMap<String, Value> = rows
            .iter()
            .map(|row| {
                let name = format!("{}:{}", row.get::<_, String>(0), row.get::<_, String>(1));
                (name, serde_json::from_str(row.get(2)).unwrap())
            })
            .collect();
        let seen = status(&parts[0]).unwrap();
        let groups = seen["groups"].as_array().unwrap();
        // On a busy machine, all leases can expire. The group is then missing until the producers join again.
        let group = groups.iter().find(|group| group["group"] == "producer");
        let members = group.and_then(|group| group["members"].as_array()).cloned().unwrap_or_default();
        let agree = members.iter().all(|member| {
            let spans: Vec<String> = member["spans"]
                .as_array()
                .unwrap()
                .iter()
                .map(|span| format!("{}-{}", span[0], span[1]))
                .collect();
            let stats = &told.get(member["member"].as_str().unwrap()).cloned().unwrap_or_default();
            let shards = stats["shards"].as_str().and_then(|shards| shards.parse().ok());
            shards == member["shards"].as_u64()
                && stats["shard_ranges"] == spans.join(" ")
                && stats["session"] == member["session"]
        });
        if agree && told.len() == 3 && members.len() == 3 {
            break;
        }
        assert!(begun.elapsed() < LIMIT, "{told:?} {members:?}");
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    let config = parts[0].config().to_string_lossy().into_owned();
    let text = run(&["cluster", "status", "--config", &config]).unwrap();
    for name in ["p0", "p1", "p2"] {
        let line = text.lines().find(|line| line.contains(&format!("{name}:")) && line.contains("shards: "));
        assert!(line.is_some_and(|line| line.contains(&format!("on {name} "))), "{text}");
    }

    // An expired lease marks the instance DOWN before the heartbeat timeout does.
    parts[2].kill();
    let down = "SELECT COUNT(*) FROM service_statuses WHERE hostname = 'p2' AND status <> 'DOWN'";
    let begun = Instant::now();
    while client.query_one(down, &[]).await.unwrap().get::<_, i64>(0) > 0 {
        assert!(begun.elapsed() < LIMIT, "{}", parts[0].log());
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    println!("DOWN after {:?}", begun.elapsed());
}

#[tokio::test]
async fn pool_update_takes_cluster_lock() {
    let postgres = Postgres::shared();
    let database = postgres.database().await;
    let folder = tempfile::tempdir().unwrap();
    // The database holds a token from a standalone process, far above the first tokens of a new cluster.
    let store = Store::open(&database).await.unwrap();
    store.migrate().await.unwrap();
    let claim = store.transact(|tx| Box::pin(fences::claim(tx, "pools", ALONE)));
    claim.await.unwrap();
    let parts = start(folder.path(), &database);
    until(&parts[0], "three producers", |members| members.len() == 3);
    let name = database.split('/').next_back().unwrap().split('?').next().unwrap().to_owned();
    let client = postgres.client(&name).await;
    let config = parts[1].config().to_string_lossy().into_owned();
    let file = folder.path().join("pools.yaml");
    let (mut last, begun) = (ALONE.cast_signed(), Instant::now());
    for text in ["first", "second"] {
        std::fs::write(&file, format!("[{{ name: default, description: {text} }}]")).unwrap();
        while let Err(told) = run(&["pool", "update", "--config", &config, "--file", &file.to_string_lossy()])
        {
            assert!(told.contains("stale fencing token") && begun.elapsed() < LIMIT, "{told}");
        }
        let row = client.query_one("SELECT token FROM fences WHERE resource = 'pools'", &[]).await.unwrap();
        assert!(row.get::<_, i64>(0) > last, "no token, or an old one");
        last = row.get(0);
    }
    let begun = Instant::now();
    while status(&parts[0]).unwrap()["locks"].as_array().is_none_or(|locks| !locks.is_empty()) {
        assert!(begun.elapsed() < LIMIT, "a lock was not released");
        std::thread::sleep(Duration::from_millis(50));
    }
}

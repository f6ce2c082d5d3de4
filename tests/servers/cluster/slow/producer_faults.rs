//! Fault injection for three producers on PostgreSQL and RabbitMQ: kills, suspension between read and write, network
//! partitions, clock jumps, full disks and a full restart.
//!
//! Under every fault, each change bumps its zone's serial exactly once and is eventually served, no stale fencing token
//! is accepted, and every shard has exactly one owner. Recovery times are recorded but not asserted:
//! `scripts/producer-faults` measures them on an idle machine.
//!
//! Each fault is a test in its own module. `cut` and `disk` need root.
//!
//! `ORDAIN_PRODUCERS_ZONES` sets the number of zones (60) and `ORDAIN_PRODUCERS_LIMIT` the seconds that one test may
//! take (900 plus one per zone). `ORDAIN_PRODUCERS_KEEP=1` keeps the configuration and the logs.

use std::time::Duration;

use crate::support::netns::{Way, other_time};
use crate::support::region::{Isolation, PRODUCERS, Region, WAIT_LIMIT};
use tokio::time::{Instant, sleep, timeout};

/// Lease TTL, long enough for renewal on a busy machine.
const TTL: &str = "5s";

fn zones() -> usize {
    std::env::var("ORDAIN_PRODUCERS_ZONES").map_or(60, |zones| zones.parse().unwrap())
}

/// Timeout for one test: several times its duration on a busy machine.
fn limit() -> Duration {
    let asked = std::env::var("ORDAIN_PRODUCERS_LIMIT").map(|seconds| seconds.parse().unwrap());
    Duration::from_secs(asked.unwrap_or(900 + zones() as u64))
}

/// The index of a different producer.
const fn other(than: usize) -> usize {
    (than + 1) % PRODUCERS
}

fn of(n: usize) -> String {
    format!("p{n}:")
}

/// Defines one test module per fault.
macro_rules! fault_tests {
    ($($module:ident: $fault:ident, $isolation:ident;)+) => {$(
        mod $module {
            #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
            async fn each_change_is_published_once() {
                super::run(super::Isolation::$isolation, super::$fault).await;
            }
        }
    )+};
}

fault_tests! {
    killed: killed, None;
    stopped: suspended_between_read_and_write, None;
    cut: cut_off, NetworkNamespace;
    time: wall_clock_jump, None;
    disk: disk_full, SmallDisk;
    drained: drained, None;
    restarted: restarted, None;
}

/// Starts a region, injects the fault, and checks that all producers own shards again.
async fn run(isolation: Isolation, fault: impl AsyncFnOnce(&mut Region)) {
    let test = async {
        let mut region = Region::start(zones(), TTL, isolation).await;
        let all = |settled: &crate::support::region::Settled| settled.members.len() == PRODUCERS;
        let (first, _) = region.settled(0, "three producers", all).await;
        fault(&mut region).await;
        let (last, _) = region.settled(0, "three producers", all).await;
        assert!(last.epoch >= first.epoch);
        region.end();
    };
    // Time out here so that destructors run. A test killed from outside leaks servers and namespaces.
    timeout(limit(), test).await.unwrap_or_else(|_| panic!("timed out after {:?}", limit()));
}

/// `kill -9` of a follower, then of the leader.
async fn killed(region: &mut Region) {
    for leads in [false, true] {
        let leader = region.leader().await;
        let victim = if leads { leader } else { other(leader) };
        let asked = other(victim);
        let round = region.begin_round().await;
        region.parts[victim].kill();
        let what = if leads { "kill -9 of the leader" } else { "kill -9 of a follower" };
        let (_, took) = region
            .settled(asked, what, |settled| !settled.members.iter().any(|name| name.starts_with(&of(victim))))
            .await;
        region.note(&format!("{what}, until the others own its shards"), took);
        region.end_round(round).await;
        region.parts[victim].start_again();
        let (_, took) = region
            .settled(asked, "the producer to rejoin", |settled| settled.members.len() == PRODUCERS)
            .await;
        region.note(&format!("{what}, restarted, until it has its share"), took);
    }
}

/// Suspends a producer after it queries for lagging zones and before it writes, until its shards are reassigned.
async fn suspended_between_read_and_write(region: &mut Region) {
    let leader = region.leader().await;
    let (victim, asked) = (other(leader), leader);
    let holder = region.client().await;
    holder.batch_execute(&PAUSE_RECOVERY.replace("VICTIM", &format!("p{victim}"))).await.unwrap();
    holder.batch_execute("SELECT pg_advisory_lock(1, 1)").await.unwrap();
    let before = region.number("SELECT COALESCE(MAX(place), 0) FROM seen_serials").await;
    let flagged = holder.execute(FLAG, &[]).await.unwrap();
    let paused = "SELECT COUNT(*) FROM pg_stat_activity WHERE datname = current_database() AND wait_event = 'advisory' \
                  AND query LIKE '%z.next_attempt_at <= %'";
    region.until("the recovery query", async |region| region.number(paused).await > 0).await;
    region.parts[victim].signal("-STOP");
    let stopped = Instant::now();
    holder.batch_execute("SELECT pg_advisory_unlock(1, 1)").await.unwrap();

    // The victim can only write its results with tokens that are stale by then.
    region
        .settled(asked, "the suspended producer's shards", |settled| {
            !settled.members.iter().any(|name| name.starts_with(&of(victim)))
        })
        .await;
    region.note("SIGSTOP, until the others own its shards", stopped.elapsed());
    let lagging = "SELECT COUNT(*) FROM zones WHERE deleted = '0' AND propagated_generation < generation";
    region.until("the others to do its work", async |region| region.number(lagging).await == 0).await;
    region.parts[victim].signal("-CONT");
    let resumed = Instant::now();
    let refused = "stale fencing token for shard/";
    region
        .until("the database to refuse it", async |region| region.parts[victim].log().contains(refused))
        .await;
    let (_, _) = region
        .settled(asked, "the producer to rejoin", |settled| {
            settled.members.iter().any(|name| name.starts_with(&of(victim)))
        })
        .await;
    region.note("SIGCONT, until it is back as a new session with its share", resumed.elapsed());
    assert!(region.parts[victim].log().contains("lost membership in the producer group"));
    let twice = format!(
        "SELECT COUNT(*) FROM (SELECT zone FROM seen_serials WHERE place > {before} GROUP BY zone \
         HAVING COUNT(*) <> 1) AS wrong"
    );
    assert_eq!(region.number(&twice).await, 0, "serials bumped more than once");
    let once = format!("SELECT COUNT(*) FROM seen_serials WHERE place > {before}");
    assert_eq!(region.number(&once).await, i64::try_from(flagged).unwrap());
}

/// Makes one producer's recovery query wait for a lock, once it sees a zone that [`FLAG`] has marked. A lock on the
/// table would also stop that producer's other tasks, and its new connections.
const PAUSE_RECOVERY: &str = "
CREATE FUNCTION pause(due BIGINT) RETURNS BOOLEAN LANGUAGE plpgsql AS $$ BEGIN
    IF due = 0 AND current_setting('application_name') = 'VICTIM' AND current_query() LIKE '%z.next_attempt_at <= %' THEN
        PERFORM pg_advisory_xact_lock_shared(1, 1);
    END IF;
    RETURN TRUE;
END $$;
CREATE POLICY pause ON zones USING (pause(next_attempt_at));
ALTER TABLE zones ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY";

/// Marks every zone as changed without waking a worker, as if the wake-up message had been lost.
const FLAG: &str = "UPDATE zones SET generation = generation + 1, status = 'PENDING', action = 'UPDATE', \
                    attempts = 0, next_attempt_at = 0, version = version + 1 WHERE deleted = '0'";

/// Partitions the leader first from the cluster only, then also from the database and the broker.
async fn cut_off(region: &mut Region) {
    for ways in [&[Way::Cluster][..], &[Way::Cluster, Way::Services]] {
        let victim = region.leader().await;
        let asked = other(victim);
        let round = region.begin_round().await;
        let cut = Instant::now();
        let namespaces = region.namespaces.as_ref().unwrap();
        ways.iter().for_each(|way| namespaces.cut(victim, *way));
        let what = if ways.len() == 1 {
            "the leader cut off from the cluster"
        } else {
            "the leader cut off from all"
        };
        region
            .settled(asked, what, |settled| !settled.members.iter().any(|name| name.starts_with(&of(victim))))
            .await;
        region.note(&format!("{what}, until the others own its shards"), cut.elapsed());
        region.end_round(round).await;
        let namespaces = region.namespaces.as_ref().unwrap();
        ways.iter().for_each(|way| namespaces.mend(victim, *way));
        let (_, took) = region
            .settled(asked, "the producer to rejoin", |settled| settled.members.len() == PRODUCERS)
            .await;
        region.note(&format!("{what}, reconnected, until it has its share"), took);
    }
}

/// Moves a producer's wall clock an hour forward and an hour back, leaving its monotonic clock unchanged.
async fn wall_clock_jump(region: &mut Region) {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("time");
    std::fs::write(&file, "+0\n").unwrap();
    let variables = other_time(&file);
    // Query the leader, because a follower's status may be stale.
    let asked = region.leader().await;
    let victim = other(asked);
    let (former, _) =
        region.settled(asked, "three producers", |settled| settled.members.len() == PRODUCERS).await;
    let restart = |region: &mut Region, variables| {
        region.parts[victim].kill();
        region.parts[victim].set_variables(variables);
        region.parts[victim].start_again();
    };
    restart(region, variables);
    region.parts[victim].until_ready();
    // Each jump is far longer than a lease, but leaves the host fit for periodic work.
    for jump in ["+600", "-600"] {
        std::fs::write(&file, "+0\n").unwrap();
        let (before, _) = region
            .settled(asked, "the producer to rejoin", |settled| {
                let mut others = settled.members.difference(&former.members);
                settled.members.len() == PRODUCERS && others.any(|name| name.starts_with(&of(victim)))
            })
            .await;
        let round = region.begin_round().await;
        std::fs::write(&file, format!("{jump}\n")).unwrap();
        region.end_round(round).await;
        // A second round that runs entirely on the shifted clock.
        let round = region.begin_round().await;
        region.end_round(round).await;
        let (after, _) = region.settled(asked, "an owner of each shard", |_| true).await;
        assert_eq!(before, after, "a lease was lost to a wall clock that jumped");
    }
    // A host whose clock is an hour off is unfit, and leaves its shards to the others.
    let round = region.begin_round().await;
    std::fs::write(&file, "+3600\n").unwrap();
    region.settled(asked, "the unfit producer to leave", |settled| settled.members.len() < PRODUCERS).await;
    region.end_round(round).await;
    restart(region, Vec::new());
    region.settled(asked, "the producer to rejoin", |settled| settled.members.len() == PRODUCERS).await;
}

/// Fills the leader's disk, then frees it.
async fn disk_full(region: &mut Region) {
    let victim = region.leader().await;
    let asked = other(victim);
    let round = region.begin_round().await;
    region.disks[victim].fill();
    let full = Instant::now();
    // The Raft log is preallocated, so writes only fail once that space is used up.
    let load = region.load();
    region
        .until("another leader", async |region| {
            let status = region.status(asked).await;
            status.is_some_and(|status| {
                let leads = status.members.iter().find(|member| Some(member.node) == status.leader);
                leads.is_some_and(|leader| leader.peer.name != format!("p{victim}"))
            })
        })
        .await;
    load.abort();
    region.note("the leader's disk full, until another leads", full.elapsed());
    region.end_round(round).await;
    region.settled(asked, "an owner of each shard", |_| true).await;
    region.disks[victim].empty();
    let (_, took) =
        region.settled(asked, "the producer to rejoin", |settled| settled.members.len() == PRODUCERS).await;
    region.note("disk space freed, until it has its share", took);
}

/// SIGTERM to a follower, then to the leader.
async fn drained(region: &mut Region) {
    for leads in [false, true] {
        let leader = region.leader().await;
        let victim = if leads { leader } else { other(leader) };
        let asked = other(victim);
        let round = region.begin_round().await;
        let asked_to_go = Instant::now();
        region.parts[victim].terminate();
        let what = if leads { "SIGTERM to the leader" } else { "SIGTERM to a follower" };
        region
            .settled(asked, what, |settled| !settled.members.iter().any(|name| name.starts_with(&of(victim))))
            .await;
        region.note(&format!("{what}, until the others own its shards"), asked_to_go.elapsed());
        assert!(region.parts[victim].until_ended().success());
        region.end_round(round).await;
        region.parts[victim].start_again();
        region.settled(asked, "the producer to rejoin", |settled| settled.members.len() == PRODUCERS).await;
    }
}

/// Restarts all producers together, first after SIGKILL and then after SIGTERM.
async fn restarted(region: &mut Region) {
    for gently in [false, true] {
        let (before, _) = region.settled(0, "three", |settled| settled.members.len() == PRODUCERS).await;
        let round = region.begin_round().await;
        for part in &mut region.parts {
            if gently {
                part.terminate();
            } else {
                part.kill();
            }
        }
        if gently {
            for part in &mut region.parts {
                assert!(part.until_ended().success());
            }
        }
        let begun = Instant::now();
        for part in &mut region.parts {
            part.start_again();
        }
        let how = if gently { "all stopped with SIGTERM" } else { "all killed" };
        let serving = async |region: &Region| loop {
            for asked in 0..PRODUCERS {
                let status = region.status(asked).await;
                if let Some(settled) = status.as_ref().and_then(crate::support::region::settled)
                    && settled.sessions.is_disjoint(&before.sessions)
                {
                    return settled;
                }
            }
            assert!(begun.elapsed() < WAIT_LIMIT);
            sleep(Duration::from_millis(10)).await;
        };
        let after = serving(region).await;
        region.note(&format!("{how} and started, until every shard has a live owner"), begun.elapsed());
        assert!(after.epoch > before.epoch, "fencing tokens did not increase");
        region.end_round(round).await;
    }
}

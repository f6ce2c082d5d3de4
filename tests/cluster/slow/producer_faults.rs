//! Three producers on PostgreSQL and RabbitMQ while things go wrong: killed, stopped between looking and writing, cut off from
//! each other, with clocks that jump and disks that are full, all restarted at once.
//!
//! Whatever happens, each change of a zone bumps its serial exactly once and is served in the end, no token older than one
//! that was seen is accepted, and every shard has exactly one owner. How long it takes is noted, and not judged here:
//! `scripts/producers` measures it on a quiet machine.
//!
//! Each fault is a test in its own module. `cut` and `disk` need root.
//!
//! `ORDAIN_PRODUCERS_ZONES` sets the number of zones (60) and `ORDAIN_PRODUCERS_LIMIT` the seconds that one test may take (900
//! plus one per zone). `ORDAIN_PRODUCERS_KEEP=1` keeps the configuration and the logs.

use std::time::Duration;

use crate::support::netns::{Way, other_time};
use crate::support::region::{Isolation, PATIENCE, PRODUCERS, Region};
use tokio::time::{Instant, sleep, timeout};

/// Long enough for a busy machine to renew.
const TTL: &str = "5s";

fn zones() -> usize {
    std::env::var("ORDAIN_PRODUCERS_ZONES").map_or(60, |zones| zones.parse().unwrap())
}

/// Most that all of it may take: what it takes on a busy machine, several times over.
fn limit() -> Duration {
    let asked = std::env::var("ORDAIN_PRODUCERS_LIMIT").map(|seconds| seconds.parse().unwrap());
    Duration::from_secs(asked.unwrap_or(900 + zones() as u64))
}

/// Somebody else than this one.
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
            async fn whatever_happens_each_change_is_published_once() {
                super::run(super::Isolation::$isolation, super::$fault).await;
            }
        }
    )+};
}

fault_tests! {
    killed: killed, None;
    stopped: stopped_between_looking_and_writing, None;
    cut: cut_off, NetworkNamespace;
    time: at_another_time, None;
    disk: without_room, SmallDisk;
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
    // What is begun is ended on the way out: a run that is ended from outside leaves servers and namespaces behind.
    timeout(limit(), test).await.unwrap_or_else(|_| panic!("not over after {:?}", limit()));
}

/// `kill -9` of a member, and of the leader.
async fn killed(region: &mut Region) {
    for leads in [false, true] {
        let leader = region.leader().await;
        let victim = if leads { leader } else { other(leader) };
        let asked = other(victim);
        let round = region.begin_round().await;
        region.parts[victim].kill();
        let what = if leads { "kill -9 of the leader" } else { "kill -9 of another" };
        let (_, took) = region
            .settled(asked, what, |settled| !settled.members.iter().any(|name| name.starts_with(&of(victim))))
            .await;
        region.note(&format!("{what}, until the others own its shards"), took);
        region.end_round(round).await;
        region.parts[victim].start_again();
        let (_, took) =
            region.settled(asked, "its return", |settled| settled.members.len() == PRODUCERS).await;
        region.note(&format!("{what}, started again, until it has its share"), took);
    }
}

/// A producer has found zones under its tokens, and stands still before it writes, until all that it held is others'.
async fn stopped_between_looking_and_writing(region: &mut Region) {
    let leader = region.leader().await;
    let (victim, asked) = (other(leader), leader);
    let (here, there) = (region.client().await, region.client().await);
    // Other tasks read zones, too, and write nothing then.
    let waits = |who: String| {
        format!(
            "SELECT COUNT(*) FROM pg_stat_activity WHERE application_name = '{who}' AND wait_event_type = 'Lock' \
             AND datname = current_database() AND query LIKE '%z.next_attempt_at <= %'"
        )
    };
    let waits_at_all = format!(
        "SELECT COUNT(*) FROM pg_stat_activity WHERE application_name = 'p{victim}' AND wait_event_type = 'Lock' \
         AND datname = current_database()"
    );
    loop {
        // Who looks for work waits for the first lock, and finds nothing. Who looks next waits for the second, and finds all.
        here.batch_execute("BEGIN; LOCK TABLE zones IN ACCESS EXCLUSIVE MODE").await.unwrap();
        for n in 0..PRODUCERS {
            region
                .until("producers to look", async |region| region.number(&waits(format!("p{n}"))).await > 0)
                .await;
        }
        // A worker that is still busy with a zone would stand still with that zone locked, and keep the others waiting.
        if region.number(&waits_at_all).await == 1 {
            break;
        }
        here.batch_execute("COMMIT").await.unwrap();
        sleep(Duration::from_millis(500)).await;
    }
    let backend: i32 = there.query_one("SELECT pg_backend_pid()", &[]).await.unwrap().get(0);
    let second = tokio::spawn(async move {
        there.batch_execute("BEGIN; LOCK TABLE zones IN ACCESS EXCLUSIVE MODE").await.unwrap();
        there
    });
    let queued = format!("SELECT COUNT(*) FROM pg_locks WHERE pid = {backend} AND NOT granted");
    region.until("the second lock", async |region| region.number(&queued).await > 0).await;
    let before = region.number("SELECT COALESCE(MAX(place), 0) FROM seen_serials").await;
    let flagged = here.execute(FLAG, &[]).await.unwrap();
    here.batch_execute("COMMIT").await.unwrap();
    let there = second.await.unwrap();
    region
        .until("the producer to look again", async |region| {
            region.number(&waits(of(victim).replace(':', ""))).await > 0
        })
        .await;
    region.parts[victim].signal("-STOP");
    let stopped = Instant::now();
    there.batch_execute("COMMIT").await.unwrap();

    // What it has found it can only write under tokens that are overtaken by then.
    region
        .settled(asked, "the shards of one that stands still", |settled| {
            !settled.members.iter().any(|name| name.starts_with(&of(victim)))
        })
        .await;
    region.note("SIGSTOP, until the others own its shards", stopped.elapsed());
    let lagging = "SELECT COUNT(*) FROM zones WHERE deleted = '0' AND propagated_generation < generation";
    region.until("the others to do its work", async |region| region.number(lagging).await == 0).await;
    region.parts[victim].signal("-CONT");
    let resumed = Instant::now();
    let refused = "a newer token was seen for shard/";
    region
        .until("the database to refuse it", async |region| region.parts[victim].log().contains(refused))
        .await;
    let (_, _) = region
        .settled(asked, "its return", |settled| {
            settled.members.iter().any(|name| name.starts_with(&of(victim)))
        })
        .await;
    region.note("SIGCONT, until it is back as a new session with its share", resumed.elapsed());
    assert!(region.parts[victim].log().contains("the seat among the producers is lost"));
    let twice = format!(
        "SELECT COUNT(*) FROM (SELECT zone FROM seen_serials WHERE place > {before} GROUP BY zone \
         HAVING COUNT(*) <> 1) AS wrong"
    );
    assert_eq!(region.number(&twice).await, 0, "serials bumped more than once");
    let once = format!("SELECT COUNT(*) FROM seen_serials WHERE place > {before}");
    assert_eq!(region.number(&once).await, i64::try_from(flagged).unwrap());
}

/// The zones as if the message had got lost that a change of each is to be published.
const FLAG: &str = "UPDATE zones SET generation = generation + 1, status = 'PENDING', action = 'UPDATE', \
                    attempts = 0, next_attempt_at = 0, version = version + 1 WHERE deleted = '0'";

/// The leader hears nobody of the cluster any more, but reaches database and broker; then it reaches nobody at all.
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
        let (_, took) =
            region.settled(asked, "its return", |settled| settled.members.len() == PRODUCERS).await;
        region.note(&format!("{what}, mended, until it has its share"), took);
    }
}

/// The wall clock of a producer jumps by an hour, either way, while its monotonic clock stays true.
async fn at_another_time(region: &mut Region) {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("time");
    std::fs::write(&file, "+0\n").unwrap();
    let variables = other_time(&file);
    // What another says may be old: it only follows.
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
    for jump in ["+3600", "-3600"] {
        std::fs::write(&file, "+0\n").unwrap();
        let (before, _) = region
            .settled(asked, "its return", |settled| {
                let mut others = settled.members.difference(&former.members);
                settled.members.len() == PRODUCERS && others.any(|name| name.starts_with(&of(victim)))
            })
            .await;
        let round = region.begin_round().await;
        std::fs::write(&file, format!("{jump}\n")).unwrap();
        region.end_round(round).await;
        // Another one that begins and ends in the other time.
        let round = region.begin_round().await;
        region.end_round(round).await;
        let (after, _) = region.settled(asked, "an owner of each shard", |_| true).await;
        assert_eq!(before, after, "a lease was lost to a wall clock that jumped");
    }
    restart(region, Vec::new());
    region.settled(asked, "its return", |settled| settled.members.len() == PRODUCERS).await;
}

/// The leader's disk is full, and has room again.
async fn without_room(region: &mut Region) {
    let victim = region.leader().await;
    let asked = other(victim);
    let round = region.begin_round().await;
    region.disks[victim].fill();
    let full = Instant::now();
    // A log is made longer ahead of time, so there is room until that is used up.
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
    let (_, took) = region.settled(asked, "its return", |settled| settled.members.len() == PRODUCERS).await;
    region.note("room on the disk again, until it has its share", took);
}

/// SIGTERM.
async fn drained(region: &mut Region) {
    for leads in [false, true] {
        let leader = region.leader().await;
        let victim = if leads { leader } else { other(leader) };
        let asked = other(victim);
        let round = region.begin_round().await;
        let asked_to_go = Instant::now();
        region.parts[victim].terminate();
        let what = if leads { "SIGTERM to the leader" } else { "SIGTERM to another" };
        region
            .settled(asked, what, |settled| !settled.members.iter().any(|name| name.starts_with(&of(victim))))
            .await;
        region.note(&format!("{what}, until the others own its shards"), asked_to_go.elapsed());
        assert!(region.parts[victim].until_ended().success());
        region.end_round(round).await;
        region.parts[victim].start_again();
        region.settled(asked, "its return", |settled| settled.members.len() == PRODUCERS).await;
    }
}

/// All at once: killed and started, stopped and started.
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
            assert!(begun.elapsed() < PATIENCE);
            sleep(Duration::from_millis(10)).await;
        };
        let after = serving(region).await;
        region.note(&format!("{how} and started, until every shard has a living owner"), begun.elapsed());
        assert!(after.epoch > before.epoch, "tokens begin anew");
        region.end_round(round).await;
    }
}

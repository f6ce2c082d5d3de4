//! Randomized tests of shard movement and rebalance time with thousands of members.
//!
//! A failure prints its seed. `COORDINATOR_SEED=N` runs only that seed.
use std::{collections::BTreeSet, time::Duration};

use rand::{RngExt as _, SeedableRng as _, rngs::StdRng, seq::SliceRandom as _};
use tokio::time::Instant;
use uuid::Uuid;

use super::*;
use crate::Index;

const ALL: u16 = 4096;
const MANY_MEMBERS: usize = 5000;
/// Joins and leaves per seed.
const STEPS: usize = 60;
/// Time limit for a rebalance in a debug build on a busy machine. It normally takes a few milliseconds.
const REBALANCE_LIMIT: Duration = Duration::from_millis(250);

/// A group's members, in join order, and its shards.
struct TestGroup {
    members: Vec<SessionId>,
    shards: Shards,
    rng: StdRng,
    index: u64,
    /// Duration of each rebalance.
    times: Vec<Duration>,
}

impl TestGroup {
    fn of(count: usize, seed: u64) -> Self {
        let mut rng = StdRng::seed_from_u64(seed);
        let members = (0..count).map(|_| SessionId(Uuid::from_u128(rng.random()))).collect();
        let mut group = Self { members, shards: Shards::unowned(ALL), rng, index: 0, times: Vec::new() };
        group.rebalance();
        group
    }

    fn rebalance(&mut self) {
        self.index += 1;
        let (token, epoch) = (Token::new(0, Index(self.index)), Epoch::new(0, Index(self.index)));
        let began = Instant::now();
        self.shards.reassign(&self.members, token, epoch);
        self.times.push(began.elapsed());
    }

    /// Each shard's current owner and its owner after pending releases.
    fn assignment(&self) -> (Vec<SessionId>, Vec<SessionId>) {
        let slots = self.shards.0.iter().map(|slot| slot.expect("every shard has an owner"));
        slots.map(|slot| (slot.owner, slot.target())).unzip()
    }

    fn join(&mut self) -> SessionId {
        let newcomer = SessionId(Uuid::from_u128(self.rng.random()));
        self.members.push(newcomer);
        self.rebalance();
        newcomer
    }

    fn leave(&mut self) -> SessionId {
        let at = self.rng.random_range(0..self.members.len());
        let leaver = self.members.remove(at);
        self.rebalance();
        leaver
    }

    /// Completes the releases of a random subset of owners.
    fn hand_over(&mut self) {
        let mut releasers: Vec<SessionId> = self
            .shards
            .0
            .iter()
            .flatten()
            .filter(|slot| slot.releasing.is_some())
            .map(|slot| slot.owner)
            .collect();
        releasers.shuffle(&mut self.rng);
        releasers.truncate(self.rng.random_range(0..=releasers.len()));
        self.index += 1;
        let (token, epoch) = (Token::new(0, Index(self.index)), Epoch::new(0, Index(self.index)));
        for owner in releasers {
            self.shards.hand_over(owner, epoch, token);
        }
    }

    fn share(&self) -> usize {
        usize::from(ALL).div_ceil(self.members.len())
    }

    fn check(&self, what: &str) {
        let members: BTreeSet<SessionId> = self.members.iter().copied().collect();
        let (owners, targets) = self.assignment();
        assert!(owners.iter().chain(&targets).all(|id| members.contains(id)), "{what}: an owner is gone");
        let mut counts: BTreeMap<SessionId, usize> = members.iter().map(|&id| (id, 0)).collect();
        targets.iter().for_each(|target| *counts.entry(*target).or_default() += 1);
        let (least, most) = (counts.values().min(), counts.values().max());
        assert!(most.unwrap() - least.unwrap() <= 1, "{what}: {least:?} to {most:?}");
    }
}

fn moved(before: &[SessionId], after: &[SessionId]) -> usize {
    before.iter().zip(after).filter(|(was, is)| was != is).count()
}

fn seeds() -> Vec<u64> {
    let one = std::env::var("COORDINATOR_SEED").ok().and_then(|seed| seed.parse().ok());
    one.map_or_else(|| (0..4).collect(), |seed| vec![seed])
}

#[test]
fn large_group_moves_only_necessary_shards() {
    for seed in seeds() {
        for count in [64, MANY_MEMBERS] {
            let mut group = TestGroup::of(count, seed);
            for step in 0..STEPS {
                let what = format!("seed {seed}, {count} members, step {step}");
                let (owners, targets) = group.assignment();
                if group.rng.random_bool(0.5) {
                    let newcomer = group.join();
                    let (new_owners, assignment) = group.assignment();
                    assert_eq!(moved(&owners, &new_owners), 0, "{what}: a shard moved before the hand-over");
                    let due = assignment.iter().filter(|target| **target == newcomer).count();
                    assert!(due <= group.share(), "{what}: the new member is assigned {due}");
                    assert_eq!(
                        moved(&targets, &assignment),
                        due,
                        "{what}: a shard moved between other members"
                    );
                } else {
                    let leaver = group.leave();
                    let (new_owners, assignment) = group.assignment();
                    let had = targets.iter().filter(|target| **target == leaver).count();
                    assert!(had <= group.share() + 1, "{what}: the departed member had {had}");
                    assert_eq!(
                        moved(&targets, &assignment),
                        had,
                        "{what}: a shard moved between other members"
                    );
                    let orphans = owners.iter().filter(|owner| **owner == leaver).count();
                    let changed = moved(&owners, &new_owners);
                    assert!(changed <= orphans, "{what}: {changed} changed owners, {orphans} had to");
                }
                group.check(&what);
                if group.rng.random_bool(0.3) {
                    group.hand_over();
                    group.check(&what);
                }
            }
        }
    }
}

#[test]
fn rebalancing_thousands_of_members_is_fast() {
    let mut group = TestGroup::of(MANY_MEMBERS, 7);
    let initial = group.times.remove(0);
    for _ in 0..20 {
        group.join();
        group.leave();
    }
    // Use the median, because other processes cause outliers.
    group.times.sort_unstable();
    let (median, longest) = (group.times[group.times.len() / 2], group.times[group.times.len() - 1]);
    println!("{MANY_MEMBERS} members: median {median:?}, longest {longest:?}; all at once {initial:?}");
    assert!(median < REBALANCE_LIMIT, "{median:?}");
    assert!(initial < REBALANCE_LIMIT * 40, "{initial:?}");
    // All but one member leave and rejoin, as in a partition that heals.
    let rest = group.members.split_off(1);
    group.times.clear();
    group.rebalance();
    group.members.extend(rest);
    group.rebalance();
    group.check("all are back");
    println!("all but one leave and return: {:?}", group.times);
    assert!(group.times.iter().all(|time| *time < REBALANCE_LIMIT * 40), "{:?}", group.times);
}

//! Thousands of members that come and go by chance: how little moves, and how long the decision takes.
//!
//! A failure names its seed; `COORDINATOR_SEED=N` runs that one alone.
use std::{collections::BTreeSet, time::Duration};

use rand::{Rng as _, SeedableRng as _, rngs::StdRng, seq::SliceRandom as _};
use tokio::time::Instant;
use uuid::Uuid;

use super::*;
use crate::Index;

const ALL: u16 = 4096;
const CROWD: usize = 5000;
/// Comings and goings for one seed.
const STEPS: usize = 60;
/// Most that a decision may take, in a build without optimizations on a busy machine; it is some milliseconds.
const QUICK: Duration = Duration::from_millis(250);

/// Members in the order in which they came, and the shards.
struct Crowd {
    members: Vec<SessionId>,
    shards: Shards,
    chance: StdRng,
    index: u64,
    /// How long each decision took.
    times: Vec<Duration>,
}

impl Crowd {
    fn of(count: usize, seed: u64) -> Self {
        let mut chance = StdRng::seed_from_u64(seed);
        let members = (0..count).map(|_| SessionId(Uuid::from_u128(chance.random()))).collect();
        let mut crowd = Self { members, shards: Shards::unowned(ALL), chance, index: 0, times: Vec::new() };
        crowd.decide();
        crowd
    }

    fn decide(&mut self) {
        self.index += 1;
        let (token, epoch) = (Token::new(0, Index(self.index)), Epoch::new(0, Index(self.index)));
        let began = Instant::now();
        self.shards.reassign(&self.members, token, epoch);
        self.times.push(began.elapsed());
    }

    /// Owners, and who is to own each in the end.
    fn dealt(&self) -> (Vec<SessionId>, Vec<SessionId>) {
        let slots = self.shards.0.iter().map(|slot| slot.expect("every shard has an owner"));
        slots.map(|slot| (slot.owner, slot.heir())).unzip()
    }

    fn join(&mut self) -> SessionId {
        let newcomer = SessionId(Uuid::from_u128(self.chance.random()));
        self.members.push(newcomer);
        self.decide();
        newcomer
    }

    fn leave(&mut self) -> SessionId {
        let at = self.chance.random_range(0..self.members.len());
        let leaver = self.members.remove(at);
        self.decide();
        leaver
    }

    /// Some hand over what they were asked for.
    fn hand_over(&mut self) {
        let mut asked: Vec<SessionId> = self
            .shards
            .0
            .iter()
            .flatten()
            .filter(|slot| slot.releasing.is_some())
            .map(|slot| slot.owner)
            .collect();
        asked.shuffle(&mut self.chance);
        asked.truncate(self.chance.random_range(0..=asked.len()));
        self.index += 1;
        let (token, epoch) = (Token::new(0, Index(self.index)), Epoch::new(0, Index(self.index)));
        for owner in asked {
            self.shards.hand_over(owner, epoch, token);
        }
    }

    fn share(&self) -> usize {
        usize::from(ALL).div_ceil(self.members.len())
    }

    fn judge(&self, what: &str) {
        let members: BTreeSet<SessionId> = self.members.iter().copied().collect();
        let (owners, heirs) = self.dealt();
        assert!(owners.iter().chain(&heirs).all(|id| members.contains(id)), "{what}: an owner is gone");
        let mut counts: BTreeMap<SessionId, usize> = members.iter().map(|&id| (id, 0)).collect();
        heirs.iter().for_each(|heir| *counts.entry(*heir).or_default() += 1);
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
fn in_a_crowd_nobody_moves_but_who_must() {
    for seed in seeds() {
        for count in [64, CROWD] {
            let mut crowd = Crowd::of(count, seed);
            for step in 0..STEPS {
                let what = format!("seed {seed}, {count} members, step {step}");
                let (owners, heirs) = crowd.dealt();
                if crowd.chance.random_bool(0.5) {
                    let newcomer = crowd.join();
                    let (kept, dealt) = crowd.dealt();
                    assert_eq!(moved(&owners, &kept), 0, "{what}: something moved before it was handed over");
                    let due = dealt.iter().filter(|heir| **heir == newcomer).count();
                    assert!(due <= crowd.share(), "{what}: one who came is due {due}");
                    assert_eq!(moved(&heirs, &dealt), due, "{what}: something moves between others");
                } else {
                    let leaver = crowd.leave();
                    let (kept, dealt) = crowd.dealt();
                    let had = heirs.iter().filter(|heir| **heir == leaver).count();
                    assert!(had <= crowd.share() + 1, "{what}: one who left had {had}");
                    assert_eq!(moved(&heirs, &dealt), had, "{what}: something moves between others");
                    let orphans = owners.iter().filter(|owner| **owner == leaver).count();
                    let changed = moved(&owners, &kept);
                    assert!(changed <= orphans, "{what}: {changed} changed owners, {orphans} had to");
                }
                crowd.judge(&what);
                if crowd.chance.random_bool(0.3) {
                    crowd.hand_over();
                    crowd.judge(&what);
                }
            }
        }
    }
}

#[test]
fn a_decision_among_thousands_is_quick() {
    let mut crowd = Crowd::of(CROWD, 7);
    let at_once = crowd.times.remove(0);
    for _ in 0..20 {
        crowd.join();
        crowd.leave();
    }
    // One is held up now and then by whatever else runs here.
    crowd.times.sort_unstable();
    let (median, longest) = (crowd.times[crowd.times.len() / 2], crowd.times[crowd.times.len() - 1]);
    println!("{CROWD} members: median {median:?}, longest {longest:?}; all at once {at_once:?}");
    assert!(median < QUICK, "{median:?}");
    assert!(at_once < QUICK * 40, "{at_once:?}");
    // All but one leave and come back: what a partition that heals looks like.
    let rest = crowd.members.split_off(1);
    crowd.times.clear();
    crowd.decide();
    crowd.members.extend(rest);
    crowd.decide();
    crowd.judge("all are back");
    println!("all but one leave and return: {:?}", crowd.times);
    assert!(crowd.times.iter().all(|time| *time < QUICK * 40), "{:?}", crowd.times);
}

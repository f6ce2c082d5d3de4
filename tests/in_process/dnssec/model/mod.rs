//! A family of zones under a seeded mix of the features that DNSSEC meets.
//!
//! Once the zones have settled, each validates from the top zone's key or is provably insecure, or its `warnings` say
//! what to do. Once the owners have done that, no zone fails.
//!
//! A seed fixes the operations. Keys and ids are random, so a failure prints the operations that led to it.
//! `ORDAIN_MODEL_SEEDS=100..900` runs other seeds.

mod aliases;
mod apex;
mod checks;
mod operations;
mod records;
mod tokens;
mod tools;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::path::PathBuf;
use std::time::Duration;

use ordain::testing::{Failure, run};
use ordain_domain::zone::recordset::Recordset;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};

use self::apex::Apex;
use self::operations::{OPERATIONS, Operation};
use super::family::{Family, Hosted};

/// The zones that may exist below the top zone. `e.example.org.` is never one.
const NAMES: [&str; 5] =
    ["a.example.org.", "d.example.org.", "b.a.example.org.", "f.e.example.org.", "c.b.a.example.org."];
const STEPS: usize = 40;

struct Model {
    family: Family,
    rng: StdRng,
    /// Each zone as it was listed before each step.
    history: Vec<Hosted>,
    /// The zone, name and data of each DS record that was seen to be a user's.
    own_ds: BTreeSet<(String, String, String)>,
    /// What was set for each zone, by its id: now, and at the last backup.
    apexes: BTreeMap<String, Apex>,
    saved_apexes: BTreeMap<String, Apex>,
    /// The address of each target of an alias.
    targets: BTreeMap<&'static str, String>,
    folder: tempfile::TempDir,
    backups: Vec<PathBuf>,
    log: Vec<String>,
}

/// Runs the seeds, and returns how often each operation was accepted.
pub(crate) fn run_seeds(default: Range<u64>) -> BTreeMap<String, usize> {
    let seeds = std::env::var("ORDAIN_MODEL_SEEDS").map_or(default, |seeds| {
        let (first, end) = seeds.split_once("..").unwrap();
        first.parse().unwrap()..end.parse().unwrap()
    });
    let mut accepted = BTreeMap::from_iter(
        OPERATIONS.iter().filter(|(_, weight)| *weight > 0).map(|(one, _)| (format!("{one:?}"), 0)),
    );
    for seed in seeds {
        run(async {
            // Unboxed, these futures overflow the stack of a debug build.
            let mut model = Box::pin(Model::start(seed)).await?;
            let done = Box::pin(model.run(&mut accepted)).await;
            done.map_err(|failure| format!("{}\nseed {seed}: {failure}", model.log.join("\n")).into())
        });
    }
    println!("{accepted:?}");
    accepted
}

impl Model {
    async fn start(seed: u64) -> Result<Self, Failure> {
        let mut rng = StdRng::seed_from_u64(seed);
        let names: Vec<&str> = NAMES.into_iter().filter(|_| rng.random_ratio(2, 3)).collect();
        Ok(Self {
            family: Family::start(&names).await?,
            rng,
            history: Vec::new(),
            own_ds: BTreeSet::new(),
            apexes: BTreeMap::new(),
            saved_apexes: BTreeMap::new(),
            targets: BTreeMap::new(),
            folder: tempfile::tempdir()?,
            backups: Vec::new(),
            log: vec![format!("start with {names:?}")],
        })
    }

    async fn run(&mut self, accepted: &mut BTreeMap<String, usize>) -> Result<(), Failure> {
        aliases::TARGETS.into_iter().try_for_each(|target| self.move_target(target))?;
        self.apply(Operation::Backup, &self.family.zones().await[0]).await?;
        for _ in 0..STEPS {
            let zones = self.family.zones().await;
            self.history.extend(zones.iter().cloned());
            let (operation, _) = *OPERATIONS.choose_weighted(&mut self.rng, |(_, weight)| *weight)?;
            let zone = zones.choose(&mut self.rng).ok_or("no zone is left")?;
            self.log.push(format!("{operation:?} {} (pool {}, {})", zone.name, zone.pool, zone.project));
            match self.apply(operation, zone).await? {
                true => *accepted.entry(format!("{operation:?}")).or_default() += 1,
                false => self.log.push("  refused".into()),
            }
            // Often the next operation meets this one before it is published.
            let pause = *[0, 0, 50, 1500, 6000].choose(&mut self.rng).unwrap();
            self.family.world().advance(Duration::from_millis(pause)).await;
        }
        self.follow_advice().await
    }

    /// The recordsets of a zone. Every operation that changes some reads them here first.
    async fn recordsets(&mut self, zone: &Hosted) -> Result<Vec<Recordset>, Failure> {
        let sets = self.family.recordsets(zone).await?;
        self.own_ds.extend(checks::own_ds(&sets));
        Ok(sets)
    }
}

#[test]
fn zones_validate_under_mixed_features() {
    run_seeds(0..2);
}

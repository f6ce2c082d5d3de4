//! Where randomness comes from: ids, pauses, turns among several.
//!
//! Invariants: the generator of this thread, which the system seeds, unless a simulation gave the thread a seed. Keys and
//! nonces of what is secret do not come from here.

use rand::distr::{Distribution, StandardUniform};
use rand::rngs::ThreadRng;
use rand::{Rng as _, RngCore};

/// A generator for one use on this thread.
#[derive(Debug)]
pub struct Chance(Source);

#[derive(Debug)]
enum Source {
    Thread(ThreadRng),
    #[cfg(feature = "testing")]
    Seeded,
}

/// The generator of this thread.
#[must_use]
pub fn here() -> Chance {
    #[cfg(feature = "testing")]
    if seeded::is_set() {
        return Chance(Source::Seeded);
    }
    Chance(Source::Thread(rand::rng()))
}

/// A random value of any type that has such.
#[must_use]
pub fn random<T>() -> T
where
    StandardUniform: Distribution<T>,
{
    here().random()
}

impl RngCore for Chance {
    fn next_u32(&mut self) -> u32 {
        match &mut self.0 {
            Source::Thread(rng) => rng.next_u32(),
            #[cfg(feature = "testing")]
            Source::Seeded => seeded::with(RngCore::next_u32),
        }
    }

    fn next_u64(&mut self) -> u64 {
        match &mut self.0 {
            Source::Thread(rng) => rng.next_u64(),
            #[cfg(feature = "testing")]
            Source::Seeded => seeded::with(RngCore::next_u64),
        }
    }

    fn fill_bytes(&mut self, bytes: &mut [u8]) {
        match &mut self.0 {
            Source::Thread(rng) => rng.fill_bytes(bytes),
            #[cfg(feature = "testing")]
            Source::Seeded => seeded::with(|rng| rng.fill_bytes(bytes)),
        }
    }
}

/// The seed of a simulation, which runs on one thread.
#[cfg(feature = "testing")]
pub(crate) mod seeded {
    use std::cell::RefCell;

    use rand::SeedableRng as _;
    use rand::rngs::StdRng;

    thread_local! {
        static SEEDED: RefCell<Option<StdRng>> = const { RefCell::new(None) };
    }

    pub(super) fn is_set() -> bool {
        SEEDED.with_borrow(Option::is_some)
    }

    pub(super) fn with<T>(draw: impl FnOnce(&mut StdRng) -> T) -> T {
        SEEDED.with_borrow_mut(|rng| draw(rng.get_or_insert_with(|| StdRng::seed_from_u64(0))))
    }

    /// Fixes everything that is drawn on this thread from now on; without a seed it is random again.
    pub(crate) fn seed(seed: Option<u64>) {
        SEEDED.set(seed.map(StdRng::seed_from_u64));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_seed_fixes_what_comes_and_nothing_else() {
        let draw = || -> [u64; 2] { [random(), here().random_range(0..=u64::MAX)] };
        seeded::seed(Some(7));
        let first = draw();
        seeded::seed(Some(7));
        assert_eq!(draw(), first);
        seeded::seed(None);
        assert_ne!(draw(), draw());
    }
}

//! The random number source for ids, jitter and load balancing.
//!
//! Invariants: it uses the OS-seeded thread-local RNG unless a simulation has seeded the thread. It is never used for
//! keys or nonces.

use rand::distr::{Distribution, StandardUniform};
use rand::rngs::ThreadRng;
use rand::{Rng as _, RngCore};

/// A short-lived handle to this thread's RNG.
#[derive(Debug)]
pub struct RngHandle(Source);

#[derive(Debug)]
enum Source {
    Thread(ThreadRng),
    #[cfg(feature = "testing")]
    Seeded,
}

/// Returns this thread's RNG.
#[must_use]
pub fn here() -> RngHandle {
    #[cfg(feature = "testing")]
    if seeded::is_set() {
        return RngHandle(Source::Seeded);
    }
    RngHandle(Source::Thread(rand::rng()))
}

#[must_use]
pub fn random<T>() -> T
where
    StandardUniform: Distribution<T>,
{
    here().random()
}

impl RngCore for RngHandle {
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

/// The deterministic RNG of a single-threaded simulation.
#[cfg(feature = "testing")]
pub mod seeded {
    use std::cell::RefCell;

    use rand::SeedableRng as _;
    use rand::rngs::StdRng;

    thread_local! {
        static SEEDED: RefCell<Option<StdRng>> = const { RefCell::new(None) };
    }

    pub fn is_set() -> bool {
        SEEDED.with_borrow(Option::is_some)
    }

    pub(super) fn with<T>(draw: impl FnOnce(&mut StdRng) -> T) -> T {
        SEEDED.with_borrow_mut(|rng| draw(rng.get_or_insert_with(|| StdRng::seed_from_u64(0))))
    }

    /// Seeds this thread's RNG. `None` restores the OS-seeded one.
    pub fn seed(seed: Option<u64>) {
        SEEDED.set(seed.map(StdRng::seed_from_u64));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn seed_makes_output_deterministic_until_cleared() {
        let draw = || -> [u64; 2] { [random(), here().random_range(0..=u64::MAX)] };
        seeded::seed(Some(7));
        let first = draw();
        seeded::seed(Some(7));
        assert_eq!(draw(), first);
        seeded::seed(None);
        assert_ne!(draw(), draw());
    }
}

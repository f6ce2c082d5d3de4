//! The random number source for ids, jitter and load balancing.
//!
//! Invariants: it uses the OS-seeded thread-local RNG unless a simulation has seeded the thread. It is never used for
//! keys or nonces.

use std::convert::Infallible;

use rand::distr::{Distribution, StandardUniform};
use rand::rngs::ThreadRng;
use rand::{Rng, RngExt as _, TryRng};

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

impl TryRng for RngHandle {
    type Error = Infallible;

    fn try_next_u32(&mut self) -> Result<u32, Infallible> {
        Ok(self.with(|rng| rng.next_u32()))
    }

    fn try_next_u64(&mut self) -> Result<u64, Infallible> {
        Ok(self.with(|rng| rng.next_u64()))
    }

    fn try_fill_bytes(&mut self, bytes: &mut [u8]) -> Result<(), Infallible> {
        self.with(|rng| rng.fill_bytes(bytes));
        Ok(())
    }
}

impl RngHandle {
    fn with<T>(&mut self, draw: impl FnOnce(&mut dyn Rng) -> T) -> T {
        match &mut self.0 {
            Source::Thread(rng) => draw(rng),
            #[cfg(feature = "testing")]
            Source::Seeded => seeded::with(|rng| draw(rng)),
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
#[cfg(feature = "testing")]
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

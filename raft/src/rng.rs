//! Randomness for ids, timeouts and nonces.
//!
//! Invariant: it comes from the thread RNG, unless a simulation has seeded this thread.
use std::convert::Infallible;

use rand::{Rng as _, TryRng, rngs::ThreadRng};
use uuid::Uuid;

/// Short-lived handle to the current thread's RNG.
#[derive(Debug)]
pub struct Chance(Source);

#[derive(Debug)]
enum Source {
    Thread(ThreadRng),
    #[cfg(feature = "testing")]
    Seeded,
}

impl Chance {
    /// Returns the current thread's RNG.
    #[must_use]
    pub fn here() -> Self {
        #[cfg(feature = "testing")]
        if seeded::is_set() {
            return Self(Source::Seeded);
        }
        Self(Source::Thread(rand::rng()))
    }
}

pub(crate) fn uuid() -> Uuid {
    uuid::Builder::from_random_bytes(bytes()).into_uuid()
}

/// A random 16-bit number, for picking among a few options.
pub(crate) fn number() -> usize {
    usize::from(u16::from_le_bytes(bytes()))
}

/// Cryptographically secure random bytes.
pub(crate) fn bytes<const N: usize>() -> [u8; N] {
    let mut bytes = [0; N];
    Chance::here().fill_bytes(&mut bytes);
    bytes
}

/// A random number in `[0, 1)`.
pub(crate) fn fraction() -> f64 {
    f64::from(Chance::here().next_u32()) / (f64::from(u32::MAX) + 1.0)
}

impl TryRng for Chance {
    type Error = Infallible;

    fn try_next_u32(&mut self) -> Result<u32, Infallible> {
        match &mut self.0 {
            Source::Thread(rng) => rng.try_next_u32(),
            #[cfg(feature = "testing")]
            Source::Seeded => seeded::with(TryRng::try_next_u32),
        }
    }

    fn try_next_u64(&mut self) -> Result<u64, Infallible> {
        match &mut self.0 {
            Source::Thread(rng) => rng.try_next_u64(),
            #[cfg(feature = "testing")]
            Source::Seeded => seeded::with(TryRng::try_next_u64),
        }
    }

    fn try_fill_bytes(&mut self, bytes: &mut [u8]) -> Result<(), Infallible> {
        match &mut self.0 {
            Source::Thread(rng) => rng.try_fill_bytes(bytes),
            #[cfg(feature = "testing")]
            Source::Seeded => seeded::with(|rng| rng.try_fill_bytes(bytes)),
        }
    }
}

/// Seeded RNG for simulations, which are single-threaded.
#[cfg(feature = "testing")]
pub(crate) mod seeded {
    use std::cell::RefCell;

    use rand::{SeedableRng as _, rngs::StdRng};

    thread_local! {
        static SEEDED: RefCell<Option<StdRng>> = const { RefCell::new(None) };
    }

    pub(super) fn is_set() -> bool {
        SEEDED.with_borrow(Option::is_some)
    }

    pub(super) fn with<T>(draw: impl FnOnce(&mut StdRng) -> T) -> T {
        SEEDED.with_borrow_mut(|rng| draw(rng.get_or_insert_with(|| StdRng::seed_from_u64(0))))
    }

    /// Makes all randomness on this thread deterministic. `None` restores the thread RNG.
    pub fn seed(seed: Option<u64>) {
        SEEDED.set(seed.map(StdRng::seed_from_u64));
    }
}

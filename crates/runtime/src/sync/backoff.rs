//! Exponential backoff and jitter for retry loops.

use std::time::Duration;

pub use coordinator::backoff::Backoff;
use ordain_domain::rng;

/// Shortens `delay` by up to a third, so that tasks that failed together do not retry together.
pub fn jitter(delay: Duration) -> Duration {
    delay.mul_f64(1.0 - rng::random::<f64>() / 3.0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn jitter_removes_at_most_a_third() {
        assert!((0..100).all(|_| (200..=300).contains(&jitter(Duration::from_millis(300)).as_millis())));
    }
}

//! Decides whether a host's clock is right enough to sign. The database's clock is the reference, because all hosts
//! share it.

use std::time::Duration;

use crate::dnssec::schedule::CLOCK_TOLERANCE;
use crate::service::guards::fitness::{Reason, Unfit};
use crate::time::Timestamp;

/// Half of what a stored time may lie in the future, so that no fit host takes another's signatures for premature.
const MAX_OFFSET: Duration = Duration::from_secs(CLOCK_TOLERANCE.as_secs() / 2);

/// The report of a host whose time is `own` when the database's is `reference`. The problem `clock` has the offset.
pub fn compare(own: Timestamp, reference: Timestamp) -> Option<Unfit> {
    let way = if own > reference { "ahead of" } else { "behind" };
    let offset = own.since(reference).max(reference.since(own));
    (offset > MAX_OFFSET).then(|| {
        let minutes = MAX_OFFSET.as_secs() / 60;
        let message = format!(
            "this host signs no zone, because its clock is over {minutes} minutes {way} that of the database"
        );
        Unfit::new(Reason::WrongClock, message)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clock_is_wrong_beyond_a_quarter_of_an_hour() {
        let at = |seconds: i64| Timestamp::from_micros((1_800_000_000 + seconds) * 1_000_000);
        for (offset, expected) in [
            (0, None),
            (900, None),
            (-900, None),
            (901, Some("ahead of")),
            (7200, Some("ahead of")),
            (-30 * 86_400, Some("behind")),
        ] {
            let message = compare(at(offset), at(0)).map(|unfit| unfit.message);
            assert_eq!(message.is_some(), expected.is_some(), "{offset}");
            assert!(message.zip(expected).is_none_or(|(message, way)| message.contains(way)), "{offset}");
        }
    }
}

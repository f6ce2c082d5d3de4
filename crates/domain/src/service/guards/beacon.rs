//! Decides whether the name servers' masters belong to another running deployment, of which this database is a copy.
//!
//! An mdns answers a TXT query for a name that is derived from its database's id, so only a holder of the database or of
//! a copy can ask. The answer is the latest heartbeat that it has read there.
//!
//! Invariant: a deployment counts as another one only while it writes heartbeats that this database lacks. Our own mdns
//! with a stale cache, or without its database, therefore does not. A backup can be so new that it lacks none yet, so
//! it waits for the next one.

use std::time::Duration;

use crate::dns::name::Name;
use crate::service::instances::verdict::MAX_MISSED_HEARTBEATS;
use crate::service::problems::check::Check;
use crate::service::problems::finding::Finding;
use crate::service::problems::setup::digest;
use crate::time::Timestamp;

/// The least silence after which a deployment no longer runs. An mdns reads heartbeats only once a second.
const MIN_SILENCE: Duration = Duration::from_secs(5);

/// What an mdns announces while its database has no heartbeat.
pub const NO_HEARTBEAT: Timestamp = Timestamp::from_micros(0);

/// The time within which an mdns that follows a running deployment reads a new heartbeat.
pub fn max_silence(heartbeat_interval: Duration) -> Duration {
    heartbeat_interval.saturating_mul(MAX_MISSED_HEARTBEATS).max(MIN_SILENCE)
}

/// The name that an mdns on the database with this id answers for.
pub fn name(database_id: &str) -> Option<Name> {
    Name::parse(&format!("{}.ordain.invalid.", digest(&format!("beacon {database_id}")))).ok()
}

/// What an mdns has last read of the heartbeats in its database.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Beacon {
    pub heartbeat: Timestamp,
    /// The time since it first read that one.
    pub age: Duration,
}

impl Beacon {
    /// True if another running deployment may be answering. Our own mdns can seem to be one for a moment, so only a
    /// later beacon with a newer heartbeat proves it.
    pub fn is_other_deployment(self, own: Own) -> bool {
        (own.may_be_fresh_copy || self.heartbeat > own.heartbeat.unwrap_or(NO_HEARTBEAT))
            && self.age < max_silence(own.heartbeat_interval)
    }

    pub fn to_text(self) -> String {
        format!("{} {}", self.heartbeat.micros(), self.age.as_millis())
    }

    /// Ignores further words, which later releases may add.
    pub fn from_text(text: &str) -> Option<Self> {
        let mut words = text.split(' ');
        let heartbeat = Timestamp::from_micros(words.next()?.parse().ok()?);
        Some(Self { heartbeat, age: Duration::from_millis(words.next()?.parse().ok()?) })
    }
}

/// What this process's database shows, read after the beacon.
#[derive(Debug, Clone, Copy)]
pub struct Own {
    pub heartbeat: Option<Timestamp>,
    pub heartbeat_interval: Duration,
    /// The database is a restored backup, and no central has acted on that yet. A fail-over does not count, because it can
    /// happen during a rolling upgrade. Or no mdns runs on the database, so whichever answers has a copy of it.
    pub may_be_fresh_copy: bool,
}

pub fn finding(at: &str, is_confirmed: bool) -> Finding {
    if !is_confirmed {
        let problem =
            format!("the mdns at {at} may belong to another running deployment, so this process is waiting");
        return Finding::new(Check::Copy, problem, "it finds out by itself within three heartbeat intervals");
    }
    Finding::new(
        Check::Copy,
        format!(
            "this database is a copy, and another deployment has served its name servers from {at}, so this \
             process touches nothing"
        ),
        "to test a backup, use `ordain db drill`; to replace that deployment, stop it, and run \
         `ordain db recover --replace-original`; \
         to run both, give the copy name servers and masters of its own with `ordain pool update`, and run \
         `ordain db detach`",
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    fn beacon(heartbeat: i64, age: u64) -> Beacon {
        Beacon { heartbeat: Timestamp::from_micros(heartbeat), age: Duration::from_secs(age) }
    }

    #[test]
    fn only_a_deployment_that_writes_elsewhere_is_another_one() {
        for (sighting, may_be_fresh_copy, expected) in [
            (beacon(6, 0), true, true),
            (beacon(6, 29), false, true),
            // The original, a moment after the backup.
            (beacon(5, 0), true, true),
            // Our own mdns: on this database, a moment behind it, and cut off from the lost one.
            (beacon(5, 30), true, false),
            (beacon(5, 0), false, false),
            (beacon(4, 0), false, false),
            (beacon(6, 30), true, false),
        ] {
            let own = Own {
                heartbeat: Some(Timestamp::from_micros(5)),
                heartbeat_interval: Duration::from_secs(10),
                may_be_fresh_copy,
            };
            assert_eq!(sighting.is_other_deployment(own), expected, "{sighting:?} {may_be_fresh_copy}");
        }
    }

    #[test]
    fn mdns_on_a_database_without_heartbeats_is_our_own() {
        let own =
            Own { heartbeat: None, heartbeat_interval: Duration::from_secs(10), may_be_fresh_copy: false };
        let fresh = beacon(NO_HEARTBEAT.micros(), 0);
        assert!(!fresh.is_other_deployment(own));
        assert!(fresh.is_other_deployment(Own { may_be_fresh_copy: true, ..own }));
        assert!(beacon(6, 0).is_other_deployment(own));
    }

    #[test]
    fn text_is_read_back_and_may_grow() {
        assert_eq!(Beacon::from_text(&format!("{} more", beacon(6, 2).to_text())), Some(beacon(6, 2)));
        assert_eq!(Beacon::from_text("v=spf1 -all"), None);
    }
}

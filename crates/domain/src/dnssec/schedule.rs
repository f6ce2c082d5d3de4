//! How long signatures are valid, and when they are renewed.
//!
//! Invariant: a signature is renewed while it still outlives a secondary's copy of the zone and a cache's copy of that.

use std::time::Duration;

use crate::ids::ZoneId;
use crate::time::Timestamp;

const DAY: u64 = 86_400;
/// Resolvers keep nothing for longer, whatever its TTL (RFC 8767, section 4).
pub const MAX_CACHE_SECONDS: u32 = 7 * DAY as u32;
/// Greater SOA expire times do not lengthen signatures any further.
const MAX_EXPIRE_SECONDS: u64 = 56 * DAY;
/// For validators whose clocks are behind.
const BACKDATING: Duration = Duration::from_secs(3600);
/// A stored time that is further in the future came from a wrong clock. It is well within [`BACKDATING`].
pub const CLOCK_TOLERANCE: Duration = Duration::from_secs(1800);
/// How far the recorded time of a zone's newest signature may lag, so that not every change rewrites it.
pub const SIGNING_TIME_PRECISION: Duration = Duration::from_secs(600);
/// With less validity left, a zone is signed whole and not in slices.
pub const URGENT: Duration = Duration::from_secs(DAY);
const RENEWAL_PERIOD: Duration = Duration::from_secs(7 * DAY);
/// Signatures that are due within this time are renewed together. It exceeds the spread of zones.
const RENEWAL_WINDOW: Duration = Duration::from_secs(2 * DAY);

/// The signature times of one zone.
#[derive(Debug, Clone, Copy)]
pub struct Schedule {
    /// The validity that every served signature has left.
    reserve: Duration,
    /// How long a secondary and then a cache can hold a signature.
    cached_for: Duration,
}

impl Schedule {
    pub fn new(soa_expire: u32, greatest_ttl: u32) -> Self {
        let cached_for = u64::from(soa_expire).min(MAX_EXPIRE_SECONDS) + u64::from(greatest_ttl);
        Self {
            reserve: Duration::from_secs((cached_for + DAY).max(7 * DAY)),
            cached_for: Duration::from_secs(cached_for),
        }
    }

    /// True if a signature that expires at `expiry` outlives every copy of a version that is published at `now`.
    pub fn outlives_copies(self, expiry: Timestamp, now: Timestamp) -> bool {
        expiry > now.plus(self.cached_for)
    }

    /// Inception and expiration of a new signature.
    pub fn validity(self, now: Timestamp) -> (Timestamp, Timestamp) {
        (now.minus(BACKDATING), now.plus(self.reserve + RENEWAL_PERIOD))
    }

    /// When a signature that expires at `expiry` was made.
    pub fn signing_time(self, expiry: Timestamp) -> Timestamp {
        expiry.minus(self.reserve + RENEWAL_PERIOD)
    }

    /// When a zone whose first signature expires at `expiry` is signed again. Zones are spread over a day.
    pub fn renewal(self, zone: ZoneId, expiry: Timestamp) -> Timestamp {
        expiry.minus(self.reserve + Duration::from_secs(zone.uuid().as_u64_pair().1 % DAY))
    }

    /// A renewal at `now` replaces the signatures that expire before this time.
    pub fn renew_before(self, now: Timestamp) -> Timestamp {
        now.plus(self.reserve + RENEWAL_WINDOW)
    }
}

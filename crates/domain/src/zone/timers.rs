//! The SOA timers that an owner may give a zone.
//!
//! Invariant: only what a request changes is checked, so timers from an import or from earlier limits can stay.

use serde::{Deserialize, Serialize};

use super::SoaTimers;

/// The inclusive bounds of one timer, in seconds.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Bounds {
    pub min: u32,
    pub max: u32,
}

/// The operator's bounds of all timers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct TimerLimits {
    pub refresh: Bounds,
    pub retry: Bounds,
    pub expire: Bounds,
    pub minimum: Bounds,
}

/// The timers to set. `None` keeps a timer.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TimerChanges {
    pub refresh: Option<u32>,
    pub retry: Option<u32>,
    pub expire: Option<u32>,
    pub minimum: Option<u32>,
}

impl TimerLimits {
    /// Raises the bounds of `minimum`, which is a TTL, to the lowest TTL that the caller may use.
    pub fn with_min_ttl(self, min_ttl: u32) -> Self {
        let Bounds { min, max } = self.minimum;
        Self { minimum: Bounds { min: min.max(min_ttl), max: max.max(min_ttl) }, ..self }
    }

    /// Returns the timers after the changes, or why those are refused.
    pub fn apply(&self, old: SoaTimers, changes: TimerChanges) -> Result<SoaTimers, String> {
        let checked = |name: &str, old: u32, new: Option<u32>, Bounds { min, max }| match new {
            Some(new) if new != old && !(min..=max).contains(&new) => {
                Err(format!("{name} must be from {min} to {max} seconds, not {new}"))
            }
            new => Ok(new.unwrap_or(old)),
        };
        let new = SoaTimers {
            refresh: checked("refresh", old.refresh, changes.refresh, self.refresh)?,
            retry: checked("retry", old.retry, changes.retry, self.retry)?,
            expire: checked("expire", old.expire, changes.expire, self.expire)?,
            minimum: checked("minimum", old.minimum, changes.minimum, self.minimum)?,
        };
        let first_retry = u64::from(new.refresh) + u64::from(new.retry);
        if (SoaTimers { minimum: old.minimum, ..new }) != old && u64::from(new.expire) < first_retry {
            return Err(format!(
                "expire ({}) must be at least refresh plus retry ({first_retry}), or one failed refresh would make \
                 secondaries drop the zone",
                new.expire
            ));
        }
        Ok(new)
    }

    /// Moves each timer of a zone file into its bounds. Returns a warning for each one that changed.
    pub fn clamp(&self, timers: &mut SoaTimers) -> Vec<String> {
        let mut warnings = Vec::new();
        for (name, timer, Bounds { min, max }) in [
            ("refresh", &mut timers.refresh, self.refresh),
            ("retry", &mut timers.retry, self.retry),
            ("expire", &mut timers.expire, self.expire),
            ("minimum", &mut timers.minimum, self.minimum),
        ] {
            let bounded = (*timer).min(max).max(min);
            if bounded != *timer {
                warnings
                    .push(format!("the SOA {name} {timer} becomes {bounded}; the limits are {min} to {max}"));
                *timer = bounded;
            }
        }
        warnings
    }
}

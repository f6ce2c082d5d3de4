//! Deliberate bugs that verify the simulation's checks can detect them.
//!
//! They are injected through configuration, database, transport or name servers. Production code is unaware of them.

use std::fmt;
use std::str::FromStr;

/// A deliberately injected bug.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Mutant {
    /// A propagation report is credited to the latest generation instead of its own.
    LateReport,
    /// The database does not check shard fencing tokens.
    NoFence,
    /// A worker publishes zones claimed by another worker.
    NoClaim,
    /// The serial is taken from the publishing worker's clock.
    ClockSerial,
    /// The recovery task is disabled, so zones with a lost wake-up are never published.
    NoRecovery,
    /// Central does not record idempotency keys.
    NoInbox,
    /// Transfers return the new serial with old records.
    StaleTransfer,
}

impl Mutant {
    /// All mutants.
    pub(crate) const ALL: [Self; 7] = [
        Self::LateReport,
        Self::NoFence,
        Self::NoClaim,
        Self::ClockSerial,
        Self::NoRecovery,
        Self::NoInbox,
        Self::StaleTransfer,
    ];
}

impl fmt::Display for Mutant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::LateReport => "late-report",
            Self::NoFence => "no-fence",
            Self::NoClaim => "no-claim",
            Self::ClockSerial => "clock-serial",
            Self::NoRecovery => "no-recovery",
            Self::NoInbox => "no-inbox",
            Self::StaleTransfer => "stale-transfer",
        })
    }
}

impl FromStr for Mutant {
    type Err = String;

    fn from_str(name: &str) -> Result<Self, String> {
        let found = Self::ALL.into_iter().find(|mutant| mutant.to_string() == name);
        found.ok_or_else(|| {
            format!("unknown mutant {name}; expected one of {}", Self::ALL.map(|m| m.to_string()).join(", "))
        })
    }
}

/// A repair that a run can do without, to show that the checks need it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub(crate) enum Repair {
    /// A restore is noticed, or followed by a recheck.
    Restore,
    /// The audit compares zones with their name servers.
    Audit,
    /// A server that has missed a change of the catalog gets a new serial.
    Catalog,
    /// A driver leaves the zones of other masters alone.
    Ownership,
    /// A deployment on a copy of the database looks for the original.
    Original,
    /// A zone is held back if the database has lost its DNSSEC keys.
    KeyHold,
    /// After a fail-over, the newer timeline wins.
    Timeline,
    /// A service that has held back is mounted again.
    Resume,
}

impl Repair {
    /// All repairs, with their names.
    pub(crate) const ALL: &[(&str, Self)] = &[
        ("restore", Self::Restore),
        ("audit", Self::Audit),
        ("catalog", Self::Catalog),
        ("ownership", Self::Ownership),
        ("original", Self::Original),
        ("key-hold", Self::KeyHold),
        ("timeline", Self::Timeline),
        ("resume", Self::Resume),
    ];
}

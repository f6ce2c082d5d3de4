//! Decides what a process may do, from the reasons that its guards report.
//!
//! Invariants:
//! - A guard only reports a reason. What follows from a reason is decided here, and nowhere else.
//! - Reasons only forbid, so a second reason never allows what the first has forbidden.
//!
//! `docs/internals/architecture.md` shows the table, and a test keeps that page current.

use crate::service::instances::conditions::{
    AUTHENTICATION, CLOCK, DATABASE, DEPLOYMENT, DNS, MEMBERSHIP, SECRETS,
};

/// Something that a fit process does.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Activity {
    /// mdns answers queries. Otherwise it gives SERVFAIL, so that resolvers ask another server.
    Dns,
    /// Central takes requests.
    Writes,
    /// A producer that calls only this process's central holds shards.
    PeriodicWork,
    /// Central signs zones, and advances their keys.
    Signing,
    /// The process applies its pool file.
    PoolChanges,
    /// The api passes on the requests of its clients.
    ApiRequests,
    /// The services send and receive messages other than heartbeats.
    Messages,
    /// The services read and write the database. Otherwise it counts as unavailable.
    Database,
    /// mdns reads the database. Otherwise it answers from memory and from its local copy, and waits for nothing.
    DnsReads,
    /// The services send heartbeats. Without a broker, those go into the process's own database, where they would
    /// make old data look current to [`crate::service::guards::freshness`].
    Heartbeats,
}

/// Why a process is not fit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Reason {
    /// This host has served zones, and an empty database or another deployment's has taken the place of theirs.
    EmptyDatabase,
    /// The database lacks changes that this host has read, and the host is repairing it.
    OlderDatabase,
    /// The second server has followed a rebuilt or restored database since this one was used.
    ReplacedDatabase,
    /// The database has never been this deployment's, as far as the process knows.
    WrongDatabase,
    /// A starting process has found a wrong database. mdns has read nothing from it, and may answer from its local copy.
    WrongDatabaseAtStart,
    /// The deployment has moved on from this database. Old DNS answers are better than none.
    FormerDatabase,
    /// An mdns sees a central on another database, which may be the one in error.
    OtherCentral,
    /// A starting process has secrets keys that do not fit the database.
    WrongKeys,
    /// Other processes have recorded secrets keys since this one started.
    OutdatedKeys,
    /// This api has no written strategy, and another demands authentication.
    OpenApi,
    /// This process is about to create the first pool. Clients retry a 503, but not `no_valid_pool_found`.
    NoPool,
    /// The database's server cannot be read. Requests still try it, because it may be back before the next probe.
    NoDatabase,
    /// The database has failed a check of its writes.
    NoWrites,
    /// mdns has started from its local copy, and the other guards have not admitted the database yet.
    NotAdmitted,
    /// Another name server has newer data, so this one would deny names that are ACTIVE.
    Behind,
    /// The host's clock is too doubtful to sign by.
    WrongClock,
    /// The Raft cluster no longer lists this process's node, so its files may be outdated.
    Removed,
}

impl Reason {
    /// The health condition that shows the reason.
    pub const fn condition(self) -> Option<&'static str> {
        match self {
            Self::EmptyDatabase
            | Self::OlderDatabase
            | Self::ReplacedDatabase
            | Self::WrongDatabase
            | Self::WrongDatabaseAtStart
            | Self::FormerDatabase
            | Self::OtherCentral => Some(DEPLOYMENT),
            Self::WrongKeys | Self::OutdatedKeys => Some(SECRETS),
            Self::OpenApi => Some(AUTHENTICATION),
            Self::NoDatabase | Self::NoWrites => Some(DATABASE),
            Self::Behind => Some(DNS),
            Self::WrongClock => Some(CLOCK),
            Self::Removed => Some(MEMBERSHIP),
            Self::NoPool | Self::NotAdmitted => None,
        }
    }

    const fn forbids(self, has_broker: bool) -> &'static [Activity] {
        use Activity::{
            ApiRequests, Database, Dns, DnsReads, Heartbeats, Messages, PeriodicWork, PoolChanges, Signing,
            Writes,
        };
        match self {
            Self::EmptyDatabase | Self::OlderDatabase => {
                &[Writes, PeriodicWork, Signing, PoolChanges, Database, DnsReads]
            }
            Self::ReplacedDatabase => &[Dns, Writes, PeriodicWork, Signing, PoolChanges, Database, DnsReads],
            Self::WrongDatabase if has_broker => {
                &[Dns, Writes, PeriodicWork, Signing, PoolChanges, ApiRequests, Messages]
            }
            Self::WrongDatabase => {
                &[Dns, Writes, PeriodicWork, Signing, PoolChanges, ApiRequests, Messages, Heartbeats]
            }
            Self::WrongDatabaseAtStart if has_broker => {
                &[Writes, PeriodicWork, Signing, PoolChanges, ApiRequests, Messages, DnsReads]
            }
            Self::WrongDatabaseAtStart => {
                &[Writes, PeriodicWork, Signing, PoolChanges, ApiRequests, Messages, Heartbeats, DnsReads]
            }
            // With a broker, the other services go on with the other centrals.
            Self::FormerDatabase | Self::Removed if has_broker => {
                &[Writes, PeriodicWork, Signing, PoolChanges]
            }
            Self::FormerDatabase => {
                &[Writes, PeriodicWork, Signing, PoolChanges, ApiRequests, Messages, Heartbeats]
            }
            Self::Removed => &[Writes, PeriodicWork, Signing, PoolChanges, ApiRequests, Messages],
            Self::OtherCentral | Self::OutdatedKeys => &[],
            Self::WrongKeys => &[Dns, Writes, PeriodicWork, Signing, PoolChanges],
            Self::OpenApi => &[ApiRequests],
            Self::NoPool => &[Writes, PeriodicWork, Signing],
            Self::NoDatabase => &[PeriodicWork, DnsReads],
            Self::NoWrites => &[PeriodicWork],
            Self::NotAdmitted => &[DnsReads],
            Self::Behind => &[Dns],
            Self::WrongClock => &[PeriodicWork, Signing],
        }
    }
}

/// A guard's report.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Unfit {
    pub reason: Reason,
    /// The cause and the remedy, for the operator. It contains no secret.
    pub message: String,
}

impl Unfit {
    pub fn new(reason: Reason, message: impl Into<String>) -> Self {
        Self { reason, message: message.into() }
    }

    /// The same report from a process that has not begun to use the database.
    pub fn at_start(self) -> Self {
        match self.reason {
            Reason::WrongDatabase => Self { reason: Reason::WrongDatabaseAtStart, ..self },
            _ => self,
        }
    }
}

/// What a process may do. The default is everything.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Permissions {
    /// One bit for each [`Activity`].
    forbidden: u16,
}

impl Permissions {
    /// The one decision. `has_broker` says that messages can reach the services of other processes.
    pub fn decide(reasons: impl IntoIterator<Item = Reason>, has_broker: bool) -> Self {
        let activities = reasons.into_iter().flat_map(|reason| reason.forbids(has_broker));
        Self { forbidden: activities.fold(0, |bits, activity| bits | bit(*activity)) }
    }

    pub const fn allows(self, activity: Activity) -> bool {
        self.forbidden & bit(activity) == 0
    }
}

const fn bit(activity: Activity) -> u16 {
    1 << activity as u16
}

#[cfg(test)]
mod tests {
    use super::Activity::{
        ApiRequests, Database, Dns, DnsReads, Heartbeats, Messages, PeriodicWork, PoolChanges, Signing,
        Writes,
    };
    use super::*;

    const HEAD: &str = "| Reason | Health condition | DNS | Writes | Periodic work | Signing | Pool changes | API | Messages | Database | Heartbeats | DNS reads the database |\n\
                        |---|---|---|---|---|---|---|---|---|---|---|---|\n";
    const COLUMNS: [Activity; 10] = [
        Dns,
        Writes,
        PeriodicWork,
        Signing,
        PoolChanges,
        ApiRequests,
        Messages,
        Database,
        Heartbeats,
        DnsReads,
    ];
    /// "broker" means yes with a broker, and no without one.
    const TABLE: [(Reason, &str); 16] = [
        (Reason::EmptyDatabase, "yes no no no no yes yes no yes no"),
        (Reason::OlderDatabase, "yes no no no no yes yes no yes no"),
        (Reason::WrongDatabase, "no no no no no no no yes broker yes"),
        (Reason::WrongDatabaseAtStart, "yes no no no no no no yes broker no"),
        (Reason::FormerDatabase, "yes no no no no broker broker yes broker yes"),
        (Reason::OtherCentral, "yes yes yes yes yes yes yes yes yes yes"),
        (Reason::WrongKeys, "no no no no no yes yes yes yes yes"),
        (Reason::OutdatedKeys, "yes yes yes yes yes yes yes yes yes yes"),
        (Reason::OpenApi, "yes yes yes yes yes no yes yes yes yes"),
        (Reason::NoPool, "yes no no no yes yes yes yes yes yes"),
        (Reason::NoDatabase, "yes yes no yes yes yes yes yes yes no"),
        (Reason::NoWrites, "yes yes no yes yes yes yes yes yes yes"),
        (Reason::NotAdmitted, "yes yes yes yes yes yes yes yes yes no"),
        (Reason::Behind, "no yes yes yes yes yes yes yes yes yes"),
        (Reason::WrongClock, "yes yes no no yes yes yes yes yes yes"),
        (Reason::Removed, "yes no no no no broker broker yes yes yes"),
    ];

    fn cell(reason: Reason, activity: Activity) -> &'static str {
        let allows = |has_broker| Permissions::decide([reason], has_broker).allows(activity);
        match (allows(true), allows(false)) {
            (true, true) => "yes",
            (true, false) => "broker",
            (false, false) => "no",
            (false, true) => "without a broker",
        }
    }

    #[test]
    fn each_reason_allows_what_its_row_says() {
        for (reason, row) in TABLE {
            assert_eq!(COLUMNS.map(|activity| cell(reason, activity)).join(" "), row, "{reason:?}");
        }
    }

    #[test]
    fn reasons_together_allow_only_what_each_allows() {
        assert!(COLUMNS.iter().all(|activity| Permissions::decide([], false).allows(*activity)));
        for (first, _) in TABLE {
            for (second, _) in TABLE {
                for activity in COLUMNS {
                    let allows =
                        |reasons: &[Reason]| Permissions::decide(reasons.to_vec(), true).allows(activity);
                    assert_eq!(allows(&[first, second]), allows(&[first]) && allows(&[second]));
                }
            }
        }
    }

    #[test]
    fn architecture_page_shows_the_table() {
        let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/internals/architecture.md");
        let page = std::fs::read_to_string(path).unwrap();
        let (before, rest) = page.split_once(HEAD).unwrap();
        let (listed, after) = rest.split_once("\n\n").unwrap();
        let row = |(reason, cells): (Reason, &str)| {
            let condition = reason.condition().map(|name| format!(" `{name}`")).unwrap_or_default();
            format!("| `{reason:?}` |{condition} | {} |", cells.replace(' ', " | "))
        };
        let rows = TABLE.map(row).join("\n");
        if std::env::var_os("ORDAIN_BLESS").is_some() {
            std::fs::write(path, format!("{before}{HEAD}{rows}\n\n{after}")).unwrap();
        } else {
            assert_eq!(listed, rows, "run this test with ORDAIN_BLESS=1");
        }
    }
}

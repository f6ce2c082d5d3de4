//! The one rule for how two databases are related, in every layout. The broker and Raft only carry the facts.
//!
//! Invariants:
//! - After a fail-over, the promoted server outranks the former primary, however few processes have followed.
//! - Otherwise an empty database never outranks one with zones.
//!
//! Between other databases, the layouts break the tie differently. Through Raft every host is known, so the majority
//! wins ([`crate::service::guards::host_database`]). The broker hands a call to any central, so centrals cannot be counted, and the one
//! that has served longer wins ([`crate::service::guards::database`]).
//!
//! A later PostgreSQL timeline is a fail-over if it began while the process ran, or if both have the same remote
//! URL. A database with the same id that lacks the other's latest heartbeat or timeline is a separate copy.

use std::cmp::Ordering;

use crate::service::deposit::Head;
use crate::service::guards::database::Timeline;
use crate::service::problems::check::Check;
use crate::service::problems::finding::Finding;

/// What a process knows of a database.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct DatabaseIdentity {
    /// The id in the database, which its backups and standbys have too. A new database has none, and a central of an
    /// early release does not report it.
    pub deployment: Option<String>,
    pub timeline: Option<Timeline>,
    /// Equal for two processes only if their URLs lead to the same servers; see [`is_shared_url`].
    pub url: Option<String>,
    /// `None` if it is unknown.
    pub has_zones: Option<bool>,
}

/// What one database is to another.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Relation {
    Same,
    /// It was the other's standby.
    Promoted,
    /// The other was its standby.
    FormerPrimary,
    /// It has the other's id, but is written separately.
    Copy,
    /// It belongs to another deployment.
    Foreign,
    /// It has no zones, and the other has some.
    Empty,
}

impl DatabaseIdentity {
    /// What this database is to `other`. `has_its_writes` says whether it has the other's latest heartbeat. If that is
    /// unknown, the timelines decide whether the two are the same.
    pub(crate) fn relation_to(&self, other: &Self, has_its_writes: Option<bool>) -> Relation {
        let has_same_id = self.deployment == other.deployment;
        let is_same = match has_its_writes {
            Some(has_its_writes) => has_its_writes && (has_same_id || other.deployment.is_none()),
            None => has_same_id && self.compare_timelines(other) == Some(Ordering::Equal),
        };
        if is_same {
            Relation::Same
        } else if self.is_promoted_from(other) {
            Relation::Promoted
        } else if other.is_promoted_from(self) {
            Relation::FormerPrimary
        } else if self.has_zones == Some(false) && other.has_zones == Some(true) {
            Relation::Empty
        } else if self.shares_id(other) {
            Relation::Copy
        } else {
            Relation::Foreign
        }
    }

    /// True if this database wins against a different one, whatever the layout's tie-break says.
    pub(crate) fn outranks(&self, other: &Self, has_its_writes: Option<bool>) -> bool {
        matches!(other.relation_to(self, has_its_writes), Relation::FormerPrimary | Relation::Empty)
    }

    /// True if this is an empty replacement of the database with the id `served`, whose zones a host has served. The
    /// same database is never one, because its users may delete all their zones.
    pub fn is_empty_replacement_of(&self, served: &str) -> bool {
        let served = Self { deployment: Some(served.to_owned()), has_zones: Some(true), ..Self::default() };
        self.relation_to(&served, Some(true)) == Relation::Empty
    }

    pub(crate) fn shares_id(&self, other: &Self) -> bool {
        self.deployment.is_some() && self.deployment == other.deployment
    }

    pub(crate) fn shares_url(&self, other: &Self) -> bool {
        self.url.is_some() && self.url == other.url
    }

    /// A later timeline alone proves no fail-over, because a backup that was restored for a test has one too. So the
    /// timeline must have changed while the process ran, or both processes must use the same servers.
    fn is_promoted_from(&self, other: &Self) -> bool {
        let has_failed_over = self.timeline.as_ref().is_some_and(|timeline| timeline.has_failed_over);
        self.shares_id(other)
            && self.compare_timelines(other) == Some(Ordering::Greater)
            && (has_failed_over || self.shares_url(other))
    }

    /// `None` unless both are timelines of one PostgreSQL database.
    fn compare_timelines(&self, other: &Self) -> Option<Ordering> {
        let (own, theirs) = self.timeline.as_ref().zip(other.timeline.as_ref())?;
        (own.database == theirs.database).then(|| own.number.cmp(&theirs.number))
    }
}

/// True if a database URL leads to the same servers from every host. One with a loopback address or a socket does not.
pub fn is_shared_url(url: &str) -> bool {
    let Some((_, rest)) = url.split_once("://") else { return false };
    let authority = rest.split('/').next().unwrap_or_default();
    let hosts = authority.rsplit('@').next().unwrap_or_default();
    let is_local = ["localhost", "127.", "[::1]", "%2", ":"].iter().any(|start| hosts.starts_with(start));
    !hosts.is_empty() && !is_local
}

/// What a database is to a host's memory of it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Age {
    /// It has all that the host has read, or the host knows nothing of it.
    Current,
    /// It lacks changes that the host has read, as a backup, a snapshot or a lagging standby does.
    Older,
    /// It has no zones, and has replaced the database whose zones the host has served.
    Empty,
    /// A restored or rebuilt database has taken its place.
    Replaced,
    /// Another deployment's dump was loaded in the place of the database whose zones the host has served.
    Foreign,
}

/// Like [`age`], by the head that a second server has of this database's deployment. `has_mark` is false if the database
/// lacks the head's mark.
pub const fn age_by_deposit(incarnation: i64, head: Head, has_mark: bool) -> Age {
    if incarnation < head.incarnation {
        Age::Replaced
    } else if has_mark {
        Age::Current
    } else {
        Age::Older
    }
}

/// The finding of a first server whose second server has since worked with another.
pub fn replaced_finding() -> Finding {
    Finding::new(
        Check::DatabaseIdentity,
        "this is a former primary: its second server has since followed a rebuilt or restored database, or a newer \
         secrets key, so this server answers nothing and changes nothing",
        "stop and disable Ordain here, and start the server that has replaced this one. If that one is lost, give this \
         one any newer [secrets] keys, and run `ordain db recover --former-primary`",
    )
}

/// `served` is the id of the database whose zones the host has served. `has_mark` is false if `found` lacks the newest
/// mark that the host has read of it. `is_chosen` says that a person has accepted `found` with a command.
pub fn age(found: &DatabaseIdentity, served: Option<&str>, has_mark: bool, is_chosen: bool) -> Age {
    let ids = served.zip(found.deployment.as_deref());
    if served.is_some_and(|id| found.is_empty_replacement_of(id)) {
        Age::Empty
    } else if !is_chosen && ids.is_some_and(|(served, found)| served != found) {
        Age::Foreign
    } else if has_mark {
        Age::Current
    } else {
        Age::Older
    }
}

/// The finding of a host whose database at `location` has become another deployment's.
pub fn foreign_finding(location: &str) -> Finding {
    Finding::new(
        Check::DatabaseIdentity,
        format!("another database: {location} has another deployment's zones, so this host leaves it alone"),
        "correct [database] url, or load a dump of this deployment, and the hosts recover the rest. To serve those \
         other zones instead, run `ordain db recover --other-database`",
    )
}

/// The finding of a host that has served zones, beside an empty database at `location`.
pub fn empty_replacement_finding(location: &str, is_postgres: bool) -> Finding {
    let fix = if is_postgres {
        "run `ordain db restore FILE` with the newest backup, as from /var/lib/ordain/backups, or load a dump with \
         `pg_restore`. This host then resumes. If [database] url is wrong, correct it. Without a \
         backup, run `ordain db accept-empty` here"
    } else {
        "stop Ordain, and run `ordain db restore FILE`. If [database] url is wrong, correct it. Without a backup, \
         run `ordain db accept-empty`, which recovers what a second server has"
    };
    Finding::new(
        Check::DatabaseIdentity,
        format!(
            "another database: {location} is empty, but this host has served zones, so it leaves it alone"
        ),
        fix,
    )
}

/// The finding of a host that repairs the database at `location`. `failure` is why its last attempt has failed.
pub fn older_finding(location: &str, failure: Option<&str>) -> Finding {
    let problem = format!(
        "the database {location} has gone back, so this host takes no changes until it has repaired it"
    );
    match failure {
        None => Finding::new(Check::DatabaseIdentity, problem, "wait; this needs no action"),
        Some(failure) => Finding::new(
            Check::DatabaseIdentity,
            format!("{problem}. That has failed: {failure}"),
            "remove that cause, and the repair goes on by itself",
        ),
    }
}

#[cfg(test)]
mod tests {
    use super::Relation::{Copy, Empty, Foreign, FormerPrimary, Promoted, Same};
    use super::*;

    const SHARED: &str = "postgresql://ordain@db1,db2/ordain";
    const PROXY: &str = "postgresql://ordain@127.0.0.1:6432/ordain";

    /// The deployment's database, changed by each word of `kind`.
    fn database(kind: &str) -> DatabaseIdentity {
        let mut timeline = Timeline { database: String::from("system 1"), number: 1, has_failed_over: false };
        let mut deployment = Some("a");
        let mut url = SHARED;
        let mut has_zones = Some(true);
        for word in kind.split(' ') {
            match word {
                "right" => {}
                "later" => timeline.number = 2,
                "followed" => timeline.has_failed_over = true,
                "dump" => timeline.database = String::from("system 2"),
                "proxy" => url = PROXY,
                "elsewhere" => url = "postgresql://ordain@test/ordain",
                "stranger" => deployment = Some("b"),
                "no-id" => deployment = None,
                "no-zones" => has_zones = Some(false),
                "uncounted" => has_zones = None,
                _ => unreachable!("{word}"),
            }
        }
        DatabaseIdentity {
            deployment: deployment.map(String::from),
            timeline: Some(timeline),
            url: is_shared_url(url).then(|| url.to_owned()),
            has_zones,
        }
    }

    #[test]
    fn every_layout_finds_the_same_relation() {
        for (own, other, relation, reverse) in [
            ("right", "right", Same, Same),
            ("right", "elsewhere", Same, Same),
            ("no-zones", "no-zones", Same, Same),
            ("later", "right", Promoted, FormerPrimary),
            ("later followed elsewhere", "right", Promoted, FormerPrimary),
            ("later followed proxy", "proxy", Promoted, FormerPrimary),
            // The last zone was deleted after the fail-over.
            ("later no-zones", "right", Promoted, FormerPrimary),
            // A restored test copy, also where each host has a proxy of its own.
            ("later elsewhere", "right", Copy, Copy),
            ("later proxy", "proxy", Copy, Copy),
            ("dump", "right", Copy, Copy),
            ("dump later followed", "right", Copy, Copy),
            ("stranger dump", "right", Foreign, Foreign),
            ("stranger later followed", "right", Foreign, Foreign),
            ("stranger dump no-zones", "no-zones", Foreign, Foreign),
            ("stranger dump no-zones", "uncounted", Foreign, Foreign),
            ("stranger dump no-zones", "right", Empty, Foreign),
            ("no-id dump no-zones", "right", Empty, Foreign),
            ("dump no-zones", "right", Empty, Copy),
        ] {
            let case = format!("{own} beside {other}");
            let own = database(own);
            let other = database(other);
            // Raft carries only the timelines. Through the broker, a process also looks for the other's heartbeat.
            for has_its_writes in [None, Some(relation == Same)] {
                assert_eq!(own.relation_to(&other, has_its_writes), relation, "{case}");
                assert_eq!(other.relation_to(&own, has_its_writes), reverse, "{case}");
                assert_eq!(own.outranks(&other, has_its_writes), relation == Promoted, "{case}");
                assert_eq!(other.outranks(&own, has_its_writes), relation == Empty, "{case}");
            }
        }
    }

    #[test]
    fn second_server_outranks_an_earlier_incarnation_whatever_its_mark() {
        let head = Head { incarnation: 5, mark: 9 };
        for (incarnation, expected) in
            [(4, [Age::Replaced; 2]), (5, [Age::Current, Age::Older]), (6, [Age::Current, Age::Older])]
        {
            assert_eq!([true, false].map(|has_mark| age_by_deposit(incarnation, head, has_mark)), expected);
        }
    }

    #[test]
    fn only_another_database_without_zones_is_an_empty_replacement() {
        for (kind, expected) in [
            ("right", false),
            ("no-zones", false),
            ("dump no-zones", false),
            ("stranger", false),
            ("no-id", false),
            ("stranger no-zones", true),
            ("no-id no-zones", true),
        ] {
            assert_eq!(database(kind).is_empty_replacement_of("a"), expected, "{kind}");
            let ages = [true, false].map(|has_mark| age(&database(kind), Some("a"), has_mark, true));
            assert_eq!(ages, if expected { [Age::Empty; 2] } else { [Age::Current, Age::Older] }, "{kind}");
            assert_eq!(age(&database(kind), None, true, false), Age::Current, "{kind}");
            assert_eq!(
                age(&database(kind), Some("a"), true, false) == Age::Foreign,
                kind == "stranger",
                "{kind}"
            );
        }
    }
}

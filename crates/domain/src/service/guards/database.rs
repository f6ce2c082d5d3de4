//! What a process learns through the broker about the database of a running central, and which of the two stops
//! serving if they differ. [`crate::service::guards::identity`] has the rule.
//!
//! An id tells deployments apart. A copy has the same id, but lacks the latest heartbeat of the original.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::ids::{InstanceId, ServiceStatusId};
use crate::service::guards::identity::{DatabaseIdentity, Relation, is_shared_url};
use crate::service::problems::check::Check;
use crate::service::problems::finding::Finding;
use crate::time::Timestamp;

/// Centrals that began to serve within this time of each other count as equally old.
const SAME_AGE: Duration = Duration::from_secs(10);

/// What a process reads in its database. A part is `None` if it is unknown.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DatabaseState {
    pub id: Option<String>,
    pub zones: Option<u64>,
    /// The row and time of the latest heartbeat.
    pub heartbeat: Option<(ServiceStatusId, Timestamp)>,
    /// The time by the database's clock.
    pub now: Option<Timestamp>,
    pub is_standby: bool,
}

/// A process and its database.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "DatabaseUser")]
pub struct ProcessDatabase {
    pub instance: Option<InstanceId>,
    pub host: String,
    /// The database's URL, without the password.
    pub location: String,
    pub serving_for: Duration,
    pub state: DatabaseState,
}

impl ProcessDatabase {
    fn identity(&self) -> DatabaseIdentity {
        DatabaseIdentity {
            deployment: self.state.id.clone(),
            timeline: None,
            url: is_shared_url(&self.location).then(|| self.location.clone()),
            has_zones: self.state.zones.map(|zones| zones > 0),
        }
    }

    /// Returns a clause that says which database the process uses. `subject` names the process, as in "this process".
    fn describe(&self, subject: &str) -> String {
        // Health reports are public, and the whole id is the key of the beacon's MAC.
        let id = self.state.id.as_deref().and_then(|id| id.split('-').next()).unwrap_or("none");
        let zones = match self.state.zones {
            Some(1) => String::from(", 1 zone"),
            Some(zones) => format!(", {zones} zones"),
            None => String::new(),
        };
        format!("{subject} on {} uses {} (id {id}{zones})", self.host, self.location)
    }
}

/// Where a process is in the history of a PostgreSQL database.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Timeline {
    /// Identifies the database with its standbys. The numbers of different ones cannot be compared.
    pub database: String,
    /// Grows with each promotion of a standby.
    pub number: u32,
    /// The process has used an earlier timeline.
    pub has_failed_over: bool,
}

impl Timeline {
    fn is_at_least(&self, other: &Self) -> bool {
        self.database == other.database && self.number >= other.number
    }
}

/// This process and a running central use different databases.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Mismatch {
    own: ProcessDatabase,
    central: ProcessDatabase,
    /// The timelines of the two, if both are known.
    timelines: Option<(Timeline, Timeline)>,
}

impl Mismatch {
    /// Compares the two. `heartbeat_at` is the time of the central's `state.heartbeat` row in this process's
    /// database, read after the central's.
    pub fn between(
        own: &ProcessDatabase,
        central: &ProcessDatabase,
        heartbeat_at: Option<Timestamp>,
    ) -> Option<Self> {
        // A standby may lag by any time, and may not have received the id yet.
        if own.state.is_standby && own.state.id.is_none() {
            return None;
        }
        let has_heartbeat = central.state.heartbeat.is_none_or(|(_, at)| heartbeat_at >= Some(at));
        let relation =
            own.identity().relation_to(&central.identity(), Some(has_heartbeat || own.state.is_standby));
        (relation != Relation::Same).then(|| Self {
            own: own.clone(),
            central: central.clone(),
            timelines: None,
        })
    }

    pub fn with_timelines(self, own: Option<Timeline>, central: Option<Timeline>) -> Self {
        Self { timelines: own.zip(central), ..self }
    }

    /// The identities of this process's database and of the central's.
    fn identities(&self) -> (DatabaseIdentity, DatabaseIdentity) {
        let (own, central) = self.timelines.clone().unzip();
        (
            DatabaseIdentity { timeline: own, ..self.own.identity() },
            DatabaseIdentity { timeline: central, ..self.central.identity() },
        )
    }

    /// What this process's database is to the central's.
    pub(crate) fn relation(&self) -> Relation {
        let (own, central) = self.identities();
        own.relation_to(&central, Some(false))
    }

    /// True if the central must give way, however long it has served.
    pub(crate) fn outranks_central(&self) -> bool {
        let (own, central) = self.identities();
        own.outranks(&central, Some(false))
    }

    /// True if this process, whose timeline is `own` by now, has since followed the central to its database.
    pub(crate) fn has_caught_up(&self, own: Option<&Timeline>) -> bool {
        match &self.timelines {
            Some((_, central)) => {
                self.relation() == Relation::FormerPrimary && own.is_some_and(|own| own.is_at_least(central))
            }
            // Without timelines, one URL with two results can only have been a fail-over.
            None => self.is_copy() && self.own.identity().shares_url(&self.central.identity()),
        }
    }

    pub(crate) fn is_copy(&self) -> bool {
        self.own.identity().shares_id(&self.central.identity())
    }

    /// True if the running central is probably the one in error: it has another deployment's database, with fewer zones.
    pub(crate) fn central_looks_misconfigured(&self) -> bool {
        let zones = self.own.state.zones.zip(self.central.state.zones);
        !self.is_copy() && zones.is_some_and(|(own, theirs)| own > theirs)
    }

    /// True if a waiting central may start once the other has stopped. Otherwise a central on the wrong database
    /// would take over during every restart of the right ones.
    pub(crate) fn may_take_over(&self) -> bool {
        self.central_looks_misconfigured() || self.central.state.zones == Some(0)
    }

    /// True if this central must stop although it serves already. Of two centrals, exactly one must.
    pub(crate) fn must_stop_serving(&self) -> bool {
        let (own, other) = (&self.own, &self.central);
        if other.instance.is_none() {
            return true;
        }
        if self.outranks_central() {
            return false;
        }
        if matches!(self.relation(), Relation::FormerPrimary | Relation::Empty) {
            return true;
        }
        if own.serving_for.abs_diff(other.serving_for) > SAME_AGE {
            return own.serving_for < other.serving_for;
        }
        let rank =
            |process: &ProcessDatabase| (process.state.zones, process.state.id.clone(), process.instance);
        rank(own) < rank(other)
    }

    pub fn finding(&self) -> Finding {
        let Self { own, central, .. } = self;
        let kind = if self.is_copy() { "a separate copy of the database" } else { "another database" };
        let fix = if self.central_looks_misconfigured() {
            format!(
                "if this is the right one, stop the central on {} and correct its [database] url",
                central.host
            )
        } else if self.relation() == Relation::FormerPrimary {
            String::from("a standby was promoted; stop the old primary, and this process follows by itself")
        } else {
            String::from(
                "correct [database] url and restart this process; to switch the deployment to this database, stop \
                 every other central first",
            )
        };
        Finding::new(
            Check::DatabaseIdentity,
            format!(
                "{kind}: {}, but {}",
                own.describe("this process"),
                central.describe("the running central")
            ),
            fix,
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn process(id: Option<&str>, zones: u64, seconds: u64) -> ProcessDatabase {
        let heartbeat = Some((ServiceStatusId::random(), Timestamp::from_micros(5)));
        ProcessDatabase {
            instance: Some(InstanceId::random()),
            host: format!("host{zones}"),
            location: String::from("sqlite:x"),
            serving_for: Duration::from_secs(seconds),
            state: DatabaseState {
                id: id.map(Into::into),
                zones: Some(zones),
                heartbeat,
                ..Default::default()
            },
        }
    }

    #[test]
    fn other_ids_and_copies_differ_but_a_lagging_standby_does_not() {
        let central = process(Some("a"), 1, 0);
        for (id, is_standby, heartbeat, differs) in [
            (Some("a"), false, Some(5), false),
            (Some("a"), false, Some(6), false),
            (Some("a"), false, Some(4), true),
            (Some("a"), false, None, true),
            (Some("b"), false, Some(5), true),
            (None, false, Some(5), true),
            (Some("a"), true, None, false),
            (None, true, None, false),
            (Some("b"), true, Some(5), true),
        ] {
            let mut own = process(id, 1, 0);
            own.state.is_standby = is_standby;
            let found = Mismatch::between(&own, &central, heartbeat.map(Timestamp::from_micros));
            assert_eq!(found.is_some(), differs, "{id:?} {is_standby} {heartbeat:?}");
        }
    }

    #[test]
    fn finding_names_both_databases() {
        let own = process(Some("a"), 1, 0);
        let problem =
            |central: &ProcessDatabase| Mismatch::between(&own, central, None).unwrap().finding().problem;
        let start =
            "another database: this process on host1 uses sqlite:x (id a, 1 zone), but the running central";
        let central = process(Some("b"), 2, 0);
        assert_eq!(problem(&central), format!("{start} on host2 uses sqlite:x (id b, 2 zones)"));
    }

    #[test]
    fn exactly_one_of_two_centrals_stops_serving() {
        let stops_serving = |a: &ProcessDatabase, b: &ProcessDatabase| {
            Mismatch::between(a, b, None).unwrap().must_stop_serving()
        };
        for (stays, goes) in [
            (process(Some("a"), 9, 0), process(Some("b"), 0, 5)),
            (process(Some("a"), 1, 60), process(Some("b"), 9, 0)),
            (process(Some("b"), 9, 0), process(Some("a"), 0, 60)),
            (process(Some("b"), 0, 0), process(Some("a"), 0, 0)),
        ] {
            assert!(stops_serving(&goes, &stays) && !stops_serving(&stays, &goes), "{stays:?}");
        }
    }

    #[test]
    fn only_the_likelier_database_takes_over() {
        let takes_over = |id, own, theirs| {
            Mismatch::between(&process(Some(id), own, 0), &process(Some("a"), theirs, 0), None)
                .unwrap()
                .may_take_over()
        };
        assert!(takes_over("b", 9, 1) && takes_over("b", 0, 0));
        assert!(!takes_over("b", 0, 9) && !takes_over("b", 9, 9) && !takes_over("a", 9, 1));
    }
}

//! Decides whether a host may serve, from what all hosts of a Raft cluster have announced about their databases.
//!
//! Without a broker, no message reaches another host's central, so [`crate::service::guards::standing`] has nothing to compare.
//!
//! Invariants:
//! - Among the databases that no other outranks by [`crate::service::guards::identity`], the majority wins.
//! - A host that holds back does not resume merely because the others have stopped.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::service::guards::database::Timeline;
use crate::service::guards::identity::{DatabaseIdentity, Relation};
use crate::service::guards::standing::HeldBack;
use crate::service::problems::check::Check;
use crate::service::problems::finding::Finding;

/// What a host announces. As JSON it is the id of a Raft group's member, so it must stay within 255 bytes.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct HostDatabase {
    /// A digest that identifies the host, also after a restart.
    pub node: String,
    /// The id in the database. A new database has none.
    pub deployment: Option<String>,
    /// A digest that identifies the PostgreSQL database with its standbys.
    pub system: String,
    /// A digest of the database's URL, without the password. If the URL is not shared, it differs between hosts.
    pub url: String,
    pub timeline: u32,
    /// The host has used an earlier timeline.
    pub has_failed_over: bool,
    pub has_zones: bool,
    /// The host has lost a comparison. It then loses a tie too, also after the winner has restarted.
    pub holds_back: bool,
}

impl HostDatabase {
    pub fn identity(&self) -> DatabaseIdentity {
        let timeline = Timeline {
            database: self.system.clone(),
            number: self.timeline,
            has_failed_over: self.has_failed_over,
        };
        DatabaseIdentity {
            deployment: self.deployment.clone(),
            timeline: Some(timeline),
            url: Some(self.url.clone()),
            has_zones: Some(self.has_zones),
        }
    }

    fn relation_to(&self, other: &Self) -> Relation {
        self.identity().relation_to(&other.identity(), None)
    }
}

/// A host's entry in the Raft group.
#[derive(Debug, Clone)]
pub struct Announcement {
    pub host: String,
    pub database: HostDatabase,
    /// Lower for an earlier announcement.
    pub since: i64,
}

/// Why a host holds back, and which of its services do.
#[derive(Debug, Clone)]
pub struct Hold {
    pub services: HeldBack,
    pub finding: Finding,
}

/// The result of a host's comparisons so far.
#[derive(Debug, Default)]
pub struct HostStanding {
    /// The latest announcement of each other host, by its `node`.
    others: BTreeMap<String, Announcement>,
    pub hold: Option<Hold>,
}

impl HostStanding {
    /// Compares `own` with the announcements of the `others` that run. `location` is this host's database URL.
    pub fn compare(&mut self, own: &Announcement, others: Vec<Announcement>, location: &str) {
        if self.hold.is_none() {
            self.others.clear();
        }
        self.others.extend(others.into_iter().map(|one| (one.database.node.clone(), one)));
        let all = Vec::from_iter(self.others.values().chain([own]));
        let is_outranked = |one: &Announcement| {
            all.iter().any(|other| other.database.identity().outranks(&one.database.identity(), None))
        };
        let rank = |one: &Announcement| {
            let is_with_it = |other: &HostDatabase| {
                matches!(one.database.relation_to(other), Relation::Same | Relation::Promoted)
            };
            let hosts = all.iter().filter(|other| is_with_it(&other.database)).count();
            (hosts, !one.database.holds_back, Reverse(one.since))
        };
        let winner = all.iter().filter(|one| !is_outranked(one)).max_by_key(|one| rank(one));
        self.hold = winner.and_then(|winner| hold(&own.database, winner, location));
    }
}

fn hold(own: &HostDatabase, winner: &Announcement, location: &str) -> Option<Hold> {
    let Announcement { host, database: theirs, .. } = winner;
    let relation = own.relation_to(theirs);
    if relation == Relation::Same {
        return None;
    }
    let is_copy = own.deployment == theirs.deployment;
    let finding = if relation == Relation::FormerPrimary {
        Finding::new(
            Check::DatabaseIdentity,
            format!(
                "a former primary: this process reaches timeline {} at {location}, but {host} uses timeline {}",
                own.timeline, theirs.timeline
            ),
            "a standby was promoted; stop the old primary, and this process follows by itself",
        )
    } else {
        let kind = if is_copy { "a separate copy of the database" } else { "another database" };
        Finding::new(
            Check::DatabaseIdentity,
            format!("{kind}: this process uses {location}, which is not the database of {host}"),
            "give every host the same [database] url, and restart those that had another",
        )
    };
    // Old DNS answers are better than none, but those of another deployment are wrong.
    let keeps_answering = is_copy && relation != Relation::Empty;
    let services = if keeps_answering { HeldBack::Central } else { HeldBack::All };
    Some(Hold { services, finding })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Host number `at` has announced itself after those with lower numbers.
    fn announcement(at: usize, kind: &str) -> Option<Announcement> {
        let right = HostDatabase {
            node: at.to_string(),
            deployment: Some("a".into()),
            timeline: 1,
            has_zones: true,
            ..HostDatabase::default()
        };
        let database = match kind {
            "-" => return None,
            "right" => right,
            "promoted" => HostDatabase { timeline: 2, ..right },
            "followed" => HostDatabase { timeline: 2, has_failed_over: true, url: "own".into(), ..right },
            "drill" => HostDatabase { timeline: 2, url: "own".into(), ..right },
            "dump" => HostDatabase { system: "other".into(), ..right },
            "stranger" => HostDatabase { deployment: Some("b".into()), ..right },
            "held" => HostDatabase { deployment: Some("b".into()), holds_back: true, ..right },
            "empty" => HostDatabase { deployment: Some("c".into()), has_zones: false, ..right },
            _ => unreachable!("{kind}"),
        };
        Some(Announcement { host: at.to_string(), database, since: at as i64 })
    }

    #[test]
    fn later_timeline_wins_and_then_the_majority() {
        // Each step lists the databases of three hosts, with "-" for a stopped host.
        for (steps, own, expected) in [
            ("right right right", 0, HeldBack::Nothing),
            ("right right promoted", 0, HeldBack::Central),
            ("right right promoted", 2, HeldBack::Nothing),
            ("right right followed", 0, HeldBack::Central),
            ("right right promoted, right right -", 0, HeldBack::Central),
            ("right right promoted, promoted - -", 0, HeldBack::Nothing),
            ("stranger right promoted", 2, HeldBack::Nothing),
            ("drill right right", 0, HeldBack::Central),
            ("drill right right", 1, HeldBack::Nothing),
            ("dump right right", 0, HeldBack::Central),
            ("dump right right, dump dump -", 0, HeldBack::Nothing),
            ("right dump right, right dump dump", 1, HeldBack::Nothing),
            // Of two hosts, the first to move waits for the second.
            ("right dump -", 1, HeldBack::Central),
            ("right dump -, dump dump -", 1, HeldBack::Nothing),
            ("right right right, dump - -", 0, HeldBack::Nothing),
            ("stranger right right", 0, HeldBack::All),
            ("stranger right right, stranger - -", 0, HeldBack::All),
            ("right stranger -", 0, HeldBack::Nothing),
            ("right stranger -", 1, HeldBack::All),
            ("held right -", 0, HeldBack::All),
            ("held right -", 1, HeldBack::Nothing),
            ("empty right -", 0, HeldBack::All),
            ("empty right -", 1, HeldBack::Nothing),
            ("empty empty right", 2, HeldBack::Nothing),
            ("empty empty right", 0, HeldBack::All),
            ("empty empty empty", 0, HeldBack::Nothing),
        ] {
            let mut standing = HostStanding::default();
            for step in steps.split(", ") {
                let mut all =
                    Vec::from_iter(step.split(' ').enumerate().map(|(at, kind)| announcement(at, kind)));
                let own = all.remove(own).unwrap();
                standing.compare(&own, all.into_iter().flatten().collect(), "url");
            }
            assert_eq!(
                standing.hold.map(|hold| hold.services).unwrap_or_default(),
                expected,
                "{steps} {own}"
            );
        }
    }

    #[test]
    fn longest_announcement_is_a_valid_member_id() {
        let digest = crate::service::problems::setup::digest("");
        let longest = HostDatabase {
            node: digest.clone(),
            deployment: Some(uuid::Uuid::nil().to_string()),
            system: digest.clone(),
            url: digest,
            timeline: u32::MAX,
            ..HostDatabase::default()
        };
        assert!(serde_json::to_string(&longest).unwrap().len() <= 255);
    }
}

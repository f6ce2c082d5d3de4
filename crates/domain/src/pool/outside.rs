//! The secondaries in a pool's `also_notifies`, which Ordain does not manage, and what is wrong with one.
//!
//! Every 20 seconds, and after its start, each worker queries such a server for those of the 100 most recently
//! published zones that it has not yet seen there. The hourly serial check covers the other zones.
//!
//! Invariant: such a server need not have every zone, nor answer queries. Neither is a problem.

use super::{Pool, ns_addresses};
use crate::dns::host_port::HostPort;
use crate::dns::name::Name;
use crate::dns::serial::Serial;
use crate::service::problems::check::Check;
use crate::service::problems::finding::Finding;

/// True if a name in the pool's NS records belongs to a server that gets NOTIFY, but not the pool's new zones.
pub fn has_name_server(pool: &Pool) -> bool {
    let is_target = |at: &HostPort| pool.targets.iter().any(|target| target.notify_at() == *at);
    let mut notified = pool.also_notifies.iter().map(|server| &server.at);
    notified.any(|at| !is_target(at) && ns_addresses::listed_name(pool, at).is_some())
}

/// What a server shows of a zone.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Shown {
    Current,
    Behind(Serial),
    /// It is set up for the zone, and has no data of it.
    Empty,
    /// It lacks the zone, or refuses the query.
    Absent,
    Silent,
}

/// How a server has answered NOTIFY.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Notified {
    Accepted,
    /// With the response to the first attempt.
    Refused(String),
    Silent,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Trouble {
    Silent,
    Refuses(String),
    MissesNotify,
    Behind(Serial),
    Empty,
}

impl Trouble {
    pub fn of(shown: Shown, notified: Notified) -> Option<Self> {
        match (shown, notified) {
            (Shown::Silent, Notified::Silent) => Some(Self::Silent),
            (Shown::Absent | Shown::Silent, _) | (Shown::Current, Notified::Accepted | Notified::Silent) => {
                None
            }
            (Shown::Empty, _) => Some(Self::Empty),
            (_, Notified::Refused(response)) => Some(Self::Refuses(response)),
            (Shown::Behind(_), Notified::Silent) => Some(Self::MissesNotify),
            (Shown::Behind(serial), Notified::Accepted) => Some(Self::Behind(serial)),
        }
    }

    pub fn finding(&self, server: &HostPort, zone: &Name) -> Finding {
        const TRANSFERS: &str = "see its log. It must reach a name server of this deployment over TCP, and sign with a \
            transfer key of the zone (`ordain zone transfer-key create`). If it should not have the zone, remove the \
            zone there";
        let (problem, fix) = match self {
            Self::Silent => (
                String::from("answers neither queries nor NOTIFY"),
                "start it, open its port for this host, or remove it from `also_notifies` of the pool",
            ),
            Self::Refuses(response) => (
                format!(
                    "refuses this host's NOTIFY for {zone} ({response}), so changes wait for its refresh timer"
                ),
                "allow NOTIFY from this host's address there, with the zone's transfer key or without a key",
            ),
            Self::MissesNotify => (
                format!("is behind with {zone}, and does not answer this host's NOTIFY"),
                "let NOTIFY from this host's address through to it",
            ),
            Self::Behind(serial) => {
                (format!("accepts NOTIFY, but still has serial {serial} of {zone}"), TRANSFERS)
            }
            Self::Empty => (format!("has no data of {zone}"), TRANSFERS),
        };
        Finding::new(Check::OutsideSecondary, format!("the outside secondary {server} {problem}"), fix)
            .about(server.to_string())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ids::AlsoNotifyId;
    use crate::pool::AlsoNotify;

    #[test]
    fn copy_and_response_decide_the_trouble() {
        let old = Serial::new(1);
        let refuses = || Some(Trouble::Refuses(String::from("REFUSED")));
        for (shown, expected) in [
            (Shown::Current, [None, refuses(), None]),
            (Shown::Behind(old), [Some(Trouble::Behind(old)), refuses(), Some(Trouble::MissesNotify)]),
            (Shown::Empty, [Some(Trouble::Empty), Some(Trouble::Empty), Some(Trouble::Empty)]),
            (Shown::Absent, [None, None, None]),
            (Shown::Silent, [None, None, Some(Trouble::Silent)]),
        ] {
            let responses =
                [Notified::Accepted, Notified::Refused(String::from("REFUSED")), Notified::Silent];
            assert_eq!(responses.map(|notified| Trouble::of(shown, notified)), expected, "{shown:?}");
        }
    }

    #[test]
    fn notified_server_is_a_name_server_if_the_ns_records_name_it() {
        for (host, expected) in [("192.0.2.2", true), ("ns2.example.org", true), ("192.0.2.9", false)] {
            let mut pool = ns_addresses::tests::pool("native", &["192.0.2.1"]);
            pool.also_notifies.push(AlsoNotify { id: AlsoNotifyId::random(), at: HostPort::new(host, 53) });
            assert_eq!(has_name_server(&pool), expected, "{host}");
        }
    }
}

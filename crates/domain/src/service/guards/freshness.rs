//! Decides whether a name server is behind the others of its pool, from the heartbeats that each has last read.
//!
//! The database dates the heartbeats, so no host's clock matters. The rule needs neither the database nor a quorum.
//!
//! Invariants:
//! - A server yields only to a later heartbeat, so the newest reachable server always answers.
//! - An answer counts only with a MAC over the query's random label, keyed by the database's id. The beacon's name
//!   travels in the clear, but does not reveal that id. So a forged or replayed answer silences no server.
//!
//! A server that reads no new heartbeat asks the others over UDP, at their private and public addresses. It is
//! behind while one has a heartbeat that is later by more than the [`tolerance`].

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use data_encoding::HEXLOWER;
use hmac::{Hmac, KeyInit as _, Mac as _};
use sha2::Sha256;

use crate::dns::host_port::HostPort;
use crate::dns::name::Name;
use crate::pool::{Pool, ns_addresses};
use crate::service::guards::beacon::{self, Beacon};
use crate::service::guards::fitness::{Reason, Unfit};
use crate::time::Timestamp;

/// The name of a query whose answer must be signed: a random label below the beacon's name.
pub fn challenge(database_id: &str, nonce: [u8; 16]) -> Option<Name> {
    Name::parse(&format!("{}.{}", HEXLOWER.encode(&nonce), beacon::name(database_id)?.as_str())).ok()
}

/// The answer to a challenge, whose name is given in wire format and lower case.
pub fn sign(database_id: &str, challenge: &[u8], heartbeat: Timestamp) -> Option<String> {
    let tag = mac(database_id, challenge, heartbeat)?.finalize().into_bytes();
    Some(format!("{} {}", heartbeat.micros(), HEXLOWER.encode(&tag)))
}

/// Returns the heartbeat of a genuine answer. Ignores further words, which later releases may add.
pub fn verify(database_id: &str, challenge: &Name, answer: &str) -> Option<Timestamp> {
    let mut words = answer.split(' ');
    let heartbeat = Timestamp::from_micros(words.next()?.parse().ok()?);
    let tag = HEXLOWER.decode(words.next()?.as_bytes()).ok()?;
    mac(database_id, &challenge.to_wire(), heartbeat)?.verify_slice(&tag).ok()?;
    Some(heartbeat)
}

fn mac(database_id: &str, challenge: &[u8], heartbeat: Timestamp) -> Option<Hmac<Sha256>> {
    let mac = Hmac::new_from_slice(database_id.as_bytes()).ok()?;
    Some(mac.chain_update(challenge).chain_update(heartbeat.micros().to_be_bytes()))
}

/// The addresses of each pool of built-in name servers: those that it polls, which are often private, and the public ones.
pub fn servers(pools: &[Pool]) -> Vec<BTreeSet<HostPort>> {
    let addresses = |pool: &Pool| {
        let public = Vec::from_iter(ns_addresses::listed(pool).into_values().flatten());
        let mut found = BTreeSet::new();
        for server in &pool.nameservers {
            found.insert(server.at.clone());
            found.extend(public.iter().map(|address| HostPort::new(address.to_string(), server.at.port)));
        }
        found
    };
    let built_in = pools.iter().filter(|pool| pool.targets.iter().any(|target| target.driver == "native"));
    built_in.map(addresses).filter(|found| !found.is_empty()).collect()
}

/// True if this server has read no new heartbeat for so long that it must ask the others. A server that follows its
/// database never asks.
pub fn is_in_doubt(own: Beacon, heartbeat_interval: Duration) -> bool {
    own.age >= beacon::max_silence(heartbeat_interval) / 2
}

/// How long a server goes on answering after it has found a newer one. When a database returns, the servers notice it
/// some seconds apart, and those that notice it later have missed nothing yet.
pub fn grace(heartbeat_interval: Duration) -> Duration {
    heartbeat_interval.saturating_mul(3) / 4
}

/// How far behind the others a server may be. `waiting` is the time since its start, if it answers no queries yet.
///
/// Such a server first yields to any later heartbeat. Its machine may have gone back to a recent snapshot, and its
/// database usually follows within seconds. After a power cut the database may stay away, so that wait ends.
pub fn tolerance(waiting: Option<Duration>, heartbeat_interval: Duration) -> Duration {
    let limit = beacon::max_silence(heartbeat_interval);
    if waiting.is_some_and(|time| time < limit) { Duration::ZERO } else { limit }
}

/// The report of a server that has read the heartbeat `own`, if others have read a later one. A server does not
/// know which of the `pools` it is in, so each must have such a server. Otherwise a whole pool could fall silent.
pub fn compare(
    own: Timestamp,
    pools: &[BTreeSet<HostPort>],
    heartbeats: &BTreeMap<HostPort, Timestamp>,
    tolerance: Duration,
) -> Option<Unfit> {
    let limit = own.plus(tolerance);
    let is_newer = |at: &&HostPort| heartbeats.get(*at).is_some_and(|heartbeat| *heartbeat > limit);
    let newer: Vec<&HostPort> = pools.iter().map(|pool| pool.iter().find(is_newer)).collect::<Option<_>>()?;
    let at = newer.first()?;
    let message = format!(
        "this host answers no DNS queries but with SERVFAIL, because the name server at {at} has newer data"
    );
    Some(Unfit::new(Reason::Behind, message))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::pool::ns_addresses::tests::pool;

    const INTERVAL: Duration = Duration::from_secs(10);

    fn seconds(seconds: i64) -> Timestamp {
        Timestamp::from_micros(seconds * 1_000_000)
    }

    #[test]
    fn server_yields_only_to_a_much_later_heartbeat() {
        // Each inner list has the heartbeats of one pool's servers.
        for (own, others, is_behind) in [
            (100, vec![], false),
            (100, vec![vec![100, 100]], false),
            (100, vec![vec![110, 130]], false),
            (100, vec![vec![100, 131]], true),
            // The newest server, after all have lost the database.
            (9000, vec![vec![100, 131]], false),
            // A whole pool has lost the database.
            (100, vec![vec![100, 100], vec![9000]], false),
            (100, vec![vec![100, 9000], vec![9000]], true),
        ] {
            let mut pools = Vec::new();
            let mut heartbeats = BTreeMap::new();
            for (number, pool) in others.iter().enumerate() {
                let address = |at: &i64| HostPort::new(format!("pool{number}-{at}"), 53);
                pools.push(pool.iter().map(address).collect());
                heartbeats.extend(pool.iter().map(|at| (address(at), seconds(*at))));
            }
            assert_eq!(
                compare(seconds(own), &pools, &heartbeats, tolerance(None, INTERVAL)).is_some(),
                is_behind,
                "{own} {others:?}"
            );
        }
    }

    #[test]
    fn starting_server_first_yields_to_any_later_heartbeat() {
        let other = HostPort::new("other", 53);
        let pools = [BTreeSet::from([other.clone()])];
        for (waiting, heartbeat, is_behind) in
            [(0, 100, false), (0, 101, true), (29, 114, true), (30, 114, false), (30, 131, true)]
        {
            let heartbeats = BTreeMap::from([(other.clone(), seconds(heartbeat))]);
            let tolerance = tolerance(Some(Duration::from_secs(waiting)), INTERVAL);
            let unfit = compare(seconds(100), &pools, &heartbeats, tolerance);
            assert_eq!(unfit.is_some(), is_behind, "{waiting} {heartbeat}");
        }
    }

    #[test]
    fn server_asks_only_after_it_has_missed_a_heartbeat() {
        for (age, expected) in [(0, false), (12, false), (15, true)] {
            let own = Beacon { heartbeat: seconds(100), age: Duration::from_secs(age) };
            assert_eq!(is_in_doubt(own, INTERVAL), expected, "{age}");
        }
    }

    #[test]
    fn forged_or_replayed_answer_does_not_count() {
        let asked = challenge("id", [1; 16]).unwrap();
        let earlier = challenge("id", [2; 16]).unwrap();
        let answer = |id, name: &Name| sign(id, &name.to_wire(), seconds(100)).unwrap();
        let genuine = answer("id", &asked);
        for (case, text, counts) in [
            ("genuine", genuine.clone(), true),
            ("from a later release", format!("{genuine} more"), true),
            ("replayed", answer("id", &earlier), false),
            ("another key", answer("other", &asked), false),
            ("keyed by the public name", answer(beacon::name("id").unwrap().as_str(), &asked), false),
            ("another heartbeat", format!("9{genuine}"), false),
            ("shortened", genuine[..genuine.len() - 2].to_owned(), false),
            ("without a MAC", String::from("100000000 "), false),
            ("the plain beacon", String::from("100000000 10"), false),
        ] {
            assert_eq!(verify("id", &asked, &text), counts.then_some(seconds(100)), "{case}");
        }
    }

    #[test]
    fn built_in_servers_are_asked_at_private_and_public_addresses() {
        assert_eq!(servers(&[pool("bind9", &["10.0.0.1"])]), []);
        let native = pool("native", &["10.0.0.1"]);
        let public = ns_addresses::listed(&native).into_values().flatten().map(|address| address.to_string());
        let expected = BTreeSet::from_iter(public.chain([String::from("10.0.0.1")]));
        assert!(expected.len() > 1);
        assert_eq!(BTreeSet::from_iter(servers(&[native]).into_iter().flatten().map(|at| at.host)), expected);
    }
}

//! The name servers that a primary zone adds to its pool's, such as a secondary at another provider.
//!
//! Invariants:
//! - The apex NS recordset is the pool's names followed by these, each name once.
//! - Nothing polls these servers, so only the SOA expire time bounds how far they can be behind.

use std::time::Duration;

use crate::dns::name::Name;
use crate::dns::soa;
use crate::pool::Pool;
use crate::time::Timestamp;

/// Per zone.
pub const MAX_EXTRA_NS: usize = 8;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ExtraNs {
    pub hosts: Vec<Name>,
    /// Until then, a server may hold a copy of the zone with a longer expire time than the present one.
    pub old_copies_until: Timestamp,
}

impl ExtraNs {
    /// The data of the zone's apex NS records in `pool`.
    pub fn records(&self, pool: &Pool) -> Vec<String> {
        let own = self.hosts.iter().filter(|host| !is_of_pool(host, pool));
        soa::ns_records(pool).into_iter().chain(own.map(Name::to_string)).collect()
    }

    /// Checks a list that is to replace this one. A name that the pool has taken on since it was added may stay.
    pub fn check(&self, wanted: &[Name], pool: &Pool) -> Result<(), String> {
        for (at, host) in wanted.iter().enumerate() {
            if wanted.iter().take(at).any(|earlier| earlier == host) {
                return Err(format!("{host} is in the list twice"));
            }
            // One that an earlier release has accepted may stay, so that the others can still be edited.
            if host.label_count() < 2 && !self.hosts.contains(host) {
                return Err(format!("{host} is not a full host name, such as ns3.example.org."));
            }
            if is_of_pool(host, pool) && !self.hosts.contains(host) {
                return Err(format!(
                    "{host} is a name server of the zone's pool; list only the further ones"
                ));
            }
        }
        Ok(())
    }

    /// Records that the SOA expire time, which was `expire`, is being lowered.
    pub fn outlast(&mut self, expire: u32, now: Timestamp) {
        self.old_copies_until = self.old_copies_until.max(now.plus(Duration::from_secs(expire.into())));
    }

    /// How long one of the servers may go on answering from a version that is replaced at `now`.
    pub fn max_lag(&self, expire: u32, now: Timestamp) -> Duration {
        match self.hosts.is_empty() {
            true => Duration::ZERO,
            false => Duration::from_secs(expire.into()).max(self.old_copies_until.since(now)),
        }
    }
}

fn is_of_pool(host: &Name, pool: &Pool) -> bool {
    pool.ns_records.iter().any(|ns| ns.hostname == *host)
}

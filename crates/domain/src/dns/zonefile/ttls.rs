//! Determines the TTL of each record as BIND 9 does.
//!
//! A record without a TTL gets the current `$TTL` or, without one, the last TTL in the file. An SOA record that has
//! none of these gets its minimum field, which then acts as `$TTL`.
//!
//! Among consecutive records of one owner, the first TTL of a type applies to the later records of that type. Glue does
//! not interrupt the records of its delegation.

use crate::dns::name::Name;
use crate::dns::rdata::RData;
use crate::dns::record_type::RecordType;
use crate::dns::ttl::Ttl;

/// Bounds the types and name servers that are remembered for an owner.
const MAX_REMEMBERED: usize = 128;

#[derive(Debug, Default)]
pub(super) struct Ttls {
    /// The first `$TTL`.
    pub(super) first_default: Option<Ttl>,
    default: Option<Ttl>,
    last: Option<Ttl>,
    current: Run,
    glue: Option<Run>,
}

/// Consecutive records of one owner.
#[derive(Debug, Default)]
struct Run {
    owner: String,
    ttls: Vec<(RecordType, Ttl)>,
    servers: Vec<Name>,
}

impl Run {
    fn of(owner: &Name) -> Self {
        Self { owner: owner.as_str().to_owned(), ..Self::default() }
    }

    fn ttl(&self, rtype: RecordType) -> Option<Ttl> {
        self.ttls.iter().find(|(other, _)| *other == rtype).map(|(_, ttl)| *ttl)
    }
}

impl Ttls {
    /// Applies `$TTL`.
    pub(super) fn set_default(&mut self, ttl: Ttl) {
        self.default = Some(ttl);
        self.first_default.get_or_insert(ttl);
    }

    /// Returns the TTL that a record has by itself. `minimum` is set for an SOA record.
    pub(super) fn resolve(&mut self, own: Option<Ttl>, minimum: Option<Ttl>) -> Option<Ttl> {
        if own.or(self.default).or(self.last).is_none() {
            self.default = minimum;
        }
        self.last = own.or(self.default).or(self.last);
        self.last
    }

    /// Notes the owner of a line. Owners that differ in case count as different.
    pub(super) fn enter(&mut self, owner: &Name) {
        self.glue.take_if(|glue| glue.owner != owner.as_str());
        if self.glue.is_none() && self.current.owner != owner.as_str() {
            match self.current.servers.contains(owner) {
                true => self.glue = Some(Run::of(owner)),
                false => self.current = Run::of(owner),
            }
        }
    }

    /// Adds a record of the owner last entered, and returns the TTL of its recordset.
    pub(super) fn join(&mut self, data: &RData, ttl: Ttl) -> Ttl {
        let run = self.glue.as_mut().unwrap_or(&mut self.current);
        if let RData::Ns(server) = data
            && run.servers.len() < MAX_REMEMBERED
        {
            run.servers.push(server.clone());
        }
        let first = run.ttl(data.record_type());
        if first.is_none() && run.ttls.len() < MAX_REMEMBERED {
            run.ttls.push((data.record_type(), ttl));
        }
        *self.last.insert(first.unwrap_or(ttl))
    }

    /// The TTL of the run in progress, if a generated record belongs to one of its recordsets.
    pub(super) fn pending(&self, owner: &Name, rtype: RecordType) -> Option<Ttl> {
        let mut runs = std::iter::once(&self.current).chain(&self.glue);
        runs.find(|run| run.owner.eq_ignore_ascii_case(owner.as_str()))?.ttl(rtype)
    }
}

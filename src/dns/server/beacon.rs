//! Answers the queries for the last heartbeat that this server has read. A copy of the database finds its original by
//! them ([`beacon`]), and a server that is behind finds a newer one ([`freshness`]).
//!
//! Invariant: a suspended server answers them too.

use std::collections::BTreeSet;
use std::time::Duration;

use ordain_domain::dns::host_port::HostPort;
use ordain_domain::dns::name::Name;
use ordain_domain::service::guards::beacon::{self, Beacon};
use ordain_domain::service::guards::freshness;
use ordain_domain::time::Timestamp;
use parking_lot::RwLock;
use tokio::time::Instant;

use crate::dns::wire::{Names, Rcode, Request, Section, Writer, class};

const TXT: u16 = 16;
/// The labels of [`beacon::name`]. A challenge has one more.
const LABELS: usize = 3;
/// The size of a response without EDNS, which is enough.
const SIZE_LIMIT: u16 = 512;
/// The age of a heartbeat from the local copy. It exceeds any heartbeat interval, because such a server follows no
/// running deployment.
const COPY_AGE: Duration = Duration::from_secs(86_400);

/// What mdns has last read in its database.
#[derive(Debug, Default)]
pub(crate) struct BeaconState {
    reading: RwLock<Option<Reading>>,
    /// The addresses of each pool's built-in name servers, which are needed when the database is away.
    servers: RwLock<Vec<BTreeSet<HostPort>>>,
}

#[derive(Debug)]
struct Reading {
    database_id: String,
    /// The name in wire format.
    name: Vec<u8>,
    heartbeat: Timestamp,
    /// `None` for a heartbeat from the local copy.
    since: Option<Instant>,
}

impl Reading {
    fn beacon(&self) -> Beacon {
        Beacon { heartbeat: self.heartbeat, age: self.since.map_or(COPY_AGE, |since| since.elapsed()) }
    }
}

impl BeaconState {
    /// Call this once the changes up to `heartbeat` are applied.
    pub(crate) fn update(&self, database_id: Option<String>, heartbeat: Option<Timestamp>) {
        let heartbeat = heartbeat.unwrap_or(beacon::NO_HEARTBEAT);
        let mut known = self.reading.write();
        let since = known
            .as_ref()
            .filter(|old| old.heartbeat == heartbeat)
            .map_or(Some(Instant::now()), |old| old.since);
        *known = database_id.and_then(|database_id| {
            let name = beacon::name(&database_id)?.to_wire();
            Some(Reading { database_id, name, heartbeat, since })
        });
    }

    /// Call this before data of the local copy is served. Returns false if the copy is of another database.
    pub(crate) fn fall_back(&self, database_id: &str, heartbeat: Option<Timestamp>) -> bool {
        let heartbeat = heartbeat.unwrap_or(beacon::NO_HEARTBEAT);
        let mut known = self.reading.write();
        if known.is_none() {
            let reading = |name: Name| Reading {
                database_id: database_id.to_owned(),
                name: name.to_wire(),
                heartbeat,
                since: None,
            };
            *known = beacon::name(database_id).map(reading);
        }
        let Some(known) = known.as_mut().filter(|known| known.database_id == database_id) else {
            return false;
        };
        known.heartbeat = known.heartbeat.min(heartbeat);
        known.since = None;
        true
    }

    pub(crate) fn servers(&self) -> Vec<BTreeSet<HostPort>> {
        self.servers.read().clone()
    }

    pub(crate) fn set_servers(&self, servers: Vec<BTreeSet<HostPort>>) {
        *self.servers.write() = servers;
    }

    /// The database's id and this server's beacon, unless the database has no id yet.
    pub(crate) fn own(&self) -> Option<(String, Beacon)> {
        self.reading.read().as_ref().map(|known| (known.database_id.clone(), known.beacon()))
    }

    /// Appends the answer, and returns true, if the request is a query for the beacon.
    pub(super) fn answer(&self, request: &Request<'_>, out: &mut Vec<u8>) -> bool {
        let question = &request.question;
        let name = question.name.key();
        if question.kind != TXT || question.class != class::IN || !name.ends_with(b"\x07invalid\0") {
            return false;
        }
        let Some(text) = self.text(name, question.name.labels()) else { return false };
        let data = [&[u8::try_from(text.len()).unwrap_or(0)], text.as_bytes()].concat();
        let mut names = Names::<8>::any_case();
        let mut writer = Writer::reply(out, &mut names, request, SIZE_LIMIT.into(), SIZE_LIMIT);
        writer.authoritative();
        let fits = writer.record(Section::Answer, name, TXT, 0, &data).is_ok();
        writer.finish(if fits { Rcode::NoError } else { Rcode::ServFail });
        true
    }

    fn text(&self, name: &[u8], labels: usize) -> Option<String> {
        let known = self.reading.read();
        let known = known.as_ref().filter(|known| name.ends_with(&known.name))?;
        match labels.checked_sub(LABELS)? {
            0 => Some(known.beacon().to_text()),
            1 => freshness::sign(&known.database_id, name, known.heartbeat),
            _ => None,
        }
    }
}

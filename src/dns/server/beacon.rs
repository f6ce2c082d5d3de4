//! Answers the queries for the last heartbeat that this server has read. A copy of the database finds its original by
//! them ([`beacon`]), and a server that is behind finds a newer one ([`freshness`]).
//!
//! Invariant: a suspended server answers them too.

use parking_lot::RwLock;
use tokio::time::Instant;

use crate::dns::wire::{Names, Rcode, Request, Section, Writer, class};
use crate::domain::service::beacon::{self, Beacon};
use crate::domain::service::freshness;
use crate::domain::time::Timestamp;

const TXT: u16 = 16;
/// The labels of [`beacon::name`]. A challenge has one more.
const LABELS: usize = 3;
/// The size of a response without EDNS, which is enough.
const SIZE_LIMIT: u16 = 512;

/// What mdns has last read in its database.
#[derive(Debug, Default)]
pub(crate) struct BeaconState(RwLock<Option<Reading>>);

#[derive(Debug)]
struct Reading {
    database_id: String,
    /// The name in wire format.
    name: Vec<u8>,
    heartbeat: Timestamp,
    since: Instant,
}

impl Reading {
    fn beacon(&self) -> Beacon {
        Beacon { heartbeat: self.heartbeat, age: self.since.elapsed() }
    }
}

impl BeaconState {
    /// Call this once the changes up to `heartbeat` are applied.
    pub(crate) fn update(&self, database_id: Option<String>, heartbeat: Option<Timestamp>) {
        let heartbeat = heartbeat.unwrap_or(beacon::NO_HEARTBEAT);
        let mut known = self.0.write();
        let since = known
            .as_ref()
            .filter(|old| old.heartbeat == heartbeat)
            .map_or_else(Instant::now, |old| old.since);
        *known = database_id.and_then(|database_id| {
            let name = beacon::name(&database_id)?.to_wire();
            Some(Reading { database_id, name, heartbeat, since })
        });
    }

    /// The database's id and this server's beacon, unless the database has no id yet.
    pub(crate) fn own(&self) -> Option<(String, Beacon)> {
        self.0.read().as_ref().map(|known| (known.database_id.clone(), known.beacon()))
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
        let known = self.0.read();
        let known = known.as_ref().filter(|known| name.ends_with(&known.name))?;
        match labels.checked_sub(LABELS)? {
            0 => Some(known.beacon().to_text()),
            1 => freshness::sign(&known.database_id, name, known.heartbeat),
            _ => None,
        }
    }
}

//! Answers the query by which a copy of the database finds this deployment; see [`crate::domain::service::beacon`].

use parking_lot::RwLock;
use tokio::time::Instant;

use crate::dns::wire::{Names, Rcode, Request, Section, Writer, class};
use crate::domain::service::beacon::{self, Beacon};
use crate::domain::time::Timestamp;

const TXT: u16 = 16;
/// The labels of [`beacon::name`].
const LABELS: usize = 3;
/// The size of a response without EDNS, which is enough.
const SIZE_LIMIT: u16 = 512;

/// What mdns has last read in its database.
#[derive(Debug, Default)]
pub(crate) struct BeaconState(RwLock<Option<Reading>>);

#[derive(Debug)]
struct Reading {
    /// The name in wire format.
    name: Vec<u8>,
    heartbeat: Timestamp,
    since: Instant,
}

impl BeaconState {
    pub(crate) fn update(&self, database_id: Option<&str>, heartbeat: Option<Timestamp>) {
        let name = database_id.and_then(beacon::name).map(|name| name.to_wire());
        let heartbeat = heartbeat.unwrap_or(beacon::NO_HEARTBEAT);
        let mut known = self.0.write();
        let since = known
            .as_ref()
            .filter(|old| old.heartbeat == heartbeat)
            .map_or_else(Instant::now, |old| old.since);
        *known = name.map(|name| Reading { name, heartbeat, since });
    }

    /// Appends the answer, and returns true, if the request is the beacon's query.
    pub(super) fn answer(&self, request: &Request<'_>, out: &mut Vec<u8>) -> bool {
        let (question, name) = (&request.question, request.question.name.key());
        let is_candidate =
            question.kind == TXT && question.class == class::IN && question.name.labels() == LABELS;
        if !is_candidate || !name.ends_with(b"\x07invalid\0") {
            return false;
        }
        let known = self.0.read();
        let Some(Reading { heartbeat, since, .. }) = known.as_ref().filter(|known| known.name == name) else {
            return false;
        };
        let text = Beacon { heartbeat: *heartbeat, age: since.elapsed() }.to_text();
        let data = [&[u8::try_from(text.len()).unwrap_or(0)], text.as_bytes()].concat();
        let mut names = Names::<8>::any_case();
        let mut writer = Writer::reply(out, &mut names, request, SIZE_LIMIT.into(), SIZE_LIMIT);
        writer.authoritative();
        let fits = writer.record(Section::Answer, name, TXT, 0, &data).is_ok();
        writer.finish(if fits { Rcode::NoError } else { Rcode::ServFail });
        true
    }
}

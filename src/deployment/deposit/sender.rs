//! Keeps one deposit current with the ledger and the change feed.
//!
//! Each start sends everything again. That fills a rebuilt second server, and replaces what an old secrets key encrypted.
//!
//! Invariants:
//! - The head gets a mark only with the last entry up to that mark.
//! - Nothing is sent before it is durable, or a power cut would look like a restore.

use ordain_domain::ids::ZoneId;
use ordain_domain::service::deposit::{Change, Entry, Head, ZoneNote};
use ordain_domain::service::ledger::Subject;
use ordain_domain::time::Timestamp;
use ordain_runtime::clock::Clock;
use ordain_store::repo::ledger::{self, Fact};
use ordain_store::repo::{recovery, zone_states, zones};
use ordain_store::{Store, StoreError, Tx};
use thiserror::Error;
use uuid::Uuid;

use super::{Content, SecondServer};
use crate::actors::worker::backends::BackendError;

const MAX_ATTEMPTED: usize = 64;
const FACTS_PER_READ: usize = 64;
const ZONES_PER_READ: u32 = 200;
/// Well within the limit of a request's body.
const BYTES_PER_WRITE: usize = 256 << 10;
/// A larger entry would fail every write, and so keep all others out.
const MAX_ENTRY_BYTES: usize = 512 << 10;

#[derive(Debug, Error)]
pub(in crate::deployment) enum SendError {
    #[error(transparent)]
    Database(#[from] StoreError),
    #[error(transparent)]
    Server(#[from] BackendError),
    #[error("another database has written the deposit")]
    Overtaken,
}

#[derive(Debug)]
pub(in crate::deployment) struct Sender {
    /// The head that the second server has confirmed last, as it is stored.
    stored: String,
    /// The heads of the last writes whose outcome is unknown. Any of them may still arrive.
    attempted: Vec<String>,
    pub(in crate::deployment) head: Head,
    /// The facts up to this revision are sent, or in `unsent`.
    revision: i64,
    unsent: Vec<Subject>,
    feed: (i64, ZoneId),
}

/// What one read transaction has found.
struct Batch {
    head: Head,
    /// The ledger's newest revision and its changed subjects, if they were listed now.
    listed: Option<(i64, Vec<Subject>)>,
    facts: Vec<Fact>,
    /// `None` for a deleted zone.
    notes: Vec<(ZoneId, Option<ZoneNote>)>,
    feed: (i64, ZoneId),
    is_last: bool,
}

impl Sender {
    /// For a deposit with this head, of which the database has everything.
    pub(in crate::deployment) fn new(stored: String, head: Head) -> Self {
        let feed = (i64::MIN, Uuid::nil().into());
        Self { stored, attempted: Vec::new(), head, revision: i64::MIN, unsent: Vec::new(), feed }
    }

    /// Returns true, and continues from it, if this sender has written the head `stored`.
    pub(in crate::deployment) fn resumes(&mut self, stored: &str) -> bool {
        if let Some(at) = self.attempted.iter().position(|attempted| attempted == stored) {
            self.stored = self.attempted.swap_remove(at);
        }
        self.stored == stored
    }

    /// Sends all that the deposit lacks.
    pub(in crate::deployment) async fn send(
        &mut self,
        server: &SecondServer,
        store: &Store,
        clock: Clock,
    ) -> Result<(), SendError> {
        loop {
            let this = &*self;
            let Batch { head, listed, facts, notes, feed, is_last } =
                store.read(|tx| Box::pin(this.read(tx, clock.now()))).await?;
            let mut writes = writes(server, facts, notes)?;
            let last = writes.pop().unwrap_or_default();
            if !last.is_empty() || (is_last && head != self.head) {
                store.wait_for_syncs().await;
                let unfinished = Head { mark: self.head.mark, ..head };
                for entries in writes {
                    self.write(server, unfinished, entries).await?;
                }
                self.write(server, if is_last { head } else { unfinished }, last).await?;
            }
            if let Some(listed) = listed {
                (self.revision, self.unsent) = listed;
            }
            self.unsent.truncate(self.unsent.len().saturating_sub(FACTS_PER_READ));
            self.feed = feed;
            if is_last {
                return Ok(());
            }
        }
    }

    async fn read(&self, tx: &mut dyn Tx, now: Timestamp) -> Result<Batch, StoreError> {
        let mark = recovery::compare(tx, 0).await?.map_or(0, |(mark, _)| mark);
        let head = Head { incarnation: recovery::incarnation(tx, now).await?, mark };
        let mut listed = None;
        if self.unsent.is_empty() {
            let changed = ledger::stamps_after(tx, self.revision).await?;
            let newest = changed.first().map_or(self.revision, |(_, stamp)| stamp.revision);
            listed = Some((newest, Vec::from_iter(changed.into_iter().map(|(subject, _)| subject))));
        }
        let unsent = listed.as_ref().map_or(&self.unsent, |(_, subjects)| subjects);
        let facts = match unsent.rchunks(FACTS_PER_READ).next() {
            Some(subjects) => ledger::load(tx, subjects).await?,
            None => Vec::new(),
        };
        let (changed, _) = zones::feed_page(tx, self.feed.0, self.feed.1, ZONES_PER_READ).await?;
        let is_last =
            listed.is_some() && unsent.len() <= FACTS_PER_READ && changed.len() < ZONES_PER_READ as usize;
        let feed = changed.last().map_or(self.feed, |zone| (zone.position, zone.id));
        let notes = notes(tx, &changed).await?;
        Ok(Batch { head, listed, facts, notes, feed, is_last })
    }

    async fn write(
        &mut self,
        server: &SecondServer,
        head: Head,
        entries: Vec<Entry>,
    ) -> Result<(), SendError> {
        let sealed = server.seal_head(head)?;
        self.attempted.insert(0, sealed.clone());
        self.attempted.truncate(MAX_ATTEMPTED);
        // Marks follow the time in microseconds.
        let change = Change { expected_head: self.stored.clone(), head: sealed, time: head.mark, entries };
        if !server.client.write(&change).await? {
            return Err(SendError::Overtaken);
        }
        self.stored = change.head;
        self.attempted.clear();
        self.head = head;
        Ok(())
    }
}

async fn notes(
    tx: &mut dyn Tx,
    changed: &[zones::Published],
) -> Result<Vec<(ZoneId, Option<ZoneNote>)>, StoreError> {
    let ids = Vec::from_iter(changed.iter().map(|zone| zone.id));
    if ids.is_empty() {
        return Ok(Vec::new());
    }
    let states = zone_states::of(tx, &ids).await?;
    let unserved = zone_states::unserved(tx, &ids).await?;
    let note = |zone: &zones::Published| {
        let state = states.iter().find(|state| state.id == zone.id && (!state.withheld || state.missing))?;
        Some(ZoneNote {
            id: zone.id,
            pool_id: zone.pool_id,
            name: zone.name.clone(),
            serial: zone.serial,
            generation: state.generation,
            default_ttl: state.ttl,
            position: zone.position,
            unserved: unserved.get(&zone.id)?.comments(),
        })
    };
    Ok(changed.iter().map(|zone| (zone.id, note(zone))).collect())
}

/// Encrypts the facts and the notes, and groups them into writes.
fn writes(
    server: &SecondServer,
    facts: Vec<Fact>,
    notes: Vec<(ZoneId, Option<ZoneNote>)>,
) -> Result<Vec<Vec<Entry>>, StoreError> {
    let mut contents = Vec::new();
    for Fact { subject, stamp, expires_at, body } in facts {
        let Subject { kind, id } = subject;
        let kind = kind.as_str().to_owned();
        let name = format!("{kind} {id}");
        let content =
            Content::Fact { kind, id, position: stamp.position, revision: stamp.revision, expires_at, body };
        contents.push((name, Some(content), expires_at.map(Timestamp::micros)));
    }
    contents
        .extend(notes.into_iter().map(|(id, note)| (format!("zones {id}"), note.map(Content::Zone), None)));

    let mut writes = Vec::<Vec<Entry>>::new();
    let mut bytes = 0;
    for (name, content, expires_at) in contents {
        let sealed = content.map(|content| server.seal(&name, &content)).transpose()?;
        let size = sealed.as_ref().map_or(0, String::len);
        if size > MAX_ENTRY_BYTES {
            tracing::warn!(
                entry = name,
                size,
                "an entry is too large for the second server, so a rebuild will lack it"
            );
            continue;
        }
        let entry = Entry { name, sealed, expires_at };
        bytes += size;
        if let Some(write) = writes.last_mut().filter(|_| bytes <= BYTES_PER_WRITE) {
            write.push(entry);
        } else {
            writes.push(vec![entry]);
            bytes = size;
        }
    }
    Ok(writes)
}

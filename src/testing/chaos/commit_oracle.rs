//! What the database holds, commit by commit: the place where nobody can pretend.
//!
//! Invariants: every commit that may have changed a zone is compared with the one before it, in the order of commits.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;

use super::mutants::Mutant;
use super::trace::{Beat, Trace};
use crate::clock::Clock;
use crate::domain::dns::serial::Serial;
use crate::domain::ids::{InstanceId, ZoneId};
use crate::domain::time::Timestamp;
use crate::domain::zone::generation::Generation;
use crate::store::{StoreError, Tx, Value};

/// Who writes: a process, by the instances of its services.
#[derive(Debug)]
pub(super) struct Writer {
    pub(super) name: String,
    pub(super) instances: Mutex<Vec<InstanceId>>,
    pub(super) clock: Clock,
}

/// A zone's row with its claim.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) struct Seen {
    pub(super) name: String,
    pub(super) serial: u32,
    pub(super) status: String,
    pub(super) generation: u64,
    pub(super) published: u64,
    pub(super) propagated: u64,
    pub(super) is_gone: bool,
    claim: Option<(InstanceId, i64)>,
}

/// Everything that is known of the database.
#[derive(Debug)]
pub(super) struct Truth {
    trace: Arc<Trace>,
    pub(super) mutant: Option<Mutant>,
    known: Mutex<Known>,
}

#[derive(Debug, Default)]
struct Known {
    zones: BTreeMap<ZoneId, Seen>,
    tokens: BTreeMap<String, i64>,
}

impl Truth {
    pub(super) fn new(trace: &Arc<Trace>, mutant: Option<Mutant>) -> Self {
        Self { trace: Arc::clone(trace), mutant, known: Mutex::default() }
    }

    /// All zones, as a transaction leaves them.
    pub(super) async fn look(tx: &mut dyn Tx) -> Result<BTreeMap<ZoneId, Seen>, StoreError> {
        let sql = "SELECT z.id, z.name, z.serial, z.status, z.generation, z.published_generation, \
                   z.propagated_generation, z.deleted, c.worker, c.expires_at \
                   FROM zones z LEFT JOIN zone_claims c ON c.zone_id = z.id ORDER BY z.id";
        let mut zones = BTreeMap::new();
        for mut row in tx.rows(sql, Vec::new()).await? {
            let id = row.id("id")?;
            let seen = Seen {
                name: row.text("name")?,
                serial: row.number("serial")?,
                status: row.text("status")?,
                generation: row.number("generation")?,
                published: row.number("published_generation")?,
                propagated: row.number("propagated_generation")?,
                is_gone: row.text("deleted")? != "0",
                claim: row.id_opt("worker")?.zip(row.int_opt("expires_at")?),
            };
            zones.insert(id, seen);
        }
        Ok(zones)
    }

    /// The tokens that are kept for what a transaction claimed, as it leaves them.
    pub(super) async fn kept(
        tx: &mut dyn Tx,
        claims: &[(String, i64)],
    ) -> Result<Vec<Option<i64>>, StoreError> {
        let mut kept = Vec::new();
        for (resource, _) in claims {
            let sql = "SELECT token FROM fences WHERE resource = $1";
            let row = tx.row(sql, vec![Value::Text(resource.clone())]).await?;
            kept.push(row.map(|mut row| row.int("token")).transpose()?);
        }
        Ok(kept)
    }

    /// Takes in a commit: the zones that it left, what it claimed, and which tokens are kept for that.
    pub(super) fn committed(
        &self,
        writer: &Writer,
        seen: Option<BTreeMap<ZoneId, Seen>>,
        claims: &[(String, i64)],
        kept: &[Option<i64>],
    ) {
        let mut known = self.known.lock();
        self.trace.beat(Beat::Commit, (&writer.name, &seen, claims));
        for ((resource, token), kept) in claims.iter().zip(kept) {
            if *kept != Some(*token) {
                let name = &writer.name;
                self.trace
                    .wrong("W3", format_args!("{name} wrote under {resource} {token}, kept is {kept:?}"));
            }
            let newest = known.tokens.entry(resource.clone()).or_insert(*token);
            if *token < *newest {
                let (name, newest) = (&writer.name, *newest);
                self.trace.wrong("W2", format_args!("{name} wrote under {resource} {token} after {newest}"));
            }
            *newest = (*newest).max(*token);
        }
        let Some(seen) = seen else { return };
        for (id, now) in &seen {
            match known.zones.get(id) {
                Some(before) if before != now => self.compare(writer, before, now),
                Some(_) => {}
                None => self.trace.note(format_args!("{}: {} {id} is new", writer.name, now.name)),
            }
            if now.status == "ACTIVE" && !now.is_gone && now.propagated != now.generation {
                self.trace.wrong("Z1", format_args!("{} is ACTIVE with newer changes: {now:?}", now.name));
            }
        }
        known.zones = seen;
    }

    fn compare(&self, writer: &Writer, before: &Seen, now: &Seen) {
        let (name, trace) = (&now.name, &self.trace);
        let by = &writer.name;
        if !Serial::new(now.serial).is_at_least(Serial::new(before.serial)) {
            trace
                .wrong("S1", format_args!("{by}: {name} goes back from {} to {}", before.serial, now.serial));
        }
        if now.generation < before.generation || now.published < before.published {
            trace.wrong("S2", format_args!("{by}: {name} forgets changes: {before:?} {now:?}"));
        }
        if now.published > before.published {
            if now.serial == before.serial {
                trace.wrong("S3", format_args!("{by}: {} of {name} stands for two versions", now.serial));
            }
            let time = writer.clock.now();
            let holds = now.claim.is_some_and(|(worker, until)| {
                writer.instances.lock().contains(&worker) && Timestamp::from_micros(until) > time
            });
            if !holds {
                trace.wrong("W1", format_args!("{by} publishes {name}, which {:?} has claimed", now.claim));
            }
        }
        let Seen { serial, status, generation, published, propagated, .. } = now;
        let gone = if now.is_gone { " gone" } else { "" };
        trace.note(format_args!(
            "{by}: {name} {status}{gone} serial {serial} generation {propagated}/{published}/{generation}"
        ));
    }

    /// The newest generation of a zone.
    pub(super) fn newest(&self, zone: ZoneId) -> Option<Generation> {
        self.known.lock().zones.get(&zone).map(|seen| Generation::new(seen.generation))
    }
}

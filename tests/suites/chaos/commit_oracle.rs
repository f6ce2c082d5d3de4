//! Checks safety properties against the database at every commit.
//!
//! Each commit that may have changed a zone is compared with the previous state, in commit order.

use std::collections::BTreeMap;
use std::sync::Arc;

use ordain_domain::dns::serial::Serial;
use ordain_domain::ids::{InstanceId, ZoneId};
use ordain_domain::time::Timestamp;
use ordain_domain::zone::generation::Generation;
use ordain_runtime::clock::Clock;
use ordain_store::{StoreError, Tx, Value};
use parking_lot::Mutex;

use super::mutants::Mutant;
use super::trace::{Event, Trace};

/// A process that writes to the database, identified by its service instances.
#[derive(Debug)]
pub(super) struct Writer {
    pub(super) name: String,
    pub(super) instances: Mutex<Vec<InstanceId>>,
    pub(super) clock: Clock,
}

impl Writer {
    pub(super) fn new(name: &str, clock: Clock) -> Arc<Self> {
        Arc::new(Self { name: name.to_owned(), instances: Mutex::default(), clock })
    }
}

/// A zone row and its claim.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) struct ZoneRow {
    pub(super) name: String,
    pub(super) serial: u32,
    pub(super) status: String,
    pub(super) generation: u64,
    pub(super) published: u64,
    pub(super) propagated: u64,
    pub(super) is_gone: bool,
    claim: Option<(InstanceId, i64)>,
    is_recovered: bool,
}

#[derive(Debug)]
pub(super) struct CommitOracle {
    trace: Arc<Trace>,
    pub(super) mutant: Option<Mutant>,
    known: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    zones: BTreeMap<ZoneId, ZoneRow>,
    tokens: BTreeMap<String, i64>,
}

impl CommitOracle {
    pub(super) fn new(trace: &Arc<Trace>, mutant: Option<Mutant>) -> Self {
        Self { trace: Arc::clone(trace), mutant, known: Mutex::default() }
    }

    /// Reads all zones as `tx` is about to commit them.
    pub(super) async fn read_zones(tx: &mut dyn Tx) -> Result<BTreeMap<ZoneId, ZoneRow>, StoreError> {
        let sql = "SELECT z.id, z.name, z.serial, z.status, z.generation, z.published_generation, \
                   z.propagated_generation, z.deleted, c.worker, c.expires_at, \
                   z.id IN (SELECT zone_id FROM recovered_zones WHERE outcome IN ('applied', 'renewed')) AS is_recovered \
                   FROM zones z LEFT JOIN zone_claims c ON c.zone_id = z.id ORDER BY z.id";
        let mut zones = BTreeMap::new();
        for mut row in tx.rows(sql, Vec::new()).await? {
            let id = row.id("id")?;
            let seen = ZoneRow {
                name: row.text("name")?,
                serial: row.number("serial")?,
                status: row.text("status")?,
                generation: row.number("generation")?,
                published: row.number("published_generation")?,
                propagated: row.number("propagated_generation")?,
                is_gone: row.text("deleted")? != "0",
                claim: row.id_opt("worker")?.zip(row.int_opt("expires_at")?),
                is_recovered: row.bool("is_recovered")?,
            };
            zones.insert(id, seen);
        }
        Ok(zones)
    }

    /// Reads the stored fencing token of each resource in `claims`.
    pub(super) async fn stored_tokens(
        tx: &mut dyn Tx,
        claims: &[(String, i64)],
    ) -> Result<Vec<Option<i64>>, StoreError> {
        let mut stored_tokens = Vec::new();
        for (resource, _) in claims {
            let sql = "SELECT token FROM fences WHERE resource = $1";
            let row = tx.row(sql, vec![Value::Text(resource.clone())]).await?;
            stored_tokens.push(row.map(|mut row| row.int("token")).transpose()?);
        }
        Ok(stored_tokens)
    }

    /// Checks a commit: the resulting zones, its claims on zones, the fencing tokens it presented (`claims`) and the tokens
    /// stored for them.
    pub(super) fn committed(
        &self,
        writer: &Writer,
        seen: Option<BTreeMap<ZoneId, ZoneRow>>,
        zone_claims: &[Value],
        claims: &[(String, i64)],
        stored_tokens: &[Option<i64>],
    ) {
        let mut known = self.known.lock();
        self.trace.record_event(Event::Commit, (&writer.name, &seen, claims));
        for ((resource, token), stored_tokens) in claims.iter().zip(stored_tokens) {
            if *stored_tokens != Some(*token) {
                let name = &writer.name;
                self.trace.violation(
                    "W3",
                    format_args!("{name} wrote {resource} with token {token}, stored: {stored_tokens:?}"),
                );
            }
            let newest = known.tokens.entry(resource.clone()).or_insert(*token);
            if *token < *newest {
                let (name, newest) = (&writer.name, *newest);
                self.trace.violation(
                    "W2",
                    format_args!("{name} wrote {resource} with token {token} after {newest}"),
                );
            }
            *newest = (*newest).max(*token);
        }
        let Some(seen) = seen else { return };
        for (id, now) in &seen {
            match known.zones.get(id) {
                Some(before) if before != now => self.compare(writer, zone_claims, before, now),
                Some(_) => {}
                None => self.trace.note(format_args!("{}: {} {id} is new", writer.name, now.name)),
            }
            if now.status == "ACTIVE" && !now.is_gone && now.propagated != now.generation {
                self.trace
                    .violation("Z1", format_args!("{} is ACTIVE with newer changes: {now:?}", now.name));
            }
        }
        known.zones = seen;
    }

    fn compare(&self, writer: &Writer, zone_claims: &[Value], before: &ZoneRow, now: &ZoneRow) {
        let (name, trace) = (&now.name, &self.trace);
        let by = &writer.name;
        if !Serial::new(now.serial).is_at_least(Serial::new(before.serial)) {
            trace.violation(
                "S1",
                format_args!("{by}: serial of {name} decreased from {} to {}", before.serial, now.serial),
            );
        }
        if now.generation < before.generation || now.published < before.published {
            trace.violation("S2", format_args!("{by}: {name} lost changes: {before:?} {now:?}"));
        }
        if now.published > before.published {
            if now.serial == before.serial {
                trace.violation("S3", format_args!("{by}: serial {} of {name} was reused", now.serial));
            }
            // The worker for which central publishes must hold the claim afterwards.
            let time = writer.clock.now();
            let holds = now.claim.is_some_and(|(worker, until)| {
                zone_claims.contains(&Value::from(worker)) && Timestamp::from_micros(until) > time
            });
            // Any central may sign a zone and publish it. The first to commit wins.
            // A recovery publishes before the workers run, and claims nothing.
            let is_by_recovery = now.is_recovered && zone_claims.is_empty();
            if !holds
                && !is_by_recovery
                && ![super::signed_zone::ZONE, super::unfit::ZONE].contains(&name.as_str())
            {
                trace.violation("W1", format_args!("{by} published {name}, claimed by {:?}", now.claim));
            }
        }
        let ZoneRow { serial, status, generation, published, propagated, .. } = now;
        let gone = if now.is_gone { " gone" } else { "" };
        trace.note(format_args!(
            "{by}: {name} {status}{gone} serial {serial} generation {propagated}/{published}/{generation}"
        ));
    }

    /// Forgets all earlier commits, because the database has gone back in time.
    pub(super) fn forget(&self) {
        *self.known.lock() = State::default();
    }

    /// Returns the latest committed generation of a zone.
    pub(super) fn newest(&self, zone: ZoneId) -> Option<Generation> {
        self.known.lock().zones.get(&zone).map(|seen| Generation::new(seen.generation))
    }
}

//! The ledger: the facts about access, keys and pools that a restore must not undo.
//!
//! Triggers (V0040) write a row in the transaction that changes its subject, so no route can miss one. The row only
//! names the subject, and [`load`] reads the state from the subject's own table. So no secret is stored twice.
//!
//! A fact that [`merge`] takes from a host's file is *pending*: its row holds the state until that is in force.
//!
//! Invariants:
//! - Positions and revisions become visible in order, because they are assigned under one lock.
//! - A fact keeps its position when it is enforced, so a newer one from another host still wins.
//! - Secrets are copied as they are stored.

pub mod credentials;
pub mod states;

use std::collections::HashSet;
use std::fmt;

use ordain_domain::dns::name::Name;
use ordain_domain::service::ledger::{Kind, Stamp, Subject};
use ordain_domain::time::Timestamp;
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::driver::{Dialect, Tx};
use crate::error::StoreError;
use crate::row::Row;
use crate::sql::Query;
use crate::value::{Value, args, json};

/// The facts for one call of [`load`] or [`merge`].
pub const BATCH_SIZE: usize = 256;
const MAX_PURGED: u32 = 10_000;

const SELECT: &str = "SELECT subject, kind, position, revision, is_pending, body, expires_at FROM ledger";

#[derive(Clone, PartialEq, Eq)]
pub struct Fact {
    pub subject: Subject,
    pub stamp: Stamp,
    /// When the fact can leave the ledger.
    pub expires_at: Option<Timestamp>,
    /// A project's id for an owner, and otherwise one of [`states`] as JSON. `None` if the subject is gone.
    pub body: Option<String>,
}

/// Leaves out the body, whose secrets are in plain text if no key is configured.
impl fmt::Debug for Fact {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Fact")
            .field("subject", &self.subject)
            .field("stamp", &self.stamp)
            .finish_non_exhaustive()
    }
}

impl Fact {
    /// Decodes the body. The error leaves out the parser's message, which can quote a secret.
    pub fn state<T: DeserializeOwned>(&self) -> Result<Option<T>, StoreError> {
        let state = self.body.as_deref().map(serde_json::from_str).transpose();
        state.map_err(|_| StoreError::corrupt("body", "this release cannot read the fact"))
    }

    fn set_state(&mut self, state: Option<&impl Serialize>) -> Result<(), StoreError> {
        self.body = state.map(json).transpose()?;
        Ok(())
    }
}

/// Returns the greatest revision, or 0, and the database's id. This is one statement, because hosts poll it.
pub async fn newest(tx: &mut dyn Tx) -> Result<(i64, Option<String>), StoreError> {
    tx.expect_one();
    tx.expect_few();
    let sql = "SELECT (SELECT COALESCE(MAX(revision), 0) FROM ledger) AS n, \
               (SELECT database_id FROM deployment WHERE id = 1) AS id";
    let mut row = tx.row(sql, args![]).await?.ok_or_else(|| StoreError::corrupt("n", "no row"))?;
    Ok((row.int("n")?, row.text_opt("id")?))
}

/// Lists the rows that were written after `revision`, the newest first.
pub async fn stamps_after(tx: &mut dyn Tx, revision: i64) -> Result<Vec<(Subject, Stamp)>, StoreError> {
    let sql =
        "SELECT subject, kind, position, revision FROM ledger WHERE revision > $1 ORDER BY revision DESC";
    let mut found = Vec::new();
    for mut row in tx.rows(sql, args![revision]).await? {
        found.extend(read_stamp(&mut row)?);
    }
    Ok(found)
}

/// Returns the facts about these subjects. Needs a read transaction, so that each state belongs to its position. A
/// subject whose rows are damaged is logged and left out.
pub async fn load(tx: &mut dyn Tx, subjects: &[Subject]) -> Result<Vec<Fact>, StoreError> {
    let wanted: HashSet<Subject> = subjects.iter().copied().collect();
    let mut query = Query::new(SELECT);
    query.push(" WHERE subject IN ").bind_set(subjects.iter().map(|one| Value::from(one.id)).collect());
    let mut rows = select(tx, query).await?;
    rows.retain(|(fact, _)| wanted.contains(&fact.subject));
    let is_signing = |(fact, is_pending): &&(Fact, bool)| fact.subject.kind == Kind::Signing && !is_pending;
    let zones: Vec<Value> = rows.iter().filter(is_signing).map(|(fact, _)| fact.subject.id.into()).collect();
    let mut signings = states::signings(tx, zones).await?;
    let mut facts = Vec::new();
    for (mut fact, is_pending) in rows {
        let Subject { kind, id } = fact.subject;
        let read = match kind {
            _ if is_pending => Ok(()),
            Kind::TsigKey => states::tsig_key(tx, id).await.and_then(|key| fact.set_state(key.as_ref())),
            Kind::Pool => states::pool(tx, id.into()).await.and_then(|pool| fact.set_state(pool.as_ref())),
            Kind::Signing => signings.remove(&id).transpose().and_then(|zone| fact.set_state(zone.as_ref())),
            _ => Ok(()),
        };
        match read {
            Ok(()) => facts.push(fact),
            Err(error @ StoreError::Corrupt { .. }) => {
                tracing::error!(kind = kind.as_str(), %id, %error, "skipping an unreadable subject of the ledger");
            }
            Err(error) => return Err(error),
        }
    }
    Ok(facts)
}

/// Stores as pending those facts that are newer than the table's.
pub async fn merge(tx: &mut dyn Tx, facts: &[Fact]) -> Result<(), StoreError> {
    let revision = next_revision(tx).await?;
    let sql = "INSERT INTO ledger (subject, kind, position, revision, is_pending, body, expires_at) \
               VALUES ($1, $2, $3, $4, TRUE, $5, $6) ON CONFLICT (subject, kind) DO UPDATE SET \
               position = excluded.position, revision = excluded.revision, is_pending = TRUE, body = excluded.body, \
               expires_at = excluded.expires_at WHERE ledger.position < excluded.position";
    for Fact { subject, stamp, expires_at, body } in facts {
        let (kind, revision) = (subject.kind.as_str(), revision.max(stamp.position));
        tx.defer(sql, args![subject.id, kind, stamp.position, revision, body.as_deref(), *expires_at])
            .await?;
    }
    Ok(())
}

/// True if a merged fact is not in force, although its subject does not wait for a missing zone.
pub async fn has_unenforced(tx: &mut dyn Tx) -> Result<bool, StoreError> {
    let sql = "SELECT 1 AS n FROM ledger l WHERE l.is_pending AND (l.kind NOT IN ('zone_owners', 'dnssec_zones') \
               OR EXISTS (SELECT 1 FROM zones z WHERE z.id = l.subject)) LIMIT 1";
    Ok(tx.row(sql, args![]).await?.is_some())
}

/// Lists the pending facts about TSIG keys, pools and the zones that exist, in the order in which to enforce them.
/// Within a kind, deletions come first, because they free names.
pub async fn pending(tx: &mut dyn Tx) -> Result<Vec<Subject>, StoreError> {
    let sql = "SELECT l.subject, l.kind, l.position, l.revision FROM ledger l WHERE l.is_pending \
               AND (l.kind IN ('tsig_keys', 'pools') OR l.kind IN ('zone_owners', 'dnssec_zones') \
               AND EXISTS (SELECT 1 FROM zones z WHERE z.id = l.subject)) \
               ORDER BY l.body IS NOT NULL, l.position, l.subject";
    let mut found = Vec::new();
    for mut row in tx.rows(sql, args![]).await? {
        found.extend(read_stamp(&mut row)?.map(|(subject, _)| subject));
    }
    found.sort_by_key(|subject| subject.kind);
    Ok(found)
}

/// Returns the DNSSEC keys of the zones of this name that the database lacks, the newest first.
pub async fn signings_without_zone(tx: &mut dyn Tx, name: &Name) -> Result<Vec<states::Signing>, StoreError> {
    let mut query = Query::new(SELECT);
    query.push(" WHERE is_pending AND kind = 'dnssec_zones' ");
    query.push("AND NOT EXISTS (SELECT 1 FROM zones z WHERE z.id = ledger.subject)");
    // The pattern only saves the decoding of other zones' facts.
    query.push(" AND lower(body) LIKE ").bind(format!("%{}%", name.key())).push(" ORDER BY position DESC");
    let facts = select(tx, query).await?;
    let signings = facts.iter().filter_map(|(fact, _)| fact.state::<states::Signing>().ok().flatten());
    Ok(signings.filter(|signing| signing.name == *name).collect())
}

/// Returns a fact that holds its own state: a pending one, or an owner. If there is one, the ledger stays locked until
/// the transaction ends.
pub async fn claim(tx: &mut dyn Tx, subject: Subject) -> Result<Option<Fact>, StoreError> {
    let mut query = Query::new(SELECT);
    query.push(" WHERE subject = ").bind(subject.id).push(" AND kind = ").bind(subject.kind.as_str());
    query.push(" AND (is_pending OR body IS NOT NULL)");
    if select(tx, query.clone()).await?.is_empty() {
        return Ok(None);
    }
    lock(tx).await?;
    Ok(select(tx, query).await?.pop().map(|(fact, _)| fact))
}

/// Records that the subject's own table now has the state that counts at the position of a claimed fact.
pub async fn settle(tx: &mut dyn Tx, fact: &Fact) -> Result<(), StoreError> {
    run_triggers(tx).await?;
    let (Subject { kind, id }, revision) = (fact.subject, next_revision(tx).await?);
    let owner = fact.body.as_deref().filter(|_| kind == Kind::Owner);
    let sql = "UPDATE ledger SET position = $1, revision = $2, is_pending = FALSE, body = $3, expires_at = NULL \
               WHERE subject = $4 AND kind = $5";
    tx.run(sql, args![fact.stamp.position, revision, owner, id, kind.as_str()]).await.map(drop)
}

/// Deletes a batch of the facts that have expired.
pub async fn purge(tx: &mut dyn Tx, now: Timestamp) -> Result<(), StoreError> {
    let sql = "DELETE FROM ledger WHERE (subject, kind) IN \
               (SELECT l.subject, l.kind FROM ledger l WHERE l.expires_at < $1 LIMIT $2)";
    tx.run(sql, args![now, MAX_PURGED]).await.map(drop)
}

/// Encrypts the readable secrets of pending facts with the first key, and returns their number.
pub(crate) async fn seal_pending(tx: &mut dyn Tx) -> Result<u64, StoreError> {
    let mut query = Query::new(SELECT);
    query.push(" WHERE is_pending AND body IS NOT NULL");
    let mut sealed = 0;
    for (listed, _) in select(tx, query).await? {
        let Some(mut fact) = claim(tx, listed.subject).await? else { continue };
        let count = states::seal(tx.vault(), &mut fact)?;
        if count > 0 {
            let (Subject { kind, id }, revision) = (fact.subject, next_revision(tx).await?);
            let sql = "UPDATE ledger SET body = $1, revision = $2 WHERE subject = $3 AND kind = $4";
            tx.run(sql, args![fact.body, revision, id, kind.as_str()]).await?;
            sealed += count;
        }
    }
    Ok(sealed)
}

async fn lock(tx: &mut dyn Tx) -> Result<(), StoreError> {
    if tx.dialect() == Dialect::Postgres {
        tx.rows("SELECT lock_ledger() AS held", args![]).await?;
    }
    Ok(())
}

/// Makes PostgreSQL write the facts of this transaction now, and not at the commit.
pub(crate) async fn run_triggers(tx: &mut dyn Tx) -> Result<(), StoreError> {
    if tx.dialect() == Dialect::Postgres {
        tx.run("SET CONSTRAINTS ALL IMMEDIATE", args![]).await?;
    }
    Ok(())
}

/// Locks the ledger. Revisions are above the mark, so that a restore does not make the lost ones repeat.
async fn next_revision(tx: &mut dyn Tx) -> Result<i64, StoreError> {
    lock(tx).await?;
    let sql = "SELECT COALESCE(MAX(n), 0) + 1 AS n FROM (SELECT MAX(revision) AS n FROM ledger \
               UNION ALL SELECT MAX(feed_at) FROM zones UNION ALL SELECT lowest FROM database_mark) marks";
    tx.row(sql, args![]).await?.ok_or_else(|| StoreError::corrupt("n", "no row"))?.int("n")
}

/// Runs a query that starts with [`SELECT`]. Returns each fact as its row has it, and whether it is pending.
async fn select(tx: &mut dyn Tx, query: Query) -> Result<Vec<(Fact, bool)>, StoreError> {
    let mut found = Vec::new();
    for mut row in tx.rows(query.sql, query.args).await? {
        let Some((subject, stamp)) = read_stamp(&mut row)? else { continue };
        let (is_pending, body) = (row.bool("is_pending")?, row.text_opt("body")?);
        found.push((Fact { subject, stamp, expires_at: row.time_opt("expires_at")?, body }, is_pending));
    }
    Ok(found)
}

/// `None` for a kind that a later release has added.
fn read_stamp(row: &mut Row) -> Result<Option<(Subject, Stamp)>, StoreError> {
    let (id, kind) = (row.id("subject")?, Kind::from_text(&row.text("kind")?));
    let stamp = Stamp { position: row.int("position")?, revision: row.int("revision")? };
    Ok(kind.map(|kind| (Subject { kind, id }, stamp)))
}

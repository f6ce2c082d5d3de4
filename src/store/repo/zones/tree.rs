//! Zones above and below a name.
//!
//! Invariants: these look across projects and pools; a zone being deleted still counts.

use std::collections::BTreeSet;

use super::row::{self, COLUMNS, FROM};
use crate::domain::dns::name::Name;
use crate::domain::dns::serial::Serial;
use crate::domain::ids::{ProjectId, ZoneId};
use crate::domain::time::Timestamp;
use crate::domain::zone::Zone;
use crate::store::driver::Tx;
use crate::store::error::StoreError;
use crate::store::repo::{Answers, Asked};
use crate::store::row::Row;
use crate::store::sql::Query;
use crate::store::value::{Value, args};

/// Rows read at a time while looking for descendants, once there is one.
const BATCH: usize = 100;

/// The zones of this name, one per pool at most, oldest first.
///
/// # Errors
/// If the database fails.
pub async fn by_name(tx: &mut dyn Tx, name: &Name) -> Result<Vec<Zone>, StoreError> {
    let sql = format!(
        "SELECT {COLUMNS} FROM {FROM} WHERE z.deleted = '0' AND z.name_key = $1 ORDER BY z.created_at, z.id"
    );
    read_all(tx.rows(sql, args![name.key()]).await?)
}

fn read_all(rows: Vec<Row>) -> Result<Vec<Zone>, StoreError> {
    rows.into_iter().map(row::zone).collect()
}

/// The zones that a zone of a name has to do with.
#[derive(Debug)]
pub struct Around {
    /// Those of the name, as [`by_name`] gives them.
    pub same: Vec<Zone>,
    /// Those above, as [`ancestors`] gives them.
    pub above: Vec<Zone>,
    /// All below.
    pub below: Vec<Zone>,
}

/// Asks for the zones of these names, above them and below them.
pub(super) fn around_queries(names: &[&Name]) -> Vec<Asked> {
    let above = names.iter().flat_map(|name| name.ancestors()).map(|name| name.key());
    let keys: BTreeSet<String> = above.chain(names.iter().map(|name| name.key())).collect();
    let mut queries = vec![named_query(keys)];
    queries.extend(names.iter().map(|name| Below::new(name).query()));
    queries
}

impl Around {
    /// Reads the answers to [`around_queries`], for each name, and goes on looking if there are many below.
    pub(super) async fn read(
        tx: &mut dyn Tx,
        names: &[&Name],
        answers: &mut Answers,
    ) -> Result<Vec<Self>, StoreError> {
        let named = read_all(answers.next().unwrap_or_default())?;
        let of = |is_one: &dyn Fn(&Zone) -> bool| named.iter().filter(|zone| is_one(zone)).cloned().collect();
        let mut around = Vec::with_capacity(names.len());
        for name in names {
            let mut below = Below::new(name);
            below.take(answers.next().unwrap_or_default())?;
            around.push(Self {
                same: of(&|zone| zone.name == **name),
                above: of(&|zone| name.is_below(&zone.name)),
                below: below.all(tx, usize::MAX).await?,
            });
        }
        Ok(around)
    }
}

/// The serial that the last zone of this name ended with, if it is gone but not purged: in whatever pool, as zones that moved stay on
/// the name servers that they had.
///
/// # Errors
/// If the database fails.
pub async fn last_serial(tx: &mut dyn Tx, name: &Name) -> Result<Option<Serial>, StoreError> {
    let (sql, args) = last_serial_query(name);
    read_last_serial(tx.rows(sql, args).await?)
}

pub(super) fn last_serial_query(name: &Name) -> Asked {
    let sql = "SELECT serial FROM zones WHERE name_key = $1 AND deleted <> '0' \
               ORDER BY deleted_at DESC, id LIMIT 1";
    (sql.into(), args![name.key()])
}

pub(super) fn read_last_serial(rows: Vec<Row>) -> Result<Option<Serial>, StoreError> {
    rows.into_iter().next().map(|mut row| Ok(Serial::new(row.number("serial")?))).transpose()
}

/// The zones above this name, nearest first.
///
/// # Errors
/// If the database fails.
pub async fn ancestors(tx: &mut dyn Tx, name: &Name) -> Result<Vec<Zone>, StoreError> {
    let (sql, args) = named_query(name.ancestors().map(|name| name.key()));
    read_all(tx.rows(sql, args).await?)
}

/// Asks for the zones with these keys, longest name first.
fn named_query(keys: impl IntoIterator<Item = String>) -> Asked {
    let mut query =
        Query::new(&format!("SELECT {COLUMNS} FROM {FROM} WHERE z.deleted = '0' AND z.name_key IN "));
    query.bind_set(keys.into_iter().map(Value::from).collect());
    query.push(" ORDER BY length(z.name_key) DESC, z.created_at, z.id");
    (query.sql.into(), query.args)
}

/// At most `limit` zones below this name, in no particular order.
///
/// # Errors
/// If the database fails.
pub async fn descendants(tx: &mut dyn Tx, name: &Name, limit: usize) -> Result<Vec<Zone>, StoreError> {
    Below::new(name).all(tx, limit).await
}

/// The zones below a name, looked for batch by batch along the index of reversed names.
struct Below<'n> {
    name: &'n Name,
    /// What the reversed keys start with.
    start: String,
    last: Option<(String, ZoneId)>,
    found: Vec<Zone>,
    complete: bool,
}

impl<'n> Below<'n> {
    fn new(name: &'n Name) -> Self {
        let start = if name.is_root() { ".".to_owned() } else { format!("{}.", name.reversed_key()) };
        Self { name, start, last: None, found: Vec::new(), complete: false }
    }

    /// The query for the next batch; its rows are for [`Self::take`].
    fn query(&self) -> Asked {
        let mut query =
            Query::new(&format!("SELECT {COLUMNS}, z.name_rev FROM {FROM} WHERE z.deleted = '0'"));
        query.and_starts("z.name_rev", &self.start);
        if let Some((rev, id)) = &self.last {
            query.push(" AND (z.name_rev, z.id) > (").bind(rev.as_str()).push(", ").bind(*id).push(")");
        }
        query.push(&format!(" ORDER BY z.name_rev, z.id LIMIT {}", self.batch()));
        (query.sql.into(), query.args)
    }

    /// Most names have no zone below them, so the first look is for one. PostgreSQL keeps the plan of that: for more it would
    /// make a new one each time, which takes ten times as long as the look.
    const fn batch(&self) -> usize {
        if self.last.is_none() { 1 } else { BATCH }
    }

    fn take(&mut self, rows: Vec<Row>) -> Result<(), StoreError> {
        self.complete = rows.len() < self.batch();
        for mut row in rows {
            let zone = row::read(&mut row)?;
            self.last = Some((row.text("name_rev")?, zone.id));
            // The range also holds names with an escaped dot at the border, which lie elsewhere.
            if zone.name.is_below(self.name) {
                self.found.push(zone);
            }
        }
        Ok(())
    }

    async fn all(mut self, tx: &mut dyn Tx, limit: usize) -> Result<Vec<Zone>, StoreError> {
        while !self.complete && self.found.len() < limit {
            let (sql, args) = self.query();
            self.take(tx.rows(sql, args).await?)?;
        }
        self.found.truncate(limit);
        Ok(self.found)
    }
}

/// Gives zones another parent.
///
/// # Errors
/// If the database fails.
pub async fn reparent(
    tx: &mut dyn Tx,
    children: &[ZoneId],
    parent: Option<ZoneId>,
    now: Timestamp,
) -> Result<(), StoreError> {
    for some in children.chunks(1000) {
        let mut query = Query::new("UPDATE zones SET parent_id = ");
        query.bind(parent).push(", updated_at = ").bind(now);
        query.push(", version = version + 1 WHERE deleted = '0' AND id IN ").bind_list(some.iter().copied());
        tx.run(query.sql, query.args).await?;
    }
    Ok(())
}

/// How many zones have this one as parent.
///
/// # Errors
/// If the database fails.
pub async fn children_count(tx: &mut dyn Tx, zone: ZoneId) -> Result<u64, StoreError> {
    tx.count("SELECT count(*) AS n FROM zones z WHERE z.deleted = '0' AND z.parent_id = $1", args![zone])
        .await
}

/// How many zones of a project have this one as parent.
///
/// # Errors
/// If the database fails.
pub async fn children_of_project(
    tx: &mut dyn Tx,
    zone: ZoneId,
    project: &ProjectId,
) -> Result<u64, StoreError> {
    let sql = "SELECT count(*) AS n FROM zones z WHERE z.deleted = '0' AND z.parent_id = $1 \
               AND z.project_id = $2";
    tx.count(sql, args![zone, project]).await
}

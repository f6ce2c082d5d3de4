//! Reads a zone's change history from its journal.
//!
//! A change was published under the serial of the first SOA entry at or after its generation. Every publish writes such
//! an entry, and it stays in the journal as long as the changes before it.
//!
//! Invariants: changes are ordered by generation. A page takes a fixed number of statements.

use std::collections::HashMap;

use ordain_domain::dns::record_type::RecordType;
use ordain_domain::dns::serial::Serial;
use ordain_domain::ids::{ProjectId, ZoneId};
use ordain_domain::page::{Direction, Page};
use ordain_domain::time::Timestamp;
use ordain_domain::zone::delta::RrSet;
use ordain_domain::zone::generation::Generation;
use ordain_domain::zone::history::{
    Author, ChangeFilter, ChangePage, HistoryItem, MOST, SetChange, Since, UPDATE_KEY_PREFIX, fold,
};

use crate::driver::{Dialect, Tx};
use crate::error::StoreError;
use crate::repo::{journal, versions};
use crate::sql::Query;
use crate::value::args;

/// A publish recorded in the journal.
#[derive(Debug, Clone, Copy)]
struct Publish {
    generation: Generation,
    serial: Option<Serial>,
    at: Timestamp,
}

/// Returns a page of changes, unless it would take too much memory. Then it returns how many of its changes fit: at least one.
/// A change that is larger than a whole page is shortened.
pub async fn find_if_small(
    tx: &mut dyn Tx,
    zone: ZoneId,
    filter: &ChangeFilter,
    page: &ChangePage,
    without_keys: bool,
) -> Result<Option<Result<Page<HistoryItem>, usize>>, StoreError> {
    let Some((generations, total)) = select(tx, zone, filter, page, without_keys).await? else {
        return Ok(None);
    };
    let mut large = None;
    if !generations.is_empty() {
        let mut sizes = Query::new(&format!(
            "SELECT j.generation, CAST(SUM({0}) AS BIGINT) AS bytes, SUM({0}) > {1} AS is_large FROM ",
            journal::ENTRY_BYTES,
            journal::PAGE_BYTES
        ));
        sizes.journal_at(tx.dialect(), zone, &generations).push(" WHERE TRUE");
        and_sets(&mut sizes, tx.dialect(), filter);
        sizes.push(" GROUP BY j.generation ORDER BY j.generation");
        sizes.push(if page.direction == Direction::Descending { " DESC" } else { "" });
        let mut sizes = tx.rows(sizes.sql, sizes.args).await?;
        // A large change ends its page, so only the last one can be large.
        if let Some(last) = sizes.last_mut()
            && last.bool("is_large")?
        {
            large = generations.last().copied();
        }
        let fitting = journal::first_page(sizes)?.len();
        if fitting < generations.len() {
            return Ok(Some(Err(fitting)));
        }
    }
    Ok(Some(Ok(Page { items: load(tx, zone, filter, generations, large).await?, total: Some(total) })))
}

/// Returns the generations of a page, and the total number of matches.
async fn select(
    tx: &mut dyn Tx,
    zone: ZoneId,
    filter: &ChangeFilter,
    page: &ChangePage,
    without_keys: bool,
) -> Result<Option<(Vec<Generation>, u64)>, StoreError> {
    let dialect = tx.dialect();
    let mut matching = Query::new(" FROM zone_journal j WHERE j.zone_id = ");
    // A zone's history starts after the marker of its creation.
    matching.bind(zone).push(" AND (j.generation > 1 OR j.kind <> 'TYPE0')");
    if let Some(serial) = filter.serial {
        let Some((after, upto)) = span(tx, zone, serial).await? else {
            return Ok(Some((Vec::new(), 0)));
        };
        matching.push(" AND j.generation > ").bind(after).push(" AND j.generation <= ").bind(upto);
    }
    match filter.since {
        Some(Since::Time(at)) => {
            matching.push(" AND j.at >= ").bind(at);
        }
        Some(Since::Serial(serial)) => {
            let Some(after) = generation_of(tx, zone, serial).await? else { return Ok(None) };
            matching.push(" AND j.generation > ").bind(after);
        }
        None => {}
    }
    if without_keys {
        // The entries that a publish adds to a change have no author, so its first entry decides.
        matching.push(&format!(
            " AND COALESCE((SELECT f.user_id FROM zone_journal f WHERE f.zone_id = j.zone_id \
             AND f.generation = j.generation AND f.seq = 0), '') NOT LIKE '{UPDATE_KEY_PREFIX}%'"
        ));
    }
    let all = matching.clone();
    and_sets(&mut matching, dialect, filter);
    if filter.name.is_some() || filter.kind.is_some() {
        // Every publish writes an SOA entry. It only counts as a change if more than the serial differs.
        let soas = changed_soas(tx, all, filter).await?;
        matching.push(" AND (j.kind <> 'SOA'");
        if !soas.is_empty() {
            matching.push(" OR j.generation IN ").bind_list(soas);
        }
        matching.push(")");
    }
    let count = format!("SELECT COUNT(DISTINCT j.generation) AS n{}", matching.sql);
    let total = tx.count(count, matching.args.clone()).await?;
    let (order, beyond) = match page.direction {
        Direction::Ascending => ("ASC", ">"),
        Direction::Descending => ("DESC", "<"),
    };
    if let Some(marker) = page.marker {
        matching.push(&format!(" AND j.generation {beyond} ")).bind(marker);
    }
    matching.push(&format!(" ORDER BY j.generation {order} LIMIT ")).bind(page.limit.min(MOST));
    let sql = format!("SELECT DISTINCT j.generation AS generation{}", matching.sql);
    let rows = tx.rows(sql, matching.args).await?;
    let generations =
        rows.into_iter().map(|mut row| row.generation("generation")).collect::<Result<Vec<_>, _>>()?;
    Ok(Some((generations, total)))
}

/// Loads the changes of the given generations, in their order. The `large` one is shortened.
async fn load(
    tx: &mut dyn Tx,
    zone: ZoneId,
    filter: &ChangeFilter,
    generations: Vec<Generation>,
    large: Option<Generation>,
) -> Result<Vec<HistoryItem>, StoreError> {
    let (Some(first), Some(last)) = (generations.iter().min().copied(), generations.iter().max().copied())
    else {
        return Ok(Vec::new());
    };
    let publishes = publishes(tx, zone, first, last).await?;
    let mut changes = changes(tx, zone, filter, &generations, large).await?;
    let items = generations.into_iter().filter_map(|generation| changes.remove(&generation));
    Ok(items.map(|change| published(change, &publishes)).collect())
}

/// Returns the most recent generations in which an SOA field other than the serial changed.
async fn changed_soas(
    tx: &mut dyn Tx,
    mut entries: Query,
    filter: &ChangeFilter,
) -> Result<Vec<Generation>, StoreError> {
    and_sets(&mut entries, tx.dialect(), filter);
    entries.push(" AND j.kind = 'SOA' ORDER BY j.generation DESC LIMIT ").bind(MOST);
    let columns =
        "j.generation, j.name, j.kind, j.before_ttl, j.before_records, j.after_ttl, j.after_records";
    let rows = tx.rows(format!("SELECT {columns}{}", entries.sql), entries.args).await?;
    let entries = rows.into_iter().map(journal::entry).collect::<Result<Vec<_>, _>>()?;
    let changed = entries.iter().filter(|entry| !is_serial_only(entry.before.as_ref(), entry.after.as_ref()));
    Ok(changed.map(|entry| entry.generation).collect())
}

fn and_sets(query: &mut Query, dialect: Dialect, filter: &ChangeFilter) {
    query.and_name(dialect, "lower(j.name)", filter.name.as_deref()).and_type(
        dialect,
        "j.kind",
        filter.kind.as_deref(),
    );
}

fn published(change: HistoryItem, publishes: &[Publish]) -> HistoryItem {
    let first = publishes.iter().find(|publish| publish.generation >= change.generation);
    HistoryItem {
        serial: first.and_then(|publish| publish.serial),
        published_at: first.map(|publish| publish.at),
        ..change
    }
}

/// Loads the changes of the given generations, without their serials.
async fn changes(
    tx: &mut dyn Tx,
    zone: ZoneId,
    filter: &ChangeFilter,
    generations: &[Generation],
    large: Option<Generation>,
) -> Result<HashMap<Generation, HistoryItem>, StoreError> {
    // The author comes from a change's first entry, regardless of the filter. Entries added by a publish come later.
    let mut authors =
        Query::new("SELECT j.generation, j.at, j.request_id, j.user_id, j.project_id, j.unserved FROM ");
    authors.journal_at(tx.dialect(), zone, generations);
    authors.push(
        " WHERE j.seq = (SELECT MIN(f.seq) FROM zone_journal f WHERE f.zone_id = j.zone_id \
         AND f.generation = j.generation)",
    );
    let mut found = HashMap::new();
    for mut row in tx.rows(authors.sql, authors.args).await? {
        let generation = row.generation("generation")?;
        let author = Author {
            request: row.text_opt("request_id")?,
            user: row.text_opt("user_id")?,
            project: row.text_opt("project_id")?.map(ProjectId::new),
        };
        let change = HistoryItem {
            generation,
            serial: None,
            published_at: None,
            at: row.time("at")?,
            author,
            sets: Vec::new(),
            zone_ttl: journal::unserved(&mut row)?.zone_ttl,
            is_shortened: large == Some(generation),
        };
        found.insert(generation, change);
    }
    let mut entries = Query::new(&format!("SELECT {} FROM ", journal::WHOLE));
    entries.journal_at(tx.dialect(), zone, generations).push(" WHERE TRUE");
    and_sets(&mut entries, tx.dialect(), filter);
    if let Some(change) = large.and_then(|generation| found.get_mut(&generation)) {
        entries.push(" AND j.generation <> ").bind(change.generation);
        change.sets = shortened(tx, zone, filter, change.generation).await?;
    }
    entries.push(" ORDER BY j.generation, j.seq");
    for row in tx.rows(entries.sql, entries.args).await? {
        let (generation, set) = journal::set_change(row)?;
        if let Some(change) = found.get_mut(&generation) {
            change.sets.push(set);
        }
    }
    for change in found.values_mut().filter(|change| !change.is_shortened) {
        change.sets = fold(std::mem::take(&mut change.sets));
        change.sets.retain(|set| {
            set.kind != RecordType::Soa || !is_serial_only(set.before.as_ref(), set.after.as_ref())
        });
    }
    Ok(found)
}

/// The first recordsets of a change, without their records.
async fn shortened(
    tx: &mut dyn Tx,
    zone: ZoneId,
    filter: &ChangeFilter,
    generation: Generation,
) -> Result<Vec<SetChange>, StoreError> {
    let mut query = Query::new(&format!("SELECT {} FROM zone_journal j", journal::WITHOUT_RECORDS));
    query.push(" WHERE j.kind NOT IN ('SOA', 'TYPE0')");
    query.and_equal("j.zone_id", zone).and_equal("j.generation", generation);
    and_sets(&mut query, tx.dialect(), filter);
    query.push(" ORDER BY j.seq LIMIT ").bind(journal::SHORTENED_ENTRIES);
    tx.rows(query.sql, query.args).await?.into_iter().map(|row| Ok(journal::set_change(row)?.1)).collect()
}

/// True if only the serial of an SOA record changed. The change reports the serial separately.
fn is_serial_only(before: Option<&RrSet>, after: Option<&RrSet>) -> bool {
    let rest = |set: Option<&RrSet>| {
        let words = set?.records.first()?.split_whitespace().enumerate();
        Some(words.filter(|(at, _)| *at != 2).map(|(_, word)| word.to_owned()).collect::<Vec<_>>())
    };
    before.is_some() && rest(before) == rest(after)
}

fn serial_in(soa: Option<&RrSet>) -> Option<Serial> {
    soa?.records.first()?.split_whitespace().nth(2)?.parse().ok().map(Serial::new)
}

/// Returns the publishes that cover the generations `first` to `last`, oldest first.
async fn publishes(
    tx: &mut dyn Tx,
    zone: ZoneId,
    first: Generation,
    last: Generation,
) -> Result<Vec<Publish>, StoreError> {
    let sql = "SELECT generation, name, kind, before_ttl, before_records, after_ttl, after_records, at \
               FROM zone_journal WHERE zone_id = $1 AND kind = 'SOA' AND generation >= $2 AND generation <= \
               COALESCE((SELECT MIN(n.generation) FROM zone_journal n WHERE n.zone_id = $1 AND n.kind = 'SOA' \
               AND n.generation >= $3), $3) ORDER BY generation, seq";
    let rows = tx.rows(sql, args![zone, first, last]).await?;
    rows.into_iter()
        .map(|mut row| {
            let at = row.time("at")?;
            let entry = journal::entry(row)?;
            Ok(Publish { generation: entry.generation, serial: serial_in(entry.after.as_ref()), at })
        })
        .collect()
}

/// Returns the generations first published under `serial`, as an exclusive lower and an inclusive upper bound.
async fn span(
    tx: &mut dyn Tx,
    zone: ZoneId,
    serial: Serial,
) -> Result<Option<(Generation, Generation)>, StoreError> {
    let Some(upto) = published_as(tx, zone, serial).await? else { return Ok(None) };
    let sql = "SELECT COALESCE(MAX(generation), 0) AS n FROM zone_journal \
               WHERE zone_id = $1 AND kind = 'SOA' AND generation < $2";
    let after = tx.count(sql, args![zone, upto]).await?;
    Ok(Some((Generation::new(after), upto)))
}

/// Returns the generation published under `serial`, or `None` if the journal does not reach back that far.
pub async fn generation_of(
    tx: &mut dyn Tx,
    zone: ZoneId,
    serial: Serial,
) -> Result<Option<Generation>, StoreError> {
    match versions::find_any(tx, zone, serial).await? {
        Some(generation) => Ok(Some(generation)),
        // A version row may have been pruned while the journal still covers it.
        None => published_as(tx, zone, serial).await,
    }
}

async fn published_as(
    tx: &mut dyn Tx,
    zone: ZoneId,
    serial: Serial,
) -> Result<Option<Generation>, StoreError> {
    let sql = "SELECT generation, name, kind, before_ttl, before_records, after_ttl, after_records \
               FROM zone_journal WHERE zone_id = $1 AND kind = 'SOA' AND after_records LIKE $2 \
               ORDER BY generation, seq";
    let rows = tx.rows(sql, args![zone, format!("% {serial} %")]).await?;
    for row in rows {
        let entry = journal::entry(row)?;
        if serial_in(entry.after.as_ref()) == Some(serial) {
            return Ok(Some(entry.generation));
        }
    }
    Ok(None)
}

//! Runs pure checks on recordsets, and loads the names that they ask for.

use std::collections::HashSet;
use std::time::Duration;

use ordain_domain::dns::name::Name;
use ordain_domain::ids::ZoneId;
use ordain_domain::zone::check::Excerpt;
use ordain_store::repo::recordsets::checked;
use ordain_store::{StoreError, Tx};

use crate::transport::Cx;

/// Statements that load names. A chain of CNAME records needs one or two for each link.
pub(super) const MAX_ROUNDS: usize = 20;
/// Lookups of names in one round, which holds a thread of the runtime. An ordinary recordset needs fewer than ten.
const MAX_ROUND_LOOKUPS: usize = 10_000;
/// After this many lookups, a batch has only the recordsets before the first one that is unfinished. If there are
/// none, it has that one alone.
const MAX_LOOKUPS: usize = 50_000;
/// No batch starts this shortly before the deadline, so that the reply has what was found.
const TIME_FOR_REPLY: Duration = Duration::from_millis(500);

/// How many recordsets to judge.
#[derive(Clone, Copy)]
pub(super) enum Extent<'a> {
    /// As many as the limits of one batch allow, which is at least one.
    OneBatch,
    /// All, unless the time of the request is up first.
    All(&'a Cx),
}

/// Runs `judge` on the first recordsets. A result is `None` if its names are not all loaded after the last round.
pub(super) async fn judge<T: Sync, R: Clone + Send>(
    tx: &mut dyn Tx,
    zone: ZoneId,
    sets: &[T],
    extent: Extent<'_>,
    excerpt: &mut Excerpt,
    judge: impl Fn(&T, &Excerpt) -> Vec<R> + Send + Sync,
) -> Result<Vec<Option<Vec<R>>>, StoreError> {
    let mut found = Vec::new();
    while let Some(rest @ [_, ..]) = sets.get(found.len()..) {
        found.extend(batch(tx, zone, rest, excerpt, &judge).await?);
        if !matches!(extent, Extent::All(cx) if cx.remaining() > TIME_FOR_REPLY) {
            break;
        }
        tokio::task::yield_now().await;
    }
    Ok(found)
}

async fn batch<T: Sync, R: Clone + Send>(
    tx: &mut dyn Tx,
    zone: ZoneId,
    sets: &[T],
    excerpt: &mut Excerpt,
    judge: &(impl Fn(&T, &Excerpt) -> Vec<R> + Sync),
) -> Result<Vec<Option<Vec<R>>>, StoreError> {
    let mut found: Vec<Option<Vec<R>>> = vec![None; sets.len()];
    let mut room = MAX_LOOKUPS;
    for _ in 0..MAX_ROUNDS {
        let (mut wanted, mut lookups, mut end) = (HashSet::new(), 0, found.len());
        for (at, (set, slot)) in
            sets.iter().zip(&mut found).enumerate().filter(|(_, (_, slot))| slot.is_none())
        {
            if at > 0 && lookups >= room.min(MAX_ROUND_LOOKUPS) {
                end = at;
                break;
            }
            let (warnings, missing) = (judge(set, excerpt), excerpt.take_missing());
            *slot = missing.is_empty().then_some(warnings);
            wanted.extend(missing);
            lookups += excerpt.take_lookups();
        }
        found.truncate(end);
        if wanted.is_empty() {
            break;
        }
        room = room.saturating_sub(lookups);
        tokio::task::yield_now().await;
        load(tx, zone, Vec::from_iter(wanted), excerpt).await?;
    }
    Ok(found)
}

pub(super) async fn load(
    tx: &mut dyn Tx,
    zone: ZoneId,
    names: Vec<Name>,
    excerpt: &mut Excerpt,
) -> Result<(), StoreError> {
    let (stored, children) = checked::at_names(tx, zone, &names).await?;
    excerpt.add(names, stored, children);
    Ok(())
}

/// Loads the names that a check has asked `excerpt` for in vain. Returns whether there were any.
pub(super) async fn load_missing(
    tx: &mut dyn Tx,
    zone: ZoneId,
    excerpt: &mut Excerpt,
) -> Result<bool, StoreError> {
    let names = excerpt.take_missing();
    let has_missed = !names.is_empty();
    load(tx, zone, names, excerpt).await?;
    Ok(has_missed)
}

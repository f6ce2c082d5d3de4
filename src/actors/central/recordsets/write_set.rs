//! Buffers the inserts of several recordset changes and writes them together.
//!
//! Invariants:
//! - Buffered rows are invisible to queries until [`WriteSet::write`].
//! - Each journal entry has its own generation, because every journaled change starts one.

use crate::domain::time::Timestamp;
use crate::domain::zone::Zone;
use crate::domain::zone::recordset::Recordset;
use crate::store::repo::journal::{self, Line};
use crate::store::repo::recordsets;
use crate::store::{StoreError, Tx};
use crate::transport::Cx;

use super::writes::{author, entry};

#[derive(Debug, Default)]
pub(crate) struct WriteSet {
    sets: Vec<Recordset>,
    lines: Vec<Line>,
}

impl WriteSet {
    pub(crate) fn add(&mut self, set: Recordset) {
        self.sets.push(set);
    }

    /// Buffers the journal entry, if any, for a change that `zone`'s generation already includes.
    pub(crate) fn note(
        &mut self,
        cx: &Cx,
        zone: &Zone,
        before: Option<&Recordset>,
        after: Option<&Recordset>,
        at: Timestamp,
    ) {
        let entry = entry(zone.progress.generation, before, after);
        self.lines.extend(entry.map(|entry| Line { zone: zone.id, entry, at, author: author(cx) }));
    }

    /// Sends the buffered inserts without waiting for their results.
    pub(crate) async fn write(&mut self, tx: &mut dyn Tx) -> Result<(), StoreError> {
        let Self { sets, lines } = std::mem::take(self);
        recordsets::add(tx, &sets.iter().collect::<Vec<_>>()).await?;
        journal::add(tx, &lines).await
    }
}

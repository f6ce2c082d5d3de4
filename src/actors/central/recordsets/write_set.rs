//! What several changes of recordsets add to the database, written together.
//!
//! Invariants: new recordsets and lines of the journal are on the sheet until [`Sheet::write`], so nobody may look for them in
//! between; each line is the only one of its generation, since every change that has one makes a generation.

use crate::domain::time::Timestamp;
use crate::domain::zone::Zone;
use crate::domain::zone::recordset::Recordset;
use crate::store::repo::journal::{self, Line};
use crate::store::repo::recordsets;
use crate::store::{StoreError, Tx};
use crate::transport::Cx;

use super::writes::{author, entry};

/// What is to be written.
#[derive(Debug, Default)]
pub(crate) struct Sheet {
    sets: Vec<Recordset>,
    lines: Vec<Line>,
}

impl Sheet {
    /// Takes in a new recordset.
    pub(crate) fn add(&mut self, set: Recordset) {
        self.sets.push(set);
    }

    /// Takes in the journal's line of a change that the zone has counted already, if it is one of the zone.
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

    /// Writes all of it without being waited for.
    pub(crate) async fn write(&mut self, tx: &mut dyn Tx) -> Result<(), StoreError> {
        let Self { sets, lines } = std::mem::take(self);
        recordsets::add(tx, &sets.iter().collect::<Vec<_>>()).await?;
        journal::add(tx, &lines).await
    }
}

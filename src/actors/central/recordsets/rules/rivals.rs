//! Adds to the refusal of a CNAME or an ALIAS which stored recordset is in its way.

use ordain_domain::dns::record_type::RecordType;
use ordain_domain::zone::alias;
use ordain_domain::zone::ownership::Editor;
use ordain_domain::zone::recordset::Recordset;
use ordain_store::repo::recordsets;
use ordain_store::{StoreError, Tx};

use super::{Breach, Request};
use crate::actors::central::writer::ZoneWriter;
use crate::transport::Fault;

/// Each one costs queries under the zone's lock.
const MAX_EXPLAINED: usize = 20;

/// Why a rule refuses a write.
#[derive(Debug)]
pub(super) struct Objection {
    pub(super) fault: Fault,
    /// The types of the recordsets at the write's name that are in its way.
    pub(super) rivals: Vec<RecordType>,
}

impl From<Fault> for Objection {
    fn from(fault: Fault) -> Self {
        Self { fault, rivals: Vec::new() }
    }
}

/// Each objection comes with the index of its write.
pub(super) async fn explain(
    tx: &mut dyn Tx,
    writer: &mut ZoneWriter,
    request: &Request<'_>,
    objections: Vec<(Option<usize>, Objection)>,
) -> Result<Vec<Breach>, StoreError> {
    let editor = Editor::of(&request.cx.caller, writer.zone());
    let mut breaches = Vec::with_capacity(objections.len());
    for (at, Objection { mut fault, rivals }) in objections {
        let written = at.and_then(|at| request.writes.get(at)?.after.as_ref());
        if let Some(set) = written.filter(|_| !rivals.is_empty() && breaches.len() < MAX_EXPLAINED) {
            writer.flush(tx).await?;
            if let Some(rival) = find(tx, set, rivals).await? {
                fault.message = fault.message.map(|message| format!("{message}: {}", editor.explain(&rival)));
            }
        }
        breaches.push((at, fault));
    }
    Ok(breaches)
}

/// The first of the rivals of `set` that is stored. An ALIAS is named in place of its addresses.
async fn find(
    tx: &mut dyn Tx,
    set: &Recordset,
    rivals: Vec<RecordType>,
) -> Result<Option<Recordset>, StoreError> {
    for kind in rivals {
        if let Some(stored) = recordsets::by_name_type(tx, set.zone_id, &set.name, kind).await?
            && !alias::is_derived(&stored)
        {
            return Ok(Some(stored));
        }
    }
    Ok(None)
}

//! Makes a single change: creating, updating or deleting one recordset.
//!
//! Invariant: a refusal writes nothing.

use ordain_domain::time::Timestamp;
use ordain_domain::zone::ownership::{Editor, Operation, Verdict};
use ordain_domain::zone::recordset::{Recordset, RecordsetChanges};
use ordain_store::Tx;
use ordain_store::repo::recordsets::{self, ChangeContext};

use super::job::{Change, Job};
use super::rules::{Request, Source, Surroundings, Write};
use crate::actors::central::error::CentralError;
use crate::actors::central::writer::ZoneWriter;
use crate::actors::central::{CentralService, refusals};

impl CentralService {
    /// Validates and writes a change to a zone that the caller can see.
    pub(super) async fn write_single(
        &self,
        tx: &mut dyn Tx,
        Job { cx, prepared, .. }: &Job,
        change: &Change,
        context: ChangeContext,
        writer: &mut ZoneWriter,
    ) -> Result<Recordset, CentralError> {
        let now = self.clock.now();
        let editor = &Editor::of(&cx.caller, &context.zone);
        let write = resolve(editor, change, &context, now).ok_or_else(refusals::recordset_not_found)?;
        let writes = [over_existing(tx, editor, &context, write).await?];
        let around = match &writes {
            [Write { after: Some(set), .. }] => Surroundings::of_name(tx, &context, &set.name).await?,
            _ => Surroundings::default(),
        };
        let request = Request { cx, prepared, source: Source::Call, writes: &writes, around: &around };
        self.validate_one(tx, writer, &request).await?;
        let [Write { before, after, .. }] = writes;
        let mut change = writer.change_by(self, cx, now).with_targets(&prepared.targets);
        match (before, after) {
            (before, Some(new)) => Ok(change.declare(tx, before.as_ref(), new).await?),
            (Some(old), None) => Ok(change.delete(tx, old).await?),
            (None, None) => Err(refusals::recordset_not_found().into()),
        }
    }
}

/// The write that a change asks for. `None` if its recordset does not exist.
fn resolve(
    editor: &Editor,
    change: &Change,
    context: &ChangeContext,
    now: Timestamp,
) -> Option<Write<'static>> {
    let zone = &context.zone;
    Some(match change {
        Change::Create(id, m) => {
            let set = Recordset {
                ttl: m.ttl,
                description: m.description.clone(),
                records: m.records.clone(),
                ..Recordset::empty(*id, zone, m.name.clone(), m.kind, now)
            };
            Write::new(None, Some(editor.own(set)))
        }
        Change::Update(m) => {
            let (old, RecordsetChanges { ttl, description, records }) =
                (context.set.as_ref()?, m.changes.clone());
            let set = Recordset {
                ttl: ttl.unwrap_or(old.ttl),
                description: description.unwrap_or_else(|| old.description.clone()),
                records: records.unwrap_or_else(|| old.records.clone()),
                ..old.clone()
            };
            Write::new(Some(old.clone()), Some(editor.written(old, Operation::update(&set.records), set)))
        }
        Change::Delete(_) => Write::new(Some(context.set.clone()?), None),
    })
}

/// Decides about a creation whose recordset exists: it replaces that, or is a duplicate.
async fn over_existing(
    tx: &mut dyn Tx,
    editor: &Editor,
    context: &ChangeContext,
    write: Write<'static>,
) -> Result<Write<'static>, CentralError> {
    if let Write { before: None, after: Some(new), .. } = &write
        && context.kinds.contains(&new.kind)
        && let Some(old) = recordsets::by_name_type(tx, context.zone.id, &new.name, new.kind).await?
    {
        let operation = Operation::create(&new.records);
        if let Verdict::Refuse(why) = editor.decide(&old, operation) {
            return Ok(Write { duplicate: Some(why.into()), ..write });
        }
        let Recordset { ttl, description, records, .. } = new.clone();
        let after = editor.written(&old, operation, Recordset { ttl, description, records, ..old.clone() });
        return Ok(Write { is_second_creation: true, ..Write::new(Some(old), Some(after)) });
    }
    Ok(write)
}

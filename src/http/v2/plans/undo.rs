//! Finds the change that an undo reverses.

use ordain_domain::zone::Zone;
use ordain_domain::zone::activity::{OriginFilter, Selection};
use ordain_domain::zone::edit_id::EditId;
use ordain_domain::zone::file_plan::edits::Undo;
use ordain_domain::zone::generation::Generation;
use schemars::JsonSchema;
use serde::Deserialize;

use crate::actors::central::api::activity::FindChangesByOrigin;
use crate::http::context::Ctx;
use crate::http::error::ApiError;
use crate::http::v2::activity::edit_id;
use crate::transport::{Fault, FaultCode};

/// The newest changes with the id of an undo that are compared with its edit.
const MAX_CANDIDATES: u64 = 100;

/// Reverses one change.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct UndoEdit {
    /// The change's sequence number. By default the last change that a user has made.
    #[serde(skip_serializing_if = "Option::is_none")]
    generation: Option<u64>,
    /// In place of a number, the edit of many zones that the change belongs to.
    #[serde(skip_serializing_if = "Option::is_none")]
    edit_id: Option<String>,
}

impl UndoEdit {
    pub(super) async fn load(self, ctx: &Ctx, zone: &Zone) -> Result<Undo, ApiError> {
        let generation = self.generation.map(Generation::new);
        let selection = Selection { zone_id: Some(zone.id), generation, limit: 1, ..Selection::default() };
        let caller = ctx.cx.caller.user.clone();
        let Some(edit) = edit_id(self.edit_id.as_deref())? else {
            let find = FindChangesByOrigin { selection, origin: OriginFilter::default() };
            let mut found = ctx.central_with_new_deadline(find).await?.into_inner();
            let number = generation.map(|number| format!("{number} ")).unwrap_or_default();
            let change = found.items.pop().ok_or_else(|| not_found(zone, &format!("{number}by a user")))?;
            return Ok(Undo { change, caller, undone_by: None, redone_in: None });
        };
        if generation.is_some() {
            return Err(ApiError::bad_request("give either generation or edit_id"));
        }
        let changes_of = |edit: EditId, limit| FindChangesByOrigin {
            selection: Selection { limit, ..selection.clone() },
            origin: OriginFilter { edit: Some(edit), without_update_keys: false },
        };
        let mut found = ctx.central_with_new_deadline(changes_of(edit, 1)).await?.into_inner();
        if found.next.is_some() {
            return Err(ApiError::bad_request(
                "the edit has changed this zone several times; undo each change",
            ));
        }
        let change = found.items.pop().ok_or_else(|| not_found(zone, &format!("of the edit {edit}")))?;
        // Any writer can use the id of the undo, so only a change of the same recordsets counts as one.
        let reversal = async |edit: EditId| {
            let found = ctx.central_with_new_deadline(changes_of(edit, MAX_CANDIDATES)).await?.into_inner();
            Ok::<_, ApiError>(found.items.into_iter().find(|later| later.is_within(&change)))
        };
        let undo = reversal(edit.undo()).await?;
        let redo = edit.undo().undo();
        let is_redone = undo.is_some() && reversal(redo).await?.is_some();
        Ok(Undo {
            change,
            caller,
            undone_by: undo.map(|undo| undo.author),
            redone_in: is_redone.then_some(redo),
        })
    }
}

fn not_found(zone: &Zone, which: &str) -> Fault {
    let message = format!("the history of {} has no change {which}", zone.name);
    Fault::new(FaultCode::NotFound, "change_not_found").with_message(message)
}

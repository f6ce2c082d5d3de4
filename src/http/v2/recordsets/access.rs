//! What the caller may do with each recordset of a list, for `include=access`.
//!
//! Invariant: a page costs one read of its zone and two policy decisions, however many recordsets it has.

use ordain_domain::auth::policy::Rule;
use ordain_domain::auth::policy::{Decision, Target};
use ordain_domain::ids::ZoneId;
use ordain_domain::zone::Zone;
use ordain_domain::zone::ownership::{Editor, Operation, Verdict};
use ordain_domain::zone::recordset::Recordset;
use schemars::JsonSchema;
use serde::Serialize;

use crate::actors::central::api::zones::GetZone;
use crate::http::context::Ctx;
use crate::http::error::ApiError;

/// Who holds a recordset, and whether that lets the caller change it. The permissions and rules of `/v2/session` apply too.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "RecordsetAccess")]
pub(super) struct AccessView {
    /// `project`, `other_project`, `alias` for the records that an ALIAS provides, or `service` for other managed ones.
    #[schemars(example = &"project")]
    holder: &'static str,
    /// Whether the caller may replace its records.
    update: bool,
    /// Whether the caller may delete it.
    delete: bool,
}

/// A caller's rights in one zone.
pub(super) struct Access {
    editor: Editor,
    updates_foreign: bool,
    deletes_foreign: bool,
}

impl Access {
    pub(super) async fn read(ctx: &Ctx, id: ZoneId) -> Result<Self, ApiError> {
        let zone = ctx.central(GetZone { id }).await?;
        Ok(Self {
            editor: Editor::of(&ctx.cx.caller, &zone),
            updates_foreign: allows_foreign(ctx, &zone, Rule::UpdateRecordset).await,
            deletes_foreign: allows_foreign(ctx, &zone, Rule::DeleteRecordset).await,
        })
    }

    pub(super) fn view(&self, set: &Recordset) -> AccessView {
        let allows = |operation: Operation, if_foreign: bool| match self.editor.decide(set, operation) {
            Verdict::Write | Verdict::TakeOver => true,
            Verdict::Foreign(_) => if_foreign,
            Verdict::Ignore | Verdict::Refuse(_) => false,
        };
        AccessView {
            holder: self.editor.holder_name(set),
            update: allows(Operation::Update { has_records: true }, self.updates_foreign),
            delete: allows(Operation::Delete, self.deletes_foreign),
        }
    }
}

/// Whether a policy rule holds in a zone for a recordset that is not the caller's.
async fn allows_foreign(ctx: &Ctx, zone: &Zone, rule: Rule) -> bool {
    let caller = &*ctx.cx.caller;
    let id = zone.id.to_string();
    let target = Target {
        zone_id: Some(&id),
        zone_name: Some(zone.name.as_str()),
        zone_type: Some(zone.kind.as_str()),
        zone_shared: !caller.flags.all_projects && zone.project_id != caller.project,
        ..Target::owned_by(zone.project_id.as_ref())
    };
    let decision = ctx.api.policy.decide(rule, caller, &target).await;
    // If a policy server fails, the control is offered, and the request itself gets the verdict.
    !matches!(decision, Ok(Decision::Forbidden | Decision::WrongScope))
}

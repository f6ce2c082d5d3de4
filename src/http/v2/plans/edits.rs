//! `/v2/zones/{zone_id}/plans`: the change set that merges a snippet, replaces a value, copies the zone or undoes a change.

use std::sync::Arc;

use actix_web::HttpResponse;
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::dns::zonefile::Report;
use ordain_domain::ids::ProjectId;
use ordain_domain::zone::Zone;
use ordain_domain::zone::check::Warning;
use ordain_domain::zone::check::changes::{self, Reach};
use ordain_domain::zone::file_plan::edits::snippet::{self, Correction, Input, Role};
use ordain_domain::zone::file_plan::{Current, Limits, edits};
use ordain_domain::zone::mention::Mention;
use ordain_domain::zone::ownership::Editor;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::rows::{CorrectionBody, RowsView};
use super::undo::UndoEdit;
use super::view::View;
use super::{blocking, load};
use crate::actors::central::api::warnings::CheckedChange;
use crate::actors::central::api::zones::GetZone;
use crate::http::context::Ctx;
use crate::http::error::ApiError;
use crate::http::extract::body::Object;
use crate::http::extract::path_id::ZonePath;
use crate::http::openapi::{Body, Operation};
use crate::http::routes::Routes;
use crate::http::v2::activity::ChangeView;
use crate::http::v2::imports::zone_name;
use crate::http::v2::{HandlerResult, method_not_allowed, warnings};
use crate::transport::Fault;

pub(super) fn routes(routes: &mut Routes) {
    routes.at("/zones/{zone_id}/plans", method_not_allowed).post(create, || {
        Operation::new("planZoneEdit", "Plans a merge, a replacement, a copy or an undo, and changes nothing")
            .within_rules()
            .takes(Body::of::<Request>())
            .answers::<EditView<'_>>(200)
            .fails(&[409])
    });
}

/// An edit to plan. It has exactly one member.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "NewEditPlan", example = serde_json::json!({"replace": {"old": "192.0.2.1", "new": "192.0.2.2"}}))]
struct Request {
    #[serde(skip_serializing_if = "Option::is_none")]
    merge: Option<MergeEdit>,
    #[serde(skip_serializing_if = "Option::is_none")]
    replace: Option<ReplaceEdit>,
    #[serde(skip_serializing_if = "Option::is_none")]
    copy: Option<CopyEdit>,
    #[serde(skip_serializing_if = "Option::is_none")]
    undo: Option<UndoEdit>,
}

/// Adds a provider's records.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct MergeEdit {
    /// Lines of a zone file, rows of a table or labelled lines, with names relative to the zone and without an SOA record.
    snippet: String,
    /// With true, the snippet's SPF policies and TTLs replace the zone's.
    #[serde(default)]
    replace: bool,
    /// With true, the snippet's MX records are added to the zone's.
    #[serde(default)]
    keep_mx: bool,
    /// What each column of `pasted.table` holds. The snippet is then read as one table.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    columns: Vec<Role>,
    /// Changes to the `rows` of an earlier plan for the same text.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    corrections: Vec<CorrectionBody>,
}

/// Replaces an address by another of its family, or a host name by another.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct ReplaceEdit {
    old: String,
    new: String,
}

/// Copies the zone's records. The plan is for the other zone, which the client must create if `zone_id` is null.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct CopyEdit {
    /// The other zone's name.
    name: String,
}

/// What an edit would change.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "EditPlan")]
struct EditView<'a> {
    #[serde(flatten)]
    plan: View<'a>,
    /// The change that an undo reverses.
    #[serde(skip_serializing_if = "Option::is_none")]
    undoes: Option<ChangeView<'a>>,
    /// Only for a merge: how its text was read, also if it has errors.
    #[serde(skip_serializing_if = "Option::is_none")]
    pasted: Option<RowsView>,
}

/// A request with everything that its plan needs besides the zone.
enum Edit {
    Merge(Merge),
    Replace(Mention, Mention),
    Copy { target: Box<Current>, exists: bool },
    Undo(Box<edits::Undo>),
}

struct Merge {
    text: String,
    columns: Vec<Role>,
    corrections: Vec<Correction>,
    options: edits::MergeOptions,
}

impl Merge {
    fn input(&self) -> Input<'_> {
        Input { text: &self.text, columns: &self.columns, corrections: &self.corrections }
    }
}

impl Edit {
    /// Loads as much of the zone as the plan reads.
    async fn load_zone(self: &Arc<Self>, ctx: &Ctx, zone: Zone) -> Result<Current, ApiError> {
        let (edit, apex) = (Arc::clone(self), zone.name.clone());
        let names = blocking(move || match &*edit {
            Self::Merge(merge) => Some(snippet::names(merge.input(), &apex)),
            Self::Undo(undo) => Some(undo.names(&apex)),
            Self::Replace(..) | Self::Copy { .. } => None,
        });
        match names.await? {
            Some(names) => load::at_names(ctx, zone, &names).await,
            None => load::without_children(ctx, zone).await,
        }
    }

    /// The remarks about the records that depend on a merge, which central finds by its index.
    async fn check_dependents(
        self: &Arc<Self>,
        ctx: &Ctx,
        current: &Arc<Current>,
        project: Option<ProjectId>,
    ) -> Result<Vec<Warning>, ApiError> {
        let (edit, loaded) = (Arc::clone(self), Arc::clone(current));
        let changes = blocking(move || {
            let Self::Merge(merge) = &*edit else { return None };
            let plan = edits::merge(&loaded, project.as_ref(), merge.input(), merge.options).ok()?;
            let edits = Vec::from_iter(
                plan.changes().map(|(before, after)| changes::Edit::new(before, after.parse())),
            );
            let change =
                |(before, after): (&[String], _)| CheckedChange { before: Some(before.to_vec()), after };
            (!Reach::of(&loaded.zone.name, &edits).is_empty()).then(|| plan.changes().map(change).collect())
        });
        Ok(match changes.await? {
            Some(changes) => warnings::of_merge(ctx, &current.zone, changes).await,
            None => Vec::new(),
        })
    }
}

async fn create(ctx: Ctx, path: ZonePath, object: Object) -> HandlerResult {
    let request: Request = serde_json::from_value(object.into_value())
        .map_err(|error| ApiError::bad_request(format!("invalid edit: {error}")))?;
    let zone = ctx.central(GetZone { id: path.zone_id }).await?;
    let permit = ctx.large_body_permit().await?;
    let edit = Arc::new(request.load(&ctx, &zone).await?);
    let project = Editor::of(&ctx.cx.caller, &zone).project().cloned();
    let current = Arc::new(edit.load_zone(&ctx, zone).await?);
    let of_dependents = edit.check_dependents(&ctx, &current, project.clone()).await?;
    let settings = &ctx.api.settings;
    let limits = Limits { items: settings.max_changeset_items, body: settings.max_changeset_body };
    let body = blocking(move || {
        let _permit = permit;
        let mut pasted = None;
        let (zone, plan) = match &*edit {
            Edit::Merge(merge) => {
                let input = merge.input();
                let plan = edits::merge(&current, project.as_ref(), input, merge.options);
                pasted = Some(RowsView::of(input, &current.zone.name, &plan));
                (&current.zone, plan)
            }
            Edit::Replace(old, new) => {
                (&current.zone, Ok(edits::replace(&current, project.as_ref(), old, new)))
            }
            Edit::Copy { target, .. } => {
                (&target.zone, edits::copy(&current, target).map_err(|error| vec![error]))
            }
            Edit::Undo(undo) => (&current.zone, undo.plan(&current).map_err(|error| vec![error])),
        };
        let mut report = Report::default();
        for error in plan.as_ref().err().into_iter().flatten() {
            report.errors.add(error.line, &error.message);
        }
        let mut plan = plan.ok();
        if let Some(plan) = &mut plan {
            plan.add_remarks(of_dependents);
        }
        if let (Edit::Copy { exists: true, .. }, Some(plan)) = (&*edit, &mut plan)
            && plan.total() > 0
        {
            let owner = zone.project_id.as_ref().map(|id| format!(" in project {id}")).unwrap_or_default();
            plan.warnings
                .add_first(format!("the zone {} exists already{owner}; the copy fills it", zone.name));
        }
        let mut view = EditView {
            plan: View::of(None, Some(zone), plan.as_ref(), &mut report, limits),
            undoes: None,
            pasted,
        };
        let has_alias =
            plan.iter().flat_map(|plan| &plan.differences).any(|one| one.kind == RecordType::ALIAS);
        if has_alias && matches!(*edit, Edit::Copy { .. }) {
            view.plan.apply_as_file();
        }
        match &*edit {
            Edit::Copy { exists: false, .. } => view.plan.zone_id = None,
            Edit::Undo(undo) => view.undoes = Some(ChangeView::of(&undo.change)),
            _ => {}
        }
        serde_json::to_vec(&view)
    });
    let body = body.await?.map_err(|error| Fault::internal("unknown", error.to_string()))?;
    Ok(HttpResponse::Ok().content_type("application/json").body(body))
}

impl Request {
    async fn load(self, ctx: &Ctx, zone: &Zone) -> Result<Edit, ApiError> {
        match (self.merge, self.replace, self.copy, self.undo) {
            (Some(MergeEdit { snippet, replace, keep_mx, columns, corrections }), None, None, None) => {
                let corrections = corrections.into_iter().map(Correction::from).collect();
                let options = edits::MergeOptions { replace, keep_mx };
                Ok(Edit::Merge(Merge { text: snippet, columns, corrections, options }))
            }
            (None, Some(ReplaceEdit { old, new }), None, None) => {
                let read =
                    |text: &str| Mention::parse(text).map_err(|why| Fault::invalid("invalid_value", why));
                let (old, new) = (read(&old)?, read(&new)?);
                if !old.is_like(&new) {
                    let why = format!(
                        "{new} cannot replace {old}; give two IPv4 addresses, two IPv6 addresses or two host names"
                    );
                    return Err(Fault::invalid("invalid_value", why).into());
                }
                Ok(Edit::Replace(old, new))
            }
            (None, None, Some(CopyEdit { name }), None) => {
                let name = zone_name(&name)?;
                let found = load::by_name(ctx, &name).await?;
                let exists = found.is_some();
                let target = match found {
                    Some(target) => load::without_children(ctx, target).await?,
                    None => Current {
                        zone: Zone { name, ..zone.clone() },
                        sets: Vec::new(),
                        children: Vec::new(),
                    },
                };
                Ok(Edit::Copy { target: Box::new(target), exists })
            }
            (None, None, None, Some(undo)) => Ok(Edit::Undo(Box::new(undo.load(ctx, zone).await?))),
            _ => Err(ApiError::bad_request("give exactly one of merge, replace, copy and undo")),
        }
    }
}

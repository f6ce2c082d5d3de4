//! The API representation of a plan, with its change set.
//!
//! Invariant: a plan has a change set only if all of it fits into one request.

use ordain_domain::dns::hostname::parse_owner;
use ordain_domain::dns::name::Name;
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::dns::ttl::Ttl;
use ordain_domain::dns::zonefile::Report;
use ordain_domain::ids::ZoneId;
use ordain_domain::zone::Zone;
use ordain_domain::zone::changeset::{MAX_ITEMS, Step, fitting};
use ordain_domain::zone::file_plan::{Difference, Limits, Plan};
use ordain_domain::zone::generation::Generation;
use ordain_domain::zone::record_rules::{Held, check_records};
use ordain_domain::zone::recordset_rules::{check_creatable, check_owner};
use schemars::JsonSchema;
use serde::{Serialize, Serializer};
use serde_json::{Value, json};

use crate::http::openapi::{NewChangesetSchema, StepSchema};
use crate::http::v2::changes::{DescriptionView, TtlView};
use crate::http::v2::imports::{FindingView, findings};

/// Room for the change set's other members, such as the `dry_run` that a client adds.
const SPARE_BYTES: usize = 96;
/// The listed differences end with the one whose records reach this size.
const MAX_LISTED_BYTES: usize = 4 << 20;

/// The difference between a zone file and its zone.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "Plan")]
pub(super) struct View<'a> {
    /// Null if the caller has no such zone.
    pub(super) zone_id: Option<ZoneId>,
    /// Null if nothing names the zone.
    zone_name: Option<&'a str>,
    summary: Summary,
    /// True if the plan deletes so much that a client should ask before it sends the change set.
    mass_deletion: bool,
    /// Deletions, then replacements, then creations, in the order of the change set's items.
    differences: Vec<DifferenceView<'a>>,
    /// Present only if the zone's TTL changes.
    #[serde(skip_serializing_if = "Option::is_none")]
    zone_ttl: Option<TtlView>,
    /// The body for `createChangeset`. Null if nothing differs, if there are errors, or if a file has no zone.
    #[schemars(with = "Option<NewChangesetSchema>")]
    changeset: Option<ChangesetBody<'a>>,
    errors: Vec<FindingView<'a>>,
    total_errors: u64,
    warnings: Vec<FindingView<'a>>,
    total_warnings: u64,
    /// What is worth knowing, but probably breaks nothing.
    notes: Vec<FindingView<'a>>,
    total_notes: u64,
}

#[derive(Serialize)]
struct ChangesetBody<'a> {
    #[serde(serialize_with = "items")]
    changes: &'a [Difference<'a>],
    #[serde(skip_serializing_if = "Option::is_none")]
    from_zone_file: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    undoes: Option<u64>,
}

/// Builds one item at a time, because all of them would take many times the size of their text.
fn items<S: Serializer>(differences: &[Difference<'_>], serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_seq(differences.iter().map(item))
}

/// Numbers of recordsets.
#[derive(Default, Serialize, JsonSchema)]
#[schemars(rename = "PlanSummary")]
struct Summary {
    create: usize,
    replace: usize,
    delete: usize,
    unchanged: usize,
    /// Those that differ, but are ignored, may not be deleted, or belong to another project.
    left_alone: usize,
}

#[derive(Serialize, JsonSchema)]
#[schemars(rename = "PlanDifference")]
struct DifferenceView<'a> {
    #[schemars(with = "StepSchema")]
    op: &'static str,
    name: &'a str,
    #[serde(rename = "type")]
    kind: String,
    /// The file's line for each new record. Empty in the plan of an edit.
    lines: &'a [u32],
    old: Option<Side<'a>>,
    new: Option<Side<'a>>,
    /// Present only if an undo changes the description.
    #[serde(skip_serializing_if = "Option::is_none")]
    description: Option<DescriptionView<'a>>,
}

#[derive(Serialize, JsonSchema)]
#[schemars(rename = "PlanRecords")]
struct Side<'a> {
    /// The TTL that is served.
    ttl: Option<u32>,
    records: &'a [String],
}

impl<'a> View<'a> {
    /// `plan` is `None` if the file has errors. Adds the plan's own findings to `report`.
    pub(super) fn of(
        name: Option<&'a Name>,
        zone: Option<&'a Zone>,
        plan: Option<&'a Plan<'a>>,
        report: &'a mut Report,
        limits: Limits,
    ) -> Self {
        let all = plan.map(|plan| plan.differences.as_slice()).unwrap_or_default();
        let mut body = None;
        if let Some(plan) = plan.filter(|plan| zone.is_some() && plan.changes_anything()) {
            body = changeset(plan, limits).map_err(|message| report.errors.add(None, message)).ok();
        }
        // The plan's own come first, so that the checker's cannot push them out of the list.
        let mut warnings = plan.map(|plan| plan.warnings.clone()).unwrap_or_default();
        let listed = fitting(all.iter().map(|one| old_bytes(one) + new_bytes(one)), MAX_LISTED_BYTES);
        if listed < all.len() {
            warnings
                .add_first(format!("only the first {listed} differences are listed, because of their size"));
        }
        warnings.append(std::mem::take(&mut report.warnings));
        report.warnings = warnings;
        let report: &'a Report = report;
        let summary = plan.map(|plan| Summary {
            create: plan.count(Step::Create),
            replace: plan.count(Step::Replace),
            delete: plan.count(Step::Delete),
            unchanged: plan.unchanged,
            left_alone: plan.left_alone,
        });
        let default_ttl = zone.map(|zone| zone.ttl);
        Self {
            zone_id: zone.map(|zone| zone.id),
            zone_name: zone.map(|zone| &zone.name).or(name).map(Name::as_str),
            summary: summary.unwrap_or_default(),
            mass_deletion: plan.is_some_and(|plan| plan.is_mass_deletion),
            differences: all
                .iter()
                .take(listed.min(limits.items))
                .map(|one| DifferenceView::of(one, default_ttl))
                .collect(),
            zone_ttl: plan.and_then(|plan| plan.zone_ttl).map(TtlView::from),
            changeset: body,
            errors: findings(&report.errors),
            total_errors: report.errors.total(),
            warnings: findings(&report.warnings),
            total_warnings: report.warnings.total(),
            notes: plan.map(|plan| findings(&plan.notes)).unwrap_or_default(),
            total_notes: plan.map_or(0, |plan| plan.notes.total()),
        }
    }

    /// Has the change set applied like a zone file, whose aliases start with their addresses in an empty zone.
    pub(super) fn apply_as_file(&mut self) {
        if let Some(body) = &mut self.changeset {
            body.from_zone_file = Some(true);
        }
    }
}

impl<'a> DifferenceView<'a> {
    fn of(difference: &'a Difference<'a>, default_ttl: Option<Ttl>) -> Self {
        let Difference { name, kind, old, new } = difference;
        let side = |ttl: Option<Ttl>, records: &'a [String]| Side {
            ttl: ttl.or(default_ttl).map(Ttl::seconds),
            records,
        };
        Self {
            op: difference.step().as_str(),
            name: name.as_str(),
            kind: kind.to_string(),
            lines: new.as_ref().map(|new| new.lines.as_slice()).unwrap_or_default(),
            old: old.map(|old| side(old.ttl, &old.records)),
            new: new.as_ref().map(|new| side(new.ttl, &new.records)),
            description: new
                .as_ref()
                .and_then(|new| new.restored_description.as_ref())
                .map(DescriptionView::of),
        }
    }
}

fn old_bytes(difference: &Difference<'_>) -> usize {
    difference.old.iter().flat_map(|old| &old.records).map(String::len).sum()
}

fn new_bytes(difference: &Difference<'_>) -> usize {
    difference.new.iter().flat_map(|new| &new.records).map(String::len).sum()
}

fn changeset<'a>(plan: &'a Plan<'a>, limits: Limits) -> Result<ChangesetBody<'a>, String> {
    let advice =
        if limits.items < MAX_ITEMS { ", or raise [central] max_changeset_items on the server" } else { "" };
    let too_large = |size: String| format!("{size}; change fewer at a time{advice}");
    let (count, Limits { items, body }) = (plan.total(), limits);
    if count > items {
        return Err(too_large(format!("{count} recordsets differ, but a change set holds at most {items}")));
    }
    // The exact size takes long to compute for a plan that is far too large.
    let is_huge = plan.differences.iter().map(new_bytes).sum::<usize>() > body.max(MAX_LISTED_BYTES);
    if plan.differences.len() < count || is_huge {
        return Err(too_large(format!(
            "the changed recordsets take more than the {body} bytes that a change set holds"
        )));
    }
    let bytes =
        plan.differences.iter().map(|one| item(one).to_string().len() + 1).sum::<usize>() + 1 + SPARE_BYTES;
    if bytes > body {
        return Err(too_large(format!(
            "the changed recordsets take {bytes} bytes, but a change set holds at most {body}"
        )));
    }
    // A deletion restores nothing but a managed delegation.
    let restores = |one: &Difference<'_>| one.new.is_some() || one.kind == RecordType::Ns;
    let undoes = plan.undoes.filter(|_| plan.zone_ttl.is_some() || plan.differences.iter().any(restores));
    Ok(ChangesetBody {
        changes: &plan.differences,
        // The member loosens the checks of names and data, so it is set only if it is needed.
        from_zone_file: plan.differences.iter().any(needs_rules_of_import).then_some(true),
        undoes: undoes.map(Generation::number),
    })
}

/// Whether a difference has a name or a record that an ordinary change set would judge otherwise.
fn needs_rules_of_import(Difference { name, kind, old, new }: &Difference<'_>) -> bool {
    let Some(new) = new else { return false };
    // A file's DS records must also fit the keys of a hosted child.
    if *kind == RecordType::DS {
        return true;
    }
    let is_creatable = || {
        parse_owner(name.as_str(), "name").is_ok()
            && check_creatable(*kind, name).and(check_owner(*kind, name)).is_ok()
    };
    let held = Held::Records(old.map(|old| old.records.as_slice()).unwrap_or_default());
    let texts = new.records.iter().map(|text| Ok(text.as_str()));
    old.is_none() && !is_creatable() || !check_records(*kind, Some(name), texts, held).violations.is_empty()
}

/// The id and the version make an item fail if, and only if, another writer has changed its recordset.
fn item(difference: &Difference<'_>) -> Value {
    let Difference { name, kind, old, new } = difference;
    let (ttl, records) = (new.as_ref().and_then(|new| new.ttl), new.as_ref().map(|new| &new.records));
    let description = match new.as_ref().and_then(|new| new.restored_description.as_ref()) {
        Some(restored) => restored.new.as_deref(),
        None => {
            old.and_then(|old| old.description.as_deref()).or_else(|| new.as_ref()?.description.as_deref())
        }
    };
    match old {
        None => {
            let mut item = json!({"op": "create", "name": name.as_str(), "type": kind.to_string(), "ttl": ttl, "records": records});
            if let Some((item, text)) = item.as_object_mut().zip(description) {
                item.insert("description".into(), text.into());
            }
            item
        }
        Some(old) if new.is_none() => json!({"op": "delete", "id": old.id, "if_match": old.version}),
        // `replace` clears an omitted description.
        Some(old) => json!({
            "op": "replace", "id": old.id, "if_match": old.version,
            "ttl": ttl, "records": records, "description": description,
        }),
    }
}

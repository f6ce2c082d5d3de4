//! Parses recordset create and update bodies.
//!
//! Every returned record is valid for its type. Up to 100 invalid records are reported together, by their index in the
//! request.

use ordain_domain::dns::hostname::{MAX_TEXT, parse_owner};
use ordain_domain::dns::name::Name;
use ordain_domain::dns::rdata::{Flaw, RData};
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::dns::ttl::Ttl;
use ordain_domain::ids::ZoneId;
use ordain_domain::violation::{ValidatorValue, Violation};
use ordain_domain::zone::changeset::Step;
use ordain_domain::zone::record_rules::{Held, check_records};
use ordain_domain::zone::recordset::{Recordset, RecordsetChanges};
use ordain_domain::zone::recordset_rules::{PlacementError, check_creatable, check_owner};
use serde_json::Value;

use super::view::RecordsetView;
use crate::actors::central::api::recordsets::CreateRecordset;
use crate::http::error::ApiError;
use crate::http::extract::body::Object;
use crate::http::extract::fields::{Access, FieldSet, Input, field, list, name_at, put};
use crate::http::extract::value::{MAX_DESCRIPTION, bad_value, optional_ttl, printed, rejected};
use crate::transport::Fault;

const READ_ONLY: [&str; 9] =
    ["status", "action", "id", "zone_id", "project_id", "zone_name", "version", "created_at", "updated_at"];
pub(crate) const NEW_RECORDSET: FieldSet<BodyFields> = FieldSet {
    resource: "recordset",
    read_only: &READ_ONLY,
    fields: &[
        field("name").access(Access::Immutable).required().max(MAX_TEXT).set(BodyFields::set_name),
        field("type").access(Access::Immutable).required().deferred(),
        field("records").deferred(),
        field("description")
            .max(MAX_DESCRIPTION)
            .set(|to, input| put(&mut to.description, input.optional_string())),
        field("ttl").set(|to, input| put(&mut to.ttl, optional_ttl(input.value))),
    ],
};
/// An update must not contain `status` or `action`, even unchanged.
pub(crate) const RECORDSET: FieldSet<BodyFields> =
    FieldSet { read_only: READ_ONLY.split_at(2).1, ..NEW_RECORDSET };

/// The fields present in a body, except the type and records, which depend on the name.
#[derive(Debug, Default)]
pub(crate) struct BodyFields {
    /// The name refers to a stored recordset, so it may be any name that an import or a dynamic update can create.
    must_exist: bool,
    name: Option<Name>,
    ttl: Option<Option<Ttl>>,
    description: Option<Option<String>>,
}

impl BodyFields {
    fn set_name(&mut self, input: Input<'_>) -> Result<(), ApiError> {
        // Escapes can make the text of a stored name longer than the limit for new ones.
        let existing =
            input.value.as_str().filter(|_| self.must_exist).and_then(|text| Name::parse(text).ok());
        let name = match existing {
            Some(name) => Ok(name),
            None => parse_owner(&input.text()?, "name"),
        };
        put(&mut self.name, name.map_err(|error| bad_value(error.explain())))
    }
}

pub(crate) fn new_recordset(
    object: &Object,
    zone_id: ZoneId,
    supported: &[RecordType],
) -> Result<CreateRecordset, ApiError> {
    named_recordset(object, zone_id, supported, Step::Create)
}

/// Parses a recordset that is identified by name and type. Unless `step` creates it, central applies the rules that
/// only concern new names and records.
pub(crate) fn named_recordset(
    object: &Object,
    zone_id: ZoneId,
    supported: &[RecordType],
    step: Step,
) -> Result<CreateRecordset, ApiError> {
    let is_new = step == Step::Create;
    let given =
        BodyFields { must_exist: matches!(step, Step::Replace | Step::Delete), ..BodyFields::default() };
    let given = NEW_RECORDSET.read_into(given, object, &())?;
    let kind = kind(object.get("type").unwrap_or(&Value::Null), supported)?;
    if let Some(name) = given.name.as_ref().filter(|_| is_new) {
        check_owner(kind, name).map_err(|error| placement_error(&error))?;
    }
    let held = if is_new { Held::Records(&[]) } else { Held::Unknown };
    let records = object
        .get("records")
        .map_or(Ok(Vec::new()), |value| records(value, kind, given.name.as_ref(), held))?;
    let Some(name) = given.name else {
        return Err(ApiError::invalid_object("'name' is a required property"));
    };
    if is_new || kind == RecordType::Soa {
        check_creatable(kind, &name).map_err(|error| placement_error(&error))?;
    }
    Ok(CreateRecordset {
        zone_id,
        name,
        kind,
        ttl: given.ttl.flatten(),
        description: given.description.flatten(),
        records,
    })
}

/// Parses an update body for `recordset`.
pub(crate) fn changes(object: &Object, recordset: &Recordset) -> Result<RecordsetChanges, ApiError> {
    let given = RECORDSET.read_into(BodyFields::default(), object, &RecordsetView::of(recordset, ""))?;
    let records = object
        .get("records")
        .map(|value| records(value, recordset.kind, Some(&recordset.name), Held::Records(&recordset.records)))
        .transpose()?;
    Ok(RecordsetChanges { ttl: given.ttl, description: given.description, records })
}

/// Builds the error for a disallowed name, type or combination of the two.
pub(crate) fn placement_error(error: &PlacementError) -> ApiError {
    Fault::invalid(error.kind(), error.to_string()).into()
}

fn kind(value: &Value, supported: &[RecordType]) -> Result<RecordType, ApiError> {
    let flaw = match value.as_str().and_then(RecordType::from_uppercase) {
        Some(kind) if kind.is_supported(supported) => return Ok(kind),
        Some(_) => "is not a supported record type",
        None => "is not a valid record type",
    };
    let shown = printed(value);
    Err(Fault::violations(vec![Violation {
        path: vec![name_at("recordset"), name_at("type")],
        message: format!("'{shown}' {flaw}"),
        validator: "value".to_owned(),
        validator_value: ValidatorValue::List(vec![(!value.is_null()).then(|| shown.into_owned())]),
    }])
    .into())
}

/// Returns the deduplicated records, or all of their errors.
fn records(
    value: &Value,
    kind: RecordType,
    name: Option<&Name>,
    held: Held<'_>,
) -> Result<Vec<String>, ApiError> {
    let Value::Array(items) = value else {
        return Err(Fault::violations(vec![Violation {
            path: vec![name_at("records")],
            message: format!("'{}' is not a valid list of records", printed(value)),
            validator: "type".to_owned(),
            validator_value: list("list"),
        }])
        .into());
    };
    let texts: Vec<_> = items.iter().map(printed).collect();
    let lacks_value =
        |text: &str| RData::parse(kind, text).is_err_and(|error| error.flaw == Flaw::MissingValue);
    let given = items.iter().zip(&texts).map(|(item, text)| match item {
        Value::Null | Value::Array(_) | Value::Object(_) => Err(text.as_ref()),
        _ => Ok(text.as_ref()),
    });
    let checked = check_records(kind, name, given, held);
    if !checked.violations.is_empty() {
        return Err(match texts.iter().any(|text| lacks_value(text)) {
            true => rejected("IndexError", "the value of the record is missing"),
            false => Fault::violations(checked.violations).into(),
        });
    }
    checked.volume.check().map_err(|error| placement_error(&error))?;
    Ok(checked.records)
}

#[cfg(test)]
mod tests;

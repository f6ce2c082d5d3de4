//! Parses changeset and rollback request bodies.
//!
//! Each item is validated like a standalone recordset body. All malformed items are reported together, by index.

use std::collections::HashMap;

use ordain_domain::dns::record_type::RecordType;
use ordain_domain::dns::serial::Serial;
use ordain_domain::ids::{RecordsetId, ZoneId};
use ordain_domain::violation::{PathElement, ValidatorValue, Violation, ViolationBudget};
use ordain_domain::zone::changeset::{Item, MAX_REFUSED_ITEMS, Reverted, Step, Subject};
use ordain_domain::zone::generation::Generation;
use ordain_domain::zone::history::RollbackPoint;
use serde_json::{Map, Value};

use crate::actors::central::api::changes::{ApplyChangeset, RestoreZone};
use crate::http::error::ApiError;
use crate::http::extract::body::Object;
use crate::http::extract::fields::{Field, FieldSet, field, list, name_at, put};
use crate::http::extract::value::{
    MAX_DESCRIPTION, bad_value, integer, one_of, optional_text, optional_ttl, plain, uuid,
};
use crate::http::v2::recordsets::body::{self, NEW_RECORDSET};
use crate::transport::{Fault, FaultCode};

/// The members of a body, apart from its changes.
#[derive(Default)]
pub(super) struct Given {
    serial: Option<Serial>,
    change: Option<Generation>,
    dry_run: bool,
    is_from_file: bool,
    undoes: Option<Generation>,
}

const MAX_SERIAL: i64 = u32::MAX as i64;
const DRY_RUN: Field<Given> = field("dry_run")
    .typed::<Option<bool>>("Validate the request and return the result without applying it.")
    .set(|to, input| boolean(input.value, "dry_run").map(|flag| to.dry_run = flag));
pub(super) const CHANGESET: FieldSet<Given> = FieldSet {
    resource: "changeset",
    read_only: &[],
    fields: &[
        field("if_serial")
            .range(0, MAX_SERIAL)
            .typed::<Option<u32>>(
                "Apply only if the zone has no unpublished changes and its serial equals this value.",
            )
            .set(|to, input| match input.value {
                Value::Null => Ok(()),
                value => put(&mut to.serial, serial(value, "if_serial")),
            }),
        DRY_RUN,
        field("from_zone_file")
            .typed::<Option<bool>>(
                "Also accept the names and the data that only an import of a zone file does.",
            )
            .set(|to, input| boolean(input.value, "from_zone_file").map(|flag| to.is_from_file = flag)),
        field("undoes")
            .range(1, i64::MAX)
            .typed::<Option<u64>>(
                "The number of the change that this one reverses. What that deleted returns with its id, owner and description. The zone's TTL returns too.",
            )
            .set(|to, input| match input.value {
                Value::Null => Ok(()),
                value => put(&mut to.undoes, generation(value, "undoes")),
            }),
        field("changes").required().typed::<super::Changes>("").deferred(),
    ],
};
pub(super) const ROLLBACK: FieldSet<Given> = FieldSet {
    resource: "rollback",
    read_only: &[],
    fields: &[
        field("change")
            .range(1, i64::MAX)
            .typed::<Option<u64>>("The number of the last change to keep.")
            .set(|to, input| match input.value {
                Value::Null => Ok(()),
                value => put(&mut to.change, generation(value, "change")),
            }),
        field("serial")
            .range(0, MAX_SERIAL)
            .typed::<Option<u32>>("In place of a change, the earlier serial to restore.")
            .set(|to, input| match input.value {
                Value::Null => Ok(()),
                value => put(&mut to.serial, serial(value, "serial")),
            }),
        DRY_RUN,
    ],
};
/// Item fields that are not recordset fields.
const ITEM_FIELDS: [&str; 3] = ["op", "id", "if_match"];
/// Recordset fields allowed in an item that refers to its recordset by id.
const BY_ID_FIELDS: [&str; 3] = ["records", "ttl", "description"];

pub(crate) struct ParsedChangeset {
    /// The well-formed items.
    pub(crate) message: ApplyChangeset,
    /// Errors in the remaining items.
    pub(crate) violations: Vec<Violation>,
    pub(crate) replacements: Replacements,
    pub(crate) is_from_file: bool,
    pub(crate) undoes: Option<Generation>,
}

/// The `upsert` items whose names only an import or a dynamic update can create, each with the error for creating it.
/// They go to central as `replace`.
#[derive(Default)]
pub(crate) struct Replacements(HashMap<u32, Fault>);

impl Replacements {
    /// Reports central's result in terms of the submitted items.
    pub(crate) fn restore(mut self, result: Result<Reverted, ApiError>) -> Result<Reverted, ApiError> {
        match result {
            Ok(mut done) => {
                let effects = (0..).zip(&mut done.applied.effects).filter(|(at, _)| self.0.contains_key(at));
                effects.for_each(|(_, effect)| effect.step = Step::Upsert);
                Ok(done)
            }
            Err(ApiError::Fault(mut fault)) => {
                for found in std::mem::take(&mut fault.details) {
                    if let Some(&PathElement::Index(at)) = found.path.get(1)
                        && found.validator == "recordset_not_found"
                        && let Some(error) = self.0.remove(&at)
                    {
                        fault.code = FaultCode::Invalid;
                        fault.details.extend(at_item(at, error));
                    } else {
                        fault.details.push(found);
                    }
                }
                Err(fault.into())
            }
            Err(other) => Err(other),
        }
    }
}

pub(crate) fn changeset(
    object: &Object,
    zone_id: ZoneId,
    supported: &[RecordType],
    max_items: usize,
) -> Result<ParsedChangeset, ApiError> {
    let mut reader = Reader::new(object, zone_id, supported)?;
    let given = match object.get("changes").unwrap_or(&Value::Null) {
        Value::Array(given) => given,
        Value::Null => {
            return Err(changes_error("'changes' is a required property", "required", list("changes")));
        }
        _ => return Err(changes_error("'changes' must be a list", "type", list("list"))),
    };
    reader.expect(given.len(), max_items)?;
    for (at, value) in (0_u32..).zip(given) {
        reader.add(at, value)?;
    }
    Ok(reader.finish())
}

/// A change set whose items are being parsed.
pub(super) struct Reader<'a> {
    parsed: ParsedChangeset,
    supported: &'a [RecordType],
    budget: ViolationBudget,
    /// The errors of replacements are rarely reported, so they must not use up the budget of the others.
    budget_of_replacements: ViolationBudget,
}

impl<'a> Reader<'a> {
    /// Reads the members of `object` other than its changes.
    pub(super) fn new(
        object: &Object,
        zone_id: ZoneId,
        supported: &'a [RecordType],
    ) -> Result<Self, ApiError> {
        let Given { serial: if_serial, dry_run, is_from_file, undoes, .. } =
            CHANGESET.read(object).map_err(plain)?;
        let parsed = ParsedChangeset {
            message: ApplyChangeset { zone_id, if_serial, dry_run, items: Vec::new() },
            violations: Vec::new(),
            replacements: Replacements::default(),
            is_from_file,
            undoes,
        };
        Ok(Self {
            parsed,
            supported,
            budget: ViolationBudget::default(),
            budget_of_replacements: ViolationBudget::default(),
        })
    }

    /// Checks the number of items. An undo needs none, because it may restore only the zone's TTL.
    pub(super) fn expect(&mut self, count: usize, max_items: usize) -> Result<(), ApiError> {
        if count == 0 && self.parsed.undoes.is_none() {
            return Err(changes_error("A change set must have at least one item", "minItems", list("1")));
        }
        if count > max_items {
            let message = format!("A change set must have at most {max_items} items");
            return Err(changes_error(&message, "maxItems", ValidatorValue::Text(max_items.to_string())));
        }
        self.parsed.message.items.reserve(count);
        Ok(())
    }

    pub(super) fn add(&mut self, at: u32, value: &Value) -> Result<(), ApiError> {
        let ParsedChangeset { message, violations, replacements, is_from_file, .. } = &mut self.parsed;
        let zone_id = message.zone_id;
        let read = |upsert| item(at, value, zone_id, self.supported, upsert, *is_from_file).map_err(plain);
        match read(Step::Upsert) {
            Ok(item) => message.items.push(item),
            Err(ApiError::Fault(mut fault)) => match read(Step::Replace) {
                Ok(item) => {
                    message.items.push(item);
                    self.budget_of_replacements.trim(&mut fault.details);
                    replacements.0.insert(at, fault);
                }
                Err(_) if violations.len() >= MAX_REFUSED_ITEMS => {}
                Err(_) => {
                    self.budget.trim(&mut fault.details);
                    violations.extend(at_item(at, fault));
                }
            },
            Err(other) => return Err(other),
        }
        Ok(())
    }

    pub(super) fn finish(self) -> ParsedChangeset {
        self.parsed
    }
}

pub(crate) fn rollback(object: &Object, zone_id: ZoneId) -> Result<RestoreZone, ApiError> {
    let Given { serial, change, dry_run, .. } = ROLLBACK.read(object).map_err(plain)?;
    let to = match (change, serial) {
        (Some(change), None) => RollbackPoint::Change(change),
        (None, Some(serial)) => RollbackPoint::Serial(serial),
        (Some(_), Some(_)) => return Err(ApiError::bad_request("give either change or serial")),
        (None, None) => {
            return Err(Fault::violations(vec![Violation {
                path: vec![name_at("serial")],
                message: "'change' or 'serial' is a required property".to_owned(),
                validator: "required".to_owned(),
                validator_value: list("serial"),
            }])
            .into());
        }
    };
    Ok(RestoreZone { zone_id, to, dry_run })
}

/// Parses one item. If it is an `upsert` by name, it gets the step `upsert_as`.
fn item(
    at: u32,
    value: &Value,
    zone_id: ZoneId,
    supported: &[RecordType],
    upsert_as: Step,
    is_from_file: bool,
) -> Result<Item, ApiError> {
    let Value::Object(members) = value else {
        return Err(ApiError::invalid_object("Provided object is not a JSON object"));
    };
    let get = |name: &str| members.get(name).filter(|value| !value.is_null());
    let step = one_of(members.get("op").unwrap_or(&Value::Null), Step::from_text)?;
    let if_version = get("if_match").map(version).transpose()?;
    if if_version.is_some() && step == Step::Create {
        return Err(ApiError::bad_request("if_match is not allowed with create"));
    }
    if matches!(step, Step::Replace | Step::Upsert) && !members.contains_key("records") {
        return Err(missing("records"));
    }
    let set_fields: Map<String, Value> = members
        .iter()
        .filter(|(name, _)| !ITEM_FIELDS.contains(&name.as_str()))
        .map(|(name, value)| (name.clone(), value.clone()))
        .collect();
    if step == Step::Delete && set_fields.keys().any(|name| BY_ID_FIELDS.contains(&name.as_str())) {
        return Err(ApiError::bad_request("records, ttl and description are not allowed with delete"));
    }
    let Some(id) = get("id") else {
        let step = if step == Step::Upsert { upsert_as } else { step };
        // A replacement may have any name and any data that can be stored. Central checks the rest.
        let parsed_as = if is_from_file { Step::Replace } else { step };
        let set = body::named_recordset(&Object::from(set_fields), zone_id, supported, parsed_as)?;
        let (subject, ttl, description) =
            (Subject::Named(set.name, set.kind), set.ttl, Some(set.description));
        return Ok(Item { at, step, subject, ttl, description, records: set.records, if_version });
    };
    if !matches!(step, Step::Replace | Step::Delete) {
        return Err(ApiError::bad_request("id is only allowed with replace and delete"));
    }
    if let Some(name) = set_fields.keys().find(|name| !BY_ID_FIELDS.contains(&name.as_str())) {
        return Err(match NEW_RECORDSET.has(name) {
            true => ApiError::bad_request(format!(
                "{name} is not allowed with id; identify a recordset by id or by name and type"
            )),
            false => ApiError::invalid_object(format!(
                "Provided object does not match schema. Keys ['{name}'] are not valid for recordset"
            )),
        });
    }
    let id = RecordsetId::from(uuid(id, "id")?);
    let ttl = set_fields.get("ttl").map(optional_ttl).transpose()?.flatten();
    let description = set_fields
        .get("description")
        .map(|text| optional_text(text, "description", MAX_DESCRIPTION))
        .transpose()?;
    let records = set_fields.get("records").map_or(Ok(Vec::new()), texts)?;
    Ok(Item {
        at,
        step,
        subject: Subject::Known(id),
        ttl,
        description: Some(description.flatten()),
        records,
        if_version,
    })
}

/// Parses a list of strings. Central validates the record data, since the type is not known here.
fn texts(value: &Value) -> Result<Vec<String>, ApiError> {
    let text = |value: &Value| value.as_str().filter(|text| !text.contains('\0')).map(str::to_owned);
    let read = value.as_array().and_then(|items| items.iter().map(text).collect());
    read.ok_or_else(|| bad_value("records must be a list of strings"))
}

/// Parses a recordset version, given as a number or an entity tag.
fn version(value: &Value) -> Result<u64, ApiError> {
    let read = match value {
        Value::Number(number) => number.as_u64(),
        Value::String(text) => text.trim_start_matches("W/").trim_matches('"').parse().ok(),
        _ => None,
    };
    read.ok_or_else(|| bad_value("if_match must be a recordset version"))
}

fn serial(value: &Value, field: &str) -> Result<Serial, ApiError> {
    let number = u32::try_from(integer(value, field)?);
    number
        .map(Serial::new)
        .map_err(|_| bad_value(format_args!("{field} must be a serial from 0 to {}", u32::MAX)))
}

fn generation(value: &Value, field: &str) -> Result<Generation, ApiError> {
    let number = u64::try_from(integer(value, field)?).ok().filter(|number| *number > 0);
    number
        .map(Generation::new)
        .ok_or_else(|| bad_value(format_args!("{field} must be the number of a change")))
}

fn boolean(value: &Value, field: &str) -> Result<bool, ApiError> {
    match value {
        Value::Null => Ok(false),
        _ => value.as_bool().ok_or_else(|| bad_value(format_args!("{field} must be true or false"))),
    }
}

fn changes_error(message: &str, validator: &str, expected: ValidatorValue) -> ApiError {
    Fault::violations(vec![Violation {
        path: vec![name_at("changes")],
        message: message.to_owned(),
        validator: validator.to_owned(),
        validator_value: expected,
    }])
    .into()
}

fn missing(name: &str) -> ApiError {
    Fault::violations(vec![Violation {
        path: vec![name_at(name)],
        message: format!("'{name}' is a required property"),
        validator: "required".to_owned(),
        validator_value: list(name),
    }])
    .into()
}

/// Converts an item's error to violations whose paths start with the item's index.
fn at_item(at: u32, fault: Fault) -> Vec<Violation> {
    let path = |below: Vec<PathElement>| {
        [name_at("changes"), PathElement::Index(at)].into_iter().chain(below).collect()
    };
    if fault.details.is_empty() {
        return vec![Violation {
            path: path(Vec::new()),
            message: fault.message.unwrap_or_else(|| fault.kind.to_string()),
            validator: fault.kind.into_owned(),
            validator_value: ValidatorValue::Text(fault.code.status().to_string()),
        }];
    }
    fault.details.into_iter().map(|found| Violation { path: path(found.path.clone()), ..found }).collect()
}

/// Merges the parse errors with central's dry-run errors, sorted by item index.
pub(crate) fn merge_errors(mut violations: Vec<Violation>, dry_run_error: Option<ApiError>) -> ApiError {
    if let Some(ApiError::Fault(fault)) = dry_run_error {
        violations.extend(fault.details);
    }
    violations.sort_by_key(|found| match found.path.get(1) {
        Some(PathElement::Index(at)) => *at,
        _ => u32::MAX,
    });
    Fault { details: violations, ..Fault::new(FaultCode::Invalid, "invalid_changeset") }.into()
}

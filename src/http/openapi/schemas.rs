//! JSON schemas of timestamps, enums and error bodies. Enum values come from the domain types.

use std::borrow::Cow;

use ordain_domain::dns::record_type::RecordType;
use ordain_domain::dns::tsig_key::{TsigAlgorithm, TsigScope};
use ordain_domain::ids::{EXAMPLE_ID, uuid_schema};
use ordain_domain::service::instances::status::Health;
use ordain_domain::tenancy::ownership_transfer::TransferStatus;
use ordain_domain::zone::ZoneKind;
use ordain_domain::zone::changeset::{Effect, Step};
use ordain_domain::zone::status::{Action, Status};
use ordain_domain::zone::task::TaskStatus;
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde_json::{Value, json};

use crate::http::link::Links;
use crate::http::timestamp::ApiTime;

macro_rules! inline {
    ($($(#[$doc:meta])* [$($generics:tt)*] $name:ty => $schema:expr;)+) => {$(
        impl<$($generics)*> JsonSchema for $name {
            fn inline_schema() -> bool {
                true
            }

            fn schema_name() -> Cow<'static, str> {
                Cow::Borrowed(stringify!($name))
            }

            fn json_schema(_: &mut SchemaGenerator) -> Schema {
                $schema
            }
        }
    )+};
}

fn string_enum<const N: usize>(title: &str, values: [&'static str; N]) -> Schema {
    json_schema!({"title": title, "type": "string", "enum": values.as_slice()})
}

inline! {
    // Not `format: date-time`, because the UTC designator is omitted.
    [] ApiTime => json_schema!({
        "description": "A time in UTC. Append Z before parsing it.",
        "type": "string",
        "pattern": r"^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.000000$",
        "examples": ["2026-11-23T00:43:10.000000"],
    });
    // A view with other links than `self` overrides the properties.
    [] Links<'_> => json_schema!({"type": "object", "properties": link_properties(&["self"]), "required": ["self"]});
}

/// The properties of a `links` object with these relations.
pub(crate) fn link_properties(relations: &[&str]) -> Value {
    relations.iter().map(|name| (*name, json!({"type": "string", "format": "uri-reference"}))).collect()
}

// Marker types for `#[schemars(with = "…")]`.
pub(super) struct OpenApiDocument;
pub(crate) struct AnyId;
pub(crate) struct StatusSchema;
pub(crate) struct ActionSchema;
pub(crate) struct ZoneKindSchema;
pub(crate) struct RecordTypeSchema;
pub(crate) struct TaskStatusSchema;
pub(crate) struct TransferStatusSchema;
pub(crate) struct TsigAlgorithmSchema;
pub(crate) struct TsigScopeSchema;
pub(crate) struct HealthSchema;
pub(crate) struct StepSchema;
pub(crate) struct EffectSchema;
/// The request body of `createChangeset`, which registers the component.
pub(crate) struct NewChangesetSchema;
/// A list of hosts, each with an optional port.
pub(crate) struct Hosts;

inline! {
    [] OpenApiDocument => json_schema!({"title": "OpenApiDocument", "type": "object"});
    [] NewChangesetSchema => json_schema!({"$ref": "#/components/schemas/NewChangeset"});
    [] AnyId => uuid_schema();
    [] StatusSchema => string_enum("PropagationStatus", [Status::Pending, Status::Active, Status::Error, Status::Deleted].map(Status::as_str));
    [] ActionSchema => string_enum("PendingAction", [Action::Create, Action::Update, Action::Delete, Action::None].map(Action::as_str));
    [] ZoneKindSchema => string_enum("ZoneType", [ZoneKind::Primary, ZoneKind::Secondary, ZoneKind::Catalog].map(ZoneKind::as_str));
    [] RecordTypeSchema => {
        let kinds = RecordType::NAMED.iter().copied().chain(RecordType::others_with_mnemonic());
        let names: Vec<&str> = kinds.filter_map(RecordType::mnemonic).collect();
        json_schema!({"anyOf": [
            {"title": "RecordType", "type": "string", "enum": names},
            {"description": "A type by number (RFC 3597).", "type": "string", "pattern": "^TYPE[0-9]{1,5}$"},
        ]})
    };
    [] StepSchema => string_enum("ChangeOperation", Step::ALL.map(Step::as_str));
    [] EffectSchema => string_enum("ChangeEffect", Effect::ALL.map(Effect::as_str));
    [] TaskStatusSchema => string_enum("TaskStatus", [TaskStatus::Pending, TaskStatus::Complete, TaskStatus::Error].map(TaskStatus::as_str));
    [] TransferStatusSchema => string_enum("TransferStatus", [TransferStatus::Active, TransferStatus::Complete].map(TransferStatus::as_str));
    [] TsigAlgorithmSchema => string_enum("TsigAlgorithm", TsigAlgorithm::ALL.map(TsigAlgorithm::as_str));
    [] TsigScopeSchema => string_enum("TsigScope", [TsigScope::Pool, TsigScope::Zone].map(TsigScope::as_str));
    [] HealthSchema => string_enum("ServiceHealth", [Health::Up, Health::Down, Health::Warning, Health::Stopped].map(Health::as_str));
    [] Hosts => json_schema!({"type": "array", "items": {"type": "string", "examples": ["192.0.2.53:5300"]}});
}

/// Returns the error body schemas with their component names.
pub(super) fn errors() -> [(&'static str, Value); 3] {
    let violation = json!({
        "title": "Violation",
        "type": "object",
        "properties": {
            "path": {
                "description": "Path of the invalid field. The admin quota API uses a dotted string.",
                "anyOf": [
                    {"type": "array", "items": {"type": ["string", "integer"]}},
                    {"type": "string"},
                ],
            },
            "message": {"type": "string"},
            "validator": {"type": "string"},
            "validator_value": {
                "anyOf": [{"type": "string"}, {"type": "array", "items": {"type": ["string", "null"]}}],
            },
        },
        "required": ["path", "message", "validator"],
    });
    let violations = json!({"type": "array", "items": violation});
    let error = json!({
        "description": "An error response.",
        "type": "object",
        "properties": {
            "code": {"type": "integer", "description": "The HTTP status code."},
            "type": {"type": "string", "description": "The error type, such as zone_not_found."},
            "message": {"type": "string", "description": "The cause, for people to read."},
            "errors": {
                "description": "Validation errors. The message repeats the first ten.",
                "anyOf": [
                    {"title": "Violations", "type": "object", "properties": {"errors": violations}, "required": ["errors"]},
                    violations,
                ],
            },
            "request_id": {"type": "string", "pattern": "^req-"},
        },
        "required": ["code", "type", "message", "request_id"],
        "examples": [{
            "code": 404,
            "type": "zone_not_found",
            "message": "Could not find Zone",
            "request_id": format!("req-{EXAMPLE_ID}"),
        }],
    });
    let unauthorized = json!({
        "description": "The response to an unauthenticated request.",
        "type": "object",
        "properties": {
            "code": {"const": 401},
            "type": {"type": "string"},
            "message": {"type": "string"},
            "request_id": {"type": "string"},
            "error": {
                "type": "object",
                "properties": {
                    "code": {"const": 401},
                    "title": {"type": "string"},
                    "message": {"type": "string"},
                },
                "required": ["code", "title", "message"],
            },
        },
        "required": ["code", "type", "message", "request_id", "error"],
    });
    let not_acceptable = json!({
        "type": "object",
        "required": ["code", "type", "message", "request_id", "title", "description"],
        "properties": {
            "code": {"const": 406},
            "type": {"type": "string"},
            "message": {"type": "string"},
            "request_id": {"type": "string"},
            "title": {"type": "string"},
            "description": {"type": "null"},
        },
    });
    [("Error", error), ("Unauthorized", unauthorized), ("NotAcceptable", not_acceptable)]
}

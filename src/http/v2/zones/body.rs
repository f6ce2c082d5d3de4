//! Parses zone create, update and move bodies. Checks that depend on policy or stored data are left to central.

use std::collections::{BTreeMap, HashSet};

use ordain_domain::dns::host_port::HostPort;
use ordain_domain::dns::hostname::{MAX_TEXT, check_email, parse_zone_name};
use ordain_domain::dns::name::Name;
use ordain_domain::dns::ttl::Ttl;
use ordain_domain::ids::PoolId;
use ordain_domain::violation::{PathElement, ValidatorValue, Violation};
use ordain_domain::zone::{Zone, ZoneChanges, ZoneKind};
use serde_json::Value;

use super::view::ZoneView;
use crate::actors::central::api::zones::CreateZone;
use crate::http::error::ApiError;
use crate::http::extract::body::Object;
use crate::http::extract::fields::{Access, Field, FieldSet, Input, field, list, name_at, put};
use crate::http::extract::path_id;
use crate::http::extract::value::{
    MAX_DESCRIPTION, bad_value, checked, one_of, optional_ttl, rejected, text, ttl, type_name, uuid,
};
use crate::transport::Fault;

/// Maximum length of an attribute key or value, in characters.
const MAX_ATTRIBUTE: usize = 50;
/// Every write to a zone reads its attributes, and so does a list of deleted zones, of which there can be any number.
const MAX_ATTRIBUTES: usize = 100;
/// Bounds the refresh time, since each unresponsive master costs one timeout.
pub(crate) const MAX_MASTERS: usize = 16;

const fn fields(pool_id: Access) -> [Field<BodyFields>; 8] {
    [
        field("pool_id").access(pool_id).set(|_, input| check_pool_id(input.value)),
        field("name").access(Access::Immutable).required().max(MAX_TEXT).set(|to, input| {
            put(
                &mut to.name,
                parse_zone_name(&input.text()?, "name").map_err(|error| bad_value(error.explain())),
            )
        }),
        field("email").max(MAX_TEXT).set(BodyFields::set_email),
        field("description")
            .max(MAX_DESCRIPTION)
            .set(|to, input| put(&mut to.description, input.optional_string())),
        // A new zone without a TTL gets the configured default.
        field("ttl").set(|to, input| match to.is_new {
            true => optional_ttl(input.value).map(|ttl| to.ttl = ttl),
            false => put(&mut to.ttl, ttl(input.value)),
        }),
        field("attributes").set(|to, input| put(&mut to.attributes, attributes(input.value))),
        // Clients send null for the default type.
        field("type").access(Access::Immutable).set(|to, input| match input.value {
            Value::Null => Ok(()),
            value => put(&mut to.kind, one_of(value, ZoneKind::from_text)),
        }),
        field("masters").set(|to, input| put(&mut to.masters, masters(input.value))),
    ]
}

/// `pool_id` is accepted on create, but the scheduler selects the pool.
pub(super) const NEW_ZONE: FieldSet<BodyFields> = FieldSet {
    resource: "zone",
    read_only: &[
        "id",
        "project_id",
        "serial",
        "shared",
        "status",
        "action",
        "version",
        "created_at",
        "updated_at",
        "transferred_at",
    ],
    fields: &fields(Access::Write),
};
pub(super) const ZONE: FieldSet<BodyFields> = FieldSet { fields: &fields(Access::ReadOnly), ..NEW_ZONE };

/// The fields present in a body.
#[derive(Debug, Default)]
pub(super) struct BodyFields {
    is_new: bool,
    /// The zone's mailbox if it is not an email address. An import can create one, and clients may send it back.
    imported_mailbox: Option<String>,
    name: Option<Name>,
    kind: Option<ZoneKind>,
    email: Option<String>,
    ttl: Option<Ttl>,
    description: Option<Option<String>>,
    attributes: Option<BTreeMap<String, String>>,
    masters: Option<Vec<HostPort>>,
}

impl BodyFields {
    fn set_email(&mut self, input: Input<'_>) -> Result<(), ApiError> {
        match input.value {
            // Clients send null for no email. `check_kind` decides whether one is required.
            Value::Null if self.is_new => return Ok(()),
            Value::String(text) if self.imported_mailbox.as_ref() == Some(text) => return Ok(()),
            _ => {}
        }
        let email = input.string()?;
        check_email(&email).map_err(|error| bad_value(error.explain()))?;
        self.email = Some(email);
        Ok(())
    }

    /// Validates the fields that depend on the zone type.
    fn check_kind(&self, kind: ZoneKind) -> Result<(), ApiError> {
        let masters = self.masters.as_deref();
        match kind {
            ZoneKind::Primary => {
                if masters.is_some_and(|masters| !masters.is_empty()) {
                    let message = "'masters' has more items than allowed";
                    return Err(violation(&["type"], "maxItems", list("masters"), message));
                }
                if self.is_new && self.email.is_none() {
                    let expected = ValidatorValue::Text("email".to_owned());
                    let message = "'email' is a required property";
                    return Err(violation(&["type", "email"], "required", expected, message));
                }
            }
            ZoneKind::Secondary => {
                if masters.is_some_and(<[_]>::is_empty) || (self.is_new && masters.is_none()) {
                    let message = "'masters' is a required property";
                    return Err(violation(&["type", "masters"], "required", list("masters"), message));
                }
                for (member, given) in [("email", self.email.is_some()), ("ttl", self.ttl.is_some())] {
                    if given {
                        let expected = ValidatorValue::Text(member.to_owned());
                        let message = format!("'{member}' cannot be given for a SECONDARY zone");
                        return Err(violation(&["type"], "not_allowed", expected, &message));
                    }
                }
            }
            ZoneKind::Catalog => {}
        }
        let mut seen = HashSet::new();
        if masters.is_some_and(|masters| !masters.iter().all(|master| seen.insert(master))) {
            return Err(Fault::conflict("duplicate_zone_attribute", "Duplicate ZoneAttribute").into());
        }
        Ok(())
    }
}

pub(crate) fn new_zone(object: &Object) -> Result<CreateZone, ApiError> {
    let given = NEW_ZONE.read_into(BodyFields { is_new: true, ..BodyFields::default() }, object, &())?;
    let kind = given.kind.unwrap_or(ZoneKind::Primary);
    given.check_kind(kind)?;
    let name = given.name.ok_or_else(|| NEW_ZONE.missing(object))?;
    Ok(CreateZone {
        name,
        kind,
        email: given.email,
        ttl: given.ttl,
        description: given.description.flatten(),
        attributes: given.attributes.unwrap_or_default(),
        masters: given.masters.unwrap_or_default(),
    })
}

/// Parses an update body for `zone`.
pub(crate) fn changes(object: &Object, zone: &Zone) -> Result<ZoneChanges, ApiError> {
    let imported_mailbox = check_email(&zone.email).is_err().then(|| zone.email.clone());
    let given = BodyFields { imported_mailbox, ..BodyFields::default() };
    let mut given = ZONE.read_into(given, object, &ZoneView::of(zone, ""))?;
    if zone.kind == ZoneKind::Secondary {
        // Clients may echo the current values.
        given.email = given.email.filter(|email| *email != zone.email);
        given.ttl = given.ttl.filter(|ttl| *ttl != zone.ttl);
    }
    given.check_kind(zone.kind)?;
    Ok(ZoneChanges {
        email: given.email,
        ttl: given.ttl,
        description: given.description,
        attributes: given.attributes,
        masters: given.masters,
    })
}

fn violation(path: &[&str], validator: &str, validator_value: ValidatorValue, message: &str) -> ApiError {
    let path: Vec<PathElement> = path.iter().map(|name| name_at(name)).collect();
    let (message, validator) = (message.to_owned(), validator.to_owned());
    Fault::violations(vec![Violation { path, message, validator, validator_value }]).into()
}

pub(crate) fn attributes(value: &Value) -> Result<BTreeMap<String, String>, ApiError> {
    let Value::Object(members) = value else {
        let given = type_name(value);
        return Err(rejected("AttributeError", format_args!("'{given}' object has no attribute 'items'")));
    };
    if members.len() > MAX_ATTRIBUTES {
        return Err(bad_value(format_args!("there can be at most {MAX_ATTRIBUTES} attributes")));
    }
    members
        .iter()
        .map(|(key, value)| {
            checked(key, "key", MAX_ATTRIBUTE)?;
            Ok((key.clone(), text(value, "value", MAX_ATTRIBUTE)?.into_owned()))
        })
        .collect()
}

fn masters(value: &Value) -> Result<Vec<HostPort>, ApiError> {
    let Value::Array(items) = value else {
        return Err(rejected(
            "TypeError",
            format_args!("masters must be a list, not '{}'", type_name(value)),
        ));
    };
    if items.len() > MAX_MASTERS {
        return Err(bad_value(format_args!("a zone can have at most {MAX_MASTERS} masters")));
    }
    items
        .iter()
        .map(|item| HostPort::parse_master(&text(item, "masters", MAX_TEXT)?).map_err(bad_value))
        .collect()
}

/// Parses a pool move body and returns the target pool, if it names one.
pub(crate) fn destination(object: &Object, zone: &Zone) -> Result<Option<PoolId>, ApiError> {
    NEW_ZONE.read_into(BodyFields::default(), object, &ZoneView::of(zone, ""))?.check_kind(zone.kind)?;
    let named = object.members().filter(|(name, value)| *name == "pool_id" && !value.is_null()).last();
    named.map(|(name, value)| uuid(value, name).map(PoolId::from)).transpose()
}

/// Checks only the syntax.
fn check_pool_id(value: &Value) -> Result<(), ApiError> {
    match value {
        Value::Null => Ok(()),
        Value::String(text) if path_id::uuid(text).is_some() => Ok(()),
        _ => Err(bad_value("badly formed hexadecimal UUID string")),
    }
}

#[cfg(test)]
mod tests;

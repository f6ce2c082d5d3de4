//! Parses zone create, update and move bodies. Checks that depend on policy or stored data are left to central.

use std::collections::{BTreeMap, HashSet};

use serde_json::Value;

use super::view::ZoneView;
use crate::actors::central::api::zones::CreateZone;
use crate::domain::dns::host_port::HostPort;
use crate::domain::dns::hostname::{MAX_TEXT, check_email, parse_zone_name};
use crate::domain::dns::name::Name;
use crate::domain::dns::ttl::Ttl;
use crate::domain::ids::PoolId;
use crate::domain::violation::{PathElement, ValidatorValue, Violation};
use crate::domain::zone::{Zone, ZoneChanges, ZoneKind};
use crate::http::error::ApiError;
use crate::http::extract::body::Object;
use crate::http::extract::fields::{Access, FieldSet, list, missing, name_at};
use crate::http::extract::path_id;
use crate::http::extract::value::{
    MAX_DESCRIPTION, bad_value, checked, optional_text, optional_ttl, printed, rejected, text, ttl,
    type_name, uuid,
};
use crate::transport::Fault;

/// Maximum length of an attribute key or value, in characters.
const MAX_ATTRIBUTE: usize = 50;
/// Bounds the refresh time, since each unresponsive master costs one timeout.
const MAX_MASTERS: usize = 16;

const fn fields(pool_id: Access) -> [(&'static str, Access); 18] {
    [
        ("id", Access::ReadOnly),
        ("pool_id", pool_id),
        ("project_id", Access::ReadOnly),
        ("name", Access::Immutable),
        ("email", Access::Write),
        ("description", Access::Write),
        ("ttl", Access::Write),
        ("serial", Access::ReadOnly),
        ("shared", Access::ReadOnly),
        ("status", Access::ReadOnly),
        ("action", Access::ReadOnly),
        ("version", Access::ReadOnly),
        ("attributes", Access::Write),
        ("type", Access::Immutable),
        ("masters", Access::Write),
        ("created_at", Access::ReadOnly),
        ("updated_at", Access::ReadOnly),
        ("transferred_at", Access::ReadOnly),
    ]
}

/// `pool_id` is accepted on create, but the scheduler selects the pool.
pub(crate) const NEW_ZONE: FieldSet = FieldSet { resource: "zone", members: &fields(Access::Write) };
pub(crate) const ZONE: FieldSet = FieldSet { resource: "zone", members: &fields(Access::ReadOnly) };

/// The fields present in a body.
#[derive(Debug, Default)]
struct BodyFields {
    name: Option<Name>,
    kind: Option<ZoneKind>,
    email: Option<String>,
    ttl: Option<Ttl>,
    description: Option<Option<String>>,
    attributes: Option<BTreeMap<String, String>>,
    masters: Option<Vec<HostPort>>,
}

impl BodyFields {
    fn set(&mut self, member: &str, value: &Value, new: bool) -> Result<(), ApiError> {
        match member {
            "name" => {
                let name = parse_zone_name(&text(value, "name", MAX_TEXT)?, "name");
                self.name = Some(name.map_err(|error| bad_value(error.explain()))?);
            }
            // Clients send null for the default type.
            "type" if new && value.is_null() => {}
            "type" => self.kind = Some(kind(value)?),
            // Clients send null for no email. `check_kind` decides whether one is required.
            "email" if new && value.is_null() => {}
            "email" => {
                let email = text(value, "email", MAX_TEXT)?;
                check_email(&email).map_err(|error| bad_value(error.explain()))?;
                self.email = Some(email.into_owned());
            }
            // A new zone without a TTL gets the configured default.
            "ttl" if new => self.ttl = optional_ttl(value)?,
            "ttl" => self.ttl = Some(ttl(value)?),
            "description" => {
                self.description = Some(optional_text(value, "description", MAX_DESCRIPTION)?);
            }
            "attributes" => self.attributes = Some(attributes(value)?),
            "masters" => self.masters = Some(masters(value)?),
            "pool_id" => pool_id(value)?,
            _ => {}
        }
        Ok(())
    }

    /// Validates the fields that depend on the zone type.
    fn check_kind(&self, kind: ZoneKind, new: bool) -> Result<(), ApiError> {
        let masters = self.masters.as_deref();
        match kind {
            ZoneKind::Primary => {
                if masters.is_some_and(|masters| !masters.is_empty()) {
                    let message = "'masters' has more items than allowed";
                    return Err(violation(&["type"], "maxItems", list("masters"), message));
                }
                if new && self.email.is_none() {
                    let expected = ValidatorValue::Text("email".to_owned());
                    let message = "'email' is a required property";
                    return Err(violation(&["type", "email"], "required", expected, message));
                }
            }
            ZoneKind::Secondary => {
                if masters.is_some_and(<[_]>::is_empty) || (new && masters.is_none()) {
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
    let mut given = BodyFields::default();
    NEW_ZONE.read(object, || Value::Null, |member, value| given.set(member, value, true))?;
    let kind = given.kind.unwrap_or(ZoneKind::Primary);
    given.check_kind(kind, true)?;
    let Some(name) = given.name else {
        return Err(Fault::violations(vec![missing("name")]).into());
    };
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
    let mut given = BodyFields::default();
    let current = || serde_json::to_value(ZoneView::of(zone, "")).unwrap_or_default();
    ZONE.read(object, current, |member, value| match member {
        // An imported mailbox need not be an email address, and clients may send it back.
        "email" if value.as_str() == Some(&zone.email) && check_email(&zone.email).is_err() => Ok(()),
        _ => given.set(member, value, false),
    })?;
    if zone.kind == ZoneKind::Secondary {
        // Clients may echo the current values.
        given.email = given.email.filter(|email| *email != zone.email);
        given.ttl = given.ttl.filter(|ttl| *ttl != zone.ttl);
    }
    given.check_kind(zone.kind, false)?;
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

fn kind(value: &Value) -> Result<ZoneKind, ApiError> {
    value
        .as_str()
        .and_then(ZoneKind::from_text)
        .ok_or_else(|| bad_value(format_args!("Field value {} is invalid", printed(value))))
}

pub(crate) fn attributes(value: &Value) -> Result<BTreeMap<String, String>, ApiError> {
    let Value::Object(members) = value else {
        let given = type_name(value);
        return Err(rejected("AttributeError", format_args!("'{given}' object has no attribute 'items'")));
    };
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
    let (mut given, mut pool) = (BodyFields::default(), None);
    let current = || serde_json::to_value(ZoneView::of(zone, "")).unwrap_or_default();
    NEW_ZONE.read(object, current, |member, value| {
        if member == "pool_id" && !value.is_null() {
            pool = Some(PoolId::from(uuid(value, member)?));
        }
        given.set(member, value, false)
    })?;
    given.check_kind(zone.kind, false)?;
    Ok(pool)
}

/// Checks only the syntax.
fn pool_id(value: &Value) -> Result<(), ApiError> {
    match value {
        Value::Null => Ok(()),
        Value::String(text) if path_id::uuid(text).is_some() => Ok(()),
        _ => Err(bad_value("badly formed hexadecimal UUID string")),
    }
}

#[cfg(test)]
mod tests;

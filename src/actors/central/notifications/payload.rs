//! Notification payloads for zones and recordsets, and their timestamp formats.
//!
//! Invariants: field names match Designate's, and Ordain's internal fields are omitted.

use std::borrow::Cow;

use jiff::tz::TimeZone;
use ordain_domain::dns::ttl::Ttl;
use ordain_domain::ids::ProjectId;
use ordain_domain::service::periodic::shard::Shard;
use ordain_domain::time::Timestamp;
use ordain_domain::zone::Zone;
use ordain_domain::zone::recordset::Recordset;
use serde_json::{Map, Value, json};

fn format_time(at: Timestamp, separator: char) -> String {
    let moment = jiff::Timestamp::from_microsecond(at.micros()).unwrap_or_default();
    let moment = TimeZone::UTC.to_datetime(moment);
    let micros = moment.subsec_nanosecond() / 1000;
    format!(
        "{}{separator}{:02}:{:02}:{:02}.{micros:06}",
        moment.date(),
        moment.hour(),
        moment.minute(),
        moment.second()
    )
}

pub(super) fn envelope_time(at: Timestamp) -> String {
    format_time(at, ' ')
}

pub(super) fn payload_time(at: Timestamp) -> String {
    format_time(at, 'T')
}

pub(super) fn zone(zone: &Zone) -> Map<String, Value> {
    let project = zone.project_id.as_ref().map(ProjectId::as_str);
    let masters: Vec<Value> =
        zone.masters.iter().map(|master| json!({"host": master.host, "port": master.port})).collect();
    let fields = json!({
        "id": zone.id.to_string(),
        "shard": Shard::of(zone.id).number(),
        "pool_id": zone.pool_id.to_string(),
        "tenant_id": project,
        "project_id": project,
        "name": zone.name.as_str(),
        "type": zone.kind.as_str(),
        "email": zone.email,
        "description": zone.description,
        "ttl": zone.ttl.seconds(),
        "serial": zone.serial.number(),
        "refresh": zone.timers.refresh,
        "retry": zone.timers.retry,
        "expire": zone.timers.expire,
        "minimum": zone.timers.minimum,
        "status": zone.progress.status.as_str(),
        "action": zone.progress.action.as_str(),
        "attributes": zone.attributes,
        "masters": masters,
        "parent_zone_id": zone.parent_id.map(|id| id.to_string()),
        "shared": zone.shared,
        "version": zone.version,
        "created_at": payload_time(zone.created_at),
        "updated_at": zone.updated_at.map(payload_time),
        "transferred_at": zone.transferred_at.map(payload_time),
    });
    match fields {
        Value::Object(fields) => fields,
        _ => Map::new(),
    }
}

pub(super) fn recordset(set: &Recordset) -> Value {
    let project = set.project_id.as_ref().map(ProjectId::as_str);
    let records: Vec<Value> = set.records.iter().map(|data| json!({"data": data})).collect();
    json!({
        "id": set.id.to_string(),
        "zone_id": set.zone_id.to_string(),
        "zone_name": set.zone_name.as_str(),
        "tenant_id": project,
        "project_id": project,
        "name": set.name.as_str(),
        "type": set.kind.to_string(),
        "ttl": set.ttl.map(Ttl::seconds),
        "description": set.description,
        "records": records,
        "managed": set.managed,
        "status": set.status.as_str(),
        "action": set.action.as_str(),
        "version": set.version,
        "created_at": payload_time(set.created_at),
        "updated_at": set.updated_at.map(payload_time),
    })
}

type Fields = Vec<(Cow<'static, str>, Value)>;

/// The audited fields of a zone.
pub(super) fn zone_fields(zone: &Zone) -> Fields {
    let masters: Vec<String> = zone.masters.iter().map(ToString::to_string).collect();
    vec![
        ("name".into(), json!(zone.name.as_str())),
        ("type".into(), json!(zone.kind.as_str())),
        ("email".into(), json!(zone.email)),
        ("ttl".into(), json!(zone.ttl.seconds())),
        ("description".into(), json!(zone.description)),
        ("attributes".into(), if zone.attributes.is_empty() { Value::Null } else { json!(zone.attributes) }),
        ("masters".into(), if masters.is_empty() { Value::Null } else { json!(masters.join(" ")) }),
        ("tenant_id".into(), json!(zone.project_id.as_ref().map(ProjectId::as_str))),
        ("pool_id".into(), json!(zone.pool_id.to_string())),
    ]
}

/// The audited fields of a recordset.
pub(super) fn recordset_fields(set: &Recordset) -> Fields {
    let mut records = set.records.clone();
    records.sort();
    vec![
        ("name".into(), json!(set.name.as_str())),
        ("type".into(), json!(set.kind.to_string())),
        ("ttl".into(), json!(set.ttl.map(Ttl::seconds))),
        ("description".into(), json!(set.description)),
        ("records".into(), if records.is_empty() { Value::Null } else { json!(records.join(" ")) }),
    ]
}

/// The audited fields of any other resource: all except the ID, version and timestamps.
pub(super) fn fields(payload: &Value) -> Fields {
    let ignored = ["id", "version", "created_at", "updated_at"];
    let fields = payload.as_object().into_iter().flatten();
    let fields = fields.filter(|(name, _)| !ignored.contains(&name.as_str()));
    fields.map(|(name, value)| (Cow::Owned(name.clone()), value.clone())).collect()
}

/// A changed field. `field` is `None` for an event that changed no audited field.
#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct Change {
    pub(super) field: Option<Cow<'static, str>>,
    pub(super) old: Value,
    pub(super) new: Value,
}

impl Change {
    /// Returns one change per differing field, or a single empty change if none differs.
    pub(super) fn all(before: Option<&Fields>, after: &Fields) -> Vec<Self> {
        let old = |field: &str| {
            let found = before.and_then(|fields| fields.iter().find(|(name, _)| *name == field));
            found.map_or(Value::Null, |(_, value)| value.clone())
        };
        let changes: Vec<Self> = after
            .iter()
            .map(|(field, new)| Self { field: Some(field.clone()), old: old(field), new: new.clone() })
            .filter(|change| change.old != change.new)
            .collect();
        if changes.is_empty() { vec![Self::default()] } else { changes }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn timestamps_include_microseconds() {
        let at = Timestamp::from_micros(1_795_394_590_001_020);
        assert_eq!(envelope_time(at), "2026-11-23 00:43:10.001020");
        assert_eq!(payload_time(at), "2026-11-23T00:43:10.001020");
    }

    #[test]
    fn unchanged_fields_are_omitted() {
        let before = vec![("a".into(), json!(1)), ("b".into(), json!(null)), ("c".into(), json!("x"))];
        let after = vec![("a".into(), json!(1)), ("b".into(), json!(2)), ("c".into(), json!(null))];
        let change = |field, old, new| Change { field: Some(field), old, new };
        assert_eq!(
            Change::all(Some(&before), &after),
            [change("b".into(), json!(null), json!(2)), change("c".into(), json!("x"), json!(null))]
        );
        assert_eq!(Change::all(None, &after).len(), 2);
        assert_eq!(Change::all(Some(&after), &after), [Change::default()]);
    }
}

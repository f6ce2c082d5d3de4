//! Writes event notifications to the outbox in oslo.messaging format.
//!
//! Invariants: a notification commits in its event's transaction. With notifications disabled, nothing is written.

pub(crate) mod handlers;
mod payload;
pub(super) mod resource;

use std::sync::Arc;
use std::time::Duration;

use ordain_config::{NotificationsConfig, PayloadFormat};
use ordain_domain::ids::{ProjectId, ZoneId};
use ordain_domain::pool::Pool;
use ordain_domain::tenancy::tld::Tld;
use ordain_domain::time::Timestamp;
use ordain_domain::zone::Zone;
use ordain_domain::zone::recordset::Recordset;
use ordain_store::repo::admin::token_keys::EndedKeys;
use ordain_store::repo::outbox::{self, Limit, Waiting};
use ordain_store::{StoreError, Tx};
use serde_json::{Map, Value, json};
use uuid::Uuid;

use self::payload::Change;
use super::CentralService;
use super::api::outbox::{EmitFault, Priority};
use crate::transport::Cx;

/// An event to publish. The update variants carry the old value, then the new one.
#[derive(Debug, Clone)]
pub(in crate::actors) enum Event<'a> {
    ZoneCreated(&'a Zone),
    ZoneUpdated(&'a Zone, &'a Zone),
    ZoneDeleted(&'a Zone),
    RecordsetCreated(&'a Recordset),
    RecordsetUpdated(&'a Recordset, &'a Recordset),
    RecordsetDeleted(&'a Recordset),
    Other { name: [&'static str; 1], zone: Option<ZoneId>, before: Option<Value>, payload: Value },
}

impl Event<'_> {
    /// An event on a resource other than a zone or recordset.
    pub(super) const fn of(name: &'static str, payload: Value) -> Self {
        Self::Other { name: [name], zone: None, before: None, payload }
    }

    /// Like [`Self::of`], but delivered in order with the other events of `zone`.
    pub(super) const fn of_zone(name: &'static str, zone: ZoneId, payload: Value) -> Self {
        Self::Other { name: [name], zone: Some(zone), before: None, payload }
    }

    /// The deletions of the keys that have ended with a token.
    pub(super) fn of_ended_keys(ended: &EndedKeys) -> Vec<Self> {
        let update_keys = ended
            .update_keys
            .iter()
            .map(|key| Self::of_zone("dns.update_key.delete", key.zone_id, resource::update_key(key)));
        let tsig_keys =
            ended.tsig_keys.iter().map(|key| Self::of("dns.tsigkey.delete", resource::tsig_key(key)));
        update_keys.chain(tsig_keys).collect()
    }

    /// Attaches the resource's previous state, for audit payloads.
    pub(super) fn with_previous(self, previous: Value) -> Self {
        match self {
            Self::Other { name, zone, payload, .. } => {
                Self::Other { name, zone, before: Some(previous), payload }
            }
            other => other,
        }
    }

    /// Zone events are also published under the legacy `dns.domain.*` names, which some consumers still use.
    const fn types(&self) -> &[&'static str] {
        match self {
            Self::ZoneCreated(_) => &["dns.zone.create", "dns.domain.create"],
            Self::ZoneUpdated(..) => &["dns.zone.update", "dns.domain.update"],
            Self::ZoneDeleted(_) => &["dns.zone.delete", "dns.domain.delete"],
            Self::RecordsetCreated(_) => &["dns.recordset.create"],
            Self::RecordsetUpdated(..) => &["dns.recordset.update"],
            Self::RecordsetDeleted(_) => &["dns.recordset.delete"],
            Self::Other { name, .. } => name,
        }
    }

    const fn zone(&self) -> Option<ZoneId> {
        match self {
            Self::ZoneCreated(zone) | Self::ZoneUpdated(_, zone) | Self::ZoneDeleted(zone) => Some(zone.id),
            Self::RecordsetCreated(set) | Self::RecordsetUpdated(_, set) | Self::RecordsetDeleted(set) => {
                Some(set.zone_id)
            }
            Self::Other { zone, .. } => *zone,
        }
    }

    fn payloads(&self, format: PayloadFormat) -> Vec<Value> {
        match format {
            PayloadFormat::Default => vec![match self {
                Self::ZoneCreated(zone) | Self::ZoneUpdated(_, zone) | Self::ZoneDeleted(zone) => {
                    Value::Object(payload::zone(zone))
                }
                Self::RecordsetCreated(set)
                | Self::RecordsetUpdated(_, set)
                | Self::RecordsetDeleted(set) => payload::recordset(set),
                Self::Other { payload, .. } => payload.clone(),
            }],
            PayloadFormat::Audit => {
                let changes = match self {
                    Self::ZoneCreated(zone) => Change::all(None, &payload::zone_fields(zone)),
                    Self::ZoneUpdated(before, zone) => {
                        Change::all(Some(&payload::zone_fields(before)), &payload::zone_fields(zone))
                    }
                    Self::RecordsetCreated(set) => Change::all(None, &payload::recordset_fields(set)),
                    Self::RecordsetUpdated(before, set) => {
                        Change::all(Some(&payload::recordset_fields(before)), &payload::recordset_fields(set))
                    }
                    Self::Other { name: [name], before, payload, .. }
                        if before.is_some() || name.ends_with(".create") =>
                    {
                        let before = before.as_ref().map(payload::fields);
                        Change::all(before.as_ref(), &payload::fields(payload))
                    }
                    Self::ZoneDeleted(_) | Self::RecordsetDeleted(_) | Self::Other { .. } => {
                        vec![Change::default()]
                    }
                };
                changes.into_iter().map(|change| self.audited(&change)).collect()
            }
        }
    }

    fn audited(&self, change: &Change) -> Value {
        let (zone, recordset) = match self {
            Self::ZoneCreated(zone) | Self::ZoneUpdated(_, zone) | Self::ZoneDeleted(zone) => {
                (Some(zone.name.as_str()), None)
            }
            Self::RecordsetCreated(set) | Self::RecordsetUpdated(_, set) | Self::RecordsetDeleted(set) => {
                (Some(set.zone_name.as_str()), Some(set.name.as_str()))
            }
            Self::Other { payload, .. } => (payload.get("zone_name").and_then(Value::as_str), None),
        };
        json!({
            "zone_name": zone,
            "zone_id": self.zone().map(|id| id.to_string()),
            "recordset_name": recordset,
            "old_data": change.old,
            "new_data": change.new,
            "changed_field": change.field,
        })
    }
}

/// Writes notifications to the outbox.
#[derive(Debug)]
pub(crate) struct Emitter {
    publisher: String,
    format: PayloadFormat,
    limit: Limit,
    /// Half of `limit`; `exists` events pause at this length.
    half: Limit,
}

impl Emitter {
    /// Returns `None` if notifications are disabled.
    pub(crate) fn new(config: &NotificationsConfig, host: &str) -> Option<Self> {
        config.is_on().then(|| Self {
            publisher: format!("central.{host}"),
            format: config.payload,
            limit: Limit::new(config.outbox_length),
            half: Limit::new(config.outbox_length.div_ceil(2)),
        })
    }

    /// Queues the notifications for `event` in `tx`.
    pub(in crate::actors) async fn emit(
        &self,
        tx: &mut dyn Tx,
        cx: &Cx,
        event: Event<'_>,
        now: Timestamp,
    ) -> Result<(), StoreError> {
        let mut notifications = Vec::new();
        for payload in event.payloads(self.format) {
            for name in event.types() {
                notifications.push(self.notification(
                    cx,
                    name,
                    (event.zone(), Priority::Info),
                    payload.clone(),
                    now,
                ));
            }
        }
        self.put(tx, notifications, now).await
    }

    async fn put(
        &self,
        tx: &mut dyn Tx,
        notifications: Vec<Waiting<()>>,
        now: Timestamp,
    ) -> Result<(), StoreError> {
        let count = notifications.len();
        if !outbox::put(tx, notifications, &self.limit, now).await? {
            tracing::error!(count, "outbox full; dropping notifications");
        }
        Ok(())
    }

    /// Builds one outbox row.
    fn notification(
        &self,
        cx: &Cx,
        event: &str,
        (zone, priority): (Option<ZoneId>, Priority),
        payload: Value,
        now: Timestamp,
    ) -> Waiting<()> {
        let mut message = Map::new();
        message.insert("message_id".to_owned(), json!(Uuid::new_v4().to_string()));
        message.insert("publisher_id".to_owned(), json!(self.publisher));
        message.insert("event_type".to_owned(), json!(event));
        message.insert("priority".to_owned(), json!(priority.as_str().to_ascii_uppercase()));
        message.insert("payload".to_owned(), payload);
        message.insert("timestamp".to_owned(), json!(payload::envelope_time(now)));
        message.insert("_unique_id".to_owned(), json!(Uuid::new_v4().as_simple().to_string()));
        for (name, value) in context(cx) {
            message.insert(format!("_context_{name}"), value);
        }
        let body = Value::Object(message).to_string();
        Waiting { id: (), zone, priority: priority.as_str().to_owned(), body }
    }
}

/// Emits notifications for changes that bypass central. The default emits nothing.
#[derive(Debug, Clone, Default)]
pub struct Notices(Option<Arc<Emitter>>);

impl Notices {
    /// Uses `config`, with `host` as part of the publisher ID.
    #[must_use]
    pub fn new(config: &NotificationsConfig, host: &str) -> Self {
        Self(Emitter::new(config, host).map(Arc::new))
    }

    pub(super) const fn of(emitter: Option<Arc<Emitter>>) -> Self {
        Self(emitter)
    }

    /// Queues a pool event in `tx`.
    pub(super) async fn emit_pool_event(
        &self,
        tx: &mut dyn Tx,
        event: &'static str,
        before: Option<&Pool>,
        pool: &Pool,
        now: Timestamp,
    ) -> Result<(), StoreError> {
        let event = Event::of(event, resource::pool(pool));
        let event = match before {
            Some(before) => event.with_previous(resource::pool(before)),
            None => event,
        };
        self.emit(tx, event, now).await
    }

    /// Queues the event of a new TLD in `tx`.
    pub async fn emit_tld_created(&self, tx: &mut dyn Tx, tld: &Tld) -> Result<(), StoreError> {
        self.emit(tx, Event::of("dns.tld.create", resource::tld(tld)), tld.created_at).await
    }

    /// Queues the events of the keys that have ended with a token, in `tx`.
    ///
    /// # Errors
    /// If the database fails.
    pub async fn emit_keys_ended(
        &self,
        tx: &mut dyn Tx,
        ended: &EndedKeys,
        now: Timestamp,
    ) -> Result<(), StoreError> {
        for event in Event::of_ended_keys(ended) {
            self.emit(tx, event, now).await?;
        }
        Ok(())
    }

    async fn emit(&self, tx: &mut dyn Tx, event: Event<'_>, now: Timestamp) -> Result<(), StoreError> {
        let Some(emitter) = &self.0 else { return Ok(()) };
        emitter.emit(tx, &Cx::system(Duration::from_secs(1)), event, now).await
    }
}

/// The caller's identity, without credentials.
fn context(cx: &Cx) -> Vec<(&'static str, Value)> {
    let caller = &cx.caller;
    let project = caller.project.as_ref().map(ProjectId::as_str);
    // An update key bypasses the policy as the service does, but has a user name.
    let is_service = caller.system && caller.user.is_none();
    vec![
        ("request_id", json!(cx.request.to_string())),
        ("user_id", json!(caller.user)),
        ("user", json!(caller.user)),
        ("project_id", json!(project)),
        ("tenant", json!(project)),
        ("roles", json!(caller.role_names())),
        ("is_admin", json!(is_service || caller.has_role("admin"))),
        ("all_tenants", json!(caller.flags.all_projects)),
        ("edit_managed_records", json!(caller.flags.edit_managed_records)),
        ("hard_delete", json!(caller.flags.hard_delete)),
        ("delete_shares", json!(caller.flags.delete_shares)),
    ]
}

impl CentralService {
    /// Queues `event` in `tx` if notifications are enabled.
    pub(super) async fn emit(
        &self,
        tx: &mut dyn Tx,
        cx: &Cx,
        event: Event<'_>,
        now: Timestamp,
    ) -> Result<(), StoreError> {
        match &self.emitter {
            Some(emitter) => emitter.emit(tx, cx, event, now).await,
            None => Ok(()),
        }
    }

    /// Queues a `dns.api.fault` event if notifications are enabled.
    pub(super) async fn emit_fault(
        &self,
        tx: &mut dyn Tx,
        cx: &Cx,
        fault: &EmitFault,
        now: Timestamp,
    ) -> Result<(), StoreError> {
        let Some(emitter) = &self.emitter else { return Ok(()) };
        let EmitFault { url, status, exception } = fault;
        let payload = json!({ "url": url, "status": status, "exception": exception });
        let entry = emitter.notification(cx, "dns.api.fault", (None, Priority::Error), payload, now);
        emitter.put(tx, vec![entry], now).await
    }

    /// Whether the outbox is less than half full.
    pub(super) async fn has_room(&self, tx: &mut dyn Tx) -> Result<bool, StoreError> {
        match &self.emitter {
            Some(emitter) => Ok(!emitter.half.is_reached(tx, Priority::Info.as_str()).await?),
            None => Ok(true),
        }
    }

    /// Queues `exists` events for `zones` if notifications are enabled.
    pub(super) async fn emit_exists(
        &self,
        tx: &mut dyn Tx,
        cx: &Cx,
        zones: &[Zone],
        period: (Timestamp, Timestamp),
        now: Timestamp,
    ) -> Result<(), StoreError> {
        let Some(emitter) = &self.emitter else { return Ok(()) };
        let mut notifications = Vec::with_capacity(zones.len() * 2);
        for zone in zones {
            let mut payload = payload::zone(zone);
            payload.insert("audit_period_beginning".to_owned(), json!(payload::payload_time(period.0)));
            payload.insert("audit_period_ending".to_owned(), json!(payload::payload_time(period.1)));
            let payload = Value::Object(payload);
            for name in ["dns.zone.exists", "dns.domain.exists"] {
                notifications.push(emitter.notification(
                    cx,
                    name,
                    (Some(zone.id), Priority::Info),
                    payload.clone(),
                    now,
                ));
            }
        }
        emitter.put(tx, notifications, now).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn audit_payload_lists_changed_fields() {
        let tld =
            |name: &str, version| json!({"id": "1", "name": name, "description": null, "version": version});
        let update = Event::of("dns.tld.update", tld("net", 2)).with_previous(tld("org", 1));
        let entries = update.payloads(PayloadFormat::Audit);
        assert_eq!(entries.len(), 1);
        assert_eq!(
            (&entries[0]["changed_field"], &entries[0]["old_data"], &entries[0]["new_data"]),
            (&json!("name"), &json!("org"), &json!("net"))
        );
        assert_eq!(
            Event::of("dns.tld.create", tld("net", 1)).payloads(PayloadFormat::Audit),
            create_payloads("net")
        );
        let gone = Event::of("dns.tld.delete", tld("net", 1)).payloads(PayloadFormat::Audit);
        assert_eq!(gone[0]["changed_field"], Value::Null);
    }

    fn create_payloads(name: &str) -> Vec<Value> {
        vec![json!({
            "zone_name": null, "zone_id": null, "recordset_name": null,
            "changed_field": "name", "old_data": null, "new_data": name,
        })]
    }
}

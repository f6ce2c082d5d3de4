//! What a handler works with: template fields, the target zone, and the change that it builds.
//!
//! Invariant: a record gets its name only from [`Template::render`], so no handler can write outside its zone.

use std::collections::BTreeMap;
use std::net::IpAddr;

use ordain_config::HandlerConfig;
use ordain_domain::dns::name::Name;
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::sink::{MAX_RESOURCE_RECORDS, Record, Template};
use serde_json::Value;

use super::Notification;

/// Maximum reasons reported for one change.
const MAX_PROBLEMS: usize = 8;

/// The values of a template's fields.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Fields(BTreeMap<String, String>);

impl Fields {
    /// The strings, numbers and booleans of the object at `path`, and `project`, the project name in the event's context.
    #[must_use]
    pub fn of(event: &Notification, path: &str) -> Self {
        let mut fields = Self::default();
        for (name, value) in event.get(path).and_then(Value::as_object).into_iter().flatten() {
            match value {
                Value::String(text) => fields.set(name, text),
                Value::Number(_) | Value::Bool(_) => fields.set(name, value),
                _ => {}
            }
        }
        fields.0.remove("project");
        if let Ok(project) = event.text("_context_project_name") {
            fields.set("project", project);
        }
        fields
    }

    /// Sets a field.
    pub fn set(&mut self, name: &str, value: impl std::fmt::Display) {
        self.0.insert(name.to_owned(), value.to_string());
    }

    /// The fields that describe an address.
    fn of_address(address: IpAddr) -> Self {
        let (mut fields, text) = (Self::default(), address.to_string());
        fields.set("ip_version", if address.is_ipv4() { 4 } else { 6 });
        fields.set("ip_address", text.replace(['.', ':'], "-"));
        // As in Designate, the groups that `::` stands for are not counted.
        let separator = if address.is_ipv4() { '.' } else { ':' };
        for (index, part) in text.replace("::", ":").split(separator).enumerate() {
            fields.set(&format!("octet{index}"), part);
        }
        if let IpAddr::V6(address) = address {
            for (index, group) in address.segments().iter().enumerate() {
                fields.set(&format!("hextet{index}"), format_args!("{group:04x}"));
            }
        }
        fields
    }
}

/// A handler's zone and settings.
#[derive(Debug, Clone, Copy)]
#[non_exhaustive]
pub struct Target<'a> {
    /// The zone's name.
    pub zone: &'a Name,
    /// The handler's section of the configuration.
    pub config: &'a HandlerConfig,
}

/// All records that one resource should have after an event. Its other records are removed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Change {
    pub(super) kind: String,
    pub(super) id: String,
    pub(super) revision: u32,
    pub(super) records: Option<Vec<Record>>,
    /// Why names could not be built.
    pub(super) problems: Vec<String>,
}

impl Change {
    /// The resource exists, so far without records. `kind` is its type, such as `instance`.
    #[must_use]
    pub fn present(kind: &str, id: &str) -> Self {
        Self { records: Some(Vec::new()), ..Self::deleted(kind, id) }
    }

    /// The resource is deleted. Later events for this id are ignored until its tombstone expires.
    #[must_use]
    pub fn deleted(kind: &str, id: &str) -> Self {
        Self { kind: kind.to_owned(), id: id.to_owned(), revision: 0, records: None, problems: Vec::new() }
    }

    /// Orders the resource's events by its revision number, and only then by their timestamps.
    #[must_use]
    pub const fn at_revision(mut self, revision: u32) -> Self {
        self.revision = revision;
        self
    }

    /// Adds an A or AAAA record under each name of the handler's `formatv4` or `formatv6`. The fields of the address
    /// are added to `fields`.
    pub fn add_address(&mut self, target: Target<'_>, address: IpAddr, fields: &Fields) {
        let (templates, kind) = match address {
            IpAddr::V4(_) => (&target.config.formatv4, RecordType::A),
            IpAddr::V6(_) => (&target.config.formatv6, RecordType::Aaaa),
        };
        let own = Fields::of_address(address);
        let field = |name: &str| own.0.get(name).or_else(|| fields.0.get(name)).cloned();
        for template in templates {
            self.add(target, template, field, kind, address.to_string());
        }
    }

    /// Adds a record of type A, AAAA, CNAME, PTR, SSHFP or TXT. If the template yields no name
    /// in the zone, the record is left out and the event is also dead-lettered.
    pub fn add_record(
        &mut self,
        target: Target<'_>,
        template: &Template,
        fields: &Fields,
        kind: RecordType,
        data: &str,
    ) {
        self.add(target, template, |name| fields.0.get(name).cloned(), kind, data.to_owned());
    }

    fn add(
        &mut self,
        target: Target<'_>,
        template: &Template,
        field: impl Fn(&str) -> Option<String>,
        kind: RecordType,
        data: String,
    ) {
        // One record over the limit is enough to have the change rejected.
        let records = self.records.as_mut().filter(|records| records.len() <= MAX_RESOURCE_RECORDS);
        let Some(records) = records else { return };
        match template.render(target.zone, field).map(|name| Record { name, kind, data }) {
            Ok(record) if records.contains(&record) => {}
            Ok(record) => records.push(record),
            Err(error) => {
                let problem = error.to_string();
                if self.problems.len() < MAX_PROBLEMS && !self.problems.contains(&problem) {
                    self.problems.push(problem);
                }
            }
        }
    }
}

//! Converts one of Designate's recordsets with its records.
//!
//! Invariants:
//! - Exactly the records that Designate serves are kept: those whose action is not DELETE, whatever their status.
//! - Record data keeps its text. Nothing is dropped without a finding.

use std::collections::HashMap;

use ordain_domain::dns::name::Name;
use ordain_domain::dns::rdata::RData;
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::dns::ttl::Ttl;
use ordain_domain::dns::zonefile::{parse_zone_file_rdata, read_stored};
use ordain_domain::ids::{ProjectId, RecordsetId, ZoneId};
use ordain_domain::time::Timestamp;
use ordain_domain::zone::generation::Generation;
use ordain_domain::zone::recordset::{Recordset, Source};
use ordain_domain::zone::status::{Action, Status};
use ordain_domain::zone::{Zone, ZoneKind};
use ordain_store::Value;
use ordain_store::repo::recordsets::managed::{FLOATING_IP, PLUGIN};
use uuid::Uuid;

use super::GENERATION;
use crate::cli::migration::MigrationError;
use crate::cli::migration::findings::Findings;
use crate::cli::migration::source::SourceRow;

/// One row for each record, and one for a recordset without records.
pub(super) const SELECT: &str = "SELECT s.id, s.zone_id, s.tenant_id, s.name, s.type, s.ttl, s.description, \
    s.version, s.created_at, s.updated_at, r.id AS record_id, r.action, r.status, r.data, \
    r.created_at AS record_created_at, r.managed, r.managed_resource_type, r.managed_resource_id, \
    r.managed_plugin_name, r.managed_resource_region, r.managed_tenant_id, r.managed_extra, \
    r.description AS record_description \
    FROM recordsets s LEFT JOIN records r ON r.recordset_id = s.id \
    WHERE s.zone_id > ? AND s.zone_id <= ? ORDER BY s.zone_id, s.id";

/// The columns of [`Converted::claims`].
pub(super) const MANAGED_COLUMNS: [&str; 10] = [
    "id",
    "recordset_id",
    "data",
    "plugin",
    "resource_type",
    "resource_id",
    "resource_region",
    "tenant",
    "extra",
    "created_at",
];

/// A recordset as Designate stores it.
#[derive(Debug)]
pub(super) struct SourceSet {
    id: RecordsetId,
    pub(super) zone_id: ZoneId,
    project_id: Option<ProjectId>,
    name: String,
    kind: String,
    ttl: Option<i64>,
    description: Option<String>,
    version: u64,
    created_at: Timestamp,
    updated_at: Option<Timestamp>,
    records: Vec<SourceRecord>,
    has_deleted_records: bool,
    /// The action of a record that may not have reached the name servers.
    pub(super) pending: Option<Action>,
}

#[derive(Debug)]
struct SourceRecord {
    id: Uuid,
    data: String,
    created_at: Timestamp,
    managed: bool,
    owner: Option<Box<Owner>>,
}

/// The resource that a managed record was made for.
#[derive(Debug)]
struct Owner {
    kind: String,
    id: Uuid,
    plugin: String,
    region: String,
    tenant: Option<String>,
    extra: Option<String>,
    description: Option<String>,
}

/// A recordset as Ordain stores it.
#[derive(Debug)]
pub(super) struct Converted {
    pub(super) set: Recordset,
    /// The parsed records.
    pub(super) data: Vec<RData>,
    /// Rows of `managed_records`.
    pub(super) claims: Vec<Vec<Value>>,
    /// DNS will show other data than with Designate.
    pub(super) differs: bool,
}

impl SourceSet {
    pub(super) fn read(id: RecordsetId, row: &mut SourceRow) -> Result<Self, MigrationError> {
        Ok(Self {
            id,
            zone_id: row.id("zone_id")?,
            project_id: row.project("tenant_id")?,
            name: row.text("name")?,
            kind: row.text("type")?,
            ttl: row.int_opt("ttl")?,
            description: row.prose("description")?,
            version: row.number("version")?,
            created_at: row.time("created_at")?,
            updated_at: row.time_opt("updated_at")?,
            records: Vec::new(),
            has_deleted_records: false,
            pending: None,
        })
    }

    pub(super) fn add_record(&mut self, row: &mut SourceRow) -> Result<(), MigrationError> {
        let Some(id) = row.id_opt("record_id")? else { return Ok(()) };
        let (action, status) =
            (Action::from_text(&row.text("action")?), Status::from_text(&row.text("status")?));
        if !matches!(status, Some(Status::Active | Status::Deleted)) {
            let is_new = action == Some(Action::Create) && self.updated_at.is_none();
            self.pending = Some(if is_new { Action::Create } else { Action::Update });
        }
        if action == Some(Action::Delete) {
            self.has_deleted_records = true;
            return Ok(());
        }
        let (data, created_at) = (row.text("data")?, row.time("record_created_at")?);
        let (managed, mut owner) = (row.flag("managed")?, None);
        if managed
            && let Some((kind, id)) =
                row.text_opt("managed_resource_type")?.zip(row.id_opt("managed_resource_id")?)
        {
            owner = Some(Box::new(Owner {
                kind,
                id,
                plugin: row.text_opt("managed_plugin_name")?.unwrap_or_default(),
                region: row.text_opt("managed_resource_region")?.unwrap_or_default(),
                tenant: row.text_opt("managed_tenant_id")?,
                extra: row.text_opt("managed_extra")?,
                description: row.prose("record_description")?,
            }));
        }
        self.records.push(SourceRecord { id, data, created_at, managed, owner });
        Ok(())
    }

    /// True if Designate would remove the recordset once its deletion has propagated.
    pub(super) const fn is_deleted(&self) -> bool {
        self.has_deleted_records && self.records.is_empty()
    }

    /// Returns `None` if the whole recordset is refused.
    pub(super) fn convert(mut self, zone: &Zone, findings: &Findings<'_>) -> Option<Converted> {
        let subject = || format!("zone {}: {} {}", zone.name, self.name, self.kind);
        let (name, kind, ttl) = match check(&self.name, &self.kind, self.ttl, zone) {
            Ok(checked) => checked,
            Err(problem) => {
                findings.error(subject(), problem);
                return None;
            }
        };
        let set = Recordset {
            id: self.id,
            zone_id: zone.id,
            zone_name: zone.name.clone(),
            project_id: self.project_id,
            name,
            kind,
            ttl,
            description: self.description,
            records: Vec::with_capacity(self.records.len()),
            managed: self.records.iter().any(|record| record.managed),
            source: Source::default(),
            generation: if self.pending.is_some() { GENERATION } else { Generation::FIRST },
            change: self.pending.unwrap_or(Action::Create),
            action: Action::None,
            status: Status::Active,
            version: self.version,
            created_at: self.created_at,
            updated_at: self.updated_at,
        };
        let mut converted = Converted { set, data: Vec::new(), claims: Vec::new(), differs: false };
        let mut spellings: HashMap<RData, String> = HashMap::new();
        let is_single = self.records.len() == 1;
        self.records.sort_by_key(|record| (record.created_at, record.id));
        for record in self.records {
            let text = &record.data;
            let data = match read_stored(kind, text) {
                Ok(_) if text.contains('\0') => Err(String::from("it contains U+0000")),
                parsed => parsed.map_err(|error| error.to_string()),
            };
            let data = match data {
                Ok(data) => data,
                Err(problem) => {
                    findings.error(subject(), format!("cannot parse {text}: {problem}"));
                    converted.differs = true;
                    continue;
                }
            };
            if zone.kind == ZoneKind::Primary
                && let Err(rule) = data.check_loadable()
            {
                findings.error(subject(), format!("BIND refuses a zone with {text}: {rule}"));
                converted.differs = true;
                continue;
            }
            if let Some(before) = served_before(kind, text, &data) {
                findings.warn(subject(), format!("is served as {data}; Designate served {before}"));
                converted.differs = true;
            }
            if let Some(first) = spellings.get(&data) {
                findings.warn(subject(), format!("{text} is left out: it is the same record as {first}"));
                converted.claim(record, first.clone());
                continue;
            }
            if !is_single {
                spellings.insert(data.clone(), text.clone());
            }
            converted.data.push(data);
            converted.set.records.push(text.clone());
            let text = text.clone();
            converted.claim(record, text);
        }
        Some(converted)
    }
}

fn check(
    name: &str,
    kind: &str,
    ttl: Option<i64>,
    zone: &Zone,
) -> Result<(Name, RecordType, Option<Ttl>), String> {
    let name = Name::parse(name).map_err(|error| error.to_string())?;
    let kind = RecordType::from_uppercase(kind).ok_or("unknown record type")?;
    if !name.is_within(&zone.name) {
        return Err(String::from("the name is outside the zone"));
    }
    if kind == RecordType::Soa && name != zone.name {
        return Err(String::from("an SOA record must be at the apex"));
    }
    Ok((name, kind, ttl.map(Ttl::new).transpose().map_err(|error| error.to_string())?))
}

/// What Designate served for `text`, if that is not `data`. Its mdns reads the text as a line of a zone file, in which
/// `;` and parentheses have a meaning.
fn served_before(kind: RecordType, text: &str, data: &RData) -> Option<String> {
    if matches!(data, RData::A(_) | RData::Aaaa(_)) {
        return None;
    }
    match parse_zone_file_rdata(kind, text) {
        Some(before) if before == *data => None,
        Some(before) => Some(before.to_string()),
        None => Some(String::from("nothing")),
    }
}

impl Converted {
    /// Links the record, stored as `text`, to the resource that it was made for.
    fn claim(&mut self, record: SourceRecord, text: String) {
        let Some(owner) = record.owner else { return };
        let Owner { kind, id, mut plugin, region, tenant, extra, description } = *owner;
        if kind == FLOATING_IP {
            PLUGIN.clone_into(&mut plugin);
            self.set.description = description.or(self.set.description.take());
        }
        let key: [Value; 6] = [
            self.set.id.into(),
            text.into(),
            plugin.into(),
            kind.into(),
            id.to_string().into(),
            region.into(),
        ];
        if !self.claims.iter().any(|claim| claim.get(1..=key.len()) == Some(&key)) {
            let rest = [tenant.into(), extra.into(), record.created_at.into()];
            self.claims.push([record.id.into()].into_iter().chain(key).chain(rest).collect());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_that_a_zone_file_reads_differently_is_detected() {
        let before = |kind, text| served_before(kind, text, &read_stored(kind, text).unwrap());
        assert_eq!(before(RecordType::Txt, "v=DKIM1;k=rsa").as_deref(), Some("\"v=DKIM1\""));
        assert_eq!(before(RecordType::Txt, "(abc)").as_deref(), Some("\"abc\""));
        assert_eq!(before(RecordType::Txt, ":-)").as_deref(), Some("nothing"));
        assert_eq!(before(RecordType::Txt, "\"v=DKIM1;k=rsa\" \"(b)\""), None);
        assert_eq!(before(RecordType::Mx, "10 Mail.example.org."), None);
    }
}

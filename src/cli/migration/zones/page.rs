//! Reads a page of zones with their attributes and masters.

use std::collections::{BTreeMap, HashMap};

use ordain_domain::dns::host_port::HostPort;
use ordain_domain::dns::name::Name;
use ordain_domain::dns::serial::Serial;
use ordain_domain::dns::ttl::Ttl;
use ordain_domain::ids::ZoneId;
use ordain_domain::zone::status::{Action, Progress, Status};
use ordain_domain::zone::{SoaTimers, Zone, ZoneKind};

use super::draft::Draft;
use super::{Context, GENERATION};
use crate::cli::migration::MigrationError;
use crate::cli::migration::source::{Source, SourceRow, unreadable};

/// Reads up to `size` zones whose ids follow `after`. Returns the last id as stored, and the zones that are migrated.
pub(super) async fn read(
    source: &mut Source,
    cx: &Context<'_>,
    after: &str,
    size: usize,
) -> Result<Option<(String, Vec<Draft>)>, MigrationError> {
    let sql = format!(
        "SELECT id AS last_id, id, pool_id, name, type, status, action, delayed_notify, {}, tenant_id, email, \
         description, ttl, refresh, retry, expire, minimum, serial, version, created_at, updated_at, transferred_at \
         FROM zones WHERE id > ? ORDER BY id LIMIT {size}",
        source.schema.optional("zones", "increment_serial")
    );
    let mut rows = source.stream("zones", &sql, &[after]).await?.collect().await?;
    let Some(last) = rows.last_mut().map(|row| row.text("last_id")).transpose()? else { return Ok(None) };
    let mut drafts = BTreeMap::new();
    for mut row in rows {
        let id = row.id("id")?;
        if cx.index.contains(id) {
            drafts.insert(id, draft(id, &mut row, cx)?);
        }
    }

    let in_page = "WHERE zone_id > ? AND zone_id <= ? ORDER BY created_at, id";
    let sql = format!("SELECT zone_id, `key`, value FROM zone_attributes {in_page}");
    for mut row in source.stream("zone_attributes", &sql, &[after, &last]).await?.collect().await? {
        let Some((Draft { zone, .. }, key)) = drafts.get_mut(&row.id("zone_id")?).zip(row.prose("key")?)
        else {
            continue;
        };
        if let Some(older) = zone.attributes.insert(key.clone(), row.prose("value")?.unwrap_or_default()) {
            let problem = format!("the attribute {key} has several values; the older {older} is left out");
            cx.findings.warn(format!("zone {}", zone.name), problem);
        }
    }

    let sql = format!("SELECT zone_id, host, port FROM zone_masters {in_page}");
    let mut masters: HashMap<ZoneId, Vec<HostPort>> = HashMap::new();
    for mut row in source.stream("zone_masters", &sql, &[after, &last]).await?.collect().await? {
        masters
            .entry(row.id("zone_id")?)
            .or_default()
            .push(HostPort::new(row.text("host")?, row.number("port")?));
    }
    // `designate-manage pool update` writes the addresses of mdns into the masters of every zone.
    for Draft { zone, .. } in drafts.values_mut().filter(|draft| draft.zone.kind == ZoneKind::Secondary) {
        zone.masters = masters.remove(&zone.id).unwrap_or_default();
        let targets = cx.pools.get(zone.pool_id).map(|pool| pool.targets.as_slice()).unwrap_or_default();
        if zone.masters.iter().all(|master| targets.iter().any(|target| target.masters.contains(master))) {
            let problem = "this secondary zone has no masters other than mdns itself, probably since a pool update; \
                           set its masters again";
            cx.findings.warn(format!("zone {}", zone.name), problem);
        }
    }
    Ok(Some((last, drafts.into_values().collect())))
}

fn draft(id: ZoneId, row: &mut SourceRow, cx: &Context<'_>) -> Result<Draft, MigrationError> {
    let invalid = |column: &str| unreadable(format!("zone {id} has an invalid {column}"));
    let pool_id = row.id("pool_id")?;
    let name = Name::parse(&row.text("name")?).map_err(|_| invalid("name"))?;
    let kind = ZoneKind::from_text(&row.text("type")?).ok_or_else(|| invalid("type"))?;
    let status = Status::from_text(&row.text("status")?).ok_or_else(|| invalid("status"))?;
    let action = Action::from_text(&row.text("action")?).ok_or_else(|| invalid("action"))?;
    let has_flags = row.flag("delayed_notify")? | row.flag("increment_serial")?;
    let zone = Zone {
        id,
        pool_id,
        parent_id: cx.index.parent(pool_id, &name),
        name,
        kind,
        project_id: row.project("tenant_id")?,
        email: row.text("email")?,
        description: row.prose("description")?,
        ttl: Ttl::new(row.int("ttl")?).map_err(|_| invalid("ttl"))?,
        timers: SoaTimers {
            refresh: row.number("refresh")?,
            retry: row.number("retry")?,
            expire: row.number("expire")?,
            minimum: row.number("minimum")?,
        },
        serial: Serial::new(row.number("serial")?),
        progress: Progress {
            action: if status == Status::Deleted { Action::Delete } else { action },
            generation: GENERATION,
            published: GENERATION,
            ..Progress::created()
        },
        shared: false,
        attributes: BTreeMap::new(),
        masters: Vec::new(),
        recordset_count: 0,
        record_count: 0,
        hard_delete: false,
        version: row.number("version")?,
        created_at: row.time("created_at")?,
        updated_at: row.time_opt("updated_at")?,
        transferred_at: row.time_opt("transferred_at")?,
        published_at: Some(cx.clock.now()),
    };
    Ok(Draft::new(zone, has_flags || status != Status::Active || action != Action::None))
}

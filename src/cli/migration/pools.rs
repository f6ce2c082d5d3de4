//! Designate's pools, converted to a pool file and applied as `ordain pool update` would.
//!
//! Applying a pool takes several transactions, so the pools and keys are staged in a temporary database. Its rows are
//! then copied in the target's one transaction.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use ordain::internal::actors::central::pools::apply::{Options, apply};
use ordain::internal::deployment::{open_store, read_pools};
use ordain_config::files::pool_file::PoolFileError;
use ordain_config::{DatabaseUrl, Settings};
use ordain_domain::ids::{PoolId, ZoneId};
use ordain_domain::pool::Pool;
use ordain_runtime::clock::Clock;
use ordain_store::repo::admin::{migrated, tsig_keys};
use ordain_store::repo::pools;
use ordain_store::{Mode, Store};
use serde_json::{Map, Value, json};
use uuid::Uuid;

use super::catalogs::{Catalog, SourceCatalog};
use super::findings::{Findings, Severity};
use super::keys::Keys;
use super::source::{Source, SourceRow};
use super::{MigrationError, drivers};

/// The pools that Ordain accepts.
pub(super) struct Pools {
    pub(super) staging: Store,
    accepted: Vec<Pool>,
    pub(super) catalogs: Vec<Catalog>,
}

impl Pools {
    /// Reads and stages the pools. The keys of each pool in the pool file `overrides` replace Designate's.
    pub(super) async fn read(
        source: &mut Source,
        config: &Settings,
        keys: &Keys,
        overrides: Option<&str>,
        findings: &Findings<'_>,
    ) -> Result<Self, MigrationError> {
        let mut overrides = parse_overrides(overrides)?;
        let mut in_memory = config.clone();
        in_memory.database.url = DatabaseUrl::SqliteMemory;
        let staging = open_store(&in_memory).await?;
        staging.migrate().await?;
        let mut tx = staging.begin(Mode::Write).await?;
        for key in &keys.all {
            tsig_keys::insert(&mut *tx, key).await?;
            migrated::set_key_updated_at(&mut *tx, key).await?;
        }
        tx.commit().await?;

        let mut catalogs = Vec::new();
        let sql = "SELECT id, name, description, tenant_id, version, created_at, updated_at FROM pools \
                   ORDER BY created_at, id";
        for mut row in source.all("pools", sql).await? {
            let (id, name): (PoolId, _) = (row.id("id")?, row.text("name")?);
            let mut entry = read_parts(source, id.uuid()).await?;
            entry.insert("name".into(), name.as_str().into());
            entry.insert("description".into(), row.prose("description")?.into());
            let catalog = SourceCatalog::read(source, id).await?;
            entry.extend(catalog.as_ref().map(|catalog| ("catalog_zone".into(), catalog.entry.clone())));
            entry.extend(overrides.remove(&name).unwrap_or_default());
            entry.insert("id".into(), id.to_string().into());
            if let Err(problems) = stage(&staging, entry).await {
                problems.iter().for_each(|problem| findings.error(format!("pool {name}"), problem));
                continue;
            }
            let (project, version) = (row.text_opt("tenant_id")?, row.number("version")?);
            let times = (row.time("created_at")?, row.time_opt("updated_at")?);
            let mut tx = staging.begin(Mode::Write).await?;
            migrated::set_pool_history(&mut *tx, id, project.as_deref(), version, times).await?;
            catalogs.extend(Catalog::unstage(&mut *tx, id, catalog.as_ref(), keys).await?);
            tx.commit().await?;
        }
        if let Some(name) = overrides.keys().next() {
            return Err(MigrationError::PoolFile { reason: format!("Designate has no pool named {name}") });
        }
        let accepted = staging.read(|tx| Box::pin(pools::list(tx))).await?;
        findings.count("pools", accepted.len() as u64);
        check_config(&accepted, config, keys, findings);
        for pool in &accepted {
            drivers::check(pool, catalogs.iter().any(|catalog| catalog.zone.pool_id == pool.id), findings);
        }
        Ok(Self { staging, accepted, catalogs })
    }

    pub(super) fn all(&self) -> &[Pool] {
        &self.accepted
    }

    pub(super) fn get(&self, id: PoolId) -> Option<&Pool> {
        self.accepted.iter().find(|pool| pool.id == id)
    }

    pub(super) fn is_catalog(&self, zone: ZoneId) -> bool {
        self.catalogs.iter().any(|catalog| catalog.zone.id == zone)
    }
}

type Entry = Map<String, Value>;

fn parse_overrides(text: Option<&str>) -> Result<BTreeMap<String, Entry>, MigrationError> {
    let Some(text) = text else { return Ok(BTreeMap::new()) };
    let invalid = |reason: String| MigrationError::PoolFile { reason };
    let specs = read_pools(text).map_err(|error| invalid(error.to_string()))?;
    let entries: Vec<Entry> = serde_yaml_ng::from_str(text).map_err(|error| invalid(error.to_string()))?;
    Ok(specs.into_iter().map(|spec| spec.name).zip(entries).collect())
}

/// Applies one entry of a pool file, or returns its problems.
async fn stage(staging: &Store, entry: Entry) -> Result<(), Vec<String>> {
    let text = serde_yaml_ng::to_string(&[entry]).map_err(|error| vec![error.to_string()])?;
    let specs = read_pools(&text).map_err(|error| match error {
        PoolFileError::Mistakes { mistakes: errors } => {
            errors.iter().map(|error| error.to_string().trim_start_matches("[0].").to_owned()).collect()
        }
        PoolFileError::Syntax { message } => vec![message],
    })?;
    let applied = apply(staging, Clock::system(), &specs, Options::default()).await;
    applied.map(drop).map_err(|error| vec![error.to_string()])
}

/// Reads the lists and the attributes of a pool.
async fn read_parts(source: &mut Source, pool: Uuid) -> Result<Entry, MigrationError> {
    let owner = ("pool_id", pool);
    let nameserver = format!("host, port, {}", source.schema.optional("pool_nameservers", "tsigkey_id"));
    let mut entry = Entry::new();
    entry.insert("attributes".into(), read_map(source, "pool_attributes", owner).await?);
    for (key, table, columns) in [
        ("ns_records", "pool_ns_records", "hostname, priority"),
        ("nameservers", "pool_nameservers", &nameserver),
        ("also_notifies", "pool_also_notifies", "host, port"),
    ] {
        entry.insert(key.into(), read_list(source, table, columns, owner).await?);
    }
    let mut targets = Vec::new();
    for mut row in children(source, "pool_targets", "id, type, description, tsigkey_id", owner).await? {
        let owner = ("pool_target_id", row.id("id")?);
        targets.push(json!({
            "type": row.text("type")?,
            "description": row.prose("description")?,
            "tsigkey_id": row.id_opt::<Uuid>("tsigkey_id")?,
            "masters": read_list(source, "pool_target_masters", "host, port", owner).await?,
            "options": read_map(source, "pool_target_options", owner).await?,
        }));
    }
    entry.insert("targets".into(), targets.into());
    Ok(entry)
}

async fn children(
    source: &mut Source,
    table: &'static str,
    columns: &str,
    (owner, id): (&str, Uuid),
) -> Result<Vec<SourceRow>, MigrationError> {
    let sql = format!("SELECT {columns} FROM {table} WHERE {owner} = ? ORDER BY created_at, id");
    source.stream(table, &sql, &[&id.as_simple().to_string()]).await?.collect().await
}

/// Reads rows whose columns are named as the keys of a pool file.
async fn read_list(
    source: &mut Source,
    table: &'static str,
    columns: &str,
    owner: (&str, Uuid),
) -> Result<Value, MigrationError> {
    let mut list = Vec::new();
    for mut row in children(source, table, columns, owner).await? {
        let mut item = Entry::new();
        for column in columns.split(", ").filter_map(|item| item.rsplit(' ').next()) {
            let value = match column {
                "port" | "priority" => json!(row.int(column)?),
                "tsigkey_id" => json!(row.id_opt::<Uuid>(column)?),
                _ => json!(row.text(column)?),
            };
            item.insert(column.to_owned(), value);
        }
        list.push(item);
    }
    Ok(list.into())
}

async fn read_map(
    source: &mut Source,
    table: &'static str,
    owner: (&str, Uuid),
) -> Result<Value, MigrationError> {
    let mut map = Entry::new();
    for mut row in children(source, table, "`key`, value", owner).await? {
        map.insert(row.text("key")?, row.text("value")?.into());
    }
    Ok(map.into())
}

/// Reports what would keep the pools from working with this configuration.
fn check_config(pools: &[Pool], config: &Settings, keys: &Keys, findings: &Findings<'_>) {
    let default = config.central.default_pool_id;
    if !pools.iter().any(|pool| pool.id == default) {
        findings.warn("configuration", format!("no pool has the id {default} of [central] default_pool_id"));
    }
    for pool in pools {
        let subject = format!("pool {}", pool.name);
        let has_key = keys.all.iter().any(|key| key.resource_id == pool.id.uuid());
        if pool.id != default && !has_key {
            findings.warn(&subject, "accepts no new zones until it has a TSIG key of scope POOL");
        }
        // Without a key, a refused transfer is certain.
        let refusal =
            if has_key || config.mdns.query_enforce_tsig { Severity::Warning } else { Severity::Error };
        let notified = pool.targets.iter().filter_map(|target| target.options.get("host"));
        let polled = pool.nameservers.iter().map(|server| &server.at.host);
        let hosts = notified.chain(polled).chain(pool.also_notifies.iter().map(|server| &server.at.host));
        let transferring = pool.targets.iter().filter(|target| target.is_transferring());
        let transferring = Vec::<IpAddr>::from_iter(
            transferring.filter_map(|target| target.options.get("host")?.parse().ok()),
        );
        for address in hosts.filter_map(|host| host.parse().ok()).collect::<BTreeSet<IpAddr>>() {
            let is_listed = config.mdns.allow_transfer.iter().any(|network| network.contains(address));
            if !is_listed && !config.mdns.allow_pool_servers {
                let severity = if transferring.contains(&address) { refusal } else { Severity::Warning };
                findings.report(
                    severity,
                    &subject,
                    format!("[mdns] allow_transfer does not include its server {address}"),
                );
            }
        }
        if config.mdns.allow_pool_servers && config.mdns.allow_transfer.is_empty() {
            for target in pool.targets.iter().filter(|target| target.has_unknown_sources()) {
                let problem =
                    "transfers from addresses that the pool does not name; list them in allow_transfer";
                findings.report(refusal, &subject, format!("its {} target {problem}", target.driver));
            }
        }
        let masters = pool.targets.iter().flat_map(|target| &target.masters);
        for port in masters.map(|master| master.port).collect::<BTreeSet<u16>>() {
            if !config.mdns.listen.iter().any(|address| address.port() == port) {
                findings
                    .warn(&subject, format!("its masters have port {port}, which is not in [mdns] listen"));
            }
        }
        let used = pool.targets.iter().map(|target| target.tsigkey_id);
        for id in used.chain(pool.nameservers.iter().map(|server| server.tsigkey_id)).flatten() {
            if !keys.all.iter().any(|key| key.id == id) {
                findings.warn(&subject, format!("its TSIG key {id} does not exist"));
            }
        }
    }
}

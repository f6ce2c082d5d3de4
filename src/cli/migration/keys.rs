//! Designate's TSIG keys.

use std::collections::HashMap;
use std::sync::Arc;

use ordain::internal::dns::tsig::{Key, SignedBy};
use ordain_domain::dns::tsig_key::{TsigAlgorithm, TsigKey, TsigScope, TsigSecret};
use ordain_domain::ids::TsigKeyId;
use ordain_runtime::clock::Clock;
use uuid::Uuid;

use super::MigrationError;
use super::findings::Findings;
use super::pools::Pools;
use super::source::Source;
use super::zones::ZoneIndex;

#[derive(Debug, Default)]
pub(super) struct Keys {
    /// Oldest first.
    pub(super) all: Vec<TsigKey>,
    /// The keys that can sign.
    by_id: HashMap<TsigKeyId, Arc<Key>>,
    /// The oldest of those for each pool and zone.
    by_resource: HashMap<Uuid, Arc<Key>>,
}

impl Keys {
    pub(super) async fn read(source: &mut Source, findings: &Findings<'_>) -> Result<Self, MigrationError> {
        let sql = "SELECT id, name, algorithm, scope, secret, resource_id, version, created_at, updated_at \
                   FROM tsigkeys ORDER BY created_at, id";
        let (mut keys, mut names) = (Self::default(), HashMap::new());
        for mut row in source.all("tsigkeys", sql).await? {
            let (id, name) = (row.id("id")?, row.text("name")?);
            let subject = format!("TSIG key {name}");
            let (algorithm, scope) = (row.text("algorithm")?, row.text("scope")?);
            let Some((algorithm, scope)) =
                TsigAlgorithm::from_text(&algorithm).zip(TsigScope::from_text(&scope))
            else {
                findings.error(subject, format!("unknown algorithm {algorithm} or scope {scope}"));
                continue;
            };
            if let Some(other) = names.insert(name.trim_end_matches('.').to_ascii_lowercase(), name.clone()) {
                findings.error(subject, format!("has the same name in DNS as {other}"));
                continue;
            }
            let key = TsigKey {
                id,
                name,
                algorithm,
                secret: TsigSecret::new(row.text("secret")?),
                scope,
                resource_id: row.id("resource_id")?,
                version: row.number("version")?,
                created_at: row.time("created_at")?,
                updated_at: row.time_opt("updated_at")?,
            };
            match Key::read(&key).map(Arc::new) {
                Ok(parsed) => {
                    keys.by_resource.entry(key.resource_id).or_insert_with(|| Arc::clone(&parsed));
                    keys.by_id.insert(id, parsed);
                }
                Err(error) => findings.warn(subject, format!("cannot sign: {error}")),
            }
            keys.all.push(key);
        }
        findings.count("TSIG keys", keys.all.len() as u64);
        Ok(keys)
    }

    /// Reports the keys whose pool or zone is not migrated, and those of secondary zones, whose masters may not know
    /// them. They are copied nevertheless.
    pub(super) fn check_resources(&self, pools: &Pools, index: &ZoneIndex, findings: &Findings<'_>) {
        for TsigKey { name, scope, resource_id: id, .. } in &self.all {
            let (kind, exists) = match scope {
                TsigScope::Pool => ("pool", pools.get((*id).into()).is_some()),
                TsigScope::Zone => ("zone", index.contains((*id).into()) || pools.is_catalog((*id).into())),
            };
            if !exists {
                findings.warn(format!("TSIG key {name}"), format!("its {kind} {id} does not exist"));
            }
            if *scope == TsigScope::Zone
                && let Some(zone) = index.secondary_name((*id).into())
            {
                let message = format!(
                    "unlike Designate, Ordain signs its requests to the masters with the zone's TSIG key, and the \
                     zone expires if they refuse it; give the masters the key {name}, or replace it by a key of \
                     scope POOL"
                );
                findings.warn(format!("zone {zone}"), message);
            }
        }
    }

    pub(super) fn signer(&self, id: TsigKeyId, clock: Clock) -> Option<SignedBy> {
        self.by_id.get(&id).map(|key| SignedBy::new(Arc::clone(key), clock))
    }

    /// The signer for a pool or zone.
    pub(super) fn signer_for(&self, resource: Uuid, clock: Clock) -> Option<SignedBy> {
        self.by_resource.get(&resource).map(|key| SignedBy::new(Arc::clone(key), clock))
    }
}

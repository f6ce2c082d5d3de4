//! The ids and names of all zones, which are read before the zones themselves.

use std::collections::{HashMap, HashSet};

use ordain_domain::dns::name::Name;
use ordain_domain::ids::{PoolId, ZoneId};
use ordain_domain::zone::ZoneKind;

use crate::cli::migration::MigrationError;
use crate::cli::migration::findings::Findings;
use crate::cli::migration::pools::Pools;
use crate::cli::migration::source::Source;

#[derive(Debug, Default)]
pub(in crate::cli::migration) struct ZoneIndex {
    by_name: HashMap<(PoolId, String), ZoneId>,
    migrated: HashSet<ZoneId>,
    /// The names of the migrated secondary zones.
    secondaries: HashMap<ZoneId, Name>,
    /// Deleted and refused zones, and catalogs.
    others: HashSet<ZoneId>,
}

impl ZoneIndex {
    /// Decides which zones are migrated.
    pub(in crate::cli::migration) async fn read(
        source: &mut Source,
        pools: &Pools,
        findings: &Findings<'_>,
    ) -> Result<Self, MigrationError> {
        let mut index = Self::default();
        let mut rows =
            source.stream("zones", "SELECT id, name, type, pool_id, deleted FROM zones", &[]).await?;
        while let Some(mut row) = rows.next().await? {
            let (id, name, kind) = (row.id("id")?, row.text("name")?, row.text("type")?);
            let pool = row.id_opt("pool_id")?;
            // `deleted` is text: "0", or the zone's id.
            if row.text("deleted")? != "0" || kind == ZoneKind::Catalog.as_str() {
                index.others.insert(id);
            } else if let Err(problem) =
                index.add(id, &name, &kind, pool.and_then(|id| pools.get(id).map(|_| id)))
            {
                findings.error(format!("zone {name}"), problem);
                index.others.insert(id);
            }
        }
        Ok(index)
    }

    fn add(&mut self, id: ZoneId, name: &str, kind: &str, pool: Option<PoolId>) -> Result<(), String> {
        let kind = ZoneKind::from_text(kind).ok_or_else(|| format!("unknown type {kind}"))?;
        let name = Name::parse(name).map_err(|error| error.to_string())?;
        let pool = pool.ok_or("its pool does not exist or is refused")?;
        let first = *self.by_name.entry((pool, name.key())).or_insert(id);
        if first != id {
            return Err(format!("zone {first} has the same name and pool"));
        }
        self.migrated.insert(id);
        if kind == ZoneKind::Secondary {
            self.secondaries.insert(id, name);
        }
        Ok(())
    }

    pub(super) fn len(&self) -> u64 {
        self.migrated.len() as u64
    }

    /// True if the zone is migrated.
    pub(in crate::cli::migration) fn contains(&self, id: ZoneId) -> bool {
        self.migrated.contains(&id)
    }

    /// The zone's name, if it is a migrated secondary zone.
    pub(in crate::cli::migration) fn secondary_name(&self, id: ZoneId) -> Option<&Name> {
        self.secondaries.get(&id)
    }

    pub(in crate::cli::migration) fn was_in_source(&self, id: ZoneId) -> bool {
        self.contains(id) || self.others.contains(&id)
    }

    /// The closest parent in the pool. Designate's own column may name a deleted zone.
    pub(super) fn parent(&self, pool: PoolId, name: &Name) -> Option<ZoneId> {
        name.ancestors().find_map(|ancestor| self.by_name.get(&(pool, ancestor.key())).copied())
    }
}

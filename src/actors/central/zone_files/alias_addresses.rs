//! Gives the aliases of an import their addresses while the zone is hidden, so that its first version has them.
//!
//! Invariants:
//! - The lookups have the time limit of a write's. An alias that has no addresses by then is imported without them.
//! - The addresses are written in the import's last transaction, because a resumed import skips recordsets by their
//!   count, and its lookups can have other results.

use ordain_domain::dns::serial::Serial;
use ordain_domain::dns::zonefile::import::ImportedSet;
use ordain_domain::ids::RecordsetId;
use ordain_domain::zone::alias;
use ordain_domain::zone::ownership::give_to_alias;
use ordain_domain::zone::recordset::Recordset;
use ordain_store::repo::{aliases, recordsets};
use ordain_store::{StoreError, Tx};

use crate::actors::central::CentralService;
use crate::actors::central::error::CentralError;
use crate::actors::central::recordsets::targets::Targets;
use crate::actors::central::writer::FirstAddresses as _;
use crate::actors::central::zones::admission::Admitted;
use crate::actors::central::zones::creation::{self, NewZone};
use crate::actors::central::zones::imported;
use crate::transport::{Cx, Fault};

/// The aliases whose targets have addresses, and the recordsets with those addresses.
#[derive(Debug, Default)]
pub(super) struct AliasAddresses {
    aliases: Vec<Recordset>,
    rows: Vec<Recordset>,
}

impl CentralService {
    /// Finds the addresses of the `unresolved` aliases of an import whose recordsets are stored.
    pub(super) async fn resolve_imported(
        &self,
        cx: &Cx,
        new: &NewZone,
        admitted: &Admitted,
        unresolved: Vec<ImportedSet>,
    ) -> Result<AliasAddresses, Fault> {
        let mut found = AliasAddresses::default();
        if unresolved.is_empty() {
            return Ok(found);
        }
        // A row takes neither the serial nor the counters from its zone.
        let zone = creation::new_zone(new, admitted, Serial::new(0), 0);
        let row = |set: ImportedSet| imported::row(set, new, &zone, RecordsetId::made_at(new.now));
        let unresolved: Vec<Recordset> = unresolved.into_iter().map(row).collect();
        let children = imported::children(admitted);
        let targets = Targets::default();
        let planned = self.store.read(|tx| {
            Box::pin(async {
                // The quota also limits the lookups.
                self.admit_aliases(tx, &new.project, new.id, 0).await?;
                Ok::<_, CentralError>(targets.plan_import(tx, &unresolved, &children).await?)
            })
        });
        planned.await?;
        if targets.are_wanted() {
            self.look_up_targets(cx, &targets).await;
        }
        for set in unresolved {
            let addresses = targets.addresses(&set);
            if addresses.is_empty() {
                continue;
            }
            for kind in alias::ADDRESS_TYPES {
                let of_family = addresses.iter().filter(|address| alias::type_of(address) == kind);
                let records: Vec<String> = of_family.map(ToString::to_string).collect();
                if !records.is_empty() {
                    let derived = ImportedSet { name: set.name.clone(), kind, ttl: set.ttl, records };
                    found.rows.push(give_to_alias(row(derived)));
                }
            }
            found.aliases.push(set);
        }
        Ok(found)
    }
}

impl AliasAddresses {
    /// Writes the addresses in place of the placeholders. Returns `new` with the resulting count of recordsets.
    pub(super) async fn write(&self, tx: &mut dyn Tx, new: &NewZone) -> Result<NewZone, StoreError> {
        let mut new = new.clone();
        let Some(imported) = new.imported.as_mut().filter(|_| !self.rows.is_empty()) else { return Ok(new) };
        let mut deleted = 0;
        for alias in &self.aliases {
            deleted += aliases::delete_placeholder(tx, alias).await?;
        }
        recordsets::insert_many(tx, &self.rows).await?;
        imported.address_sets = imported.address_sets.saturating_sub(deleted) + self.rows.len() as u64;
        Ok(new)
    }
}

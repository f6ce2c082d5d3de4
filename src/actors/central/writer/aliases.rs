//! Keeps an alias's managed recordsets and lookup state in step with its ALIAS recordset, in the same change.
//!
//! Invariant: a new alias takes over the addresses that its change has deleted, or else gets those that were
//! looked up for it, so no version lacks them.

use std::net::IpAddr;

use futures::future::BoxFuture;
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::zone::alias::{self, ADDRESS_TYPES, DERIVED_TYPES};
use ordain_domain::zone::check::is_reverse;
use ordain_domain::zone::recordset::Recordset;
use ordain_store::repo::{aliases, recordsets};
use ordain_store::{StoreError, Tx};

use super::ChangeWriter;

/// The addresses that were looked up for a request's new aliases before its transaction.
pub(crate) trait FirstAddresses: Sync {
    /// The addresses that were found for a new ALIAS recordset.
    fn addresses(&self, set: &Recordset) -> Vec<IpAddr>;
}

impl ChangeWriter<'_> {
    /// Follows the write of an ALIAS recordset.
    pub(super) async fn follow_alias(
        &mut self,
        tx: &mut dyn Tx,
        old: Option<&Recordset>,
        alias: &Recordset,
    ) -> Result<(), StoreError> {
        let first = old.is_none().then(|| match (self.deleted_addresses(alias), self.targets) {
            (deleted, Some(targets)) if deleted.is_empty() => targets.addresses(alias),
            (deleted, _) => deleted,
        });
        self.put_addresses(tx, alias, first.as_deref()).await?;
        if old.is_none_or(|old| old.records != alias.records) {
            aliases::schedule(tx, alias, self.now).await?;
        }
        Ok(())
    }

    /// Gives an alias these addresses, or with `None` the ones that it has, with its TTL. It flushes the writer first.
    /// The future is boxed because writing an ALIAS leads here, and this writes.
    pub(crate) fn put_addresses<'s>(
        &'s mut self,
        tx: &'s mut dyn Tx,
        alias: &'s Recordset,
        addresses: Option<&'s [IpAddr]>,
    ) -> BoxFuture<'s, Result<(), StoreError>> {
        Box::pin(async move {
            let stored = self.beside(tx, alias).await?;
            let present = alias::addresses(stored.iter().map(|set| (set.kind, &set.records)));
            let writes =
                alias::writes(&self.writer.zone, alias, stored, addresses.unwrap_or(&present), self.now);
            self.write_all(tx, writes).await.map(drop)
        })
    }

    /// Deletes the managed recordsets of an alias that is being deleted. Boxed like [`Self::put_addresses`].
    pub(super) fn delete_derived<'s>(
        &'s mut self,
        tx: &'s mut dyn Tx,
        alias: &'s Recordset,
    ) -> BoxFuture<'s, Result<(), StoreError>> {
        Box::pin(async move {
            for set in self.beside(tx, alias).await?.into_iter().filter(alias::is_derived) {
                self.delete(tx, set).await?;
            }
            Ok(())
        })
    }

    /// Follows the deletion of a user's PTR recordset, which may have kept the name of an alias in existence.
    pub(super) async fn restore_placeholder(
        &mut self,
        tx: &mut dyn Tx,
        deleted: &Recordset,
    ) -> Result<(), StoreError> {
        // Nearly all PTR records are in reverse zones, where no wildcard has addresses. The next lookup suffices there.
        if is_reverse(&deleted.name) {
            return Ok(());
        }
        self.writer.flush(tx).await?;
        match recordsets::by_name_type(tx, deleted.zone_id, &deleted.name, RecordType::ALIAS).await? {
            Some(alias) => self.put_addresses(tx, &alias, None).await,
            None => Ok(()),
        }
    }

    /// The recordsets of [`DERIVED_TYPES`] at the name of an alias. It flushes the writer first.
    async fn beside(&mut self, tx: &mut dyn Tx, alias: &Recordset) -> Result<Vec<Recordset>, StoreError> {
        self.writer.flush(tx).await?;
        let mut stored = Vec::new();
        for kind in DERIVED_TYPES {
            stored.extend(recordsets::by_name_type(tx, alias.zone_id, &alias.name, kind).await?);
        }
        Ok(stored)
    }

    /// The addresses that this change has deleted at the name of `alias`.
    fn deleted_addresses(&self, alias: &Recordset) -> Vec<IpAddr> {
        let entries = self.writer.journal.iter().rev().map(|(line, _)| &line.entry);
        let deleted = entries.take_while(|entry| entry.generation == alias.generation).filter(|entry| {
            entry.after.is_none() && ADDRESS_TYPES.contains(&entry.kind) && entry.name == alias.name
        });
        alias::addresses(deleted.filter_map(|entry| Some((entry.kind, &entry.before.as_ref()?.records))))
    }
}

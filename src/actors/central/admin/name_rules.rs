//! Handlers for TLDs and blacklist entries, which restrict the names of new zones and differ only in one field.

use crate::actors::central::api::blacklists::{
    CreateBlacklist, DeleteBlacklist, FindBlacklists, GetBlacklist, UpdateBlacklist,
};
use crate::actors::central::api::tlds::{CreateTld, DeleteTld, FindTlds, GetTld, UpdateTld};
use crate::actors::central::error::CentralError;
use crate::actors::central::notifications::{Event, resource};
use crate::actors::central::{CentralService, refusals};
use crate::domain::auth::policy::Target;
use crate::domain::auth::policy::rules::Rule;
use crate::domain::ids::{BlacklistId, TldId};
use crate::domain::page::Page;
use crate::domain::tenancy::blacklist_entry::Blacklist;
use crate::domain::tenancy::tld::Tld;
use crate::store::StoreError;
use crate::store::repo::admin::{blacklists, tlds};
use crate::transport::{Cx, Fault, Handle};

/// Implements the five messages of one kind of entry. Each checks the policy rule of the same name.
macro_rules! handlers {
    (
        $kind:ident: $entry:ident { id: $id:ident, $field:ident } in $repo:ident;
        $create:ident, $get:ident, $find:ident, $update:ident, $delete:ident;
        $not_found:path, $duplicate:path
    ) => {
        impl Handle<$create> for CentralService {
            async fn handle(&self, cx: &Cx, m: $create) -> Result<$entry, Fault> {
                self.allow(cx, Rule::$create, &Target::default())?;
                let now = self.clock.now();
                let entry = $entry {
                    id: $id::random(),
                    $field: m.$field,
                    description: m.description,
                    version: 1,
                    created_at: now,
                    updated_at: None,
                };
                self.once::<$create, _, _>(cx, |tx| {
                    Box::pin(async {
                        $repo::insert(tx, &entry)
                            .await
                            .map_err(|error| duplicate(error, $repo::TAKEN, $duplicate))?;
                        let event =
                            Event::of(concat!("dns.", stringify!($kind), ".create"), resource::$kind(&entry));
                        self.emit(tx, cx, event, now).await?;
                        Ok(entry.clone())
                    })
                })
                .await
            }
        }

        impl Handle<$get> for CentralService {
            async fn handle(&self, cx: &Cx, m: $get) -> Result<$entry, Fault> {
                self.allow(cx, Rule::$get, &Target::default())?;
                let found = self
                    .store
                    .read(|tx| Box::pin(async move { Ok::<_, CentralError>($repo::get(tx, m.id).await?) }))
                    .await?;
                found.ok_or_else($not_found)
            }
        }

        impl Handle<$find> for CentralService {
            async fn handle(&self, cx: &Cx, m: $find) -> Result<Page<$entry>, Fault> {
                self.allow(cx, Rule::$find, &Target::default())?;
                let find = self.store.read(|tx| {
                    Box::pin(async {
                        Ok::<_, CentralError>($repo::find(tx, m.$field.as_deref(), &m.page).await?)
                    })
                });
                Ok(find.await?)
            }
        }

        impl Handle<$update> for CentralService {
            async fn handle(&self, cx: &Cx, m: $update) -> Result<$entry, Fault> {
                self.allow(cx, Rule::$update, &Target::default())?;
                let now = self.clock.now();
                self.once::<$update, _, _>(cx, |tx| {
                    Box::pin(async {
                        let mut entry = $repo::get(tx, m.id).await?.ok_or_else($not_found)?;
                        let before = resource::$kind(&entry);
                        let changes = m.changes.clone();
                        entry.$field = changes.$field.unwrap_or(entry.$field);
                        entry.description = changes.description.unwrap_or(entry.description);
                        $repo::update(tx, &mut entry, now)
                            .await
                            .map_err(|error| duplicate(error, $repo::TAKEN, $duplicate))?;
                        let event =
                            Event::of(concat!("dns.", stringify!($kind), ".update"), resource::$kind(&entry));
                        self.emit(tx, cx, event.with_previous(before), now).await?;
                        Ok(entry)
                    })
                })
                .await
            }
        }

        impl Handle<$delete> for CentralService {
            async fn handle(&self, cx: &Cx, m: $delete) -> Result<(), Fault> {
                self.allow(cx, Rule::$delete, &Target::default())?;
                let now = self.clock.now();
                self.once::<$delete, _, _>(cx, |tx| {
                    Box::pin(async {
                        let entry = $repo::get(tx, m.id).await?.ok_or_else($not_found)?;
                        $repo::delete(tx, m.id).await?;
                        let event =
                            Event::of(concat!("dns.", stringify!($kind), ".delete"), resource::$kind(&entry));
                        self.emit(tx, cx, event, now).await?;
                        Ok(())
                    })
                })
                .await
            }
        }
    };
}

handlers! {
    tld: Tld { id: TldId, name } in tlds;
    CreateTld, GetTld, FindTlds, UpdateTld, DeleteTld;
    refusals::tld_not_found, refusals::duplicate_tld
}

handlers! {
    blacklist: Blacklist { id: BlacklistId, pattern } in blacklists;
    CreateBlacklist, GetBlacklist, FindBlacklists, UpdateBlacklist, DeleteBlacklist;
    refusals::blacklist_not_found, refusals::duplicate_blacklist
}

fn duplicate(error: StoreError, constraint: &'static str, refusal: fn() -> Fault) -> CentralError {
    if error.is_unique(constraint) { refusal().into() } else { error.into() }
}

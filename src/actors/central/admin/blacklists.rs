//! Handlers for blacklist entries, which are patterns of forbidden zone names.

use ordain_domain::auth::policy::Rule;
use ordain_domain::auth::policy::Target;
use ordain_domain::ids::BlacklistId;
use ordain_domain::page::Page;
use ordain_domain::tenancy::blacklist_entry::Blacklist;
use ordain_store::StoreError;
use ordain_store::repo::admin::blacklists;

use crate::actors::central::api::blacklists::{
    CreateBlacklist, DeleteBlacklist, FindBlacklists, GetBlacklist, UpdateBlacklist,
};
use crate::actors::central::error::CentralError;
use crate::actors::central::notifications::{Event, resource};
use crate::actors::central::{CentralService, refusals};
use crate::transport::{Cx, Fault, Handle};

impl Handle<CreateBlacklist> for CentralService {
    async fn handle(&self, cx: &Cx, m: CreateBlacklist) -> Result<Blacklist, Fault> {
        self.allow(cx, Rule::CreateBlacklist, &Target::default())?;
        let now = self.clock.now();
        let entry = Blacklist {
            id: BlacklistId::random(),
            pattern: m.pattern,
            description: m.description,
            version: 1,
            created_at: now,
            updated_at: None,
        };
        self.once::<CreateBlacklist, _, _>(cx, |tx| {
            Box::pin(async {
                blacklists::insert(tx, &entry).await.map_err(refuse_duplicate)?;
                let event = Event::of("dns.blacklist.create", resource::blacklist(&entry));
                self.emit(tx, cx, event, now).await?;
                Ok(entry.clone())
            })
        })
        .await
    }
}

impl Handle<GetBlacklist> for CentralService {
    async fn handle(&self, cx: &Cx, m: GetBlacklist) -> Result<Blacklist, Fault> {
        self.allow_resource(cx, Rule::GetBlacklist, &m.id.to_string())?;
        let found = self.store.read(|tx| Box::pin(blacklists::get(tx, m.id))).await?;
        found.ok_or_else(refusals::blacklist_not_found)
    }
}

impl Handle<FindBlacklists> for CentralService {
    async fn handle(&self, cx: &Cx, m: FindBlacklists) -> Result<Page<Blacklist>, Fault> {
        self.allow(cx, Rule::FindBlacklists, &Target::default())?;
        let find = self.store.read(|tx| Box::pin(blacklists::find(tx, m.pattern.as_deref(), &m.page)));
        Ok(find.await?)
    }
}

impl Handle<UpdateBlacklist> for CentralService {
    async fn handle(&self, cx: &Cx, m: UpdateBlacklist) -> Result<Blacklist, Fault> {
        self.allow_resource(cx, Rule::UpdateBlacklist, &m.id.to_string())?;
        let now = self.clock.now();
        self.once::<UpdateBlacklist, _, _>(cx, |tx| {
            Box::pin(async {
                let mut entry = blacklists::get(tx, m.id).await?.ok_or_else(refusals::blacklist_not_found)?;
                let before = resource::blacklist(&entry);
                let changes = m.changes.clone();
                entry.pattern = changes.pattern.unwrap_or(entry.pattern);
                entry.description = changes.description.unwrap_or(entry.description);
                blacklists::update(tx, &mut entry, now).await.map_err(refuse_duplicate)?;
                let event = Event::of("dns.blacklist.update", resource::blacklist(&entry));
                self.emit(tx, cx, event.with_previous(before), now).await?;
                Ok(entry)
            })
        })
        .await
    }
}

impl Handle<DeleteBlacklist> for CentralService {
    async fn handle(&self, cx: &Cx, m: DeleteBlacklist) -> Result<(), Fault> {
        self.allow_resource(cx, Rule::DeleteBlacklist, &m.id.to_string())?;
        let now = self.clock.now();
        self.once::<DeleteBlacklist, _, _>(cx, |tx| {
            Box::pin(async {
                let entry = blacklists::get(tx, m.id).await?.ok_or_else(refusals::blacklist_not_found)?;
                blacklists::delete(tx, m.id).await?;
                let event = Event::of("dns.blacklist.delete", resource::blacklist(&entry));
                self.emit(tx, cx, event, now).await?;
                Ok(())
            })
        })
        .await
    }
}

fn refuse_duplicate(error: StoreError) -> CentralError {
    if error.is_unique(blacklists::TAKEN) { refusals::duplicate_blacklist().into() } else { error.into() }
}

//! Handlers for the top-level domains under which zones may be created.

use ordain_domain::auth::policy::Rule;
use ordain_domain::auth::policy::Target;
use ordain_domain::ids::TldId;
use ordain_domain::page::Page;
use ordain_domain::tenancy::tld::Tld;
use ordain_store::StoreError;
use ordain_store::repo::admin::tlds;

use crate::actors::central::api::tlds::{CreateTld, DeleteTld, FindTlds, GetTld, UpdateTld};
use crate::actors::central::error::CentralError;
use crate::actors::central::notifications::{Event, resource};
use crate::actors::central::{CentralService, refusals};
use crate::transport::{Cx, Fault, Handle};

impl Handle<CreateTld> for CentralService {
    async fn handle(&self, cx: &Cx, m: CreateTld) -> Result<Tld, Fault> {
        self.allow(cx, Rule::CreateTld, &Target::default())?;
        let now = self.clock.now();
        let entry = Tld {
            id: TldId::random(),
            name: m.name,
            description: m.description,
            version: 1,
            created_at: now,
            updated_at: None,
        };
        self.once::<CreateTld, _, _>(cx, |tx| {
            Box::pin(async {
                tlds::insert(tx, &entry).await.map_err(refuse_duplicate)?;
                let event = Event::of("dns.tld.create", resource::tld(&entry));
                self.emit(tx, cx, event, now).await?;
                Ok(entry.clone())
            })
        })
        .await
    }
}

impl Handle<GetTld> for CentralService {
    async fn handle(&self, cx: &Cx, m: GetTld) -> Result<Tld, Fault> {
        self.allow_resource(cx, Rule::GetTld, &m.id.to_string())?;
        let found = self.store.read(|tx| Box::pin(tlds::get(tx, m.id))).await?;
        found.ok_or_else(refusals::tld_not_found)
    }
}

impl Handle<FindTlds> for CentralService {
    async fn handle(&self, cx: &Cx, m: FindTlds) -> Result<Page<Tld>, Fault> {
        self.allow(cx, Rule::FindTlds, &Target::default())?;
        let find = self.store.read(|tx| Box::pin(tlds::find(tx, m.name.as_deref(), &m.page)));
        Ok(find.await?)
    }
}

impl Handle<UpdateTld> for CentralService {
    async fn handle(&self, cx: &Cx, m: UpdateTld) -> Result<Tld, Fault> {
        self.allow_resource(cx, Rule::UpdateTld, &m.id.to_string())?;
        let now = self.clock.now();
        self.once::<UpdateTld, _, _>(cx, |tx| {
            Box::pin(async {
                let mut entry = tlds::get(tx, m.id).await?.ok_or_else(refusals::tld_not_found)?;
                let before = resource::tld(&entry);
                let changes = m.changes.clone();
                entry.name = changes.name.unwrap_or(entry.name);
                entry.description = changes.description.unwrap_or(entry.description);
                tlds::update(tx, &mut entry, now).await.map_err(refuse_duplicate)?;
                let event = Event::of("dns.tld.update", resource::tld(&entry));
                self.emit(tx, cx, event.with_previous(before), now).await?;
                Ok(entry)
            })
        })
        .await
    }
}

impl Handle<DeleteTld> for CentralService {
    async fn handle(&self, cx: &Cx, m: DeleteTld) -> Result<(), Fault> {
        self.allow_resource(cx, Rule::DeleteTld, &m.id.to_string())?;
        let now = self.clock.now();
        self.once::<DeleteTld, _, _>(cx, |tx| {
            Box::pin(async {
                let entry = tlds::get(tx, m.id).await?.ok_or_else(refusals::tld_not_found)?;
                tlds::delete(tx, m.id).await?;
                let event = Event::of("dns.tld.delete", resource::tld(&entry));
                self.emit(tx, cx, event, now).await?;
                Ok(())
            })
        })
        .await
    }
}

fn refuse_duplicate(error: StoreError) -> CentralError {
    if error.is_unique(tlds::TAKEN) { refusals::duplicate_tld().into() } else { error.into() }
}

//! Handlers for [`crate::actors::central::api::pools`].
//!
//! Invariants: the API never changes a pool's servers. NS changes reach zones in batches, and a producer resumes them
//! after a crash.

use std::collections::HashSet;

use ordain_domain::auth::policy::Rule;
use ordain_domain::auth::policy::Target;
use ordain_domain::dns::name::Name;
use ordain_domain::ids::{NsRecordId, PoolId};
use ordain_domain::page::Page;
use ordain_domain::pool::{NsRecord, Pool};
use ordain_store::StoreError;
use ordain_store::repo::{pools, zones};

use super::apply::{Fence, PoolUpdateError, sync_ns_records};
use crate::actors::central::api::pools::{
    CreatePool, DeletePool, FindPools, GetPool, PoolChanges, UpdatePool,
};
use crate::actors::central::error::CentralError;
use crate::actors::central::notifications::{Event, resource};
use crate::actors::central::{CentralService, refusals};
use crate::transport::{Cx, Fault, Handle};

impl Handle<CreatePool> for CentralService {
    async fn handle(&self, cx: &Cx, m: CreatePool) -> Result<Pool, Fault> {
        self.allow(cx, Rule::CreatePool, &Target::default())?;
        let now = self.clock.now();
        let empty =
            Pool { project_id: cx.caller.project.clone(), ..Pool::empty(PoolId::random(), m.name, now) };
        let pool = with_changes(&empty, m.given)?;
        self.once::<CreatePool, _, _>(cx, |tx| {
            Box::pin(async {
                let pool = pools::put(tx, &pool, now).await.map_err(map_duplicate)?;
                self.emit(tx, cx, Event::of("dns.pool.create", resource::pool(&pool)), now).await?;
                Ok(pool)
            })
        })
        .await
    }
}

impl Handle<GetPool> for CentralService {
    async fn handle(&self, cx: &Cx, m: GetPool) -> Result<Pool, Fault> {
        self.allow(cx, Rule::GetPool, &Target::default())?;
        let get = self.store.read(|tx| Box::pin(pools::get(tx, m.id)));
        get.await?.ok_or_else(refusals::pool_not_found)
    }
}

impl Handle<FindPools> for CentralService {
    async fn handle(&self, cx: &Cx, m: FindPools) -> Result<Page<Pool>, Fault> {
        self.allow(cx, Rule::FindPools, &Target::default())?;
        let find = self.store.read(|tx| Box::pin(pools::find(tx, m.name.as_deref(), &m.page)));
        Ok(find.await?)
    }
}

impl Handle<UpdatePool> for CentralService {
    async fn handle(&self, cx: &Cx, m: UpdatePool) -> Result<Pool, Fault> {
        self.allow(cx, Rule::UpdatePool, &Target::default())?;
        let now = self.clock.now();
        let pool = self
            .once::<UpdatePool, _, _>(cx, |tx| {
                Box::pin(async {
                    let old = pools::get(tx, m.id).await?.ok_or_else(refusals::pool_not_found)?;
                    if m.changes.ns_records.as_ref().is_some_and(Vec::is_empty) && !old.ns_records.is_empty()
                    {
                        return Err(refusals::last_ns_record().into());
                    }
                    let pool = with_changes(&old, m.changes.clone())?;
                    let pool = pools::put(tx, &pool, now).await.map_err(map_duplicate)?;
                    let event = Event::of("dns.pool.update", resource::pool(&pool));
                    self.emit(tx, cx, event.with_previous(resource::pool(&old)), now).await?;
                    Ok(pool)
                })
            })
            .await?;
        if m.changes.ns_records.is_some() {
            let zones =
                match sync_ns_records(&self.store, self.clock, &pool, Fence::NONE, None, usize::MAX).await {
                    Ok(zones) => zones,
                    // The newer update takes over the remaining zones.
                    Err(PoolUpdateError::Overtaken { .. }) => Vec::new(),
                    Err(error) => return Err(Fault::internal("unknown", error.to_string())),
                };
            for zone in zones {
                self.nudge(cx, zone).await;
            }
        }
        Ok(pool)
    }
}

impl Handle<DeletePool> for CentralService {
    async fn handle(&self, cx: &Cx, m: DeletePool) -> Result<(), Fault> {
        self.allow(cx, Rule::DeletePool, &Target::default())?;
        let now = self.clock.now();
        self.once::<DeletePool, _, _>(cx, |tx| {
            Box::pin(async {
                zones::hold_pools(tx).await?;
                let pool = pools::get(tx, m.id).await?.ok_or_else(refusals::pool_not_found)?;
                // Zones being deleted count too: their removal needs the pool's servers.
                if zones::count_in_pool(tx, m.id).await? > 0 {
                    return Err(refusals::pool_has_zones().into());
                }
                super::catalog::delete(tx, m.id, now).await?;
                pools::delete(tx, m.id).await?;
                self.emit(tx, cx, Event::of("dns.pool.delete", resource::pool(&pool)), now).await?;
                Ok(())
            })
        })
        .await
    }
}

fn with_changes(pool: &Pool, changes: PoolChanges) -> Result<Pool, Fault> {
    let PoolChanges { project, name, description, attributes, ns_records } = changes;
    let mut seen = HashSet::new();
    let mut record = |(hostname, priority): (Name, u16)| {
        if !seen.insert(hostname.key()) {
            return Err(refusals::duplicate_ns_record());
        }
        Ok(NsRecord { id: NsRecordId::random(), hostname, priority })
    };
    let ns_records = match ns_records {
        Some(list) => list.into_iter().map(&mut record).collect::<Result<_, Fault>>()?,
        None => pool.ns_records.clone(),
    };
    Ok(Pool {
        project_id: project.or_else(|| pool.project_id.clone()),
        name: name.unwrap_or_else(|| pool.name.clone()),
        description: description.unwrap_or_else(|| pool.description.clone()),
        attributes: attributes.unwrap_or_else(|| pool.attributes.clone()),
        ns_records,
        ..pool.clone()
    })
}

fn map_duplicate(error: StoreError) -> CentralError {
    if error.is_unique(pools::NAME_TAKEN) { refusals::duplicate_pool().into() } else { error.into() }
}

//! Handlers for [`crate::actors::central::api::tsig_keys`].
//!
//! Invariants: a key refers to an existing pool or zone. Secrets go only to authorized callers, never into
//! notifications or stored idempotency results.

use ordain_domain::auth::policy::Rule;
use ordain_domain::auth::policy::Target;
use ordain_domain::dns::tsig_key::{TsigKey, TsigScope};
use ordain_domain::ids::{TsigKeyId, ZoneId};
use ordain_domain::page::Page;
use ordain_domain::zone::ZoneKind;
use ordain_store::repo::admin::{token_keys, tsig_keys};
use ordain_store::repo::refreshes;
use ordain_store::repo::zones;
use ordain_store::{StoreError, Tx};

use crate::actors::central::api::tsig_keys::{
    CreateTsigKey, DeleteTsigKey, FindTsigKeys, GetTsigKey, UpdateTsigKey,
};
use crate::actors::central::api::update_keys::{FindTsigKeyZones, SelectTsigKey, TsigKeyZones};
use crate::actors::central::error::CentralError;
use crate::actors::central::notifications::{Event, resource};
use crate::actors::central::policy::creators::lock_token;
use crate::actors::central::{CentralService, refusals};
use crate::transport::{Cx, Fault, Handle, Open};

const ZONES_PER_PAGE: usize = 1000;

impl Handle<CreateTsigKey> for CentralService {
    async fn handle(&self, cx: &Cx, m: CreateTsigKey) -> Result<TsigKey, Fault> {
        self.allow(cx, Rule::CreateTsigkey, &Target::default())?;
        let key = self.new_tsig_key(m);
        let now = key.created_at;
        let id = self
            .once::<CreateTsigKey, _, _>(cx, |tx| {
                Box::pin(async {
                    check_resource_exists(tx, &key).await?;
                    tsig_keys::insert(tx, &key).await.map_err(map_duplicate)?;
                    let token = lock_token(tx, cx).await?;
                    token_keys::record_tsig_key(tx, key.id, cx.caller.user.as_deref(), token.as_ref())
                        .await?;
                    self.emit(tx, cx, Event::of("dns.tsigkey.create", resource::tsig_key(&key)), now).await?;
                    Ok(key.id)
                })
            })
            .await?;
        self.tsig_key(id).await
    }
}

impl Handle<SelectTsigKey> for CentralService {
    async fn handle(&self, cx: &Cx, m: SelectTsigKey) -> Result<TsigKey, Fault> {
        self.allow(cx, Rule::CreateTsigkey, &Target::default())?;
        let key = self.new_tsig_key(m.0);
        let id = self
            .once::<SelectTsigKey, _, _>(cx, |tx| {
                Box::pin(async {
                    check_resource_exists(tx, &key).await?;
                    Ok(self.use_for_masters(tx, cx, &key).await?.ok_or_else(refusals::tsigkey_not_found)?)
                })
            })
            .await?;
        self.tsig_key(id).await
    }
}

impl Handle<GetTsigKey> for CentralService {
    async fn handle(&self, cx: &Cx, m: GetTsigKey) -> Result<TsigKey, Fault> {
        self.allow_resource(cx, Rule::GetTsigkey, &m.id.to_string())?;
        self.tsig_key(m.id).await
    }
}

impl Handle<FindTsigKeyZones> for CentralService {
    async fn handle(&self, cx: &Cx, m: FindTsigKeyZones) -> Result<Open<TsigKeyZones>, Fault> {
        self.allow_resource(cx, Rule::GetTsigkey, &m.id.to_string())?;
        let id = self.tsig_key(m.id).await?.id;
        let find = self.store.read(|tx| Box::pin(tsig_keys::signing_zones(tx, id, m.after, ZONES_PER_PAGE)));
        let zone_ids = find.await?;
        let next = zone_ids.last().copied().filter(|_| zone_ids.len() == ZONES_PER_PAGE);
        Ok(Open(TsigKeyZones { zone_ids, next }))
    }
}

impl Handle<FindTsigKeys> for CentralService {
    async fn handle(&self, cx: &Cx, m: FindTsigKeys) -> Result<Page<TsigKey>, Fault> {
        self.allow(cx, Rule::FindTsigkeys, &Target::default())?;
        let filter = tsig_keys::Filter {
            name: m.name.as_deref(),
            algorithm: m.algorithm.as_deref(),
            scope: m.scope.as_deref(),
        };
        let find = self.store.read(|tx| Box::pin(tsig_keys::find(tx, filter, &m.page)));
        Ok(find.await?)
    }
}

impl Handle<UpdateTsigKey> for CentralService {
    async fn handle(&self, cx: &Cx, m: UpdateTsigKey) -> Result<TsigKey, Fault> {
        self.allow_resource(cx, Rule::UpdateTsigkey, &m.id.to_string())?;
        self.once::<UpdateTsigKey, _, _>(cx, |tx| {
            Box::pin(async {
                let old = tsig_keys::shown(tx, m.id).await?.ok_or_else(refusals::tsigkey_not_found)?;
                let changes = m.changes.clone();
                let key = TsigKey {
                    name: changes.name.unwrap_or_else(|| old.name.clone()),
                    algorithm: changes.algorithm.unwrap_or(old.algorithm),
                    secret: changes.secret.unwrap_or_else(|| old.secret.clone()),
                    scope: changes.scope.unwrap_or(old.scope),
                    resource_id: changes.resource_id.unwrap_or(old.resource_id),
                    ..old.clone()
                };
                if (key.scope, key.resource_id) != (old.scope, old.resource_id) {
                    check_resource_exists(tx, &key).await?;
                }
                self.save_tsig_key(tx, cx, &old, key).await
            })
        })
        .await?;
        self.tsig_key(m.id).await
    }
}

impl Handle<DeleteTsigKey> for CentralService {
    async fn handle(&self, cx: &Cx, m: DeleteTsigKey) -> Result<(), Fault> {
        self.allow_resource(cx, Rule::DeleteTsigkey, &m.id.to_string())?;
        self.once::<DeleteTsigKey, _, _>(cx, |tx| {
            Box::pin(async {
                let key = tsig_keys::shown(tx, m.id).await?.ok_or_else(refusals::tsigkey_not_found)?;
                if let Some(pool) = tsig_keys::pool_naming(tx, m.id).await? {
                    return Err(refusals::tsigkey_in_use(&pool).into());
                }
                self.delete_tsig_key(tx, cx, &key).await
            })
        })
        .await
    }
}

impl CentralService {
    fn new_tsig_key(&self, m: CreateTsigKey) -> TsigKey {
        TsigKey {
            id: TsigKeyId::random(),
            name: m.name,
            algorithm: m.algorithm,
            secret: m.secret,
            scope: m.scope,
            resource_id: m.resource_id,
            version: 1,
            created_at: self.clock.now(),
            updated_at: None,
        }
    }

    async fn tsig_key(&self, id: TsigKeyId) -> Result<TsigKey, Fault> {
        let get = self.store.read(|tx| Box::pin(tsig_keys::shown(tx, id)));
        get.await?.ok_or_else(refusals::tsigkey_not_found)
    }

    /// Gives the secondary zone of `key` the stored key that equals it, and returns its id. A master usually has one key
    /// for all its zones, but key names are unique. If the zone's present key has that name, it gets the new secret.
    async fn use_for_masters(
        &self,
        tx: &mut dyn Tx,
        cx: &Cx,
        key: &TsigKey,
    ) -> Result<Option<TsigKeyId>, CentralError> {
        let zone = zones::get_any(tx, key.resource_id.into()).await?;
        let Some(zone) = zone.filter(|zone| zone.kind == ZoneKind::Secondary) else { return Ok(None) };
        let mut named = tsig_keys::named(tx, &key.name).await?;
        named.retain(|stored| stored.scope == TsigScope::Zone && key.scope == TsigScope::Zone);
        let former = match tsig_keys::for_masters(tx, zone.id).await {
            Err(StoreError::Corrupt { .. }) => None,
            former => former?,
        };
        let equal =
            named.iter().find(|stored| (stored.algorithm, &stored.secret) == (key.algorithm, &key.secret));
        let Some(selected) = equal.or_else(|| former.as_ref().filter(|former| named.contains(former))) else {
            return Ok(None);
        };
        if equal.is_none() {
            self.allow_resource(cx, Rule::UpdateTsigkey, &selected.id.to_string())?;
            let renewed =
                TsigKey { algorithm: key.algorithm, secret: key.secret.clone(), ..selected.clone() };
            self.save_tsig_key(tx, cx, selected, renewed).await?;
            for other in tsig_keys::users_of(tx, selected.id).await? {
                refreshes::ask(tx, other, false, self.clock.now()).await?;
            }
        }
        tsig_keys::use_for_masters(tx, zone.id, selected.id).await?;
        let is_replaced = |former: &&TsigKey| former.id != selected.id && former.scope == TsigScope::Zone;
        if let Some(former) = former.as_ref().filter(is_replaced) {
            self.retire_master_key(tx, cx, former, zone.id).await?;
        }
        Ok(Some(selected.id))
    }

    /// Keeps a key that `zone` has given up from opening that zone, and deletes it once no other zone needs it.
    async fn retire_master_key(
        &self,
        tx: &mut dyn Tx,
        cx: &Cx,
        key: &TsigKey,
        zone: ZoneId,
    ) -> Result<(), CentralError> {
        let is_for_other_zone = key.resource_id != zone.uuid()
            && tsig_keys::resource_exists(tx, key.scope, key.resource_id).await?;
        if is_for_other_zone || tsig_keys::pool_naming(tx, key.id).await?.is_some() {
            return Ok(());
        }
        self.allow_resource(cx, Rule::DeleteTsigkey, &key.id.to_string())?;
        match tsig_keys::users_of(tx, key.id).await?.first() {
            Some(other) => {
                self.save_tsig_key(tx, cx, key, TsigKey { resource_id: other.uuid(), ..key.clone() }).await
            }
            None => self.delete_tsig_key(tx, cx, key).await,
        }
    }

    async fn save_tsig_key(
        &self,
        tx: &mut dyn Tx,
        cx: &Cx,
        old: &TsigKey,
        mut key: TsigKey,
    ) -> Result<(), CentralError> {
        let now = self.clock.now();
        tsig_keys::update(tx, &mut key, now).await.map_err(map_duplicate)?;
        let event =
            Event::of("dns.tsigkey.update", resource::tsig_key(&key)).with_previous(resource::tsig_key(old));
        Ok(self.emit(tx, cx, event, now).await?)
    }
}

async fn check_resource_exists(tx: &mut dyn Tx, key: &TsigKey) -> Result<(), CentralError> {
    let exists = tsig_keys::resource_exists(tx, key.scope, key.resource_id).await?;
    if exists { Ok(()) } else { Err(refusals::tsigkey_resource_missing(key.scope).into()) }
}

fn map_duplicate(error: StoreError) -> CentralError {
    if error.is_unique(tsig_keys::TAKEN) { refusals::duplicate_tsigkey().into() } else { error.into() }
}

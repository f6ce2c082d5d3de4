//! Handlers for the key messages of [`crate::actors::central::api::updates`],
//! [`crate::actors::central::api::update_keys`] and [`crate::actors::central::api::creators`].
//!
//! Invariants:
//! - Keys change under the zone's row lock, so no update commits after its key's deletion.
//! - A secret goes only into the reply to its creation, never into notifications or stored idempotency results.
//! - Zones of the same name never have the same key, because no request could choose between them.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use ordain_domain::auth::creator::Creator;
use ordain_domain::auth::policy::Rule;
use ordain_domain::auth::policy::Target;
use ordain_domain::dns::name_pattern::may_match_in;
use ordain_domain::dns::tsig_key::{TsigAlgorithm, TsigSecret};
use ordain_domain::ids::{UpdateKeyId, ZoneId};
use ordain_domain::page::{NamedSortKey, Page, PageRequest};
use ordain_domain::zone::update::key::{Grant, UpdateKey};
use ordain_domain::zone::{Zone, ZoneKind};
use ordain_store::Tx;
use ordain_store::repo::admin::token_keys::{self, MadeWith};
use ordain_store::repo::zones::{self, deleted, update_keys};

use crate::actors::central::api::creators::{
    CreateUpdateKeyBy, FindAllUpdateKeys, FindKeptUpdateKeys, FindUpdateKeyCreators, ListedUpdateKey,
    NewUpdateKey,
};
use crate::actors::central::api::update_keys::ImportUpdateKey;
use crate::actors::central::api::updates::{DeleteUpdateKey, FindUpdateKeys, GetUpdateKey};
use crate::actors::central::error::CentralError;
use crate::actors::central::notifications::{Event, resource};
use crate::actors::central::policy::authorize::scope;
use crate::actors::central::policy::creators::lock_token;
use crate::actors::central::zone_access::{lock_visible, visible, writable};
use crate::actors::central::{CentralService, refusals};
use crate::transport::{Cx, Fault, Handle, Open};

const MAX_KEYS_PER_ZONE: u64 = 100;
// The names of the stored outcomes. They are not the message's name, because a retry may reach a central of 0.7.0.
const CREATE_OUTCOME: &str = "create_update_key";
const COPY_OUTCOME: &str = "copy_update_key";

impl Handle<CreateUpdateKeyBy> for CentralService {
    async fn handle(&self, cx: &Cx, m: CreateUpdateKeyBy) -> Result<Open<NewUpdateKey>, Fault> {
        let creator = self.creator(cx, m.user_name.as_deref()).await?;
        let (key, secret) = if let Some(same_as) = m.same_as {
            (self.copy_update_key(cx, &m, same_as, &creator).await?, None)
        } else {
            let (key, secret) = self.create_update_key(cx, &m, &creator).await?;
            (key, Some(secret))
        };
        Ok(Open(NewUpdateKey { key, secret, creator }))
    }
}

impl Handle<ImportUpdateKey> for CentralService {
    async fn handle(&self, cx: &Cx, m: ImportUpdateKey) -> Result<Open<NewUpdateKey>, Fault> {
        let creator = self.creator(cx, m.user_name.as_deref()).await?;
        let created = self.once::<ImportUpdateKey, _, _>(cx, |tx| {
            Box::pin(async {
                zones::hold_key_names(tx).await?;
                let token = lock_token(tx, cx).await?;
                let (zone, draft) = self.draft_update_key(tx, cx, m.zone_id, &m.name, &m.grant).await?;
                if update_keys::same_name_zone_has(tx, &zone, &m.name, &m.secret).await? {
                    return Err(refusals::update_key_of_same_name_zone(&zone.name).into());
                }
                let key = UpdateKey { algorithm: m.algorithm, ..draft };
                self.store_update_key(tx, cx, &key, &m.secret, &creator, token.as_ref()).await?;
                Ok(key)
            })
        });
        let key = created.await?;
        Ok(Open(NewUpdateKey { key, secret: None, creator }))
    }
}

impl CentralService {
    async fn create_update_key(
        &self,
        cx: &Cx,
        m: &CreateUpdateKeyBy,
        creator: &Creator,
    ) -> Result<(UpdateKey, TsigSecret), Fault> {
        let secret = TsigSecret::new(STANDARD.encode(rand::random::<[u8; 32]>()));
        let created = self.once_as(cx, CREATE_OUTCOME, |tx| {
            Box::pin(async {
                let token = lock_token(tx, cx).await?;
                let (_, key) = self.draft_update_key(tx, cx, m.zone_id, &m.name, &m.grant).await?;
                self.store_update_key(tx, cx, &key, &secret, creator, token.as_ref()).await?;
                Ok(key.id)
            })
        });
        let id = created.await?;
        // A retried request must get the secret of its first attempt.
        let stored = self.store.read(|tx| Box::pin(update_keys::with_secret(tx, id))).await;
        stored?.ok_or_else(refusals::update_key_not_found)
    }

    async fn copy_update_key(
        &self,
        cx: &Cx,
        m: &CreateUpdateKeyBy,
        same_as: UpdateKeyId,
        creator: &Creator,
    ) -> Result<UpdateKey, Fault> {
        self.once_as(cx, COPY_OUTCOME, |tx| {
            Box::pin(async {
                zones::hold_key_names(tx).await?;
                let token = lock_token(tx, cx).await?;
                let (zone, draft) = self.draft_update_key(tx, cx, m.zone_id, &m.name, &m.grant).await?;
                // Whatever the policy allows, a project that the zones are shared with does not own their keys.
                let is_own = |(source, _): &(UpdateKey, TsigSecret)| {
                    source.project_id == draft.project_id && zones::is_own(&zone, &scope(cx))
                };
                let found = update_keys::with_secret(tx, same_as).await?.filter(is_own);
                let (source, secret) = found.ok_or_else(refusals::update_key_not_found)?;
                let other = zones::get_any(tx, source.zone_id).await?;
                let other = visible(tx, cx, other.ok_or_else(refusals::update_key_not_found)?).await?;
                self.allow_zone(cx, Rule::CreateUpdateKey, &other)?;
                if update_keys::name_key(&source.name) != update_keys::name_key(&draft.name) {
                    return Err(refusals::update_key_name_differs(&source.name).into());
                }
                let key = UpdateKey { algorithm: source.algorithm, ..draft };
                if update_keys::same_name_zone_has(tx, &zone, &key.name, &secret).await? {
                    return Err(refusals::update_key_of_same_name_zone(&zone.name).into());
                }
                self.store_update_key(tx, cx, &key, &secret, creator, token.as_ref()).await?;
                Ok(key)
            })
        })
        .await
    }

    async fn find_all_update_keys(
        &self,
        cx: &Cx,
        with_deleted_zones: bool,
        page: &PageRequest<NamedSortKey>,
    ) -> Result<Open<Page<ListedUpdateKey>>, Fault> {
        self.allow(cx, Rule::FindUpdateKeys, &Target::owned_by(cx.caller.project.as_ref()))?;
        let scope = &scope(cx);
        let found = self
            .store
            .read(|tx| Box::pin(update_keys::find_all(tx, scope, with_deleted_zones, page)))
            .await?;
        let listed = |(key, zone_name, creator)| ListedUpdateKey { key, zone_name, creator };
        let items = found.into_iter().map(listed).collect();
        Ok(Open(Page { items, total: None }))
    }

    /// Locks the zone, and checks that the caller may give it one more key with this grant.
    async fn draft_update_key(
        &self,
        tx: &mut dyn Tx,
        cx: &Cx,
        zone: ZoneId,
        name: &str,
        grant: &Grant,
    ) -> Result<(Zone, UpdateKey), CentralError> {
        let zone = lock_visible(tx, cx, zone).await?;
        self.allow_zone(cx, Rule::CreateUpdateKey, &zone)?;
        writable(&zone)?;
        let Some(project_id) = zone.project_id.clone().filter(|_| zone.kind == ZoneKind::Primary) else {
            return Err(refusals::bad_request("Only a project's PRIMARY zones have update keys").into());
        };
        let patterns = grant.names.as_deref().unwrap_or_default();
        if let Some(pattern) = patterns.iter().find(|pattern| !may_match_in(pattern, &zone.name)) {
            return Err(refusals::pattern_outside_zone(pattern, &zone.name).into());
        }
        if update_keys::count(tx, zone.id).await? >= MAX_KEYS_PER_ZONE {
            return Err(refusals::too_many_update_keys(MAX_KEYS_PER_ZONE).into());
        }
        let key = UpdateKey {
            id: UpdateKeyId::random(),
            zone_id: zone.id,
            project_id,
            name: name.to_owned(),
            algorithm: TsigAlgorithm::HmacSha256,
            grant: grant.clone(),
            created_at: self.clock.now(),
        };
        Ok((zone, key))
    }

    async fn store_update_key(
        &self,
        tx: &mut dyn Tx,
        cx: &Cx,
        key: &UpdateKey,
        secret: &TsigSecret,
        creator: &Creator,
        token: Option<&MadeWith>,
    ) -> Result<(), CentralError> {
        update_keys::insert(tx, key, secret, creator).await.map_err(|error| {
            match error.is_unique(update_keys::TAKEN) {
                true => refusals::duplicate_update_key().into(),
                false => CentralError::from(error),
            }
        })?;
        token_keys::record_update_key(tx, key.id, token).await?;
        let event = Event::of_zone("dns.update_key.create", key.zone_id, resource::update_key(key));
        Ok(self.emit(tx, cx, event, key.created_at).await?)
    }
}

impl Handle<GetUpdateKey> for CentralService {
    async fn handle(&self, cx: &Cx, m: GetUpdateKey) -> Result<UpdateKey, Fault> {
        let zone = self.visible_zone(cx, m.zone_id).await?;
        self.allow_zone(cx, Rule::GetUpdateKey, &zone)?;
        let found = self.store.read(|tx| Box::pin(update_keys::get_all(tx, zone.id, [m.id]))).await;
        found?.pop().ok_or_else(refusals::update_key_not_found)
    }
}

impl Handle<FindUpdateKeys> for CentralService {
    async fn handle(&self, cx: &Cx, m: FindUpdateKeys) -> Result<Page<UpdateKey>, Fault> {
        let zone = self.visible_zone(cx, m.zone_id).await?;
        self.allow_zone(cx, Rule::FindUpdateKeys, &zone)?;
        let found =
            self.store.read(|tx| Box::pin(update_keys::find(tx, zone.id, m.name.as_deref(), &m.page)));
        Ok(found.await?)
    }
}

impl Handle<FindUpdateKeyCreators> for CentralService {
    async fn handle(
        &self,
        cx: &Cx,
        m: FindUpdateKeyCreators,
    ) -> Result<Open<Vec<(UpdateKeyId, Creator)>>, Fault> {
        let zone = self.visible_zone(cx, m.zone_id).await?;
        if !self.is_allowed_zone(cx, Rule::FindUpdateKeys, &zone)? {
            self.allow_zone(cx, Rule::GetUpdateKey, &zone)?;
        }
        let found = self.store.read(|tx| Box::pin(update_keys::creators(tx, zone.id, &m.ids)));
        Ok(Open(found.await?))
    }
}

impl Handle<FindAllUpdateKeys> for CentralService {
    async fn handle(&self, cx: &Cx, m: FindAllUpdateKeys) -> Result<Open<Page<ListedUpdateKey>>, Fault> {
        self.find_all_update_keys(cx, false, &m.page).await
    }
}

impl Handle<FindKeptUpdateKeys> for CentralService {
    async fn handle(&self, cx: &Cx, m: FindKeptUpdateKeys) -> Result<Open<Page<ListedUpdateKey>>, Fault> {
        self.find_all_update_keys(cx, true, &m.page).await
    }
}

impl Handle<DeleteUpdateKey> for CentralService {
    async fn handle(&self, cx: &Cx, m: DeleteUpdateKey) -> Result<(), Fault> {
        self.once::<DeleteUpdateKey, _, _>(cx, |tx| {
            Box::pin(async {
                let mut zone = zones::lock(tx, m.zone_id).await?;
                // A deleted zone is found only for a key that an undelete would bring back.
                if zone.is_none() && update_keys::get_kept(tx, m.zone_id, m.id).await?.is_some() {
                    zone = deleted::lock(tx, m.zone_id).await?;
                }
                let zone = visible(tx, cx, zone.ok_or_else(refusals::zone_not_found)?).await?;
                self.allow_zone(cx, Rule::DeleteUpdateKey, &zone)?;
                let key = update_keys::get_kept(tx, zone.id, m.id).await?;
                let key = key.ok_or_else(refusals::update_key_not_found)?;
                update_keys::delete(tx, key.id).await?;
                let event = Event::of_zone("dns.update_key.delete", zone.id, resource::update_key(&key));
                Ok(self.emit(tx, cx, event, self.clock.now()).await?)
            })
        })
        .await
    }
}

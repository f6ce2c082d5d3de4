//! Handlers for the key messages of [`crate::actors::central::api::updates`].
//!
//! Invariants:
//! - Keys change under the zone's row lock, so no update commits after its key's deletion.
//! - A secret goes only into the reply to its creation, never into notifications or stored idempotency results.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

use super::handlers::lock_visible;
use crate::actors::central::api::updates::{CreateUpdateKey, DeleteUpdateKey, FindUpdateKeys, GetUpdateKey};
use crate::actors::central::error::CentralError;
use crate::actors::central::notifications::{Event, resource};
use crate::actors::central::recordsets::writes::writable;
use crate::actors::central::{CentralService, refusals};
use crate::domain::auth::policy::rules::Rule;
use crate::domain::dns::name_pattern::may_match_in;
use crate::domain::dns::tsig_key::{TsigAlgorithm, TsigSecret};
use crate::domain::ids::UpdateKeyId;
use crate::domain::page::Page;
use crate::domain::zone::ZoneKind;
use crate::domain::zone::update::key::UpdateKey;
use crate::store::repo::zones::update_keys;
use crate::transport::{Cx, Fault, Handle};

const MAX_KEYS_PER_ZONE: u64 = 100;

impl Handle<CreateUpdateKey> for CentralService {
    async fn handle(&self, cx: &Cx, m: CreateUpdateKey) -> Result<(UpdateKey, TsigSecret), Fault> {
        let secret = TsigSecret::new(STANDARD.encode(rand::random::<[u8; 32]>()));
        let created = self.once::<CreateUpdateKey, _, _>(cx, |tx| {
            Box::pin(async {
                let zone = lock_visible(tx, cx, m.zone_id).await?;
                self.allow_zone(cx, Rule::CreateUpdateKey, &zone)?;
                writable(&zone)?;
                let Some(project_id) = zone.project_id.filter(|_| zone.kind == ZoneKind::Primary) else {
                    return Err(
                        refusals::bad_request("Only a project's PRIMARY zones have update keys").into()
                    );
                };
                let patterns = m.grant.names.as_deref().unwrap_or_default();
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
                    name: m.name.clone(),
                    algorithm: TsigAlgorithm::HmacSha256,
                    grant: m.grant.clone(),
                    created_at: self.clock.now(),
                };
                update_keys::insert(tx, &key, &secret).await.map_err(|error| {
                    match error.is_unique(update_keys::TAKEN) {
                        true => refusals::duplicate_update_key().into(),
                        false => CentralError::from(error),
                    }
                })?;
                let event = Event::of_zone("dns.update_key.create", zone.id, resource::update_key(&key));
                self.emit(tx, cx, event, key.created_at).await?;
                Ok(key.id)
            })
        });
        let id = created.await?;
        // A retried request must get the secret of its first attempt.
        let stored = self.store.read(|tx| Box::pin(update_keys::with_secret(tx, id))).await;
        stored.map_err(CentralError::Store)?.ok_or_else(refusals::update_key_not_found)
    }
}

impl Handle<GetUpdateKey> for CentralService {
    async fn handle(&self, cx: &Cx, m: GetUpdateKey) -> Result<UpdateKey, Fault> {
        let zone = self.visible_zone(cx, m.zone_id).await?;
        self.allow_zone(cx, Rule::GetUpdateKey, &zone)?;
        let found = self.store.read(|tx| Box::pin(update_keys::get_all(tx, zone.id, [m.id]))).await;
        found.map_err(CentralError::Store)?.pop().ok_or_else(refusals::update_key_not_found)
    }
}

impl Handle<FindUpdateKeys> for CentralService {
    async fn handle(&self, cx: &Cx, m: FindUpdateKeys) -> Result<Page<UpdateKey>, Fault> {
        let zone = self.visible_zone(cx, m.zone_id).await?;
        self.allow_zone(cx, Rule::FindUpdateKeys, &zone)?;
        let found =
            self.store.read(|tx| Box::pin(update_keys::find(tx, zone.id, m.name.as_deref(), &m.page)));
        Ok(found.await.map_err(CentralError::Store)?)
    }
}

impl Handle<DeleteUpdateKey> for CentralService {
    async fn handle(&self, cx: &Cx, m: DeleteUpdateKey) -> Result<(), Fault> {
        self.once::<DeleteUpdateKey, _, _>(cx, |tx| {
            Box::pin(async {
                let zone = lock_visible(tx, cx, m.zone_id).await?;
                self.allow_zone(cx, Rule::DeleteUpdateKey, &zone)?;
                let key = update_keys::get_all(tx, zone.id, [m.id]).await?.pop();
                let key = key.ok_or_else(refusals::update_key_not_found)?;
                update_keys::delete(tx, key.id).await?;
                let event = Event::of_zone("dns.update_key.delete", zone.id, resource::update_key(&key));
                Ok(self.emit(tx, cx, event, self.clock.now()).await?)
            })
        })
        .await
    }
}

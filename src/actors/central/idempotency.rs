//! Executes a request at most once per idempotency key.
//!
//! Invariants: the result is stored in the transaction that does the work, so a retry gets the original result.
//! Rejections change nothing and are not stored.

use std::sync::Arc;

use futures::future::BoxFuture;
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::CentralService;
use super::api::inbox::ForgetOutcomes;
use super::error::CentralError;
use crate::domain::auth::policy::Target;
use crate::domain::auth::policy::rules::Rule;
use crate::domain::time::Timestamp;
use crate::store::repo::recordsets::sink;
use crate::store::repo::{fences, idempotency, tombstones};
use crate::store::{StoreError, Tx};
use crate::transport::{Cx, Fault, Handle, Message};

impl CentralService {
    /// Runs `work` like [`crate::store::Store::transact`], but returns the stored result if the request's idempotency
    /// key was already used for message `M`.
    pub(super) async fn once<'a, M, T, F>(&self, cx: &Cx, work: F) -> Result<T, Fault>
    where
        M: Message,
        T: Serialize + DeserializeOwned + Send + Sync + 'a,
        F: for<'t> Fn(&'t mut (dyn Tx + 'a)) -> BoxFuture<'t, Result<T, CentralError>> + Send + Sync + 'a,
    {
        self.once_as(cx, M::NAME, work).await
    }

    /// Like [`Self::once`], with the message name given at run time.
    pub(super) async fn once_as<'a, T, F>(&self, cx: &Cx, name: &'static str, work: F) -> Result<T, Fault>
    where
        T: Serialize + DeserializeOwned + Send + Sync + 'a,
        F: for<'t> Fn(&'t mut (dyn Tx + 'a)) -> BoxFuture<'t, Result<T, CentralError>> + Send + Sync + 'a,
    {
        let Some(key) = key(cx, name) else { return Ok(self.store.transact(work).await?) };
        let key: Arc<str> = key.into();
        // Owned by the closure, since a transaction may borrow only what outlives `work`'s own borrows.
        let (shared, now) = ((Arc::new(work), Arc::clone(&key)), self.clock.now());
        let done = self
            .store
            .transact(move |tx| {
                let (work, key) = shared.clone();
                Box::pin(async move {
                    let outcome = work(&mut *tx).await?;
                    idempotency::keep(tx, &[(key.to_string(), encode(&outcome)?)], now).await?;
                    Ok(outcome)
                })
            })
            .await;
        let error = match done {
            Ok(outcome) => return Ok(outcome),
            Err(error @ CentralError::Store(StoreError::Unavailable { .. })) => return Err(error.into()),
            Err(error) => error,
        };
        // An earlier attempt may have caused this rejection. The lookup also resolves an interrupted commit.
        match self.stored_reply(&key).await {
            Ok(Some(reply)) => serde_json::from_str(&reply).map_err(|error| decode_fault(&error)),
            Ok(None) => Err(match error {
                CentralError::Store(taken) if taken.is_unique(idempotency::KEY_TAKEN) => {
                    Fault::conflict("done_before", "the request was already executed")
                }
                error => error.into(),
            }),
            // An earlier attempt may have succeeded, so the outcome is unknown.
            Err(failure) => {
                tracing::warn!(%failure, "failed to look up idempotency key");
                Err(Fault::from(CentralError::Store(failure)).and_maybe_done())
            }
        }
    }

    /// Returns the durably stored reply for `key`, if any.
    async fn stored_reply(&self, key: &str) -> Result<Option<String>, StoreError> {
        let reply_row =
            self.store.read(|tx| Box::pin(async move { idempotency::reply(tx, key).await })).await;
        if !matches!(reply_row, Ok(Some(_))) {
            return reply_row;
        }
        // A commit can be visible before it is durable, and then be lost. A write transaction waits for earlier ones.
        self.store.transact(|tx| Box::pin(async move { idempotency::reply(tx, key).await })).await
    }
}

/// The request's idempotency key, prefixed with the message name.
fn key(cx: &Cx, name: &str) -> Option<String> {
    cx.once.map(|once| format!("{name}/{}", once.uuid()))
}

/// The results of a batch, by idempotency key.
#[derive(Debug, Default)]
pub(super) struct Outcomes(Vec<(String, String)>);

impl Outcomes {
    /// Records `outcome` if the request has an idempotency key.
    pub(super) fn add<T: Serialize>(&mut self, cx: &Cx, name: &str, outcome: &T) -> Result<(), StoreError> {
        if let Some(key) = key(cx, name) {
            self.0.push((key, encode(outcome)?));
        }
        Ok(())
    }

    pub(super) async fn save(self, tx: &mut dyn Tx, now: Timestamp) -> Result<(), StoreError> {
        idempotency::keep(tx, &self.0, now).await
    }
}

fn encode<T: Serialize>(outcome: &T) -> Result<String, StoreError> {
    serde_json::to_string(outcome).map_err(|error| StoreError::corrupt("reply", &error))
}

fn decode_fault(error: &serde_json::Error) -> Fault {
    Fault::internal("unknown", format!("failed to decode the stored result: {error}"))
}

impl Handle<ForgetOutcomes> for CentralService {
    async fn handle(&self, cx: &Cx, m: ForgetOutcomes) -> Result<u64, Fault> {
        self.allow(cx, Rule::PurgeZones, &Target::default())?;
        let now = self.clock.now();
        let before = now.minus(std::time::Duration::from_secs(m.older_than));
        let forgotten = self
            .store
            .transact(|tx| {
                Box::pin(async move {
                    fences::claim(tx, "inbox", m.token).await?;
                    tombstones::trim(tx, now).await?;
                    let purged = sink::purge_tombstones(tx, now, m.limit).await?;
                    Ok::<_, CentralError>(purged + idempotency::forget(tx, before, m.limit).await?)
                })
            })
            .await?;
        Ok(forgotten)
    }
}

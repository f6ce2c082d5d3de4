//! Executes a request at most once per idempotency key.
//!
//! Results are stored in the table `inbox`, from which the task `inbox_trim` removes them after minutes. They are JSON,
//! except that the result of a change set is in the message encoding, which is much smaller.
//!
//! Invariants: the result is stored in the transaction that does the work, so a retry gets the original result.
//! Rejections change nothing and are not stored.

use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use futures::future::BoxFuture;
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::CentralService;
use super::api::changes::ApplyChangeset;
use super::api::inbox::ForgetOutcomes;
use super::error::CentralError;
use crate::domain::time::Timestamp;
use crate::store::repo::admin::api_tokens;
use crate::store::repo::recordsets::sink;
use crate::store::repo::{fences, idempotency, tombstones};
use crate::store::{StoreError, Tx};
use crate::transport::{Cx, Fault, Handle, Message, codec};

/// Starts a reply in the message encoding, in base64. The number is the message's schema version.
const PACKED: &str = "packed1:";
const _: () = assert!(ApplyChangeset::SCHEMA == 1, "stored replies of schema 1 must stay readable");

impl CentralService {
    /// Runs `work` like [`crate::store::Store::transact`], but returns the stored result if the request's idempotency
    /// key was already used for message `M`. The reply is stored as JSON.
    pub(crate) async fn once<'a, M, T, F>(&self, cx: &Cx, work: F) -> Result<T, Fault>
    where
        M: Message,
        T: Serialize + DeserializeOwned + Send + Sync + 'a,
        F: for<'t> Fn(&'t mut (dyn Tx + 'a)) -> BoxFuture<'t, Result<T, CentralError>> + Send + Sync + 'a,
    {
        debug_assert_ne!(M::NAME, ApplyChangeset::NAME);
        self.run_once(cx, M::NAME, ReplyCodec::JSON, work).await
    }

    /// Like [`Self::once`], with the message name given at run time. Change sets need this form, because it packs
    /// their replies.
    pub(super) async fn once_as<'a, T, F>(&self, cx: &Cx, name: &'static str, work: F) -> Result<T, Fault>
    where
        T: Serialize + DeserializeOwned + Send + Sync + 'a,
        F: for<'t> Fn(&'t mut (dyn Tx + 'a)) -> BoxFuture<'t, Result<T, CentralError>> + Send + Sync + 'a,
    {
        self.run_once(cx, name, ReplyCodec::of(name), work).await
    }

    async fn run_once<'a, T, F>(
        &self,
        cx: &Cx,
        name: &'static str,
        codec: ReplyCodec<T>,
        work: F,
    ) -> Result<T, Fault>
    where
        T: Send + Sync + 'a,
        F: for<'t> Fn(&'t mut (dyn Tx + 'a)) -> BoxFuture<'t, Result<T, CentralError>> + Send + Sync + 'a,
    {
        let ReplyCodec { encode, decode } = codec;
        let key: Option<Arc<str>> = key(cx, name).map(Arc::from);
        // Owned by the closure, since a transaction may borrow only what outlives `work`'s own borrows.
        let shared = (Arc::new(work), key.clone());
        let now = self.clock.now();
        let done = self.store.transact(move |tx| {
            let (work, key) = shared.clone();
            Box::pin(async move {
                let outcome = work(&mut *tx).await?;
                if let Some(key) = key {
                    idempotency::keep(tx, &[(key.to_string(), encode(&outcome)?)], now).await?;
                }
                Ok(outcome)
            })
        });
        match done.await {
            Ok(outcome) => Ok(outcome),
            Err(error) => decode(&self.earlier_reply(key.as_deref(), error).await?),
        }
    }

    /// Returns the reply of an earlier attempt, which may have caused `error`, or else that error. The lookup also
    /// resolves an interrupted commit. Boxed, so that it is compiled once.
    #[inline(never)]
    fn earlier_reply<'a>(
        &'a self,
        key: Option<&'a str>,
        error: CentralError,
    ) -> BoxFuture<'a, Result<String, Fault>> {
        Box::pin(async move {
            let is_unavailable = matches!(error, CentralError::Store(StoreError::Unavailable { .. }));
            let Some(key) = key.filter(|_| !is_unavailable) else { return Err(error.into()) };
            match self.stored_reply(key).await {
                Ok(Some(reply)) => Ok(reply),
                Ok(None) => Err(match error {
                    CentralError::Store(taken) if taken.is_unique(idempotency::KEY_TAKEN) => {
                        Fault::conflict("done_before", "the request was already executed")
                    }
                    error => error.into(),
                }),
                // An earlier attempt may have succeeded, so the outcome is unknown.
                Err(failure) => {
                    tracing::warn!(%failure, "failed to look up idempotency key");
                    Err(Fault::from(failure).and_maybe_done())
                }
            }
        })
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

/// The request's idempotency key, prefixed with the message name. That of a restricted token includes the token, because
/// a stored reply is returned without any check.
fn key(cx: &Cx, name: &str) -> Option<String> {
    cx.once.map(|once| format!("{name}/{}{}", once.uuid(), cx.caller.token_id().unwrap_or_default()))
}

/// The results of a batch, by idempotency key.
#[derive(Debug, Default)]
pub(super) struct Outcomes(Vec<(String, String)>);

impl Outcomes {
    /// Records `outcome` if the request has an idempotency key.
    pub(super) fn add<T: Serialize>(&mut self, cx: &Cx, name: &str, outcome: &T) -> Result<(), StoreError> {
        if let Some(key) = key(cx, name) {
            let reply = if is_packed(name) { pack(outcome) } else { to_json(outcome) };
            self.0.push((key, reply?));
        }
        Ok(())
    }

    pub(super) async fn save(self, tx: &mut dyn Tx, now: Timestamp) -> Result<(), StoreError> {
        idempotency::keep(tx, &self.0, now).await
    }
}

/// How a reply is stored. Only the reply types that need both encodings are compiled with both.
struct ReplyCodec<T> {
    encode: fn(&T) -> Result<String, StoreError>,
    decode: fn(&str) -> Result<T, Fault>,
}

impl<T: Serialize + DeserializeOwned> ReplyCodec<T> {
    const JSON: Self = Self { encode: to_json, decode: from_json };

    fn of(name: &str) -> Self {
        if is_packed(name) { Self { encode: pack, decode: unpack } } else { Self::JSON }
    }
}

/// As JSON, the reply to a change set would take more room than its recordsets.
fn is_packed(name: &str) -> bool {
    name == ApplyChangeset::NAME
}

fn to_json<T: Serialize>(outcome: &T) -> Result<String, StoreError> {
    serde_json::to_string(outcome).map_err(|error| StoreError::corrupt("reply", &error))
}

fn from_json<T: DeserializeOwned>(reply: &str) -> Result<T, Fault> {
    serde_json::from_str(reply).map_err(|error| decode_fault(&error))
}

fn pack<T: Serialize>(outcome: &T) -> Result<String, StoreError> {
    // The message encoding has a size limit, which JSON has not.
    codec::encode(outcome)
        .map_or_else(|_| to_json(outcome), |bytes| Ok(format!("{PACKED}{}", STANDARD.encode(bytes))))
}

fn unpack<T: DeserializeOwned>(reply: &str) -> Result<T, Fault> {
    let Some(packed) = reply.strip_prefix(PACKED) else { return from_json(reply) };
    let bytes = STANDARD.decode(packed).map_err(|error| decode_fault(&error))?;
    codec::decode(&bytes).map_err(|error| decode_fault(&error))
}

/// The request was executed, although its result cannot be returned.
fn decode_fault(error: &dyn std::fmt::Display) -> Fault {
    Fault::internal("unknown", format!("failed to decode the stored result: {error}")).and_maybe_done()
}

impl Handle<ForgetOutcomes> for CentralService {
    async fn handle(&self, cx: &Cx, m: ForgetOutcomes) -> Result<u64, Fault> {
        self.allow_housekeeping(cx)?;
        let now = self.clock.now();
        let before = now.minus(std::time::Duration::from_secs(m.older_than));
        let forgotten = self
            .store
            .transact(|tx| {
                Box::pin(async move {
                    fences::claim(tx, "inbox", m.token).await?;
                    tombstones::trim(tx, now).await?;
                    api_tokens::purge_sign_ins(tx, now).await?;
                    let purged = sink::purge_tombstones(tx, now, m.limit).await?;
                    Ok::<_, CentralError>(purged + idempotency::forget(tx, before, m.limit).await?)
                })
            })
            .await?;
        Ok(forgotten)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn packed_and_json_replies_are_both_read() {
        let reply = (String::from("example.org."), Some(300_u32));
        let ReplyCodec { encode, decode } = ReplyCodec::of(ApplyChangeset::NAME);
        let packed = encode(&reply).unwrap();
        assert!(packed.starts_with(PACKED));
        for stored in [packed.as_str(), r#"["example.org.",300]"#] {
            assert_eq!(decode(stored), Ok(reply.clone()));
        }
        assert!(unpack::<String>(&packed).unwrap_err().maybe_done);
    }
}

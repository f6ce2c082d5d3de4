//! Executes a request at most once per idempotency key.
//!
//! Results are stored in the table `inbox`, from which the task `inbox_trim` removes them after minutes. They are JSON,
//! except that the result of a change set is in the message encoding, which is much smaller.
//!
//! Invariants: the result is stored in the transaction that does the work, so a retry gets the original result.
//! Rejections change nothing and are not stored. A project's [large results](LargeReplies) make room for its newer
//! ones. Their keys stay, so that a late retry fails and does not do the work again.

use std::collections::{HashMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use futures::future::BoxFuture;
use ordain_config::Settings;
use ordain_domain::ids::ProjectId;
use ordain_domain::time::Timestamp;
use ordain_store::repo::admin::api_tokens;
use ordain_store::repo::recordsets::sink;
use ordain_store::repo::zones::lowered_ttls;
use ordain_store::repo::{fences, idempotency, ledger, tombstones};
use ordain_store::{StoreError, Tx};
use parking_lot::Mutex;
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::CentralService;
use super::api::changes::ApplyChangeset;
use super::api::inbox::ForgetOutcomes;
use super::error::CentralError;
use crate::transport::{Cx, Fault, Handle, Message, codec};

/// Starts a reply in the message encoding, in base64. The number is the message's schema version.
const PACKED: &str = "packed1:";
const _: () = assert!(ApplyChangeset::SCHEMA == 1, "stored replies of schema 1 must stay readable");
/// The reply to a change of one ordinary recordset or zone is smaller.
const MAX_SMALL_REPLY_BYTES: usize = 2 << 10;
/// The large replies that one central stores for one project. The largest reply has 11 MiB.
const MAX_LARGE_REPLY_BYTES: usize = 16 << 20;

impl CentralService {
    /// Runs `work` like [`ordain_store::Store::transact`], but returns the stored result if the request's idempotency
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

    /// Like [`Self::once`], with the name given at run time. Change sets need this form, because it packs their
    /// replies.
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
        let shared =
            (Arc::new(work), key.clone(), cx.caller.project.clone(), Arc::clone(&self.large_replies));
        let now = self.clock.now();
        let done = self.store.transact(move |tx| {
            let (work, key, project, large_replies) = shared.clone();
            Box::pin(async move {
                let outcome = work(&mut *tx).await?;
                if let Some(key) = key {
                    let replies = vec![(key.to_string(), encode(&outcome)?)];
                    Outcomes { replies, projects: vec![project] }.save(tx, &large_replies, now).await?;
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
                Ok(Some(reply)) if reply.is_empty() => Err(reply_was_dropped()),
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
pub(super) struct Outcomes {
    replies: Vec<(String, String)>,
    /// The project of each reply.
    projects: Vec<Option<ProjectId>>,
}

impl Outcomes {
    /// Records `outcome` if the request has an idempotency key.
    pub(super) fn add<T: Serialize>(&mut self, cx: &Cx, name: &str, outcome: &T) -> Result<(), StoreError> {
        if let Some(key) = key(cx, name) {
            let reply = if is_packed(name) { pack(outcome) } else { to_json(outcome) };
            self.replies.push((key, reply?));
            self.projects.push(cx.caller.project.clone());
        }
        Ok(())
    }

    pub(super) async fn save(
        self,
        tx: &mut dyn Tx,
        large_replies: &LargeReplies,
        now: Timestamp,
    ) -> Result<(), StoreError> {
        idempotency::keep(tx, &self.replies, now).await?;
        for ((key, reply), project) in self.replies.into_iter().zip(self.projects) {
            for displaced in large_replies.add(project, key, reply.len(), now) {
                idempotency::drop_reply(tx, &displaced).await?;
            }
        }
        Ok(())
    }
}

/// The large replies that this central has stored, by project. A reply is as large as its recordsets, so without a
/// limit a project could store gigabytes before the first of them expires.
///
/// A rollback does not change this list. The replies that its transaction has displaced then stay until they expire.
#[derive(Debug)]
pub(super) struct LargeReplies {
    projects: Mutex<HashMap<Option<ProjectId>, ProjectReplies>>,
    lifetime: Duration,
}

#[derive(Debug, Default)]
struct ProjectReplies {
    /// The key, size and time of each, oldest first.
    replies: VecDeque<(String, usize, Timestamp)>,
    bytes: usize,
}

impl LargeReplies {
    pub(super) fn new(settings: &Settings) -> Self {
        Self { projects: Mutex::default(), lifetime: settings.producer.inbox_trim.time_threshold }
    }

    /// Counts a reply, and returns the keys of the project's older ones that must make room for it.
    fn add(&self, project: Option<ProjectId>, key: String, bytes: usize, now: Timestamp) -> Vec<String> {
        if bytes <= MAX_SMALL_REPLY_BYTES {
            return Vec::new();
        }
        let mut projects = self.projects.lock();
        if !projects.contains_key(&project) {
            let expired = now.minus(self.lifetime);
            projects.retain(|_, held| held.replies.back().is_some_and(|(_, _, at)| *at >= expired));
        }
        let held = projects.entry(project).or_default();
        let mut displaced = Vec::new();
        while held.bytes + bytes > MAX_LARGE_REPLY_BYTES
            && let Some((oldest, size, _)) = held.replies.pop_front()
        {
            held.bytes -= size;
            // A transaction that is run again adds its key again.
            displaced.extend(Some(oldest).filter(|oldest| *oldest != key));
        }
        held.bytes += bytes;
        held.replies.push_back((key, bytes, now));
        displaced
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

fn reply_was_dropped() -> Fault {
    Fault::internal("unknown", "the request was executed, but its result is no longer stored")
        .and_maybe_done()
}

/// The request was executed, although its result cannot be returned.
fn decode_fault(error: &dyn std::fmt::Display) -> Fault {
    Fault::internal("unknown", format!("failed to decode the stored result: {error}")).and_maybe_done()
}

impl Handle<ForgetOutcomes> for CentralService {
    async fn handle(&self, cx: &Cx, m: ForgetOutcomes) -> Result<u64, Fault> {
        self.allow_housekeeping(cx)?;
        let Some(now) = self.time_for_purges() else { return Ok(0) };
        let before = now.minus(Duration::from_secs(m.older_than));
        let forgotten = self
            .store
            .transact(|tx| {
                Box::pin(async move {
                    fences::claim(tx, "inbox", m.token).await?;
                    tombstones::trim(tx, now).await?;
                    lowered_ttls::age(tx, now, m.limit).await?;
                    api_tokens::purge_sign_ins(tx, now).await?;
                    ledger::purge(tx, now).await?;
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
    fn large_reply_displaces_only_the_oldest_large_ones_of_its_project() {
        let replies = LargeReplies::new(&Settings::default());
        let start = Timestamp::from_micros(1_795_394_590_000_000);
        let add = |project, key: &str, bytes, now| {
            replies.add(Some(ProjectId::new(project)), key.to_owned(), bytes, now)
        };
        let half = MAX_LARGE_REPLY_BYTES / 2;
        for (project, key, bytes) in
            [("b", "other", half), ("a", "small", 1), ("a", "1", half), ("a", "2", half)]
        {
            assert!(add(project, key, bytes, start).is_empty(), "{key}");
        }
        assert_eq!(add("a", "3", half, start), ["1"]);
        add("c", "later", half, start.plus(replies.lifetime * 2));
        assert_eq!(replies.projects.lock().len(), 1);
    }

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

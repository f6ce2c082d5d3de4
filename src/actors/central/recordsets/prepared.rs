//! The part of a write that comes before its transaction, so that other writers do not wait for it.
//!
//! Invariants:
//! - Preparing refuses nothing but an expired request, so the order of a write's errors stays that of its transaction.
//! - Only a few large writes of a project run at a time. The others wait here, and not ahead of other projects in the
//!   queue for SQLite's write connection.

use tokio::sync::OwnedSemaphorePermit;
use tokio::time::timeout_at;

use super::scan::Scan;
use crate::actors::central::CentralService;
use crate::actors::central::api::changes::ApplyChangeset;
use crate::actors::central::error::CentralError;
use crate::domain::auth::restrictions::WriteAccess;
use crate::domain::dns::name::Name;
use crate::domain::dns::record_type::RecordType;
use crate::domain::ids::{ProjectId, ZoneId};
use crate::domain::zone::changeset::{MAX_SMALL_ITEMS, Subject};
use crate::store::Store;
use crate::store::repo::recordsets;
use crate::transport::{Cx, Fault};

/// A write is also large if it has more bytes than this to parse and to match.
const MAX_SMALL_BYTES: usize = 64 << 10;

/// How many large writes of one project may run at a time. On SQLite, one can work while the other waits for its sync.
pub(crate) fn max_large_writes(store: &Store) -> usize {
    if store.is_remote() { 8 } else { 2 }
}

/// What a write to one zone has found out before its transaction.
#[derive(Debug)]
pub(crate) struct Prepared {
    pub(crate) access: WriteAccess,
    pub(super) scan: Scan,
    permit: Option<OwnedSemaphorePermit>,
}

impl Prepared {
    /// `permit` is that of a large write.
    pub(super) fn new(access: WriteAccess, permit: Option<OwnedSemaphorePermit>) -> Self {
        Self { access, scan: Scan::default(), permit }
    }

    pub(super) const fn is_large(&self) -> bool {
        self.permit.is_some()
    }

    /// Matches a recordset against the caller's rules, and lets other tasks run after that.
    pub(crate) async fn match_rules(&mut self, cx: &Cx, name: &Name, kind: RecordType) -> Result<(), Fault> {
        if cx.caller.has_rules() {
            self.access.decide(name, kind);
            self.pause(cx).await?;
        }
        Ok(())
    }

    /// Ends one step of a large write's preparation, which must not keep a thread of the runtime for long.
    pub(crate) async fn pause(&self, cx: &Cx) -> Result<(), Fault> {
        if self.is_large() {
            tokio::task::yield_now().await;
        }
        if cx.is_expired() { Err(Fault::expired()) } else { Ok(()) }
    }
}

impl CentralService {
    /// Starts a write of `items` recordsets whose records have `bytes` of text.
    pub(crate) async fn prepare_write(
        &self,
        cx: &Cx,
        zone: ZoneId,
        items: usize,
        bytes: usize,
    ) -> Result<Prepared, Fault> {
        let access = cx.caller.write_access(zone);
        let bytes = bytes.saturating_add(items.saturating_mul(access.pattern_bytes()));
        let permit = match items > MAX_SMALL_ITEMS || bytes > MAX_SMALL_BYTES {
            true => Some(self.large_write_permit(cx, cx.caller.project.clone()).await?),
            false => None,
        };
        Ok(Prepared::new(access, permit))
    }

    pub(super) async fn prepare_changeset(&self, cx: &Cx, m: &ApplyChangeset) -> Result<Prepared, Fault> {
        let bytes = m.items.iter().flat_map(|item| &item.records).map(String::len).sum();
        let mut prepared = self.prepare_write(cx, m.zone_id, m.items.len(), bytes).await?;
        let mut ids = Vec::new();
        for item in &m.items {
            match &item.subject {
                Subject::Named(name, kind) => prepared.match_rules(cx, name, *kind).await?,
                Subject::Known(id) => ids.push(*id),
            }
        }
        if cx.caller.has_rules() && !ids.is_empty() {
            let found = self.store.read(|tx| Box::pin(recordsets::names_by_id(tx, m.zone_id, &ids))).await;
            for (_, name, kind) in found.map_err(CentralError::Store)? {
                prepared.match_rules(cx, &name, kind).await?;
            }
        }
        Ok(prepared)
    }

    /// Waits until `project` may run one more large write.
    pub(super) async fn large_write_permit(
        &self,
        cx: &Cx,
        project: Option<ProjectId>,
    ) -> Result<OwnedSemaphorePermit, Fault> {
        let permit = timeout_at(cx.deadline, self.large_writes.acquire(project)).await;
        permit.ok().flatten().ok_or_else(Fault::expired)
    }
}

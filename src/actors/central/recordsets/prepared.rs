//! The part of a write that comes before its transaction, so that other writers do not wait for it.
//!
//! A write is large if it has more than 50 items, 50 records of a dynamic update, or 64 KiB of record text. A
//! rollback is always large.
//!
//! That is where the content of a PowerDNS request is parsed, and names are matched against the rules of a token or an
//! update key.
//!
//! Invariants:
//! - Preparing refuses a write only if its deadline has passed, its client has gone, it is far beyond its zone's quotas
//!   or its project has too many large writes.
//!   All other errors come from the transaction, so preparing does not change their order.
//! - Only a few large writes of a project run at a time. The others wait here, and not ahead of other projects in the
//!   queue for SQLite's write connection.
//! - A transaction can ask for more preparation, a [scan](super::scan) or [lookups](super::targets), each at most once.
//!   The write is refused until it has had that, so it can safely be tried again. The refusal never reaches the client.

use futures::future::BoxFuture;
use ordain_domain::auth::policy::Rule;
use ordain_domain::auth::restrictions::WriteAccess;
use ordain_domain::dns::name::Name;
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::ids::{ProjectId, ZoneId};
use ordain_domain::zone::Zone;
use ordain_domain::zone::changeset::{Extent, MAX_SMALL_ITEMS, Subject};
use ordain_domain::zone::edit::Counts;
use ordain_domain::zone::generation::Generation;
use ordain_runtime::sync::fair_limit::{FairLimit, Limits, Permit};
use ordain_store::Store;
use ordain_store::repo::admin::quotas;
use ordain_store::repo::recordsets;
use parking_lot::Mutex;

use super::rules::Source;
use super::scan::Scan;
use super::targets::Targets;
use crate::actors::central::api::changes::ApplyChangeset;
use crate::actors::central::{CentralService, refusals};
use crate::transport::{Cx, Fault, FaultCode};

/// A write is large if it has more than [`MAX_SMALL_ITEMS`] recordsets, or more bytes than this to parse and to match.
const MAX_SMALL_BYTES: usize = 64 << 10;

/// The most large writes of one project that run or wait. The limit exists because each holds one of the transport's
/// permits, which all projects share.
const MAX_LARGE_WRITES: usize = 16;

/// The refusal of a write that [`CentralService::run_prepared`] must try again.
pub(super) fn more_needed() -> Fault {
    Fault::new(FaultCode::Internal, "preparation_needed")
}

/// The limit on each project's large writes. A project runs two at a time on SQLite, so that one can work while the
/// other waits for the disk.
pub(crate) fn large_write_limit(store: &Store) -> FairLimit {
    let running_per_key = if store.is_remote() { 8 } else { 2 };
    FairLimit::new(Limits { admitted_per_key: MAX_LARGE_WRITES, running_per_key, ..Limits::NONE })
}

/// What a write to one zone has found out before its transaction.
#[derive(Debug)]
pub(crate) struct Prepared {
    pub(crate) access: WriteAccess,
    /// The source of a submitted change set.
    pub(super) source: Source,
    /// The change that a submitted change set undoes.
    pub(super) undoes: Option<Generation>,
    /// The write has the records of a zone that the same transaction creates.
    pub(crate) creates_zone: bool,
    pub(super) scan: Scan,
    pub(super) targets: Targets,
    is_large: bool,
    permit: Mutex<Option<Permit>>,
}

impl Prepared {
    /// `permit` is that of a large write.
    pub(super) fn new(access: WriteAccess, permit: Option<Permit>) -> Self {
        let (is_large, permit) = (permit.is_some(), Mutex::new(permit));
        Self {
            access,
            source: Source::Client,
            undoes: None,
            creates_zone: false,
            scan: Scan::default(),
            targets: Targets::default(),
            is_large,
            permit,
        }
    }

    /// Prepares a write that the service makes itself. Its handler cannot try again, so the write never asks for a
    /// scan.
    pub(super) fn for_service(cx: &Cx, zone: ZoneId) -> Self {
        Self { scan: Scan::under_lock(), ..Self::new(cx.caller.write_access(zone), None) }
    }

    pub(super) const fn is_large(&self) -> bool {
        self.is_large
    }

    /// Whether every new alias starts with its addresses. That holds for an undo, and for a write that fills a zone as an
    /// import does.
    pub(super) fn looks_up_all_aliases(&self, zone: &Zone) -> bool {
        let fills_zone = self.creates_zone || (self.source == Source::File && zone.record_count == 0);
        fills_zone || self.undoes.is_some()
    }

    /// Whether a transaction has asked for more preparation.
    pub(super) fn wants_more(&self) -> bool {
        self.scan.is_wanted() || self.targets.are_wanted()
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

    /// Refuses a huge write that cannot fit the quotas, so that no project holds the database for more than those allow.
    /// Without `zone`, the write fills a new one.
    pub(crate) async fn check_extent(
        &self,
        cx: &Cx,
        zone: Option<ZoneId>,
        extent: Extent,
    ) -> Result<(), Fault> {
        if !extent.is_huge() {
            return Ok(());
        }
        let (project, held) = match zone {
            Some(id) => {
                let zone = self.visible_zone(cx, id).await?;
                self.allow_zone(cx, Rule::CreateChangeset, &zone)?;
                (zone.project_id.clone(), Counts::of(&zone))
            }
            None => (cx.caller.project.clone(), Counts { recordsets: 0, records: 0 }),
        };
        let Some(project) = &project else { return Ok(()) };
        let rules = self.config.quota_rules();
        let quotas = self.store.read(|tx| Box::pin(quotas::effective(tx, project, rules))).await?;
        refusals::check_quotas(&quotas, &extent.least_usage(held))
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
            for (_, name, kind) in found? {
                prepared.match_rules(cx, &name, kind).await?;
            }
        }
        Ok(prepared)
    }

    /// Runs a write, and again after each further preparation that it asks for.
    pub(crate) async fn run_prepared<T, F: Future<Output = Result<T, Fault>>>(
        &self,
        cx: &Cx,
        prepared: &Prepared,
        attempt: impl Fn() -> F,
    ) -> Result<T, Fault> {
        loop {
            let outcome = attempt().await;
            if !prepared.wants_more() {
                return outcome;
            }
            self.prepare_more(cx, prepared).await?;
        }
    }

    /// Does what a transaction has asked for. A scan counts as a large write. Boxed, because few writes need it.
    fn prepare_more<'a>(&'a self, cx: &'a Cx, prepared: &'a Prepared) -> BoxFuture<'a, Result<(), Fault>> {
        Box::pin(async move {
            if !prepared.targets.are_wanted() {
                return self.scan(cx, prepared).await;
            }
            drop(prepared.permit.lock().take());
            self.look_up_targets(cx, &prepared.targets).await;
            if prepared.is_large {
                let permit = self.large_write_permit(cx, cx.caller.project.clone()).await?;
                *prepared.permit.lock() = Some(permit);
            }
            Ok(())
        })
    }

    /// Waits for the permit of a large write. Returns `None` if `prepared` is large, and so has one already.
    pub(super) async fn permit_unless_large(
        &self,
        cx: &Cx,
        prepared: &Prepared,
        project: Option<ProjectId>,
    ) -> Result<Option<Permit>, Fault> {
        if prepared.is_large() { Ok(None) } else { self.large_write_permit(cx, project).await.map(Some) }
    }

    /// Waits until `project` may run one more large write.
    pub(super) async fn large_write_permit(
        &self,
        cx: &Cx,
        project: Option<ProjectId>,
    ) -> Result<Permit, Fault> {
        let ticket = self.large_writes.admit(&project).map_err(|_| {
            Fault::new(FaultCode::Other(429), "too_many_requests").with_message(format!(
                "The project has {MAX_LARGE_WRITES} large writes in progress; retry later"
            ))
        })?;
        let permit = ticket.run_before(cx.deadline).await.map_err(|_| Fault::expired())?;
        self.searches.expect_wanted(cx)?;
        Ok(permit)
    }
}

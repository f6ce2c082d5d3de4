//! Looks up the target of a new ALIAS before it is written, if its name has answers that would otherwise be interrupted.
//!
//! That is the case if the alias replaces a CNAME, or takes its name from a wildcard. The first attempt at such a write
//! is validated, and then refused with a fault that asks for the lookups. The second one writes the alias together with
//! its addresses, so no version of the zone lacks them.
//!
//! Invariants:
//! - Only the write itself waits, without a lock or its lane, and for at most [`MAX_WAIT`]. It then goes on without
//!   addresses.
//! - Nothing is looked up for a write that is refused, or for a dry run.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::net::IpAddr;
use std::sync::OnceLock;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::timeout_at;

use super::prepared;
use super::writer::ZoneWriter;
use crate::actors::central::CentralService;
use crate::actors::central::error::CentralError;
use crate::actors::worker::api::aliases::LookUpTargets;
use crate::domain::dns::name::Name;
use crate::domain::dns::record_type::RecordType;
use crate::domain::ids::ProjectId;
use crate::domain::zone::alias::refresh::Lookup;
use crate::domain::zone::alias::{self, ADDRESS_TYPES};
use crate::domain::zone::occlusion::{Served, Write};
use crate::domain::zone::recordset::Recordset;
use crate::store::Tx;
use crate::store::repo::occlusion;
use crate::sync::keyed_semaphore::KeyedSemaphore;
use crate::transport::{Cx, Fault, leave_lane};

/// Long enough for a second resolver to answer after the first has timed out.
const MAX_WAIT: Duration = Duration::from_secs(5);
/// The part of that time which is left for the worker's reply to arrive.
const REPLY_TIME: Duration = Duration::from_millis(500);

/// Writes of one project that wait for lookups. Further ones go on without addresses.
const MAX_WAITING: usize = 64;
/// Those of them whose lookups run, so that one project's dead targets leave room at the worker.
const MAX_LOOKING_UP: usize = 8;

/// Limits the writes of each project that wait for lookups.
#[derive(Debug)]
pub(crate) struct LookupTurns {
    waiting: KeyedSemaphore<Option<ProjectId>>,
    running: KeyedSemaphore<Option<ProjectId>>,
}

impl Default for LookupTurns {
    fn default() -> Self {
        Self { waiting: KeyedSemaphore::new(MAX_WAITING), running: KeyedSemaphore::new(MAX_LOOKING_UP) }
    }
}

/// The lookups of one write.
#[derive(Debug, Default)]
pub(crate) struct Targets {
    wanted: Mutex<HashSet<Name>>,
    found: OnceLock<HashMap<Name, Lookup>>,
}

impl Targets {
    pub(super) fn are_wanted(&self) -> bool {
        !self.wanted.lock().is_empty()
    }

    /// The addresses that were found for a new ALIAS recordset.
    pub(super) fn addresses(&self, set: &Recordset) -> Vec<IpAddr> {
        let target = alias::target(&set.name, &set.records).ok();
        let lookup = target.and_then(|target| self.found.get()?.get(&target));
        lookup.map(|lookup| lookup.first_addresses(&set.name)).unwrap_or_default()
    }

    /// Fails if valid writes must be tried again after [`CentralService::look_up_targets`].
    pub(super) async fn require(
        &self,
        tx: &mut dyn Tx,
        writer: &mut ZoneWriter,
        writes: &[Write<'_>],
    ) -> Result<(), CentralError> {
        let created = writes.iter().filter_map(|(before, after)| after.filter(|_| before.is_none()));
        let mut aliases: Vec<&Recordset> = created.filter(|set| set.kind == RecordType::ALIAS).collect();
        if aliases.is_empty() || writer.is_dry_run() || self.found.get().is_some() {
            return Ok(());
        }
        let deleted = || writes.iter().filter_map(|(before, after)| before.filter(|_| after.is_none()));
        let has_addresses = |set: &&Recordset| ADDRESS_TYPES.contains(&set.kind) && !set.records.is_empty();
        let taken_over: HashSet<&Name> = deleted().filter(has_addresses).map(|set| &set.name).collect();
        aliases.retain(|set| !taken_over.contains(&set.name));

        // A deleted DNAME or delegation has answered for the names below it too.
        let vacated: HashSet<&Name> = deleted().map(|set| &set.name).collect();
        let (id, apex) = (writer.zone().id, writer.zone().name.clone());
        let above =
            |set: &Recordset| Vec::from_iter(set.name.ancestors().take_while(|name| name.is_within(&apex)));
        let wildcard_key = |parent: &Name| format!("*.{}", parent.key());
        let keys: BTreeSet<String> =
            aliases.iter().flat_map(|set| above(set)).map(|name| wildcard_key(&name)).collect();
        writer.flush(tx).await?;
        let wildcards =
            occlusion::find_at(tx, id, keys, usize::MAX, |set: &Served| Some(set.name.key())).await?;
        let wildcards: HashSet<String> = wildcards.into_iter().collect();
        let covers = |name: &Name| vacated.contains(name) || wildcards.contains(&wildcard_key(name));
        aliases.retain(|set| vacated.contains(&set.name) || above(set).iter().any(covers));

        let targets = aliases.iter().filter_map(|set| alias::target(&set.name, &set.records).ok());
        *self.wanted.lock() = targets.collect();
        if self.are_wanted() { Err(prepared::more_needed().into()) } else { Ok(()) }
    }
}

impl CentralService {
    /// Has a worker look up the targets that a write has asked for. A failure only leaves them without addresses.
    pub(super) async fn look_up_targets(&self, cx: &Cx, targets: &Targets) {
        let mut names = Vec::from_iter(std::mem::take(&mut *targets.wanted.lock()));
        names.sort_unstable();
        let (cx, project) = (cx.within(MAX_WAIT.min(cx.remaining() / 2)), &cx.caller.project);
        let look_up = async {
            let _waiting =
                self.lookup_turns.waiting.try_acquire(project.clone()).ok_or_else(Fault::timeout)?;
            leave_lane();
            let _running = timeout_at(cx.deadline, self.lookup_turns.running.acquire(project.clone())).await;
            let wait = cx.remaining().saturating_sub(REPLY_TIME);
            let message = LookUpTargets { resolvers: self.alias.resolver_addresses(), names, wait };
            self.worker.call(&cx.as_system(), message).await
        };
        let found = look_up.await.unwrap_or_else(|fault| {
            tracing::warn!(%fault, "failed to look up new aliases; they have no addresses until their next lookup");
            Vec::new()
        });
        targets.found.get_or_init(|| found.into_iter().collect());
    }
}

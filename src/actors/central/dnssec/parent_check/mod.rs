//! Asks a zone's parent before a change could publish the zone without the key that its DS records name.
//!
//! A handler first gets an [`Answer`] from [`CentralService::ask_parent`]. Its transaction then judges the change by that
//! answer, with the rules of [`ordain_domain::zone::parent::key_check`]. So a repeated request gets its stored reply, and
//! an error such as a duplicate name comes first.
//!
//! Invariants:
//! - No transaction is open during a lookup.
//! - A lookup that gets no turn fails the request, so that load never skips the check.
//! - A refusal depends on no deleted zone of another project, and names no zone or record of another project.

mod hosted;

use std::time::Duration;

use ordain_config::Settings;
use ordain_domain::dns::host_port::HostPort;
use ordain_domain::dns::name::Name;
use ordain_domain::zone::parent::key_check::{Answer, is_reserved};
use ordain_domain::zone::parent::{self, Parent};
use ordain_runtime::sync::fair_limit::{FairLimit, Limits, Permit};
use tokio::time::Instant;

pub(crate) use self::hosted::{admit, expect_valid_children, readmit};
use crate::actors::central::CentralService;
use crate::actors::central::api::parent::DS_CONFLICT;
use crate::actors::worker::api::parent::AskParent;
use crate::transport::{Cx, Fault, Open};

/// Half of a worker's default permits. Each waiting lookup belongs to a request or a job, which have their own limits.
const LIMITS: Limits = Limits { running: 32, ..Limits::NONE };
/// A tenant chooses the servers that are asked, so a project gets at most 160 lookups a second. A client that sends one
/// request after the other never waits for a turn.
const PAUSE: Duration = Duration::from_millis(100);
/// The time limit for a lookup's turn, and again for the worker's reply.
pub(crate) const MAX_WAIT: Duration = Duration::from_secs(20);

/// The resolvers that find the parents' servers, and the turns of the lookups.
#[derive(Debug, Clone)]
pub(crate) struct ParentLookups {
    resolvers: Vec<HostPort>,
    /// The resolvers are the system's, because none are configured. Their silence then stops nothing, because the site may
    /// have no access to the internet.
    are_assumed: bool,
    turns: FairLimit,
}

impl ParentLookups {
    pub(crate) fn new(Settings { delegation, dnssec, system_resolvers, .. }: &Settings) -> Self {
        let configured = [&delegation.resolvers, &dnssec.resolvers].into_iter().find(|list| !list.is_empty());
        let resolvers = configured.unwrap_or(system_resolvers).iter();
        Self {
            resolvers: resolvers.map(|at| HostPort::new(at.ip().to_string(), at.port())).collect(),
            are_assumed: configured.is_none(),
            turns: FairLimit::with_reserve(LIMITS),
        }
    }

    pub(crate) const fn are_configured(&self) -> bool {
        !self.are_assumed
    }

    pub(crate) const fn has_resolvers(&self) -> bool {
        !self.resolvers.is_empty()
    }

    /// Whether the parent of this zone is asked before a key leaves it.
    pub(crate) fn covers(&self, zone: &Name) -> bool {
        self.has_resolvers() && !parent::is_private(zone) && (self.are_configured() || !is_reserved(zone))
    }
}

/// The refusal of a change for an objection of the check.
pub(super) fn expect_no(objection: Option<String>) -> Result<(), Fault> {
    objection.map_or(Ok(()), |text| Err(Fault::conflict(DS_CONFLICT, text)))
}

impl CentralService {
    /// Returns what the parent publishes for `zone`. Fails only if the lookup gets no turn.
    pub(crate) async fn ask_parent(&self, cx: &Cx, zone: &Name, force: bool) -> Result<Answer, Fault> {
        self.ask_parent_within(cx, zone, force, MAX_WAIT).await
    }

    /// Like [`Self::ask_parent`]. An answer that takes longer than `limit` is unknown.
    pub(crate) async fn ask_parent_within(
        &self,
        cx: &Cx,
        zone: &Name,
        force: bool,
        limit: Duration,
    ) -> Result<Answer, Fault> {
        self.ask_parent_in_place_of(&mut None, cx, zone, force, limit).await
    }

    /// Like [`Self::ask_parent_within`]. It gives up `permit` once the lookup has its turn, which limits the caller from
    /// then on. So a slow parent does not hold up the project's other jobs.
    pub(crate) async fn ask_parent_in_place_of(
        &self,
        permit: &mut Option<Permit>,
        cx: &Cx,
        zone: &Name,
        force: bool,
        limit: Duration,
    ) -> Result<Answer, Fault> {
        if force {
            return Ok(Answer::Forced);
        } else if !self.parents.lookups.covers(zone) {
            return Ok(Answer::NotAsked);
        }
        // Each wait leaves the request time for its transaction.
        let deadline = Instant::now() + MAX_WAIT.min(cx.remaining() / 2);
        let turn = self.parents.lookups.turns.acquire(&cx.caller.project, deadline).await.map_err(|_| {
            Fault::unavailable("parent_lookups_busy", "Too many parent zones are being asked; retry later")
        })?;
        drop(permit.take());
        let found = self.look_up_parent(cx, zone, limit.min(cx.remaining() / 2)).await;
        turn.release_after(PAUSE);
        Ok(match found {
            // The top-level domain does not exist.
            Ok(parent) if parent.servers.is_empty() && parent.name.is_root() => Answer::NotAsked,
            Ok(parent) => Answer::Found(parent),
            Err(reason) => {
                tracing::info!(%zone, reason, "failed to ask the parent zone for its DS records");
                if self.parents.lookups.are_configured() { Answer::Unknown(reason) } else { Answer::NotAsked }
            }
        })
    }

    /// Has a worker ask the parent. The caller limits the rate. The error is for the zone's owner.
    pub(crate) async fn look_up_parent(
        &self,
        cx: &Cx,
        zone: &Name,
        limit: Duration,
    ) -> Result<Parent, String> {
        let request = AskParent { resolvers: self.parents.lookups.resolvers.clone(), zone: zone.clone() };
        let reply = self.worker.call(&cx.as_system().within(limit), request).await;
        reply.map_or_else(
            |fault| Err(format!("the request to a worker failed ({})", fault.kind)),
            Open::into_inner,
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn resolvers_of_the_system_cover_only_real_domains() {
        let resolver = vec!["127.0.0.1:9".parse().unwrap()];
        for (configured, of_system, zone, expected) in [
            (false, false, "shop.org.", false),
            (false, true, "shop.org.", true),
            (false, true, "example.org.", false),
            (false, true, "shop.test.", false),
            (false, true, "2.0.192.in-addr.arpa.", false),
            (false, true, "3.0.192.in-addr.arpa.", true),
            (true, true, "example.org.", true),
        ] {
            let mut settings = Settings::default();
            settings.delegation.resolvers = if configured { resolver.clone() } else { Vec::new() };
            settings.system_resolvers = if of_system { resolver.clone() } else { Vec::new() };
            let lookups = ParentLookups::new(&settings);
            assert_eq!(
                (lookups.covers(&Name::parse(zone).unwrap()), lookups.are_configured()),
                (expected, configured),
                "{zone}"
            );
        }
    }
}

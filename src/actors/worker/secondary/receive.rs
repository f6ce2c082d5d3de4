//! Queries the masters of a secondary zone in turn, until one transfers a version to store.
//!
//! The sender of a NOTIFY is tried first, and then the other masters in random order, until one has a newer version.
//! If a forced transfer finds no newer serial, it uses the master with the highest. Over TLS there is no SOA query:
//! the first record of the transfer shows whether the zone is newer.
//!
//! Invariants:
//! - A master with a lower serial does not confirm the zone, so the zone expires if all of them went back.
//! - A forced transfer prefers the newest version, so a master that lags does not take the zone back.
//! - The owner learns the cause of a failure only from a master that serves the zone. Other causes would let a tenant
//!   probe the workers' network.

use ordain_domain::dns::host_port::HostPort;
use ordain_domain::dns::serial::Serial;
use ordain_domain::ids::{ProjectId, ZoneId};
use ordain_domain::rng;
use rand::seq::SliceRandom as _;

use super::upload::{self, Pending};
use crate::actors::central::api::refresh::NO_USABLE_ANSWER;
use crate::actors::central::api::work::{RefreshJob, RefreshResult};
use crate::actors::worker::context::WorkerContext;
use crate::dns::client::{Delta, Fetch, Fetched, PollAnswer, TlsClient, TransferError, TransferLimits};
use crate::dns::tsig::SignedBy;
use crate::transport::Fault;

/// What central has yet to store.
pub(super) enum Received {
    /// The changes since a serial.
    Delta(Serial, Delta),
    Result(Pending),
    Failed(Failure),
}

/// See [`crate::actors::central::api::refresh::FailRefresh`].
pub(super) struct Failure {
    pub(super) is_confirmed: bool,
    pub(super) has_lower_serial: bool,
    pub(super) summary: String,
    pub(super) detail: String,
}

impl Received {
    /// The label in the metrics.
    pub(super) const fn outcome(&self) -> &'static str {
        match self {
            Self::Delta(..) => "ixfr",
            Self::Result(Pending { result: RefreshResult::Transferred(_), .. }) => "axfr",
            Self::Result(_) => "up_to_date",
            Self::Failed(_) => "failed",
        }
    }
}

/// The state of one refresh.
struct Receiver<'a> {
    core: &'a WorkerContext,
    zone: &'a RefreshJob,
    signed_by: Option<&'a SignedBy>,
    incremental: bool,
    /// A master has the stored serial.
    is_confirmed: bool,
    /// A master has a newer serial.
    is_behind: bool,
    has_lower_serial: bool,
    summary: Option<String>,
    errors: Vec<String>,
}

/// One address of a master.
struct Endpoint<'a> {
    at: HostPort,
    tls: Option<(&'a TlsClient, &'a str)>,
    /// Its serial, if that is known not to be newer than the stored one.
    serial: Option<Serial>,
}

/// Queries the masters. Of a whole zone, it sends all parts but the last to central.
pub(super) async fn receive(
    core: &WorkerContext,
    id: ZoneId,
    project: Option<&ProjectId>,
    zone: &RefreshJob,
    hint: Option<&HostPort>,
    incremental: bool,
) -> Result<Received, Fault> {
    let mut masters = zone.masters.clone();
    masters.shuffle(&mut rng::here());
    masters.sort_by_key(|master| Some(master) != hint);
    let by = match core.ctx.signers.of_zone(id).await {
        Ok(by) => by,
        Err(error) => {
            tracing::warn!(zone = %zone.name, %error, "failed to load the TSIG key for the zone's masters");
            let summary = "were not queried, because the zone's TSIG key could not be loaded".to_owned();
            return Ok(Received::Failed(Failure {
                is_confirmed: false,
                has_lower_serial: false,
                summary,
                detail: error.to_string(),
            }));
        }
    };
    let mut receiver = Receiver {
        core,
        zone,
        signed_by: by.as_ref(),
        incremental,
        is_confirmed: false,
        is_behind: false,
        has_lower_serial: false,
        summary: None,
        errors: Vec::new(),
    };
    let (access, mut not_newer) = (&core.secondaries.access, Vec::new());
    let rule = access.rule(&core.central).await?;
    for named in &masters {
        let found = access.endpoints(
            &*core.secondaries.transfers,
            &rule,
            project,
            named,
            core.ctx.config.xfr.timeout,
        );
        let addresses = found.await.unwrap_or_else(|error| {
            tracing::warn!(zone = %zone.name, master = %named, %error, "master skipped");
            receiver.errors.push(format!("{named}: {error}"));
            Vec::new()
        });
        for at in addresses {
            let mut master = Endpoint { at, tls: access.tls(named), serial: None };
            if let Some(received) = receiver.try_master(&mut master, zone.serial).await? {
                return Ok(received);
            }
            not_newer.push(master);
        }
    }
    if let Some(stored) = zone.serial.filter(|_| zone.forced) {
        // The highest serial comes first. Masters without one come last, as they may allow only the transfer.
        let lag = |serial: Serial| stored.number().wrapping_sub(serial.number());
        not_newer.sort_by_key(|master| master.serial.map_or(u32::MAX, lag));
        for master in &mut not_newer {
            if let Some(received) = receiver.try_master(master, None).await? {
                return Ok(received);
            }
        }
    }
    Ok(receiver.finish())
}

impl Receiver<'_> {
    /// Transfers the zone from one master, unless that has nothing newer than `known`.
    async fn try_master(
        &mut self,
        master: &mut Endpoint<'_>,
        known: Option<Serial>,
    ) -> Result<Option<Received>, Fault> {
        let (core, zone) = (self.core, self.zone);
        // Over TLS, the first record of the transfer replaces the SOA query.
        if let Some(stored) = known.filter(|_| master.tls.is_none()) {
            match self.serial_at(&master.at).await {
                Ok(serial) if serial.is_newer_than(stored) => self.is_behind = true,
                Ok(serial) => {
                    self.note_serial(master, serial, stored);
                    return Ok(None);
                }
                Err(error) => {
                    self.errors.push(format!("{}: the SOA query failed: {error}", master.at));
                    return Ok(None);
                }
            }
        }
        let config = &core.ctx.config.xfr;
        let limits = &TransferLimits {
            wait: config.timeout,
            total: config.total_timeout,
            octets: config.max_size,
            records: config.max_records,
        };
        let (at, tls, signed_by, incremental) = (&master.at, master.tls, self.signed_by, self.incremental);
        let fetch = Fetch { master: at, zone: &zone.name, limits, signed_by, known, incremental, tls };
        match (core.secondaries.transfers.fetch(fetch).await, known) {
            (Ok(Fetched::Zone(arrived)), _) => {
                tracing::info!(zone = %zone.name, master = %at, serial = %arrived.soa.serial, "zone transferred");
                let pending = upload::send_parts(&core.ctx.central.service, arrived, zone.forced).await?;
                return Ok(Some(Received::Result(pending)));
            }
            (Ok(Fetched::Delta(delta)), Some(since)) => {
                let (serial, changes) = (delta.soa.serial, delta.changes.len());
                tracing::info!(zone = %zone.name, master = %at, %serial, changes, "zone transferred by IXFR");
                return Ok(Some(Received::Delta(since, delta)));
            }
            (Ok(Fetched::Older(serial)), Some(stored)) => self.note_serial(master, serial, stored),
            (Ok(_), Some(stored)) => self.note_serial(master, stored, stored),
            (Ok(_), None) => self.errors.push(format!("{at}: the response is not a whole zone")),
            (Err(error), _) => {
                tracing::warn!(zone = %zone.name, master = %at, %error, "zone transfer failed");
                self.errors.push(format!("{at}: {error}"));
                self.summary = summary_of(&error).or_else(|| self.summary.take());
            }
        }
        Ok(None)
    }

    /// Notes a serial that is not newer than the stored one.
    fn note_serial(&mut self, master: &mut Endpoint<'_>, serial: Serial, stored: Serial) {
        master.serial = Some(serial);
        if serial == stored {
            self.is_confirmed = true;
        } else if !self.zone.forced {
            self.has_lower_serial = true;
            tracing::warn!(
                zone = %self.zone.name, master = %master.at, %serial, %stored,
                "master's serial is lower than the stored one; it is accepted once the zone expires, or with tasks/xfr"
            );
            self.errors.push(format!("{}: serial {serial}", master.at));
            self.summary.get_or_insert_with(|| format!("have serial {serial}, which is lower than {stored}"));
        }
    }

    /// Queries a master's serial, retrying over TCP if there is no response.
    async fn serial_at(&self, master: &HostPort) -> Result<Serial, String> {
        let (ctx, zone, mut error) = (&self.core.ctx, &self.zone.name, String::new());
        for tcp in [ctx.config.all_tcp, true] {
            let timeout = ctx.config.xfr.soa_timeout;
            let answer = ctx.poll_signed(master, self.signed_by.cloned(), zone, tcp, timeout).await;
            error = match &answer {
                PollAnswer::Serial(serial) => return Ok(*serial),
                PollAnswer::NoAnswer(error) => error.to_string(),
                PollAnswer::NoZone(code) | PollAnswer::Broken(code) => {
                    format!("no SOA in the response ({code})")
                }
            };
            tracing::info!(%zone, %master, %error, "SOA query failed");
            if !matches!(answer, PollAnswer::NoAnswer(_)) {
                break;
            }
        }
        Err(error)
    }

    /// The result if no master transferred the zone.
    fn finish(self) -> Received {
        if self.is_confirmed && !self.is_behind && !self.zone.forced {
            return Received::Result(Pending::without_parts(
                &self.core.ctx.central.service,
                RefreshResult::UpToDate,
            ));
        }
        let summary = self.summary.unwrap_or_else(|| NO_USABLE_ANSWER.to_owned());
        Received::Failed(Failure {
            is_confirmed: self.is_confirmed,
            has_lower_serial: self.has_lower_serial,
            summary,
            detail: self.errors.join(", "),
        })
    }
}

/// What the zone's owner may know of a failed transfer.
fn summary_of(error: &TransferError) -> Option<String> {
    match error {
        TransferError::NotAZone { reason } => Some(format!("sent an invalid zone ({reason})")),
        TransferError::TooLarge { .. } => Some(format!("sent a zone with {error}")),
        TransferError::CutShort { records: 1.. } => {
            Some("ended the transfer before its last record".to_owned())
        }
        _ => None,
    }
}

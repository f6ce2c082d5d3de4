//! One process's connections to the shared transport and coordinator log.
//!
//! Invariants:
//! - A killed process neither sends nor receives.
//! - An unreachable instance keeps running. Only messages addressed to that specific instance fail.

use std::sync::Arc;

use futures::FutureExt as _;
use futures::future::BoxFuture;
use ordain::actors::central::api::audit::{RenewSerial, ReportNewerCopies};
use ordain::actors::central::api::deployment::GetTimeline;
use ordain::actors::central::api::lists::ReportZones;
use ordain::actors::central::api::status::ReportZone;
use ordain::internal::testing::liveness::Liveness;
use ordain::internal::transport::{Address, Endpoint, Inbox, Open, Parcel, Payload, Serving};
use ordain::transport::{Fault, InProcess, Message as _, Transport};
use ordain_domain::ids::InstanceId;
use parking_lot::Mutex;

use super::commit_oracle::{CommitOracle, Writer};
use super::mutants::{Mutant, Repair};
use super::trace::{Event, Trace};

/// The transport shared by all processes.
#[derive(Debug)]
pub(super) struct Network {
    pub(super) inner: InProcess,
    unreachable_ids: Mutex<Vec<InstanceId>>,
    trace: Arc<Trace>,
    oracle: Arc<CommitOracle>,
    without: Option<Repair>,
}

impl Network {
    pub(super) fn new(trace: &Arc<Trace>, oracle: &Arc<CommitOracle>, without: Option<Repair>) -> Self {
        let (trace, oracle) = (Arc::clone(trace), Arc::clone(oracle));
        Self { inner: InProcess::through_codec(), unreachable_ids: Mutex::default(), trace, oracle, without }
    }

    /// The reply that switches a repair off, if `parcel` is the message that this repair needs.
    fn ineffective_reply(&self, parcel: &Parcel) -> Option<Payload> {
        match (self.without?, parcel.method.as_str()) {
            (Repair::Catalog, RenewSerial::NAME) => Some(Payload::reply::<RenewSerial>((), 1)),
            (Repair::KeyHold, ReportNewerCopies::NAME) => Some(Payload::reply::<ReportNewerCopies>((), 1)),
            (Repair::Timeline, GetTimeline::NAME) => Some(Payload::reply::<GetTimeline>(Open(None), 1)),
            _ => None,
        }
    }

    /// Replaces the set of unreachable instances.
    pub(super) fn isolate(&self, instances: &[InstanceId]) {
        *self.unreachable_ids.lock() = instances.to_vec();
    }

    /// Makes `instances` reachable again, unless a later fault has replaced the set.
    pub(super) fn reconnect(&self, instances: &[InstanceId]) {
        let mut unreachable_ids = self.unreachable_ids.lock();
        if *unreachable_ids == instances {
            unreachable_ids.clear();
        }
    }
}

#[derive(Debug)]
pub(super) struct TransportLink {
    pub(super) network: Arc<Network>,
    /// The network's transport, or that of this host alone.
    pub(super) inner: InProcess,
    pub(super) life: Liveness,
    pub(super) writer: Arc<Writer>,
}

impl TransportLink {
    /// Applies the `LateReport` mutant to an outgoing message.
    fn mutated(&self, parcel: Parcel) -> Parcel {
        if self.network.oracle.mutant != Some(Mutant::LateReport) {
            return parcel;
        }
        // The answers are left out, because central would see from their serials that a report is about another version.
        let late = |report: ReportZone| ReportZone {
            generation: self.network.oracle.newest(report.zone_id).unwrap_or(report.generation),
            answers: Vec::new(),
            ..report
        };
        let body = |name| parcel.duplicate().filter(|_| parcel.method.as_str() == name).map(|copy| copy.body);
        if let Some(Ok((report, _))) = body(ReportZone::NAME).map(Payload::into_message::<ReportZone>) {
            return Parcel::new(parcel.cx, parcel.want, late(report));
        }
        if let Some(Ok((ReportZones(all), _))) =
            body(ReportZones::NAME).map(Payload::into_message::<ReportZones>)
        {
            return Parcel::new(parcel.cx, parcel.want, ReportZones(all.into_iter().map(late).collect()));
        }
        parcel
    }
}

impl Transport for TransportLink {
    fn send(&self, to: Address, parcel: Parcel) -> BoxFuture<'_, Result<Payload, Fault>> {
        async move {
            self.life.hang_if_dead().await;
            let sent = (&self.writer.name, to.service(), parcel.method.as_str().to_owned());
            self.network.trace.record_event(Event::Message, sent);
            if let Address::One(service, instance) = to
                && self.network.unreachable_ids.lock().contains(&instance)
            {
                return Err(Fault::unreachable(service));
            }
            if let Some(reply) = self.network.ineffective_reply(&parcel) {
                return Ok(reply);
            }
            let parcel = self.mutated(parcel);
            self.life.while_alive(self.inner.send(to, parcel)).await
        }
        .boxed()
    }

    fn serve(&self, at: Endpoint, inbox: Inbox) -> BoxFuture<'_, Result<Serving, Fault>> {
        let mut instances = self.writer.instances.lock();
        if !instances.contains(&at.instance) {
            instances.push(at.instance);
        } else if self.network.without == Some(Repair::Resume) {
            return std::future::ready(Err(Fault::unreachable(at.service))).boxed();
        }
        self.inner.serve(at, inbox)
    }
}

//! One process's ends of what all share: the transport, and the coordinator's log.
//!
//! Invariants: nothing comes from a dead process and nothing reaches it; who is deaf is found by nobody who asks for that
//! very instance, and goes on all the same.

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use async_trait::async_trait;
use coordinator::command::Command;
use coordinator::{Applied, CoordError, Ledger, LockName, LockStatus, Replica};
use futures::FutureExt as _;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use tokio::time::sleep;

use super::commit_oracle::{Truth, Writer};
use super::liveness::Life;
use super::mutants::Mutant;
use super::trace::{Beat, Trace};
use crate::actors::central::api::status::ReportZone;
use crate::domain::ids::InstanceId;
use crate::transport::{
    Address, Endpoint, Fault, InProcess, Inbox, Message as _, Parcel, Payload, Serving, Transport,
};

/// How often a process that is cut off looks whether it still is.
const LOOK: Duration = Duration::from_millis(200);

/// What all processes talk over.
#[derive(Debug)]
pub(super) struct Ether {
    inner: InProcess,
    deaf: Mutex<Vec<InstanceId>>,
    trace: Arc<Trace>,
    truth: Arc<Truth>,
}

impl Ether {
    pub(super) fn new(trace: &Arc<Trace>, truth: &Arc<Truth>) -> Self {
        let (trace, truth) = (Arc::clone(trace), Arc::clone(truth));
        Self { inner: InProcess::through_codec(), deaf: Mutex::default(), trace, truth }
    }

    /// From now on these are not found, and all others are.
    pub(super) fn deafen(&self, instances: &[InstanceId]) {
        *self.deaf.lock() = instances.to_vec();
    }

    /// These are found again, unless it was others who were not.
    pub(super) fn hear(&self, instances: &[InstanceId]) {
        let mut deaf = self.deaf.lock();
        if *deaf == instances {
            deaf.clear();
        }
    }
}

/// One process's end of the transport.
#[derive(Debug)]
pub(super) struct Line {
    pub(super) ether: Arc<Ether>,
    pub(super) life: Life,
    pub(super) writer: Arc<Writer>,
}

impl Line {
    /// The parcel as a mutant would send it.
    fn mutated(&self, parcel: Parcel) -> Parcel {
        if self.ether.truth.mutant != Some(Mutant::LateReport) || parcel.method.as_str() != ReportZone::NAME {
            return parcel;
        }
        let copy = parcel.duplicate().and_then(|copy| copy.body.into_message::<ReportZone>().ok());
        let Some((mut report, _)) = copy else { return parcel };
        report.generation = self.ether.truth.newest(report.zone_id).unwrap_or(report.generation);
        Parcel::new(parcel.cx, parcel.want, report)
    }
}

impl Transport for Line {
    fn send(&self, to: Address, parcel: Parcel) -> BoxFuture<'_, Result<Payload, Fault>> {
        async move {
            self.life.goes_on().await;
            let sent = (&self.writer.name, to.service(), parcel.method.as_str().to_owned());
            self.ether.trace.beat(Beat::Message, sent);
            if let Address::One(service, instance) = to
                && self.ether.deaf.lock().contains(&instance)
            {
                return Err(Fault::unreachable(service));
            }
            let parcel = self.mutated(parcel);
            self.life.does(self.ether.inner.send(to, parcel)).await
        }
        .boxed()
    }

    fn serve(&self, at: Endpoint, inbox: Inbox) -> BoxFuture<'_, Result<Serving, Fault>> {
        self.writer.instances.lock().push(at.instance);
        self.ether.inner.serve(at, inbox)
    }
}

/// One process's end of the coordinator's log.
pub(super) struct Gate {
    pub(super) inner: Arc<dyn Replica>,
    pub(super) life: Life,
    /// True while nothing gets through.
    pub(super) cut: Arc<AtomicBool>,
}

impl fmt::Debug for Gate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Gate").finish_non_exhaustive()
    }
}

impl Gate {
    async fn opens(&self) {
        self.life.goes_on().await;
        while self.cut.load(Ordering::Relaxed) {
            sleep(LOOK).await;
        }
        self.life.goes_on().await;
    }
}

#[async_trait]
impl Replica for Gate {
    async fn submit(&self, command: Command) -> Result<Applied, CoordError> {
        self.opens().await;
        let done = self.inner.submit(command).await;
        self.opens().await;
        done
    }

    async fn catch_up(&self) -> Result<(), CoordError> {
        self.opens().await;
        self.inner.catch_up().await
    }

    async fn inspect(&self, lock: &LockName) -> Result<LockStatus, CoordError> {
        self.opens().await;
        self.inner.inspect(lock).await
    }

    fn ledger(&self) -> &Ledger {
        self.inner.ledger()
    }
}

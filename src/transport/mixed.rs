//! Hybrid transport: in-process for local services, and the broker for all others.
//!
//! Every instance is mounted on both. A message for any instance goes to a local one if that accepts it, and otherwise
//! to the broker. An addressed message goes wherever its instance is. A fanout goes through the broker, which also
//! reaches local instances. Without a broker it reaches only those.
//!
//! Invariants: a message falls back to the other transport only if the first attempt certainly had no effect.

use futures::FutureExt;
use futures::future::BoxFuture;

use super::address::{Address, Endpoint};
use super::amqp::Amqp;
use super::fault::{Fault, FaultCode};
use super::in_process::InProcess;
use super::inbox::{Inbox, Refused};
use super::payload::{Parcel, Payload};
use super::{Serving, Transport};

/// The hybrid transport. Cheap to clone.
#[derive(Debug, Clone)]
pub struct Mixed {
    near: InProcess,
    far: Amqp,
}

impl Mixed {
    /// Delivers in-process where possible, and through `far` otherwise.
    #[must_use]
    pub fn over(far: Amqp) -> Self {
        Self { near: InProcess::typed(), far }
    }

    async fn send_to_one(&self, to: Address, parcel: Parcel) -> Result<Payload, Fault> {
        let want = parcel.want;
        let Refused { fault: near, parcel } = match self.near.offer(to, parcel) {
            Ok(answer) => return InProcess::resolve(want, answer).await,
            Err(refused) => *refused,
        };
        match self.far.send(to, parcel).await {
            // The local overload is more informative than the failure to reach a remote instance.
            Err(far) if near.code == FaultCode::Overloaded && !far.maybe_done => Err(near),
            outcome => outcome,
        }
    }

    async fn send_to_all(&self, to: Address, parcel: Parcel) -> Result<Payload, Fault> {
        let copy = parcel.duplicate();
        match (self.far.send(to, parcel).await, copy) {
            (Err(fault), Some(copy)) if !fault.maybe_done => {
                tracing::debug!(service = to.service(), %fault, "broker fanout failed; delivering to local instances only");
                self.near.send(to, copy).await
            }
            (outcome, _) => outcome,
        }
    }
}

impl Transport for Mixed {
    fn send(&self, to: Address, parcel: Parcel) -> BoxFuture<'_, Result<Payload, Fault>> {
        match to {
            Address::All(_) => self.send_to_all(to, parcel).boxed(),
            Address::Any(_) | Address::One(..) => self.send_to_one(to, parcel).boxed(),
        }
    }

    fn serve(&self, at: Endpoint, inbox: Inbox) -> BoxFuture<'_, Result<Serving, Fault>> {
        async move {
            let near = self.near.serve(at, inbox.clone()).await?;
            let far = self.far.serve(at, inbox.clone()).await?;
            let (near, far) = (near.into_leave(), far.into_leave());
            let leave = move || {
                let parts = [near, far].map(|leave| leave.map(|leave| leave()));
                futures::future::join_all(parts.into_iter().flatten()).map(drop).boxed()
            };
            Ok(Serving::new(at, inbox, Box::new(leave)))
        }
        .boxed()
    }

    fn close(&self) -> BoxFuture<'_, ()> {
        self.far.close()
    }
}

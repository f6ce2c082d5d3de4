//! In-process transport that delivers directly to the receiver's inbox.
//!
//! Invariants:
//! - Delivery happens before the sender's first await, so dropping the sender cancels nothing.
//! - In codec mode it uses the same frames as a broker, so encoding errors also occur here.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt;
use futures::future::BoxFuture;
use ordain_domain::ids::InstanceId;
use parking_lot::RwLock;

use super::address::{Address, Endpoint};
use super::fault::{Fault, FaultCode};
use super::frame;
use super::inbox::{Inbox, Refused};
use super::message::Service;
use super::payload::{Parcel, Payload, Want};
use super::pending_reply::PendingReply;
use super::service_ref::ServiceRef;
use super::{SchemaCeilings, Serving, Transport, schemas};

/// How long `serve` waits for the actor to start.
const START_TIMEOUT: Duration = Duration::from_secs(10);

/// The in-process transport. Cheap to clone.
#[derive(Debug, Clone)]
pub struct InProcess {
    mounts: Arc<RwLock<HashMap<&'static str, Mounts>>>,
    wire: Option<Arc<SchemaCeilings>>,
}

#[derive(Debug, Default)]
struct Mounts {
    instances: Vec<(InstanceId, Inbox)>,
    cursor: std::sync::atomic::AtomicUsize,
}

impl InProcess {
    /// Passes messages as typed values, without encoding.
    #[must_use]
    pub fn typed() -> Self {
        Self { mounts: Arc::default(), wire: None }
    }

    /// Encodes and decodes every message as a frame.
    #[must_use]
    pub fn through_codec() -> Self {
        Self::through_codec_up_to(SchemaCeilings::default())
    }

    /// Like [`Self::through_codec`], with schema versions capped at `ceilings`.
    #[must_use]
    pub fn through_codec_up_to(ceilings: SchemaCeilings) -> Self {
        Self { mounts: Arc::default(), wire: Some(Arc::new(ceilings)) }
    }

    /// Returns a handle to the same instances that encodes with schema versions capped at `ceilings`.
    #[must_use]
    pub fn up_to(&self, ceilings: SchemaCeilings) -> Self {
        Self { mounts: Arc::clone(&self.mounts), wire: Some(Arc::new(ceilings)) }
    }

    /// Returns a reference to service `S` on this transport.
    #[must_use]
    pub fn service_ref<S: Service>(&self) -> ServiceRef<S> {
        ServiceRef::new(Arc::new(self.clone()))
    }

    /// Resolves an address to inboxes, in the order in which to try them.
    fn find(&self, to: Address) -> Vec<Inbox> {
        let mounts = self.mounts.read();
        let Some(mounts) = mounts.get(to.service()) else { return Vec::new() };
        let inboxes = mounts.instances.iter().map(|(_, inbox)| inbox.clone());
        match to {
            Address::All(_) => inboxes.collect(),
            Address::One(_, target) => {
                let found = mounts.instances.iter().filter(|(instance, _)| *instance == target);
                found.map(|(_, inbox)| inbox.clone()).collect()
            }
            Address::Any(_) => {
                let number = mounts.instances.len().max(1);
                let first = mounts.cursor.fetch_add(1, std::sync::atomic::Ordering::Relaxed) % number;
                inboxes.cycle().skip(first).take(mounts.instances.len()).collect()
            }
        }
    }

    /// In codec mode, passes the outcome through a reply frame.
    fn round_trip_reply(&self, method: &str, outcome: Result<Payload, Fault>) -> Result<Payload, Fault> {
        if self.wire.is_none() {
            return outcome;
        }
        frame::read_reply(&frame::write_reply(method, &outcome))
    }

    /// Delivers a message and waits for its reply or acceptance.
    async fn dispatch(&self, to: Address, parcel: Parcel) -> Result<Payload, Fault> {
        if let Address::All(_) = to {
            return self.deliver_to_all(to, &parcel).map(|()| Payload::Accepted);
        }
        let (method, want) = (parcel.method.clone(), parcel.want);
        let answer = self.deliver(to, parcel)?;
        let outcome = Self::resolve(want, answer).await;
        if want == Want::Reply { self.round_trip_reply(method.as_str(), outcome) } else { outcome }
    }

    /// Delivers to the first inbox that accepts the message.
    fn deliver(&self, to: Address, parcel: Parcel) -> Result<PendingReply, Fault> {
        self.offer(to, parcel).map_err(|refused| refused.fault)
    }

    /// Like [`Self::deliver`], but returns the message if every inbox rejects it.
    pub(super) fn offer(&self, to: Address, mut parcel: Parcel) -> Result<PendingReply, Box<Refused>> {
        let mut worst = Fault::unreachable(to.service());
        for inbox in self.find(to) {
            match inbox.offer(parcel) {
                Ok(answer) => return Ok(answer),
                Err(refused) => {
                    let Refused { fault, parcel: back } = *refused;
                    // Report `Overloaded` in preference to `Unavailable`, and that in preference to `Unreachable`.
                    if worst.code != FaultCode::Overloaded {
                        worst = fault;
                    }
                    parcel = back;
                }
            }
        }
        Err(Box::new(Refused { fault: worst, parcel }))
    }

    /// Waits for the outcome of an accepted message.
    pub(super) async fn resolve(want: Want, answer: PendingReply) -> Result<Payload, Fault> {
        match want {
            Want::Acceptance => Ok(Payload::Accepted),
            Want::Reply => answer.await.unwrap_or_else(|_| {
                Err(Fault::unavailable("instance_lost", "the instance was lost").and_maybe_done())
            }),
        }
    }

    fn deliver_to_all(&self, to: Address, parcel: &Parcel) -> Result<(), Fault> {
        let mut taken = 0;
        let mut refusal = None;
        for inbox in self.find(to) {
            let copy = parcel
                .duplicate()
                .ok_or_else(|| Fault::internal("not_repeatable", "a reply cannot be fanned out"))?;
            match inbox.offer(copy) {
                Ok(_) => taken += 1,
                Err(refused) => refusal = Some(refused.fault),
            }
        }
        match refusal {
            Some(fault) if taken == 0 => Err(fault),
            _ => Ok(()),
        }
    }

    fn unmount(&self, at: Endpoint) {
        let mut services = self.mounts.write();
        if let Some(mounts) = services.get_mut(at.service) {
            mounts.instances.retain(|(instance, _)| *instance != at.instance);
            if mounts.instances.is_empty() {
                services.remove(at.service);
            }
        }
    }
}

impl Transport for InProcess {
    fn send(&self, to: Address, parcel: Parcel) -> BoxFuture<'_, Result<Payload, Fault>> {
        async move {
            let Some(ceilings) = &self.wire else { return self.dispatch(to, parcel).await };
            let mut ceiling = ceilings.of(to.service(), parcel.method.as_str());
            let mut frame = frame::write_request(&parcel, ceiling)?;
            loop {
                let fault = match self.dispatch(to, frame::read_request(&frame)?).await {
                    Ok(reply) => return Ok(reply),
                    Err(fault) => fault,
                };
                let Some(lower) = schemas::lower(&fault, &parcel.body, ceiling) else { return Err(fault) };
                ceiling = lower;
                let Ok(older) = frame::write_request(&parcel, ceiling) else { return Err(fault) };
                frame = older;
            }
        }
        .boxed()
    }

    fn serve(&self, at: Endpoint, inbox: Inbox) -> BoxFuture<'_, Result<Serving, Fault>> {
        async move {
            inbox.ready(START_TIMEOUT).await?;
            {
                let mut services = self.mounts.write();
                let mounts = services.entry(at.service).or_default();
                if mounts.instances.iter().any(|(instance, _)| *instance == at.instance) {
                    return Err(Fault::conflict("instance_mounted", "this instance is already mounted"));
                }
                mounts.instances.push((at.instance, inbox.clone()));
            }
            let transport = self.clone();
            let leave = move || {
                transport.unmount(at);
                futures::future::ready(()).boxed()
            };
            Ok(Serving::new(at, inbox, Box::new(leave)))
        }
        .boxed()
    }
}

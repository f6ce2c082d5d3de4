//! The permits that one request holds of its project's [shares](super::shares), and its waits for anything else.
//!
//! Invariants:
//! - A waiting request holds no permit of its class, so it delays only requests of its own kind. That includes
//!   the wait for its own body.
//! - A request that has much in memory keeps the permit of its kind, also while it waits.
//! - The permit of the class is taken last, so two requests never wait for each other.
//! - A wait ends when the client has given up, unless the request may be a write that has begun.

#[cfg(test)]
mod tests;

use std::future::pending;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use futures::FutureExt as _;
use ordain_domain::auth::identity::Identity;
use ordain_runtime::sync::fair_limit::Permit;
use parking_lot::Mutex;
use tokio::time::{Instant, sleep, timeout_at};

use super::connections::{CHECK_INTERVAL, Connection};
use super::kind::{Class, Kind};
use super::shares::Shares;
use crate::transport::{Cx, Fault, FaultCode};

const TOO_MANY: &str = "The project has too many requests in progress; retry later";

/// What is known of a request before its body is read.
#[derive(Debug)]
pub(super) struct Arrival {
    pub(super) kind: Kind,
    pub(super) may_have_body: bool,
    pub(super) connection: Option<Arc<Connection>>,
}

#[derive(Debug)]
pub(in crate::http) struct Slot {
    shares: Arc<Shares>,
    caller: Arc<Identity>,
    arrival: Arrival,
    deadline: Instant,
    held: Mutex<Held>,
    /// Keeps concurrent calls of the request from waiting for a permit that one of them has just taken.
    taking: tokio::sync::Mutex<()>,
    /// The client still had its side open after an earlier wait had lasted a while.
    was_open: AtomicBool,
}

#[derive(Debug, Default)]
struct Held {
    /// Held until the body has arrived.
    upload: Option<Permit>,
    /// Held from the parsing of a large body until the handler returns.
    parsed: Option<Permit>,
    kind: Option<Permit>,
    /// Of a further kind, for a request that has turned out to be large.
    large: Option<Permit>,
    class: Option<Permit>,
}

impl Slot {
    /// Waits until the caller's project may run the request.
    pub(super) async fn acquire(shares: &Arc<Shares>, cx: &Cx, arrival: Arrival) -> Result<Self, Fault> {
        let ticket = shares.admit(&cx.caller, arrival.kind).map_err(|_| queue_is_full())?;
        let slot = Self {
            shares: Arc::clone(shares),
            caller: Arc::clone(&cx.caller),
            arrival,
            deadline: cx.deadline,
            held: Mutex::default(),
            taking: tokio::sync::Mutex::default(),
            was_open: AtomicBool::new(false),
        };
        let permits = async {
            if slot.arrival.may_have_body {
                let permit = shares.upload_permit(&cx.caller, slot.arrival.kind).await;
                slot.held.lock().upload = Some(permit);
            }
            let permit = ticket.run().await;
            slot.held.lock().kind = Some(permit);
            slot.take_missing().await;
        };
        slot.unless_abandoned(before(cx.deadline, permits)).await?;
        Ok(slot)
    }

    /// Lets other requests run while the client sends the body. The next wait or call takes the permit again.
    pub(in crate::http) fn pause_for_client(&self) {
        self.release(false);
    }

    pub(in crate::http) fn end_upload(&self) {
        self.held.lock().upload = None;
    }

    /// Waits until the request may parse its body. What it makes of a large one counts until [`Self::end_handler`].
    pub(in crate::http) async fn before_parsing(&self, is_large: bool) -> Result<(), Fault> {
        let permit = async {
            if is_large {
                let permit = self.shares.parsing_permit(&self.caller, self.arrival.kind);
                let permit = before(self.deadline, permit).await?;
                self.held.lock().parsed = Some(permit);
            }
            Ok(())
        };
        self.wait(self.deadline, permit).await
    }

    /// Releases the permits for the body, so that an unread response holds none that other projects need.
    pub(super) fn end_handler(&self) {
        let mut held = self.held.lock();
        (held.upload, held.parsed) = (None, None);
    }

    /// Awaits something that the request needs before it has any effect. Other kinds of request run meanwhile.
    pub(in crate::http) async fn wait<T>(
        &self,
        deadline: Instant,
        wait: impl Future<Output = Result<T, Fault>>,
    ) -> Result<T, Fault> {
        self.unless_abandoned(self.suspend(deadline, wait, false)).await
    }

    /// Waits until the request may also count as one of the large `kind`. It does so until its response is sent.
    pub(in crate::http) async fn count_as(&self, kind: Kind, deadline: Instant) -> Result<(), Fault> {
        if self.arrival.kind == kind || self.held.lock().large.is_some() {
            return Ok(());
        }
        let permit = async {
            let permit = before(deadline, self.shares.kind_permit(&self.caller, kind)).await?;
            self.held.lock().large = Some(permit);
            Ok(())
        };
        self.wait(deadline, permit).await
    }

    /// Like [`Self::wait`], for a wait in the [backlog](crate::http::backlog), which is bounded by itself. A read
    /// has little in memory, and also gives up the permit of its kind, so that a search delays no indexed list.
    pub(in crate::http) async fn wait_in_backlog<T>(
        &self,
        deadline: Instant,
        wait: impl Future<Output = Result<T, Fault>>,
    ) -> Result<T, Fault> {
        let is_read = self.arrival.kind.class() == Class::Read;
        let leaves_kind = is_read && self.held.lock().large.is_none();
        let suspended = self.suspend(deadline, wait, leaves_kind);
        if is_read { self.unless_abandoned(suspended).await } else { suspended.await }
    }

    async fn unless_abandoned<T>(&self, wait: impl Future<Output = Result<T, Fault>>) -> Result<T, Fault> {
        let Some(connection) = &self.arrival.connection else { return wait.await };
        let outcome = tokio::select! {
            biased;
            outcome = wait => outcome?,
            // Boxed on first use, because few requests wait.
            () = async { Box::pin(self.until_abandoned()).await } => return Err(client_has_gone()),
        };
        // When a client leaves, its running requests end and hand their permits to its waiting ones.
        let has_gone = self.was_open.load(Ordering::Relaxed) && connection.is_closed();
        if has_gone { Err(client_has_gone()) } else { Ok(outcome) }
    }

    /// Ends once the client has given up waiting. TCP does not show whether a client that closes its side still reads.
    /// One that only stops sending does so right after its request, so only a later close counts.
    pub(in crate::http) async fn until_abandoned(&self) {
        let Some(connection) = &self.arrival.connection else { return pending().await };
        if !self.was_open.load(Ordering::Relaxed) {
            sleep(CHECK_INTERVAL).await;
            if connection.is_closed() {
                return pending().await;
            }
            self.was_open.store(true, Ordering::Relaxed);
        }
        connection.closed().await;
    }

    /// Releases permits unless `wait` is ready, and takes them again after it.
    async fn suspend<T>(
        &self,
        deadline: Instant,
        wait: impl Future<Output = Result<T, Fault>>,
        leaves_kind: bool,
    ) -> Result<T, Fault> {
        let mut wait = pin!(wait);
        let outcome = match wait.as_mut().now_or_never() {
            Some(outcome) => outcome?,
            None => {
                self.release(leaves_kind);
                wait.await?
            }
        };
        if self.held.lock().class.is_none() {
            // Boxed, because few requests wait and every handler's future would hold this one.
            Box::pin(before(deadline, self.take_missing())).await?;
        }
        Ok(outcome)
    }

    fn release(&self, leaves_kind: bool) {
        let mut held = self.held.lock();
        held.class = None;
        if leaves_kind {
            held.kind = None;
        }
    }

    async fn take_missing(&self) {
        let _alone = self.taking.lock().await;
        if self.held.lock().class.is_some() {
            return;
        }
        let kind = self.arrival.kind;
        if self.held.lock().kind.is_none() {
            let permit = self.shares.kind_permit(&self.caller, kind).await;
            self.held.lock().kind = Some(permit);
        }
        let permit = self.shares.class_permit(&self.caller, kind.class()).await;
        self.held.lock().class = Some(permit);
    }
}

async fn before<T>(deadline: Instant, permits: impl Future<Output = T>) -> Result<T, Fault> {
    timeout_at(deadline, permits).await.map_err(|_| Fault::unavailable("overloaded", TOO_MANY))
}

fn client_has_gone() -> Fault {
    let fault = Fault::new(FaultCode::Other(499), "client_closed_request");
    fault.with_message("The request was dropped because the client closed its connection")
}

pub(in crate::http) fn queue_is_full() -> Fault {
    Fault::new(FaultCode::Other(429), "too_many_requests").with_message(TOO_MANY)
}

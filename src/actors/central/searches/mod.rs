//! Runs lists, and keeps the ones that must scan from slowing other requests.
//!
//! A list first tries to get by with indexes. If it cannot, it is a *search* and waits for a permit of its project.
//!
//! Invariants:
//! - A waiting search holds no database connection.
//! - A search ends at its deadline or when it is cancelled. Dropping its transaction stops the statement in the database.

#[cfg(test)]
mod tests;

use std::collections::VecDeque;
use std::time::Duration;

use futures::future::BoxFuture;
use ordain_config::SearchConfig;
use ordain_domain::ids::RequestId;
use ordain_runtime::sync::fair_limit::{FairLimit, Limits, Refusal};
use ordain_store::repo::{Effort, ListError};
use ordain_store::{Store, Tx};
use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep, timeout_at};
use tokio_util::sync::CancellationToken;

use super::CentralService;
use super::api::lookups::{CancelSearch, SEARCHES_BUSY};
use crate::transport::{Cx, Fault, FaultCode, Handle};

/// An indexed list that takes longer starts again as a search. It may be skipping the recordsets of deleted zones.
const INDEXED_TIMEOUT: Duration = Duration::from_secs(2);
/// How many cancellations are remembered, for those that arrive before their search.
const REMEMBERED_CANCELLATIONS: usize = 256;

/// The searches of one central.
#[derive(Debug)]
pub(super) struct Searches {
    config: SearchConfig,
    limit: FairLimit,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    accepted: Vec<Search>,
    cancelled: VecDeque<RequestId>,
    last_number: u64,
}

/// A search that runs or waits.
#[derive(Debug)]
struct Search {
    /// Tells apart the searches of a request that was sent twice.
    number: u64,
    request: RequestId,
    cancel: CancellationToken,
}

/// Removes its search from the accepted ones when it is dropped.
struct Accepted<'a> {
    state: &'a Mutex<State>,
    number: u64,
    cancel: CancellationToken,
}

impl Drop for Accepted<'_> {
    fn drop(&mut self) {
        self.state.lock().accepted.retain(|search| search.number != self.number);
    }
}

impl Searches {
    pub(super) fn new(config: SearchConfig) -> Self {
        let limit = FairLimit::new(Limits {
            admitted_per_key: config.max_accepted_per_project,
            running_per_key: config.max_running_per_project,
            running: config.max_running,
        });
        Self { config, limit, state: Mutex::default() }
    }

    /// Runs `list` on a snapshot, and again as a search if it needs one.
    pub(super) async fn list<'a, T, F>(&self, store: &Store, cx: &Cx, list: F) -> Result<T, Fault>
    where
        T: Send,
        F: for<'t> Fn(&'t mut (dyn Tx + 'a), Effort) -> BoxFuture<'t, Result<T, ListError>> + Send + Sync,
    {
        let fault = |error: ListError| Fault::from(error.into_store_error());
        let has_connection = Notify::new();
        let read = |effort| {
            let (list, has_connection) = (&list, &has_connection);
            store.read::<T, ListError, _>(move |tx| {
                has_connection.notify_one();
                list(tx, effort)
            })
        };
        // The wait for a connection says nothing about the list's cost.
        let too_slow = async {
            has_connection.notified().await;
            sleep(INDEXED_TIMEOUT).await;
        };
        let is_slow = tokio::select! {
            biased;
            outcome = read(Effort::Indexed) => match outcome {
                Err(ListError::NeedsSearch) => false,
                outcome => return outcome.map_err(fault),
            },
            () = too_slow => true,
        };
        match self.search(cx, read(Effort::Search)).await {
            Ok(outcome) => outcome.map_err(fault),
            // The database may be the cause, and the project's other requests not.
            Err(refusal) if is_slow && refusal == too_many_searches() => Err(overloaded()),
            Err(refusal) => Err(refusal),
        }
    }

    /// Runs `work` within the limits.
    async fn search<T>(&self, cx: &Cx, work: impl Future<Output = T> + Send) -> Result<T, Fault> {
        let ticket = self.limit.admit(&cx.caller.project).map_err(refused)?;
        let accepted = self.accept(cx)?;
        let run = async {
            let _permit =
                ticket.run_before(Instant::now() + self.config.queue_timeout).await.map_err(refused)?;
            Ok(work.await)
        };
        tokio::select! {
            biased;
            () = accepted.cancel.cancelled() => Err(cancelled()),
            outcome = timeout_at(cx.deadline, run) => outcome.unwrap_or_else(|_| Err(Fault::timeout())),
        }
    }

    fn accept(&self, cx: &Cx) -> Result<Accepted<'_>, Fault> {
        let mut state = self.state.lock();
        if state.cancelled.contains(&cx.request) {
            return Err(cancelled());
        }
        if state.accepted.len() >= self.config.max_accepted {
            return Err(overloaded());
        }
        state.last_number += 1;
        let (number, cancel) = (state.last_number, CancellationToken::new());
        state.accepted.push(Search { number, request: cx.request, cancel: cancel.clone() });
        Ok(Accepted { state: &self.state, number, cancel })
    }

    /// Fails if the request's client has gone. A large write asks this when its turn comes.
    pub(super) fn expect_wanted(&self, cx: &Cx) -> Result<(), Fault> {
        if self.state.lock().cancelled.contains(&cx.request) {
            return Err(
                cancelled().with_message("The request was dropped because the client closed its connection")
            );
        }
        Ok(())
    }

    fn cancel(&self, request: RequestId) {
        let mut state = self.state.lock();
        for search in state.accepted.iter().filter(|search| search.request == request) {
            search.cancel.cancel();
        }
        state.cancelled.truncate(REMEMBERED_CANCELLATIONS - 1);
        state.cancelled.push_front(request);
    }
}

impl Handle<CancelSearch> for CentralService {
    async fn handle(&self, cx: &Cx, _: CancelSearch) -> Result<(), Fault> {
        self.searches.cancel(cx.request);
        Ok(())
    }
}

fn refused(refusal: Refusal) -> Fault {
    match refusal {
        Refusal::OwnLimit => too_many_searches(),
        Refusal::Busy => overloaded(),
    }
}

fn too_many_searches() -> Fault {
    Fault::new(FaultCode::Other(429), "too_many_requests")
        .with_message("The project has too many searches in progress; retry later or use a narrower filter")
}

fn overloaded() -> Fault {
    Fault::new(FaultCode::Overloaded, "overloaded").with_message(SEARCHES_BUSY)
}

fn cancelled() -> Fault {
    Fault::new(FaultCode::Other(499), "client_closed_request")
        .with_message("The search was stopped because the client closed its connection")
}

//! The limits on searches, with work that ends when the test says so.

use std::future::{pending, ready};
use std::pin::pin;

use futures::poll;
use ordain_domain::auth::identity::Identity;
use ordain_domain::ids::ProjectId;
use ordain_runtime::telemetry::operation::{self, Tenant};
use ordain_store::Connections;

use super::*;

const DEADLINE: Duration = Duration::from_secs(60);

fn searches() -> Searches {
    let limits = SearchConfig::default();
    let mut limits = limits;
    limits.max_running = 2;
    limits.max_accepted = 4;
    limits.max_accepted_per_project = 2;
    Searches::new(limits)
}

fn of(project: &str) -> Cx {
    Cx::new(Identity { project: Some(ProjectId::new(project)), ..Identity::system() }, DEADLINE)
}

/// Starts a search that never finishes by itself.
async fn start<'a>(searches: &'a Searches, cx: &'a Cx) -> BoxFuture<'a, Result<(), Fault>> {
    let mut search = Box::pin(searches.search(cx, pending()));
    assert!(poll!(search.as_mut()).is_pending());
    search
}

#[tokio::test(start_paused = true)]
async fn project_waits_for_its_own_searches_only() {
    let (searches, a, b) = (searches(), of("a"), of("b"));
    let running = start(&searches, &a).await;
    let mut waiting = pin!(searches.search(&a, ready(2)));
    assert!(poll!(waiting.as_mut()).is_pending());
    assert_eq!(searches.search(&a, ready(3)).await, Err(too_many_searches()));
    assert_eq!(searches.search(&b, ready(4)).await, Ok(4));
    drop(running);
    assert_eq!(waiting.await, Ok(2));
    assert!(searches.state.lock().accepted.is_empty());
}

#[tokio::test(start_paused = true)]
async fn waiting_is_bounded_in_time_and_number() {
    let (searches, [a, b, c, d]) = (searches(), ["a", "b", "c", "d"].map(of));
    let _running = (start(&searches, &a).await, start(&searches, &b).await);
    let (own, other) = (start(&searches, &a).await, start(&searches, &c).await);
    let begun = Instant::now();
    assert_eq!(searches.search(&d, ready(())).await, Err(overloaded()));
    assert_eq!(begun.elapsed(), Duration::ZERO);
    assert_eq!((own.await, other.await), (Err(too_many_searches()), Err(overloaded())));
    assert_eq!(begun.elapsed(), searches.config.queue_timeout);
}

#[tokio::test(start_paused = true)]
async fn deadline_ends_a_search() {
    let (searches, begun) = (searches(), Instant::now());
    assert_eq!(searches.search(&of("a"), pending::<()>()).await, Err(Fault::timeout()));
    assert_eq!((begun.elapsed(), searches.limit.running()), (DEADLINE, 0));
}

#[tokio::test(start_paused = true)]
async fn cancellation_ends_only_its_request_even_if_it_comes_first() {
    let (searches, [one, other, late]) = (searches(), ["a", "a", "b"].map(of));
    let (running, mut waiting) = (start(&searches, &one).await, start(&searches, &other).await);
    searches.cancel(one.request);
    assert_eq!(running.await, Err(cancelled()));
    assert!(poll!(waiting.as_mut()).is_pending());
    searches.cancel(late.request);
    assert_eq!(searches.search(&late, ready(())).await, Err(cancelled()));
}

#[tokio::test(start_paused = true)]
async fn only_searches_and_slow_lists_are_limited() {
    let (searches, a) = (searches(), of("a"));
    let store = Store::open("sqlite::memory:").await.unwrap();
    let list = async |indexed: Option<bool>| {
        let list = searches.list(&store, &a, |_, effort| {
            Box::pin(async move {
                match (effort, indexed) {
                    (Effort::Search, _) | (_, Some(true)) => Ok(effort),
                    (_, Some(false)) => Err(ListError::NeedsSearch),
                    (_, None) => pending().await,
                }
            })
        });
        list.await
    };
    assert_eq!((list(Some(false)).await, list(None).await), (Ok(Effort::Search), Ok(Effort::Search)));
    let _accepted = (start(&searches, &a).await, start(&searches, &a).await);
    assert_eq!(list(Some(true)).await, Ok(Effort::Indexed));
    assert_eq!((list(Some(false)).await, list(None).await), (Err(too_many_searches()), Err(overloaded())));
}

#[tokio::test(start_paused = true)]
async fn waiting_for_a_connection_does_not_make_a_list_a_search() {
    let (searches, a) = (searches(), of("a"));
    let store = Store::open("sqlite::memory:").await.unwrap();
    let list = |_| {
        searches.list(&store, &a, |_, effort| {
            Box::pin(async move {
                sleep(INDEXED_TIMEOUT * 3 / 4).await;
                Ok(effort)
            })
        })
    };
    // The project gets half of the connections, so half of its lists wait for the others.
    let lists = futures::future::join_all((0..Connections::default().readers).map(list));
    let tenant = Tenant { project: a.caller.project.clone(), deadline: None };
    for outcome in operation::scope_of_request("test", None, Some(tenant), lists).await {
        assert_eq!(outcome, Ok(Effort::Indexed));
    }
}

//! Tests of which requests of a project wait for each other.

use std::net::{Shutdown, TcpListener, TcpStream};
use std::time::Duration;

use futures::future::join_all;
use futures::poll;
use ordain_domain::ids::ProjectId;
use tokio::sync::oneshot;
use tokio::task::unconstrained;
use tokio::time::timeout;

use super::*;
use crate::http::middleware::shares::MAX_ADMITTED;

fn of(user: &str) -> Cx {
    let caller =
        Identity { user: Some(user.to_owned()), project: Some(ProjectId::new("p")), ..Identity::default() };
    Cx::new(caller, Duration::from_secs(60))
}

const fn arrival(kind: Kind) -> Arrival {
    Arrival { kind, may_have_body: false, connection: None }
}

/// Shares in which a project runs one request of each kind and class.
fn smallest_shares() -> Arc<Shares> {
    Arc::new(Shares::new(2))
}

/// Returns the slot of a request that need not wait.
fn try_acquire(shares: &Arc<Shares>, user: &str, arrival: Arrival) -> Option<Slot> {
    unconstrained(Slot::acquire(shares, &of(user), arrival)).now_or_never()?.ok()
}

#[tokio::test(start_paused = true)]
async fn large_pages_wait_only_for_each_other_and_only_a_full_queue_is_429() {
    let shares = Arc::new(Shares::new(64));
    let cx = of("a");
    let held = Vec::from_iter(std::iter::from_fn(|| try_acquire(&shares, "a", arrival(Kind::LargePage))));
    assert_eq!(held.len(), 4);
    assert!(try_acquire(&shares, "a", arrival(Kind::Read)).is_some());
    let room = MAX_ADMITTED - held.len();
    let refusals = join_all((0..=room).map(|_| Slot::acquire(&shares, &cx, arrival(Kind::LargePage)))).await;
    let statuses = Vec::from_iter(refusals.into_iter().map(|refusal| refusal.unwrap_err().code.status()));
    assert_eq!(statuses, [vec![503; room], vec![429]].concat());
    drop(held);
    assert!(try_acquire(&shares, "a", arrival(Kind::LargePage)).is_some());
}

#[tokio::test(start_paused = true)]
async fn a_request_in_the_backlog_delays_at_most_its_own_kind() {
    for (kind, other_kind, delays_own_kind) in [
        (Kind::Read, Kind::LargePage, false),
        (Kind::Write, Kind::Plan, true),
        (Kind::ChangeSet, Kind::Write, true),
    ] {
        let shares = smallest_shares();
        let runs = |kind| try_acquire(&shares, "b", arrival(kind)).is_some();
        let slot = try_acquire(&shares, "a", arrival(kind)).unwrap();
        assert!(!runs(other_kind), "{kind:?}");
        let mut waiting = pin!(slot.wait_in_backlog(of("a").deadline, pending::<Result<(), Fault>>()));
        assert!(poll!(&mut waiting).is_pending());
        assert_eq!((runs(other_kind), runs(kind)), (true, !delays_own_kind), "{kind:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_request_needs_its_share_again_after_a_wait() {
    let shares = smallest_shares();
    let plan = try_acquire(&shares, "a", arrival(Kind::Plan)).unwrap();
    let (end_wait, ended) = oneshot::channel();
    let mut waiting = pin!(plan.wait(of("a").deadline, ended.map(|sent| sent.map_err(|_| Fault::timeout()))));
    assert!(poll!(&mut waiting).is_pending());
    assert!(try_acquire(&shares, "b", arrival(Kind::Plan)).is_none());
    let write = try_acquire(&shares, "b", arrival(Kind::Write)).unwrap();
    end_wait.send(()).unwrap();
    assert!(poll!(&mut waiting).is_pending());
    drop(write);
    waiting.await.unwrap();
    assert!(try_acquire(&shares, "b", arrival(Kind::Write)).is_none());
}

#[tokio::test(start_paused = true)]
async fn a_revocation_waits_for_no_request_of_another_user() {
    let shares = smallest_shares();
    let flood = |kind| Vec::from_iter(std::iter::from_fn(|| try_acquire(&shares, "leaked", arrival(kind))));
    let held = [Kind::Read, Kind::Write, Kind::Revocation].map(flood);
    assert_eq!(held.each_ref().map(Vec::len), [1, 1, 1]);
    assert!(try_acquire(&shares, "admin", arrival(Kind::Revocation)).is_some());
}

/// A request over a connection of its own, and a function that closes the client's sending side.
fn connected(kind: Kind) -> (Arrival, impl Fn()) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let client = TcpStream::connect(listener.local_addr().unwrap()).unwrap();
    let (socket, _) = listener.accept().unwrap();
    socket.set_nonblocking(true).unwrap();
    let connection = Arc::new(Connection::new(socket.try_clone().unwrap()));
    let close = move || {
        client.shutdown(Shutdown::Write).unwrap();
        while socket.peek(&mut [0]).is_err() {
            std::thread::yield_now();
        }
    };
    (Arrival { connection: Some(connection), ..arrival(kind) }, close)
}

#[derive(Debug, Clone, Copy)]
enum Wait {
    Share,
    LargeBody,
    Backlog,
}

#[tokio::test(start_paused = true)]
async fn a_wait_ends_when_the_client_gives_up_but_not_when_it_only_stops_sending() {
    for (kind, wait, closes_late, ends) in [
        (Kind::Write, Wait::Share, true, true),
        (Kind::Write, Wait::Share, false, false),
        (Kind::Read, Wait::Share, false, false),
        (Kind::Plan, Wait::LargeBody, true, true),
        (Kind::Plan, Wait::LargeBody, false, false),
        (Kind::Read, Wait::Backlog, true, true),
        (Kind::Write, Wait::Backlog, true, false),
    ] {
        let shares = smallest_shares();
        let cx = of("a");
        let (request, close) = connected(kind);
        let _ahead = matches!(wait, Wait::Share).then(|| try_acquire(&shares, "b", arrival(kind)).unwrap());
        let mut waiting = pin!(async {
            let slot = Slot::acquire(&shares, &cx, request).await?;
            let endless = pending::<Result<(), Fault>>();
            match wait {
                Wait::Share | Wait::LargeBody => slot.wait(cx.deadline, endless).await,
                Wait::Backlog => slot.wait_in_backlog(cx.deadline, endless).await,
            }
        });
        if closes_late {
            assert!(timeout(CHECK_INTERVAL * 3, &mut waiting).await.is_err());
        }
        close();
        let outcome = timeout(CHECK_INTERVAL * 3, &mut waiting).await.ok();
        let status = outcome.map(|outcome| outcome.unwrap_err().code.status());
        assert_eq!(status, ends.then_some(499), "{kind:?}, {wait:?}, {closes_late}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_request_whose_turn_comes_just_after_its_client_has_gone_does_not_run() {
    let shares = smallest_shares();
    let cx = of("a");
    let (request, close) = connected(Kind::Plan);
    let ahead = try_acquire(&shares, "a", arrival(Kind::Plan)).unwrap();
    let mut waiting = pin!(Slot::acquire(&shares, &cx, request));
    assert!(timeout(CHECK_INTERVAL * 3, &mut waiting).await.is_err());
    close();
    drop(ahead);
    assert_eq!(waiting.await.unwrap_err().code.status(), 499);
}

#[tokio::test(start_paused = true)]
async fn unsent_plans_delay_only_the_further_plans_of_their_project() {
    let shares = Arc::new(Shares::new(64));
    let plan_of = async |project: &str| {
        let caller = Identity { project: Some(ProjectId::new(project)), ..Identity::default() };
        let cx = Cx::new(caller, Duration::from_secs(60));
        let slot = Slot::acquire(&shares, &cx, arrival(Kind::Plan)).await?;
        slot.count_as(Kind::LargeBody, cx.deadline).await.map(|()| slot)
    };
    let mut unsent = Vec::new();
    for project in ["a", "a", "b", "b", "c", "c", "d"] {
        unsent.push(plan_of(project).await.unwrap());
    }
    assert_eq!(plan_of("a").await.unwrap_err().code.status(), 503);
    unsent.remove(0);
    assert!(plan_of("a").await.is_ok());
}

#[tokio::test(start_paused = true)]
async fn a_small_page_of_many_bytes_waits_among_the_large_pages() {
    let shares = Arc::new(Shares::new(64));
    let deadline = of("a").deadline;
    let mut large =
        Vec::from_iter(std::iter::from_fn(|| try_acquire(&shares, "a", arrival(Kind::LargePage))));
    large[0].count_as(Kind::LargePage, deadline).await.unwrap();
    let small = try_acquire(&shares, "a", arrival(Kind::Recordsets)).unwrap();
    let mut waiting = pin!(small.count_as(Kind::LargePage, deadline));
    assert!(poll!(&mut waiting).is_pending());
    large.pop();
    waiting.await.unwrap();
    assert!(try_acquire(&shares, "a", arrival(Kind::LargePage)).is_none());
}

#[tokio::test(start_paused = true)]
async fn large_bodies_wait_unparsed_and_delay_neither_small_ones_nor_other_kinds() {
    let shares = Arc::new(Shares::new(64));
    let parsing = |kind, is_large| {
        let slot = try_acquire(&shares, "a", arrival(kind))?;
        unconstrained(slot.before_parsing(is_large)).now_or_never()?.ok().map(|()| slot)
    };
    let held = Vec::from_iter(std::iter::from_fn(|| parsing(Kind::ChangeSet, true)));
    assert_eq!(held.len(), 4);
    assert!(parsing(Kind::ChangeSet, false).is_some() && parsing(Kind::Plan, true).is_some());
    held[0].end_handler();
    assert!(parsing(Kind::ChangeSet, true).is_some());
}

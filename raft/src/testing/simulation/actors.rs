//! Simulated clients that acquire locks, join a group, read, and write to the database.
//!
//! Invariant: an actor does exactly what the API requires of a holder. It starts a write only while its lease is safe,
//! uses its token, and stops on request. A started write may arrive much later.
use std::{sync::Arc, time::Duration};

use tokio::time::{Instant, sleep, sleep_until};

use super::mutants::Mutant;
use super::oracle::short;
use super::rng::SimRng;
use super::world::World;
use super::{GROUP, LOCKS, TTLS};
use crate::{
    Client, CoordError, Coordinator as _, Epoch, Lease, LockName, Member, MemberId, Membership, Terms, Token,
    testing::linear::Step,
};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Role {
    /// Acquires locks.
    Locker,
    /// Joins the group.
    Member,
    /// Reads locks and the group.
    Reader,
}

/// One client task in a simulated process.
#[derive(Debug)]
pub(super) struct Actor {
    pub(super) world: Arc<World>,
    pub(super) host_id: usize,
    pub(super) client: Arc<Client>,
    pub(super) rng: SimRng,
}

/// Guard that records, on drop, that a lease or membership may end at any time.
struct EndGuard<'a> {
    world: &'a World,
    /// Invocation time, if the session may have expired before the reply arrived.
    since: Option<u64>,
    step: Option<Step>,
}

impl Drop for EndGuard<'_> {
    fn drop(&mut self) {
        if let Some(step) = self.step.take() {
            let since = self.since.unwrap_or_else(|| self.world.history.begin(None));
            self.world.history.perhaps(since, step);
        }
    }
}

impl Actor {
    /// Runs until the process or the simulation ends.
    pub(super) async fn act(mut self, role: Role) {
        while !self.world.is_closing() || role == Role::Member {
            match role {
                Role::Locker => self.lock().await,
                Role::Member => self.join_group().await,
                Role::Reader => self.observe().await,
            }
        }
    }

    async fn lock(&mut self) {
        sleep(self.rng.millis(5..=250)).await;
        let lock = self.rng.pick(&LOCKS, LockName::literal("x"));
        let wait = if self.rng.percent(50) { Duration::ZERO } else { self.rng.millis(100..=1500) };
        let terms = Terms::waiting(wait).with_ttl(self.rng.pick(&TTLS, Duration::from_secs(1)));
        let world = self.world.clone();
        let begun = world.history.begin(Step::Take { lock: lock.clone(), token: None });
        let host_id = self.host_id;
        world.trace.operation(format_args!("n{host_id} wants {lock} for {wait:?}"));
        match self.client.acquire(&lock, terms).await {
            Ok(lease) => {
                let (session, token) = (lease.session(), lease.token());
                world.history.end(begun, Step::Take { lock: lock.clone(), token: Some(token) });
                world.trace.operation(format_args!("n{host_id} has {lock} {token} as {}", short(session)));
                world.record_grant(&lock, session, token);
                self.hold(&world, lease, begun).await;
            }
            Err(CoordError::NotGranted { .. }) if wait.is_zero() => {
                world.history.end(begun, Step::Busy { lock });
            }
            Err(CoordError::Refused { .. }) => world.history.forget(begun),
            Err(error) => world.trace.note(format_args!("n{host_id} does not get {lock}: {error}")),
        }
    }

    async fn hold(&mut self, world: &World, lease: Lease, begun: u64) {
        let (lock, token) = (lease.lock().clone(), lease.token());
        let lease = Arc::new(lease);
        world.holders.add_lease(self.host_id, &lease);
        let step = Step::GiveBack { lock: lock.clone(), token };
        let since = (!lease.is_safe(Instant::now())).then_some(begun);
        let mut end_guard = EndGuard { world, since, step: Some(step.clone()) };
        let until = Instant::now() + self.rng.millis(10..=900);
        if self.rng.percent(15) {
            // Simulate a partition from the coordinator.
            lease.silence();
        }
        while Instant::now() < until && lease.is_safe(Instant::now()) {
            self.write(lock.to_string(), token);
            let pause = self.rng.millis(10..=300);
            tokio::select! {
                biased;
                lost = lease.lost() => {
                    drop(end_guard);
                    return world.trace.note(format_args!("n{} loses {lock} {token}: {lost}", self.host_id));
                }
                () = sleep(pause) => {}
            }
        }
        let Some(lease) = Arc::into_inner(lease) else { return };
        if self.rng.percent(20) || !lease.is_safe(Instant::now()) {
            world.trace.note(format_args!("n{} drops {lock} {token}", self.host_id));
            drop(end_guard);
            drop(lease);
            return;
        }
        let begun = world.history.begin(step.clone());
        end_guard.step = None;
        world.trace.operation(format_args!("n{} gives {lock} {token} back", self.host_id));
        if lease.release().await.is_ok() {
            world.history.end(begun, step);
        }
    }

    /// Starts a write, which occasionally takes longer than a lease.
    fn write(&mut self, thing: String, token: Token) {
        let late = match self.rng.below(20) {
            0 => self.rng.millis(500..=4000),
            1..6 => self.rng.millis(1..=200),
            _ => Duration::ZERO,
        };
        let (world, fenced) = (self.world.clone(), self.world.mutant != Some(Mutant::NoFence));
        if late.is_zero() {
            return world.database.write(&thing, token, fenced, &world.trace);
        }
        tokio::spawn(async move {
            sleep(late).await;
            world.database.write(&thing, token, fenced, &world.trace);
        });
    }

    async fn join_group(&mut self) {
        let (world, host_id) = (self.world.clone(), self.host_id);
        let ttl = self.rng.pick(&TTLS, Duration::from_secs(1));
        let id = MemberId::new(format!("m{host_id}")).unwrap_or(MemberId::literal("m"));
        let begun = world.history.begin(None);
        let membership = match self.client.join(&GROUP, Member::new(id, "sim").with_ttl(ttl)).await {
            Ok(membership) => Arc::new(membership),
            Err(error) => {
                world.trace.note(format_args!("n{host_id} cannot join: {error}"));
                return sleep(Duration::from_millis(100)).await;
            }
        };
        let (group, session, epoch) = (GROUP.name().clone(), membership.session(), membership.since());
        world.history.end(begun, Step::Join { group: group.clone(), session, epoch });
        world.trace.operation(format_args!("n{host_id} sits at {epoch} as {}", short(session)));
        world.holders.add_membership(host_id, &membership);
        let step = Step::Leave { group, session };
        let since = (!membership.is_safe(Instant::now())).then_some(begun);
        let mut end_guard = EndGuard { world: &world, since, step: Some(step.clone()) };
        tokio::select! {
            biased;
            lost = membership.lost() => {
                drop(end_guard);
                return world.trace.note(format_args!("n{host_id} loses its membership {}: {lost}", short(session)));
            }
            () = self.work(&world, &membership) => {}
        }
        let Some(membership) = Arc::into_inner(membership) else { return };
        world.trace.operation(format_args!("n{host_id} leaves {}", short(session)));
        if self.rng.percent(30) {
            return;
        }
        let begun = world.history.begin(step.clone());
        end_guard.step = None;
        if membership.leave().await.is_ok() {
            world.history.end(begun, step);
        }
    }

    /// Writes to the owned shards until it is time to leave.
    async fn work(&mut self, world: &World, membership: &Membership) {
        let mut watch = membership.watch();
        let (mut last, mut next) = (Epoch::ZERO, Instant::now());
        let leave = Instant::now() + self.rng.millis(1500..=8000);
        loop {
            let view = watch.borrow_and_update().clone();
            world.record_view(self.host_id, &view, &mut last);
            // A failed hand-over is retried after the next view change or write.
            let must_release = view.must_hand_over(membership.session());
            if must_release && let Err(error) = membership.hand_over(view.epoch).await {
                world.trace.note(format_args!("n{} cannot hand over: {error}", self.host_id));
            }
            tokio::select! {
                biased;
                changed = watch.changed() => if changed.is_err() { return },
                () = sleep_until(leave), if !world.is_closing() => return,
                () = sleep_until(next) => {
                    let held = membership.holdings(Instant::now());
                    if let Some(held) = held.get(self.rng.below(held.len().max(1))) {
                        self.write(format!("shard {}", held.first), held.token);
                    }
                    next = Instant::now() + self.rng.millis(50..=500);
                }
            }
        }
    }

    async fn observe(&mut self) {
        sleep(self.rng.millis(20..=300)).await;
        let world = self.world.clone();
        if self.rng.percent(60) {
            let lock = self.rng.pick(&LOCKS, LockName::literal("x"));
            let begun = world.history.begin(None);
            if let Ok(status) = self.client.inspect(&lock).await {
                let token = status.holder.map(|(_, token)| token);
                world.trace.operation(format_args!("n{} sees {lock} held by {token:?}", self.host_id));
                world.history.end(begun, Step::See { lock, token });
            }
            return;
        }
        let begun = world.history.begin(None);
        if let Ok(read) = self.client.read(&GROUP).await {
            let members = read.view.members.iter().map(|entry| entry.session).collect();
            let (group, epoch) = (GROUP.name().clone(), read.view.epoch);
            world.trace.operation(format_args!("n{} reads the group at {epoch}", self.host_id));
            world.history.end(begun, Step::Read { group, epoch, members });
        }
    }
}

//! Client side of a session: how long it stays valid, and how it ends.
//!
//! Invariants:
//! - A session is valid until `ttl·(1 − ρ) − margin` after the last acknowledged renewal was *sent*. It therefore
//!   lapses before the leader expires it, provided clock rates differ by at most ρ. System suspend time counts.
//! - An invalidated session never becomes valid again. Dropping a session closes it in the background.
use std::{sync::Arc, time::Duration};

use tokio::{
    sync::watch,
    time::{Instant, sleep_until},
};

use crate::client::keepalive::Keepalive;
use crate::command::{Command, Opening};
use crate::suspension::Since;
use crate::watchers::SessionStatus;
use crate::{ClockRate, CoordError, Lost, Replica, SessionId, rng};

/// Maximum tolerated difference in clock rates (ρ), in percent.
const MAX_DRIFT_PERCENT: u32 = 5;
const MAX_MARGIN: Duration = Duration::from_secs(1);
/// Interval at which [`Session::lost`] checks for a system suspend.
const SUSPEND_CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// How long a session is valid after a renewal was sent.
pub(crate) fn valid_for(ttl: Duration) -> Duration {
    let margin = (ttl / 9).min(MAX_MARGIN);
    (ttl / 100 * (100 - MAX_DRIFT_PERCENT)).saturating_sub(margin)
}

/// Validity period of a session, shared between its holder and the keepalive task.
#[derive(Debug)]
pub(crate) struct Validity {
    pub(crate) ttl: Duration,
    pub(crate) pace: ClockRate,
    until: watch::Sender<Deadline>,
}

#[derive(Debug, Clone, Copy)]
struct Deadline {
    safe: Instant,
    /// Suspend time after this point shortens the validity period.
    since: Since,
    invalidated: Option<Lost>,
}

impl Deadline {
    fn is_past(&self, now: Instant) -> bool {
        now + self.since.suspended() >= self.safe
    }
}

/// When a command was sent.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Sent {
    pub(crate) at: Instant,
    since: Since,
}

impl Sent {
    /// Call immediately before sending.
    pub(crate) fn now() -> Self {
        Self { since: Since::now(), at: Instant::now() }
    }
}

impl Validity {
    fn new(ttl: Duration, pace: ClockRate, sent: Sent) -> Self {
        let until =
            Deadline { safe: sent.at + pace.lasts(valid_for(ttl)), since: sent.since, invalidated: None };
        Self { ttl, pace, until: watch::Sender::new(until) }
    }

    /// Records that the renewal sent at `sent` was acknowledged.
    pub(crate) fn extend(&self, sent: Sent) {
        self.until.send_if_modified(|until| {
            let safe = sent.at + self.pace.lasts(valid_for(self.ttl));
            let later = safe > until.safe;
            if later {
                (until.safe, until.since) = (safe, sent.since);
            }
            later
        });
    }

    /// Marks the session as lost. The first reason wins.
    pub(crate) fn invalidate(&self, lost: Lost) {
        self.until.send_if_modified(|until| {
            let first = until.invalidated.is_none();
            until.invalidated.get_or_insert(lost);
            first
        });
    }

    pub(crate) fn is_over(&self, now: Instant) -> bool {
        self.until.borrow().is_past(now)
    }

    pub(crate) fn safe_until(&self) -> Instant {
        self.until.borrow().safe
    }

    /// Send time of the last acknowledged renewal, or of the opening command.
    pub(crate) fn renewed(&self) -> Instant {
        let safe = self.safe_until();
        safe.checked_sub(self.pace.lasts(valid_for(self.ttl))).unwrap_or(safe)
    }
}

/// An open session; closed when dropped.
#[derive(Debug)]
pub(crate) struct Session {
    id: SessionId,
    validity: Arc<Validity>,
    status: watch::Receiver<SessionStatus>,
    replica: Arc<dyn Replica>,
    keepalive: Arc<Keepalive>,
    close_on_drop: bool,
}

impl Session {
    /// Creates a session before its opening command is sent. Renewal starts with [`Self::keep_alive`].
    pub(crate) fn new(ttl: Duration, replica: Arc<dyn Replica>, keepalive: Arc<Keepalive>) -> Self {
        let id = SessionId(rng::uuid());
        let status = replica.ledger().follow(id);
        let validity = Arc::new(Validity::new(ttl, replica.ledger().pace(), Sent::now()));
        Self { id, validity, status, replica, keepalive, close_on_drop: true }
    }

    pub(crate) const fn id(&self) -> SessionId {
        self.id
    }

    pub(crate) fn opening(&self) -> Opening {
        Opening { session: self.id, ttl: self.validity.ttl }
    }

    pub(crate) const fn replica(&self) -> &Arc<dyn Replica> {
        &self.replica
    }

    /// Registers the session for renewal.
    pub(crate) fn keep_alive(&self) {
        self.keepalive.keep_alive(self.id, &self.validity);
    }

    pub(crate) fn is_safe(&self, now: Instant) -> bool {
        let until = *self.validity.until.borrow();
        until.invalidated.is_none()
            && !until.is_past(now)
            && !matches!(*self.status.borrow(), SessionStatus::Ended(_))
    }

    /// Resolves when the session ends or lapses.
    pub(crate) async fn lost(&self) -> Lost {
        let mut until = self.validity.until.subscribe();
        let mut status = self.status.clone();
        loop {
            let latest = *until.borrow_and_update();
            if let SessionStatus::Ended(lost) = *status.borrow_and_update() {
                return lost;
            }
            if let Some(lost) = latest.invalidated {
                return lost;
            }
            let now = Instant::now();
            if latest.is_past(now) {
                self.validity.invalidate(Lost::Lapsed);
                return Lost::Lapsed;
            }
            tokio::select! {
                biased;
                _ = until.changed() => {}
                changed = status.changed() => if changed.is_err() { return Lost::Closed },
                () = sleep_until(latest.safe.min(now + SUSPEND_CHECK_INTERVAL)) => {}
            }
        }
    }

    /// Waits for the lock that this session is queued for.
    pub(crate) async fn granted(&self) -> Result<crate::Token, Lost> {
        let mut status = self.status.clone();
        let granted = async {
            loop {
                match *status.borrow_and_update() {
                    SessionStatus::Granted(token) => return Ok(token),
                    SessionStatus::Ended(lost) => return Err(lost),
                    SessionStatus::Pending | SessionStatus::Open => {}
                }
                if status.changed().await.is_err() {
                    return Err(Lost::Closed);
                }
            }
        };
        tokio::select! {
            biased;
            granted = granted => granted,
            lost = self.lost() => Err(lost),
        }
    }

    /// Closes the session and waits for the commit.
    pub(crate) async fn close(mut self) -> Result<(), CoordError> {
        self.replica.submit(Command::Close { session: self.id }).await?;
        self.close_on_drop = false;
        Ok(())
    }

    /// Drops a session that was never opened, without sending `Close`.
    pub(crate) fn abandon(mut self) {
        self.close_on_drop = false;
    }

    /// Stops renewing.
    #[cfg(feature = "testing")]
    pub(crate) fn silence(&self) {
        self.keepalive.forget(self.id, false);
    }
}

impl Drop for Session {
    fn drop(&mut self) {
        // No task is waiting on the session: it would hold a borrow.
        self.replica.ledger().unfollow(self.id);
        self.keepalive.forget(self.id, self.close_on_drop);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn suspend_invalidates_earlier_renewals() {
        let ttl = Duration::from_secs(9);
        let sent = Sent::now();
        let validity = Validity::new(ttl, ClockRate::default(), sent);
        assert!(!validity.is_over(Instant::now()));
        let slept = Sent { since: sent.since.and_suspended(), ..sent };
        assert!(Validity::new(ttl, ClockRate::default(), slept).is_over(Instant::now()));
        // Only suspend time after the latest renewal counts.
        let validity = Validity::new(ttl, ClockRate::default(), slept);
        tokio::time::advance(Duration::from_millis(1)).await;
        validity.extend(Sent::now());
        assert!(!validity.is_over(Instant::now()));
    }
}

//! Reports the process's state to systemd. Does nothing unless `NOTIFY_SOCKET` is set.

use ordain::health::Health;
use sd_notify::NotifyState;

/// Names the conditions that start-up is waiting for.
pub(super) fn waiting(health: &Health) {
    let parts = health.report().parts.into_iter();
    let missing: Vec<&str> = parts.filter_map(|(name, failure)| failure.map(|_| name)).collect();
    send(&[NotifyState::Status(&format!("waiting for: {}", missing.join(", ")))]);
}

pub(super) fn ready() {
    send(&[NotifyState::Ready, NotifyState::Status("serving")]);
}

pub(super) fn stopping() {
    send(&[NotifyState::Stopping, NotifyState::Status("draining")]);
}

fn send(states: &[NotifyState<'_>]) {
    if let Err(error) = sd_notify::notify(states) {
        tracing::warn!(%error, "failed to notify the service manager at NOTIFY_SOCKET");
    }
}

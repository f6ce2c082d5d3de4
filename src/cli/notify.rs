//! Reports the process's state to systemd. Does nothing unless `NOTIFY_SOCKET` is set.

use ordain_runtime::health::Health;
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
    if let Err(error) = try_send(states) {
        tracing::warn!(%error, "failed to notify the service manager at NOTIFY_SOCKET");
    }
}

fn try_send(states: &[NotifyState<'_>]) -> std::io::Result<()> {
    // `sd_notify` takes the name of an abstract socket for a path.
    #[cfg(target_os = "linux")]
    if let Some(name) = std::env::var("NOTIFY_SOCKET").unwrap_or_default().strip_prefix('@') {
        use std::os::linux::net::SocketAddrExt as _;
        use std::os::unix::net::{SocketAddr, UnixDatagram};

        let address = SocketAddr::from_abstract_name(name)?;
        let message: String = states.iter().map(|state| format!("{state}\n")).collect();
        return UnixDatagram::unbound()?.send_to_addr(message.as_bytes(), &address).map(drop);
    }
    sd_notify::notify(states)
}

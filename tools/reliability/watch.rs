//! Polls the name servers to check that no serial goes back.

use std::collections::HashMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::interval;
use tokio_util::sync::CancellationToken;

use crate::dns;
use crate::ledger::ZONE;
use crate::load::Load;

/// The interval between polls.
const PAUSE: Duration = Duration::from_millis(25);
/// The sinks' zone changes most often, so it is polled with every nth other zone.
const SINK_ZONE: usize = 10;

/// The newest serials seen.
#[derive(Debug, Default)]
pub(crate) struct Serials {
    seen: Mutex<HashMap<(SocketAddr, String), u32>>,
    questions: Mutex<u64>,
    unanswered: Mutex<u64>,
}

impl Serials {
    /// Records a serial and returns a violation if it went back.
    pub(crate) fn note(&self, server: SocketAddr, zone: &str, serial: u32) -> Option<String> {
        let before = self.seen.lock().insert((server, zone.to_owned()), serial)?;
        // RFC 1982, section 3.2: more than half the number space ahead counts as behind.
        let ahead = serial.wrapping_sub(before);
        (ahead > u32::MAX / 2).then(|| format!("{zone} at {server} went back from {before} to {serial}"))
    }

    /// The number of successful polls.
    pub(crate) fn questions(&self) -> u64 {
        *self.questions.lock()
    }

    /// The number of polls for the sinks' zone, which is never deleted, that a server did not answer although it had before.
    pub(crate) fn unanswered(&self) -> u64 {
        *self.unanswered.lock()
    }

    /// Polls every server for each zone in turn.
    pub(crate) async fn watch(
        self: Arc<Self>,
        load: Arc<Load>,
        servers: Vec<SocketAddr>,
        stop: CancellationToken,
    ) {
        let mut tick = interval(PAUSE);
        for number in 0_usize.. {
            tokio::select! {
                _ = tick.tick() => {}
                () = stop.cancelled() => return,
            }
            let zone = load.oracle.lock().some_zone(number);
            for zone in zone.as_deref().into_iter().chain(number.is_multiple_of(SINK_ZONE).then_some(ZONE)) {
                for server in &servers {
                    if let Ok(Some(serial)) = dns::serial(*server, zone).await {
                        *self.questions.lock() += 1;
                        load.wrong.lock().extend(self.note(*server, zone, serial));
                    } else if zone == ZONE && self.seen.lock().contains_key(&(*server, zone.to_owned())) {
                        *self.unanswered.lock() += 1;
                    }
                }
            }
        }
    }
}

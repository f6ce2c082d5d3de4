//! Polls the serials on all name servers. A serial must never decrease, even when a zone is recreated.
//!
//! For mdns this also holds across kills. A killed BIND 9 may lose unwritten data and transfer it again, so its history
//! is reset on restart.

use std::collections::{BTreeSet, HashMap};
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use ordain::internal::dns::client::{PollAnswer, SocketExchange, poll_serial};
use ordain_domain::dns::host_port::HostPort;
use ordain_domain::dns::name::Name;

const PAUSE: Duration = Duration::from_millis(10);
const POLL_TIMEOUT: Duration = Duration::from_millis(300);

/// A polled name server.
#[derive(Debug, Clone)]
pub(crate) struct Watched {
    pub(crate) at: HostPort,
    /// Number of restarts that reset the server's serial history.
    pub(crate) life: Arc<AtomicUsize>,
}

/// Checks that serials never decrease.
#[derive(Debug, Default)]
pub(crate) struct Serials {
    names: Mutex<BTreeSet<String>>,
    wrong: Mutex<Vec<String>>,
    /// Number of serials compared with an earlier one.
    compared: AtomicUsize,
    over: AtomicBool,
}

impl Serials {
    /// Adds zones to poll.
    pub(crate) fn watch(&self, names: impl Iterator<Item = String>) {
        self.names.lock().unwrap().extend(names);
    }

    /// Polls every zone on every server until `stop` is called.
    pub(crate) fn look_at(&self, servers: &[Watched]) {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        runtime.block_on(async {
            let (exchange, mut seen) = (SocketExchange::default(), HashMap::new());
            while !self.over.load(Ordering::Relaxed) {
                let names = self.names.lock().unwrap().clone();
                for (name, server) in
                    names.iter().flat_map(|name| servers.iter().map(move |server| (name, server)))
                {
                    let (zone, life) = (Name::parse(name).unwrap(), server.life.load(Ordering::SeqCst));
                    let answer = poll_serial(&exchange, &server.at, &zone, false, POLL_TIMEOUT).await;
                    let PollAnswer::Serial(serial) = answer else { continue };
                    if server.life.load(Ordering::SeqCst) != life {
                        continue;
                    }
                    let before = seen.insert((name.clone(), server.at.clone(), life), serial);
                    self.compared.fetch_add(usize::from(before.is_some()), Ordering::Relaxed);
                    if before.is_some_and(|before| before.is_newer_than(serial)) {
                        let wrong =
                            format!("{name} at {} went back from {before:?} to {serial:?}", server.at);
                        self.wrong.lock().unwrap().push(wrong);
                    }
                    if self.over.load(Ordering::Relaxed) {
                        break;
                    }
                }
                tokio::time::sleep(PAUSE).await;
            }
        });
    }

    /// Stops polling.
    pub(crate) fn stop(&self) {
        self.over.store(true, Ordering::Relaxed);
    }

    /// Asserts that serials were compared and none decreased.
    pub(crate) fn never_went_back(&self) {
        assert!(self.compared.load(Ordering::Relaxed) > 0, "no name server ever answered twice");
        let wrong = self.wrong.lock().unwrap();
        assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    }
}

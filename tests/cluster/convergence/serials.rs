//! Looks at the serials that name servers show, all the time: none may ever go back, not even if a zone is made anew.
//!
//! Ours may not even if they are killed. A BIND 9 that is may have lost what it had not written yet, and asks for it again: it begins
//! anew.

use std::collections::{BTreeSet, HashMap};
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use ordain::dns::client::{PollAnswer, SocketExchange, poll_serial};
use ordain::domain::dns::host_port::HostPort;
use ordain::domain::dns::name::Name;

const PAUSE: Duration = Duration::from_millis(10);
const PATIENCE: Duration = Duration::from_millis(300);

/// A name server.
#[derive(Debug, Clone)]
pub(crate) struct Watched {
    pub(crate) at: HostPort,
    /// How often it began anew.
    pub(crate) life: Arc<AtomicUsize>,
}

/// The newest serials seen.
#[derive(Debug, Default)]
pub(crate) struct Serials {
    names: Mutex<BTreeSet<String>>,
    wrong: Mutex<Vec<String>>,
    /// How many were compared with one before.
    compared: AtomicUsize,
    over: AtomicBool,
}

impl Serials {
    /// Looks at these zones, too.
    pub(crate) fn watch(&self, names: impl Iterator<Item = String>) {
        self.names.lock().unwrap().extend(names);
    }

    /// Asks each server for one zone after the other until it is to stop.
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
                    let answer = poll_serial(&exchange, &server.at, &zone, false, PATIENCE).await;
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

    /// Ends the looking.
    pub(crate) fn stop(&self) {
        self.over.store(true, Ordering::Relaxed);
    }

    /// That nothing was wrong, and that there was something to see.
    pub(crate) fn never_went_back(&self) {
        assert!(self.compared.load(Ordering::Relaxed) > 0, "no name server ever answered twice");
        let wrong = self.wrong.lock().unwrap();
        assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    }
}

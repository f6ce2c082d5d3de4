//! One validating Unbound for each name server, and a thread that keeps asking it and records wrong answers.
//!
//! A resolver with several servers would try another after an invalid answer, and so hide it.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{SocketAddr, UdpSocket};
use std::sync::{Arc, Mutex};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use hickory_proto::op::{Edns, Message, Query, ResponseCode};
use hickory_proto::rr::{Name, RecordType};
use tokio::time::Instant;

use super::SIGNED_ZONES;
use super::site::Site;
use super::writer::{self, Progress, Writer, ZONE};
use crate::support::http::try_request;
use crate::support::part::Part;
use crate::support::unbound::Unbound;
use crate::support::wait::until;

/// The zones that no trust anchor covers, or that have an insecure delegation.
const UNSIGNED_ZONES: [&str; 3] = ["shop.example.net.", "back.example.", "again.example."];
const PAUSE: Duration = Duration::from_millis(250);
/// After this time, a round is given up. It counts neither as a fault nor as an answer.
const QUERY_TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Debug, Clone, Default)]
pub(super) struct Expected {
    pub(super) anchors: Vec<String>,
    pub(super) answers: Vec<(&'static str, RecordType, BTreeSet<String>)>,
}

#[derive(Debug)]
pub(super) struct Answer {
    code: ResponseCode,
    is_validated: bool,
    pub(super) data: BTreeSet<String>,
    /// Has the Extended DNS Error of a failure.
    edns: Option<Edns>,
}

/// What the resolver of one name server has seen.
#[derive(Debug, Default)]
struct Seen {
    /// The writer's changes that were the newest in a round, with the time of their first answer.
    served: BTreeMap<usize, Instant>,
    /// The rounds in which each query has got an answer.
    rounds: usize,
    /// Each wrong answer, with its first time and the writer's change that it lacks.
    faults: BTreeMap<String, (jiff::Timestamp, Option<usize>)>,
    /// The test stops the server, so it need not answer at all times.
    may_be_down: bool,
    is_stopped: bool,
}

pub(super) struct Resolvers {
    servers: Vec<(SocketAddr, Arc<Mutex<Seen>>)>,
    progress: Arc<Mutex<Progress>>,
    threads: Vec<JoinHandle<()>>,
}

/// Returns `None` without a response.
pub(super) fn ask(server: SocketAddr, name: &str, kind: RecordType) -> Option<Answer> {
    let mut query = Message::query();
    query.add_query(Query::query(Name::from_ascii(name).unwrap(), kind));
    (query.metadata.recursion_desired, query.metadata.authentic_data) = (true, true);
    query.edns = Some(Edns::new());
    let (socket, mut buffer) = (UdpSocket::bind("127.0.0.1:0").unwrap(), [0; 512]);
    socket.set_read_timeout(Some(QUERY_TIMEOUT)).unwrap();
    socket.connect(server).unwrap();
    socket.send(&query.to_vec().unwrap()).ok()?;
    let length = socket.recv(&mut buffer).ok()?;
    let Message { metadata, answers, edns, .. } = Message::from_vec(&buffer[..length]).unwrap();
    let data = answers.iter().map(|record| record.data.to_string()).collect();
    Some(Answer { code: metadata.response_code, is_validated: metadata.authentic_data, data, edns })
}

impl Resolvers {
    pub(super) fn start(site: &Site, writer: &Writer, expected: &Expected) -> Self {
        let servers = Vec::from_iter(site.name_servers().iter().map(|server| (*server, Arc::default())));
        let watch = |(at, (server, seen)): (usize, &(SocketAddr, Arc<Mutex<Seen>>))| {
            let health = site.processes[..site.own_name_servers()].get(at).map(Part::health);
            let (seen, progress) = (Arc::clone(seen), Arc::clone(&writer.progress));
            let watcher = Watcher { server: *server, health, expected: expected.clone(), seen, progress };
            thread::spawn(move || watcher.run())
        };
        Self {
            threads: servers.iter().enumerate().map(watch).collect(),
            servers,
            progress: Arc::clone(&writer.progress),
        }
    }

    /// Lets the first `count` name servers be silent, or fail all queries. Their answers must still be right.
    pub(super) fn allow_outage(&self, count: usize) {
        for (_, seen) in &self.servers[..count] {
            seen.lock().unwrap().may_be_down = true;
        }
    }

    /// The writer's newest change that any name server had served at this time.
    pub(super) fn newest_served(&self, at: Instant) -> usize {
        let of_server = |(_, seen): &(_, Arc<Mutex<Seen>>)| {
            seen.lock().unwrap().served.iter().rfind(|(_, since)| **since <= at).map(|(number, _)| *number)
        };
        self.servers.iter().filter_map(of_server).max().unwrap_or_default()
    }

    /// Waits until each name server has answered a round that begins after this call.
    pub(super) fn until_all_answer(&self) {
        let before = Vec::from_iter(self.servers.iter().map(|(_, seen)| seen.lock().unwrap().rounds));
        for ((server, seen), before) in self.servers.iter().zip(before) {
            until(&format!("answers from {server}"), || seen.lock().unwrap().rounds >= before + 2);
        }
    }

    /// Waits until each name server has served this change of the writer, and has answered a round after it.
    pub(super) fn until_all_have(&self, change: usize) {
        for (server, seen) in &self.servers {
            until(&format!("change {change} on {server}"), || {
                seen.lock().unwrap().served.range(change..).next().is_some()
            });
        }
        self.until_all_answer();
    }

    /// Returns the older and invalid answers.
    pub(super) fn stop(mut self) -> Vec<String> {
        assert!(self.join(), "a resolver's thread has failed");
        self.faults()
    }

    /// Returns false if a thread has panicked.
    fn join(&mut self) -> bool {
        for (_, seen) in &self.servers {
            seen.lock().unwrap().is_stopped = true;
        }
        self.threads.drain(..).filter_map(|thread| thread.join().err()).count() == 0
    }

    fn faults(&self) -> Vec<String> {
        let expendable = self.progress.lock().unwrap().expendable.clone();
        let mut faults = Vec::new();
        for (server, seen) in &self.servers {
            for (fault, (at, change)) in &seen.lock().unwrap().faults {
                if change.is_none_or(|change| !expendable.contains(&change)) {
                    faults.push(format!("{at} {server}: {fault}"));
                }
            }
        }
        faults.sort();
        faults
    }
}

impl Drop for Resolvers {
    fn drop(&mut self) {
        // Each thread stops its Unbound.
        self.join();
        if thread::panicking() {
            eprintln!("--- older or invalid answers\n{}", self.faults().join("\n"));
        }
    }
}

struct Watcher {
    server: SocketAddr,
    /// The health listener, if the server is an equal host.
    health: Option<SocketAddr>,
    expected: Expected,
    seen: Arc<Mutex<Seen>>,
    progress: Arc<Mutex<Progress>>,
}

impl Watcher {
    fn run(&self) {
        let zones = [SIGNED_ZONES, UNSIGNED_ZONES].concat();
        let mut resolver = None;
        while !self.seen.lock().unwrap().is_stopped {
            if !self.is_down() {
                let start = || Unbound::without_cache(self.server, &self.expected.anchors, &zones);
                let port = resolver.get_or_insert_with(start).port();
                match self.round(([127, 0, 0, 1], port).into()) {
                    Some(()) => self.seen.lock().unwrap().rounds += 1,
                    // Unbound avoids a server that has failed, for longer than the test runs.
                    None => resolver = None,
                }
            }
            thread::sleep(PAUSE);
        }
    }

    /// True if the server has an outage that is allowed.
    fn is_down(&self) -> bool {
        // A host whose repair ends long after another's fails all queries meanwhile, so that resolvers ask the others.
        let is_behind = |health| {
            try_request(health, "GET", "/healthcheck", "")
                .is_some_and(|reply| reply.text.contains("has newer data"))
        };
        let may_be_down = self.seen.lock().unwrap().may_be_down;
        ask(self.server, ZONE, RecordType::NS).is_none_or(|answer| answer.code == ResponseCode::ServFail)
            && (may_be_down || self.health.is_some_and(is_behind))
    }

    /// Returns `None` at the first query without an answer.
    fn round(&self, resolver: SocketAddr) -> Option<()> {
        for (name, kind, wanted) in &self.expected.answers {
            let data = self.resolve(resolver, name, *kind)?;
            if data != *wanted {
                self.record(format!("{name} {kind} is {data:?}"), None);
            }
        }
        let has = |change: usize| {
            Some(self.resolve(resolver, &writer::name(change), RecordType::A)?.contains(writer::ADDRESS))
        };
        let (acknowledged, expendable) = {
            let progress = self.progress.lock().unwrap();
            (progress.acknowledged.clone(), progress.expendable.clone())
        };
        let served = Vec::from_iter(self.seen.lock().unwrap().served.keys().copied());
        // The newest name shows any older version of the zone. If it may be lost, the newest one before it must exist.
        let last_kept = served.iter().rfind(|change| **change < expendable.start);
        for &change in served.last().into_iter().chain(last_kept) {
            if !has(change)? {
                self.record(format!("{} is gone", writer::name(change)), Some(change));
            }
        }
        for &change in acknowledged.iter().rev().take_while(|change| Some(*change) > served.last()) {
            if has(change)? {
                self.seen.lock().unwrap().served.insert(change, Instant::now());
                break;
            }
        }
        Some(())
    }

    /// Returns the data of an answer, and records the answer if it is invalid.
    fn resolve(&self, resolver: SocketAddr, name: &str, kind: RecordType) -> Option<BTreeSet<String>> {
        let Answer { code, is_validated, data, .. } = ask(resolver, name, kind)?;
        if !matches!(code, ResponseCode::NoError | ResponseCode::NXDomain) {
            let direct = ask(self.server, name, kind).map(|answer| (answer.code, answer.edns));
            if !self.is_down() {
                self.record(format!("{name} {kind} fails: {code}; the server then says {direct:?}"), None);
            }
            return None;
        }
        if !is_validated && !UNSIGNED_ZONES.iter().any(|zone| name.ends_with(zone)) {
            self.record(format!("{name} {kind} is not validated"), None);
        }
        Some(data)
    }

    fn record(&self, fault: String, change: Option<usize>) {
        self.seen.lock().unwrap().faults.entry(fault).or_insert((jiff::Timestamp::now(), change));
    }
}

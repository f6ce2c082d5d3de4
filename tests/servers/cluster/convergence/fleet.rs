//! Starts and kills the processes under test.
//!
//! Invariants: a killed process is restarted unchanged, with no other repair. The database and the broker are never
//! killed.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::thread;
use std::time::Duration;

use ordain_domain::dns::host_port::HostPort;
use rand::rngs::StdRng;
use rand::seq::SliceRandom as _;

use super::serials::Watched;
use crate::support::bind::{Bind, pool_of};
use crate::support::part::Part;
use crate::support::ports::free_port;
use crate::support::postgres::Postgres;
use crate::support::rabbitmq::{Rabbit, unique_prefix};
use crate::support::server::Server;

/// Disables the quotas that the test could reach.
const QUOTAS: &str =
    "[central.quotas]\nzones = -1\nzone_recordsets = -1\nzone_records = -1\napi_export_size = -1\n";

#[derive(Debug)]
pub(crate) struct Fleet {
    api: SocketAddr,
    /// The only process, in the all-in-one layout.
    server: Option<Server>,
    /// One process per service instance, in the split layout.
    parts: Vec<(&'static str, Part)>,
    binds: Vec<Bind>,
    watched: Vec<Watched>,
    /// Victims left in this round. Each is killed once before any is killed again.
    turns: Vec<usize>,
    killed: BTreeMap<&'static str, usize>,
    _folder: tempfile::TempDir,
}

impl Fleet {
    /// Every service in one process, with SQLite.
    pub(crate) fn one() -> Self {
        let binds = Bind::start_many(2);
        let folder = tempfile::tempdir().unwrap();
        let server = Server::serve(folder.path(), QUOTAS, |mdns| pool_of(&binds, &[mdns]));
        Self {
            api: server.api(),
            watched: watched(&binds, vec![server.dns()]),
            server: Some(server),
            parts: Vec::new(),
            binds,
            turns: Vec::new(),
            killed: BTreeMap::new(),
            _folder: folder,
        }
    }

    /// Each service in separate processes, with PostgreSQL and RabbitMQ.
    pub(crate) fn many() -> Self {
        let prefix = unique_prefix();
        let (postgres, rabbit, binds) = (Postgres::shared(), Rabbit::shared(), Bind::start_many(2));
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        let database = runtime.block_on(postgres.database());
        let folder = tempfile::tempdir().unwrap();
        let (api, mdns) = (free_port(), [free_port(), free_port()]);
        let pools = folder.path().join("pools.yaml");
        std::fs::write(&pools, pool_of(&binds, &mdns.map(|at| at.port()))).unwrap();
        let common = format!(
            "database.url = \"{database}\"\ntransport.kind = \"amqp\"\ntransport.amqp.urls = [\"{}\"]\n\
             transport.amqp.exchange_prefix = \"{prefix}\"\n\
             transport.call_timeout = \"10s\"\ncoordinator.state_path = \"{}\"\n",
            rabbit.url(),
            folder.path().join("coordinator").display()
        );
        let central = format!("{common}pools.file = \"{}\"\n{QUOTAS}", pools.display());
        let listen = |what: &str, at: SocketAddr| format!("{common}{what}.listen = [\"{at}\"]\n");
        let mut parts: Vec<_> = [
            ("central", "central1", central.clone()),
            ("central", "central2", central),
            ("mdns", "mdns1", listen("mdns", mdns[0])),
            ("mdns", "mdns2", listen("mdns", mdns[1])),
            ("worker", "worker1", common.clone()),
            ("worker", "worker2", common.clone()),
            ("producer", "producer", common.clone()),
            ("api", "api", listen("api", api)),
        ]
        .into_iter()
        .map(|(service, name, settings)| (service, Part::start(folder.path(), name, service, &settings)))
        .collect();
        parts.iter_mut().for_each(|(_, part)| part.until_ready());
        let killed = BTreeMap::new();
        let ours = mdns.map(|at| HostPort::new("127.0.0.1", at.port())).to_vec();
        let watched = watched(&binds, ours);
        Self { api, server: None, parts, binds, watched, turns: Vec::new(), killed, _folder: folder }
    }

    /// The API's address.
    pub(crate) const fn api(&self) -> SocketAddr {
        self.api
    }

    /// The addresses of the pool's name servers.
    pub(crate) fn nameservers(&self) -> Vec<HostPort> {
        self.binds.iter().map(at).collect()
    }

    /// The pool's name servers and the mdns instances.
    pub(crate) fn watched(&self) -> Vec<Watched> {
        self.watched.clone()
    }

    /// Kills a name server, one Ordain process or all Ordain processes, and restarts them after `pause`.
    pub(crate) fn kill_one_for(&mut self, pause: Duration, random: &mut StdRng) {
        let (binds, parts) = (self.binds.len(), self.parts.len());
        if self.turns.is_empty() {
            self.turns = (0..binds + parts + 2).collect();
            self.turns.shuffle(random);
        }
        let victim = self.turns.pop().unwrap();
        let what = if let Some(bind) = self.binds.get_mut(victim) {
            self.watched[victim].life.fetch_add(1, Ordering::SeqCst);
            bind.stop();
            thread::sleep(pause);
            bind.start_again();
            "BIND 9"
        } else if let Some((service, part)) = self.parts.get_mut(victim - binds) {
            part.kill();
            thread::sleep(pause);
            part.start_again();
            service
        } else {
            self.server.iter_mut().for_each(Server::kill);
            self.parts.iter_mut().for_each(|(_, part)| part.kill());
            thread::sleep(pause);
            self.server.iter_mut().for_each(Server::start_again);
            self.parts.iter_mut().for_each(|(_, part)| part.start_again());
            "all Ordain processes"
        };
        *self.killed.entry(what).or_default() += 1;
    }

    /// A summary of the kill count per service.
    pub(crate) fn killed(&self) -> String {
        let told: Vec<_> = self.killed.iter().map(|(what, times)| format!("{what} {times} times")).collect();
        told.join(", ")
    }

    /// The last 30 log lines of each process that mention `zone`.
    pub(crate) fn logs(&self, zone: &str) -> String {
        let (zone, mut told) = (zone.trim_end_matches('.'), String::new());
        let server = self.server.iter().map(|server| ("ordain", server.log()));
        let parts = self.parts.iter().map(|(service, part)| (*service, part.log()));
        for (who, log) in server.chain(parts).chain(self.binds.iter().map(|bind| ("BIND 9", bind.log()))) {
            let lines: Vec<_> = log.lines().filter(|line| line.contains(zone)).collect();
            let last = lines.iter().skip(lines.len().saturating_sub(30));
            last.for_each(|line| told.push_str(&format!("{who}: {line}\n")));
        }
        told
    }
}

fn at(bind: &Bind) -> HostPort {
    HostPort::new("127.0.0.1", bind.dns().port())
}

/// The pool's servers in order, followed by the mdns instances.
fn watched(binds: &[Bind], ours: Vec<HostPort>) -> Vec<Watched> {
    binds.iter().map(at).chain(ours).map(|at| Watched { at, life: Arc::default() }).collect()
}

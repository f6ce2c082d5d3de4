//! A check of the journal's shares that runs on each database.

use std::net::SocketAddr;
use std::process::Command;

use serde_json::{Value, json};

use super::client::{Client as _, Scope as _, Scoped};
use super::server::Server;
use super::wait::until;

/// The settings for [`busy_project_loses_only_its_own_history`].
pub(crate) const SETTINGS: &str =
    "central.journal_max_lines = 102\nproducer.journal_trim.interval = \"200ms\"\n";

struct Zone<'a> {
    server: &'a Server,
    name: &'static str,
    /// A member of the zone's project, with paths below the zone.
    owner: Scoped<Scoped<SocketAddr>>,
}

impl<'a> Zone<'a> {
    fn create(server: &'a Server, project: &'static str, name: &'static str) -> Self {
        let member = server.api().acting_as(project, "member,reader");
        let id = member.post("/v2/zones", json!({"name": name, "email": "a@example.org"})).id();
        Self { server, name, owner: member.in_zone(&id) }
    }

    /// The serial, once all changes are published.
    fn serial(&self) -> Value {
        until("the zone to be ACTIVE", || self.owner.get("")["status"] == "ACTIVE");
        self.owner.get("")["serial"].clone()
    }

    /// Makes a change of ten entries.
    fn change(&self, number: usize) {
        let item = |at| {
            let name = format!("n{number}-{at}.{}", self.name);
            json!({"op": "create", "name": name, "type": "A", "records": ["192.0.2.1"]})
        };
        let done = self.owner.post("/changesets", json!({"changes": Vec::from_iter((0..10).map(item))})).body;
        assert_eq!(done["changes"].as_array().map(Vec::len), Some(10), "{done}");
    }

    /// The number of entries of each change in the history.
    fn history(&self) -> Vec<usize> {
        let all = self.owner.get("/changes?type=A&limit=max").body;
        all["changes"]
            .as_array()
            .unwrap()
            .iter()
            .map(|one| one["recordsets"].as_array().unwrap().len())
            .collect()
    }

    fn try_rollback(&self, serial: &Value) -> Value {
        self.owner.post("/tasks/rollback", json!({"serial": serial, "dry_run": true})).body
    }

    /// The number of addresses in an IXFR from `serial`.
    fn transferred_since(&self, serial: &Value) -> usize {
        let (port, kind) = (self.server.dns().port.to_string(), format!("IXFR={serial}"));
        let output =
            Command::new("dig").args(["@127.0.0.1", "-p", &port, self.name, &kind]).output().unwrap();
        String::from_utf8(output.stdout).unwrap().matches("192.0.2.1").count()
    }
}

/// The oldest entries belong to a quiet project, and to a quiet zone of the busy one.
pub(crate) fn busy_project_loses_only_its_own_history(server: &Server) {
    let quiet = [Zone::create(server, "p1", "quiet.example."), Zone::create(server, "p2", "calm.example.")];
    let serials = quiet.each_ref().map(|zone| {
        zone.change(0);
        let serial = zone.serial();
        zone.change(1);
        serial
    });
    let busy = Zone::create(server, "p2", "busy.example.");
    let first = busy.serial();
    (0..19).for_each(|number| busy.change(number));
    let recent = busy.serial();
    busy.change(19);
    busy.serial();
    until("the journal to be trimmed", || busy.history().len() <= 6);

    for (zone, serial) in quiet.iter().zip(&serials) {
        assert_eq!(zone.history(), [10, 10]);
        assert_eq!(zone.try_rollback(serial)["changes"].as_array().map(Vec::len), Some(10));
        assert_eq!(zone.transferred_since(serial), 10);
    }
    let history = busy.history();
    assert!(history.len() >= 5 && history.iter().all(|entries| *entries == 10), "{history:?}");
    assert_eq!(busy.try_rollback(&first)["type"], "serial_unreachable");
    assert_eq!((busy.transferred_since(&first), busy.transferred_since(&recent)), (200, 10));
}

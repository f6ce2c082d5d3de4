//! A client of the PowerDNS API, for Ordain and for PowerDNS itself.

use std::net::SocketAddr;
use std::path::Path;

use serde_json::{Value, json};

use super::client::{Client, Request};
use super::reply::Reply;
use super::server::{Server, run};
use super::wait::until;

pub(crate) const SERVER: &str = "/api/v1/servers/localhost";
pub(crate) const ZONES: &str = "/api/v1/servers/localhost/zones";
pub(crate) const NAME_SERVERS: [&str; 2] = ["ns1.example.net.", "ns2.example.net."];

#[derive(Debug, Clone)]
pub(crate) struct KeyHolder {
    pub(crate) at: SocketAddr,
    pub(crate) key: String,
}

/// Starts Ordain with tokens and the PowerDNS API, on SQLite unless `database` is given. The client is a member of a
/// project.
pub(crate) fn serve(folder: &Path, database: Option<&str>, settings: &str) -> (Server, KeyHolder) {
    let settings = format!("auth.strategy = \"token\"\napi.powerdns = true\n{settings}");
    let server = Server::serve_on(folder, database, &settings, |port| {
        let ns_records = [0, 1].map(|at| json!({"hostname": NAME_SERVERS[at], "priority": at + 1}));
        let nameservers = [json!({"host": "127.0.0.1", "port": port})];
        json!([{"name": "default", "ns_records": ns_records, "nameservers": nameservers, "targets": [{"type": "native"}]}])
            .to_string()
    });
    let config = folder.join("ordain.toml").display().to_string();
    let key = run(&["token", "create", "owner", "--project", "p1", "--config", &config]).unwrap();
    let client = KeyHolder { at: server.api(), key: key.trim().to_owned() };
    (server, client)
}

/// Sends the key in the header that the path's API expects.
impl Client for KeyHolder {
    type Sent<T> = T;

    fn exchange<T>(&self, request: Request, then: impl FnOnce(Reply) -> T + 'static) -> T {
        let header = if request.path.starts_with("/v2") { "X-Auth-Token" } else { "X-API-Key" };
        self.at.exchange(request.with(&[(header, &self.key), ("Accept", "application/json")]), then)
    }
}

impl KeyHolder {
    pub(crate) fn patch_rrsets(&self, zone: &str, rrsets: &[Value]) -> Reply {
        self.patch(&format!("{ZONES}/{zone}"), json!({"rrsets": rrsets}))
    }

    #[track_caller]
    pub(crate) fn create(&self, zone: &str) {
        self.post(ZONES, json!({"name": zone, "kind": "Native", "nameservers": NAME_SERVERS})).is(201);
    }

    /// The zone's recordset of this name and type, or null.
    #[track_caller]
    pub(crate) fn rrset(&self, zone: &str, name: &str, kind: &str) -> Value {
        rrset(&self.read(&format!("{ZONES}/{zone}")), name, kind)
    }

    /// Waits until Ordain has published all changes of the project's zones.
    pub(crate) fn until_active(&self) {
        until("all zones to be ACTIVE", || {
            self.read("/v2/zones")["zones"].as_array().unwrap().iter().all(|zone| zone["status"] == "ACTIVE")
        });
    }
}

/// The recordset of this name and type in a zone that was read, or null.
pub(crate) fn rrset(zone: &Value, name: &str, kind: &str) -> Value {
    let mut sets = zone["rrsets"].as_array().unwrap().iter();
    sets.find(|set| set["name"] == name && set["type"] == kind).cloned().unwrap_or_default()
}

/// The sorted `content` of a list of records or comments.
pub(crate) fn contents(list: &Value) -> Vec<String> {
    let items = list.as_array().into_iter().flatten();
    let mut contents: Vec<String> = items.map(|item| item["content"].as_str().unwrap().to_owned()).collect();
    contents.sort();
    contents
}

pub(crate) fn replace(name: &str, kind: &str, contents: &[&str]) -> Value {
    let records: Vec<_> =
        contents.iter().map(|content| json!({"content": content, "disabled": false})).collect();
    json!({"name": name, "type": kind, "changetype": "REPLACE", "ttl": 300, "records": records})
}

pub(crate) fn delete(name: &str, kind: &str) -> Value {
    json!({"name": name, "type": kind, "changetype": "DELETE"})
}

/// `object` with one member set.
pub(crate) fn with(mut object: Value, member: &str, value: impl Into<Value>) -> Value {
    object[member] = value.into();
    object
}

//! `ordain serve` with a pool of real name servers, and a comparison of their zones with the API.

use std::collections::BTreeSet;
use std::path::Path;
use std::process::Command;

use serde_json::Value;

use crate::support::client::Client as _;
use crate::support::nameserver::{NameServer, pool_of};
use crate::support::part::program;
use crate::support::server::Server;

/// Records as (name, type, data).
type Records = BTreeSet<(String, String, String)>;

pub(crate) struct Deployment {
    pub(crate) ordain: Server,
    pub(crate) servers: Vec<NameServer>,
    folder: tempfile::TempDir,
}

impl Deployment {
    /// `start` gets the port of mdns.
    pub(crate) fn start(start: impl FnOnce(u16) -> Vec<NameServer>) -> Self {
        Self::start_with(None, "", start)
    }

    /// Like `start`, with further sections of settings, and on the database at `url` if one is given.
    pub(crate) fn start_with(
        url: Option<&str>,
        settings: &str,
        start: impl FnOnce(u16) -> Vec<NameServer>,
    ) -> Self {
        let settings = format!("[central.quotas]\nzones = -1\n{settings}");
        let (folder, mut servers) = (tempfile::tempdir().unwrap(), Vec::new());
        let ordain = Server::serve_on(folder.path(), url, &settings, |mdns| {
            servers = start(mdns);
            pool_of(&servers)
        });
        Self { ordain, servers, folder }
    }

    pub(crate) fn folder(&self) -> &Path {
        self.folder.path()
    }

    /// Runs an `ordain` command with the deployment's configuration. Returns whether it passed, and all that it printed.
    pub(crate) fn output(&self, arguments: &[&str]) -> (bool, String) {
        let mut command = Command::new(program());
        let output =
            command.args(arguments).arg("--config").arg(self.folder().join("ordain.toml")).output().unwrap();
        (output.status.success(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
    }

    /// Like `output`, for a command that must pass.
    pub(crate) fn command(&self, arguments: &[&str]) -> String {
        let (passed, text) = self.output(arguments);
        assert!(passed, "{arguments:?}: {text}");
        text
    }

    /// Waits until the zone is ACTIVE or, with `gone`, deleted. A failure shows its state on the name servers.
    pub(crate) fn settle(&self, zone: &str, gone: bool) {
        let path = format!("{zone}/nameservers/status");
        self.ordain
            .until(&path, |status, found| if gone { status == 404 } else { found["status"] == "ACTIVE" });
    }

    /// Whether every server transfers the zone.
    pub(crate) fn is_on_every_server(&self, name: &str) -> bool {
        self.servers.iter().all(|server| !transferred(server, name).is_empty())
    }

    /// Asserts that an AXFR from each server equals the API's recordsets, or fails if the zone is deleted.
    pub(crate) fn assert_equal_to_api(&self, zone: &str, name: &str) {
        let list = self.ordain.get(&format!("{zone}/recordsets?limit=1000"));
        let text = |value: &Value| value.as_str().unwrap().to_owned();
        let records = |set: &Value| {
            let records = set["records"].as_array().unwrap().iter();
            records.map(|data| (text(&set["name"]), text(&set["type"]), text(data))).collect::<Vec<_>>()
        };
        let wanted: Records = list["recordsets"].as_array().into_iter().flatten().flat_map(records).collect();
        assert_eq!(wanted.is_empty(), list.status == 404, "{list:?}");
        for server in &self.servers {
            assert_eq!(
                transferred(server, name),
                wanted,
                "{name} on {:?}:\n{}",
                server.product,
                server.log()
            );
        }
    }
}

fn transferred(server: &NameServer, zone: &str) -> Records {
    let port = server.dns().port.to_string();
    let mut dig = Command::new("dig");
    let output =
        dig.args(["@127.0.0.1", "-p", &port, "+noall", "+answer", "+time=20", zone, "AXFR"]).output();
    let record = |line: &str| match line.split_whitespace().collect::<Vec<_>>().as_slice() {
        [name, _ttl, "IN", kind, data @ ..] => Some(((*name).to_owned(), (*kind).to_owned(), data.join(" "))),
        _ => None,
    };
    String::from_utf8(output.unwrap().stdout).unwrap().lines().filter_map(record).collect()
}

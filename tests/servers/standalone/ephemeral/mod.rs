//! `ordain dev --ephemeral`. `tests/openstack/test_guides.sh` uses it from other languages.

mod child;
mod controls;
mod port;
mod subject;

use std::fs::{self, File};
use std::net::{SocketAddr, TcpStream};
use std::os::unix::fs::symlink;
use std::process::{Child, Command};

use hickory_proto::rr::RecordType;
use ordain_domain::dns::host_port::HostPort;
use serde_json::Value;
use tempfile::TempDir;

use crate::support::client::{Client as _, Scope as _};
use crate::support::dns::answer;
use crate::support::signals::signal;
use crate::support::wait::until_some;

const SOA: &str = "$TTL 300\n@ SOA ns.example.net. admin 1 3600 600 1209600 300\n";

/// A process whose working and temporary directory is `run`, below a folder with zone files and its output.
struct Dev {
    child: Child,
    folder: TempDir,
}

impl Dev {
    fn start(arguments: &[&str]) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let path = |name| folder.path().join(name);
        fs::create_dir(path("run")).unwrap();
        fs::write(path("example.org.zone"), format!("{SOA}@ NS ns.example.net.\nwww A 192.0.2.1\n")).unwrap();
        fs::write(path("example.com.zone"), format!("{SOA}www A nonsense\n")).unwrap();
        fs::write(path("large.example.zone"), format!("{SOA}$GENERATE 1-600 host$ A 192.0.2.1\n")).unwrap();
        fs::write(path("db.unnamed"), SOA).unwrap();
        fs::create_dir(path("enabled")).unwrap();
        symlink("../example.org.zone", path("enabled/example.org.zone")).unwrap();
        let child = Command::new(env!("CARGO_BIN_EXE_ordain"))
            .arg("dev")
            .args(arguments)
            .current_dir(path("run"))
            .env("TMPDIR", path("run"))
            .env("ORDAIN__DATABASE__URL", "sqlite:ignored.db")
            .stdout(File::create(path("out")).unwrap())
            .stderr(File::create(path("log")).unwrap())
            .spawn()
            .unwrap();
        Self { child, folder }
    }

    fn read(&self, name: &str) -> String {
        fs::read_to_string(self.folder.path().join(name)).unwrap()
    }

    fn ready(&mut self) -> (SocketAddr, Value) {
        let ready: Value = until_some("the line of JSON", || {
            assert!(self.child.try_wait().unwrap().is_none(), "{}", self.read("log"));
            serde_json::from_str(&self.read("out")).ok()
        });
        (address(&ready["api_url"]), ready)
    }

    /// Waits for the exit, checks that no file is left, and returns whether the process has succeeded.
    fn exit(&mut self) -> bool {
        let status = until_some("the exit", || self.child.try_wait().unwrap());
        assert_eq!(fs::read_dir(self.folder.path().join("run")).unwrap().count(), 0);
        status.success()
    }
}

fn address(url: &Value) -> SocketAddr {
    url.as_str().unwrap().strip_prefix("http://").unwrap().parse().unwrap()
}

impl Drop for Dev {
    fn drop(&mut self) {
        drop(self.child.kill());
        drop(self.child.wait());
    }
}

#[tokio::test]
async fn two_servers_run_side_by_side_and_keep_nothing() {
    let mut open = Dev::start(&["--ephemeral"]);
    let mut guarded = Dev::start(&["--ephemeral", "--require-token", "--zone-file", "../example.org.zone"]);

    let (api, ready) = guarded.ready();
    let port = u16::try_from(ready["dns_port"].as_u64().unwrap()).unwrap();
    let dns = HostPort::new(ready["dns_host"].as_str().unwrap(), port);
    assert_eq!(answer(&dns, "www.example.org.", RecordType::A, false).await.unwrap(), ["192.0.2.1"]);
    api.get("/v2/zones").is(401);
    let zones = api.with_token(ready["token"].as_str().unwrap()).get("/v2/zones").is(200);
    assert_eq!(zones.column("zones", "status"), ["ACTIVE"]);

    let (api, ready) = open.ready();
    assert!(ready["token"].is_null());
    assert!(api.get("/v2/zones").is(200).column("zones", "name").is_empty());

    let _connection = TcpStream::connect(api).unwrap();
    for mut server in [open, guarded] {
        signal("-TERM", server.child.id());
        assert!(server.exit(), "{}", server.read("log"));
        assert_eq!(server.read("out").lines().count(), 1);
        assert!(!server.read("log").contains("draining"));
    }
}

#[test]
fn session_names_the_chosen_dns_port() {
    let mut server = Dev::start(&["--ephemeral"]);
    let (api, ready) = server.ready();
    assert_eq!(api.get("/v2/session").is(200)["update_port"], ready["dns_port"]);
}

#[test]
fn mistakes_end_the_process_before_it_reports_ready() {
    for (arguments, message) in [
        ("--ephemeral --zone-file ../example.com.zone", "failed to import ../example.com.zone"),
        ("--ephemeral --zone-file missing.zone", "failed to import missing.zone"),
        ("--ephemeral --data-dir data", "cannot be used with"),
        ("--require-token --data-dir data", "cannot be used with"),
        ("--ephemeral --zone-file ../enabled/example.org.zone", "allow it with --include-root"),
        ("--ephemeral --zone-file ../large.example.zone", "ORDAIN__CENTRAL__QUOTAS__ZONE_RECORDSETS"),
        ("--ephemeral --zone-file ../db.unnamed", "or give it a file name such as"),
        ("--exit-with-parent", "--ephemeral"),
        ("--require-token", "--ephemeral"),
        ("--zone-file ../example.org.zone", "--ephemeral"),
    ] {
        let mut server = Dev::start(&Vec::from_iter(arguments.split(' ')));
        assert!(!server.exit(), "{arguments}");
        assert!(server.read("log").contains(message), "{}", server.read("log"));
        assert_eq!(server.read("out"), "");
    }
}

#[test]
fn advised_option_allows_a_link_and_warnings_are_logged() {
    let mut server =
        Dev::start(&["--ephemeral", "--zone-file", "../enabled/example.org.zone", "--include-root", ".."]);
    assert_eq!(server.ready().0.get("/v2/zones").column("zones", "name"), ["example.org."]);
    until_some("the warning about NS records", || {
        server.read("log").find(r#""file":"../enabled/example.org.zone""#)
    });
}

//! The binary under Designate's command names.

use std::fs::File;
use std::net::TcpStream;
use std::os::unix::fs::symlink;
use std::process::{Child, Command};
use std::time::Duration;

use tokio::time::Instant;

use crate::support::http::ask;
use crate::support::part::program;
use crate::support::ports::free_port;
use crate::support::wait::LIMIT;

const DEFAULT: &str = "794ccc2c-d751-44fe-b57f-8894c9f5c842";
const POOLS: &str = "
- name: second
  targets: [{type: native, options: {api_token: hush}}]
- name: default
  description: The usual servers
  ns_records: [{hostname: ns1.example.org., priority: 1}]
";

struct Installation(tempfile::TempDir);

impl Installation {
    fn new(more: &str) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let state = folder.path().display();
        let conf = format!("[DEFAULT]\ntransport_url = fake:/\nstate_path = {state}\n{more}");
        std::fs::write(folder.path().join("designate.conf"), conf).unwrap();
        std::fs::create_dir(folder.path().join("conf.d")).unwrap();
        std::fs::write(folder.path().join("pools.yaml"), POOLS).unwrap();
        Self(folder)
    }

    /// Both options are given, so that nothing in /etc/designate is read.
    fn command(&self, name: &str) -> Command {
        let link = self.0.path().join(name);
        if !link.exists() {
            symlink(program(), &link).unwrap();
        }
        let mut command = Command::new(link);
        command
            .args(["--config-file", "designate.conf", "--config-dir", "conf.d"])
            .current_dir(self.0.path())
            .env_clear();
        command
    }

    /// Returns stdout, or stderr on failure.
    fn manage(&self, arguments: &str) -> Result<String, String> {
        let output = self.command("designate-manage").args(arguments.split(' ')).output().unwrap();
        let text = |bytes| String::from_utf8(bytes).unwrap();
        if output.status.success() { Ok(text(output.stdout)) } else { Err(text(output.stderr)) }
    }
}

#[test]
fn manage_syncs_the_database_and_cleans_services() {
    let (installation, latest) = (Installation::new(""), ordain::store::Store::latest_version());
    assert_eq!(
        installation.manage("database version").unwrap(),
        format!("Current:  Latest: {latest} (head)\n")
    );
    installation.manage("database sync").unwrap();
    let expected = format!("Current: {latest} (head)  Latest: {latest} (head)\n");
    assert_eq!(installation.manage("database version").unwrap(), expected);
    assert_eq!(installation.manage("service clean").unwrap(), "0 removed\n");
    assert!(installation.manage("pool-manager-cache sync").unwrap_err().contains("unrecognized subcommand"));
}

#[test]
fn manage_updates_and_prints_pools() {
    let installation = Installation::new("");
    let manage = |arguments| installation.manage(arguments).unwrap();
    let planned = format!(
        "Create Pool: <Pool id:'{DEFAULT}' name:'default'>\nCreate Pool: <Pool id:'None' name:'second'>\n"
    );
    assert!(manage("pool update --file pools.yaml --dry-run").ends_with(&planned));
    assert!(installation.manage("pool show_config").unwrap_err().contains("there is no pool"));
    manage("pool update --file pools.yaml --skip-verify-drivers");
    let unchanged = manage("pool update --file pools.yaml --dry-run");
    assert!(
        unchanged.contains(&format!("\nUpdate Pool: <Pool id:'{DEFAULT}' name:'default'>\n")),
        "{unchanged}"
    );

    let expected = format!(
        "Pool Configuration:\n-------------------\n- also_notifies: []\n  attributes: {{}}\n  description: The usual servers\n  \
         id: {DEFAULT}\n  name: default\n  nameservers: []\n  ns_records:\n  - hostname: ns1.example.org.\n    priority: 1\n  \
         targets: []\n\n"
    );
    assert_eq!(manage("pool show_config"), expected);
    assert_eq!(installation.manage(&format!("pool show_config --pool_id {DEFAULT}")).unwrap(), expected);
    // OpenStack's functional tests abbreviate --all_pools.
    let all = manage("pool show_config --all");
    assert!(all.contains("name: second") && !all.contains("hush"), "{all}");

    manage("pool generate_file --file generated.yaml");
    assert!(std::fs::read_to_string(installation.0.path().join("generated.yaml")).unwrap().contains("hush"));
    manage("pool update --file generated.yaml --delete");
    assert_eq!(manage("pool show_config --all_pools"), all);

    std::fs::write(installation.0.path().join("one.yaml"), "- name: default").unwrap();
    assert!(manage("pool update --file one.yaml --delete --dry-run").ends_with("\nDelete Pool: second\n"));
    manage("pool update --file one.yaml --delete");
    assert_eq!(manage("pool show_config --all"), expected);
}

struct Running(Child);

impl Drop for Running {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

#[test]
fn each_name_runs_only_its_service() {
    let (api, mdns) = (free_port(), free_port());
    let conf =
        format!("[service:api]\nlisten = {api}\nauth_strategy = noauth\n[service:mdns]\nlisten = {mdns}\n");
    let installation = Installation::new(&conf);
    installation.manage("database sync").unwrap();
    for (name, own, other) in [("designate-api", api, mdns), ("designate-mdns", mdns, api)] {
        let log = installation.0.path().join("log");
        let mut command = installation.command(name);
        let mut running =
            Running(command.arg("--log-file=unused").stderr(File::create(&log).unwrap()).spawn().unwrap());
        let deadline = Instant::now() + LIMIT;
        while TcpStream::connect(own).is_err() {
            let is_starting = running.0.try_wait().unwrap().is_none() && Instant::now() < deadline;
            assert!(is_starting, "{}", std::fs::read_to_string(&log).unwrap());
            std::thread::sleep(Duration::from_millis(10));
        }
        assert!(TcpStream::connect(other).is_err());
        assert!(own == mdns || ask(api, "GET", "/", &[], "").unwrap().body.contains("v2"));
        // Kolla's health checks look for a process of this name.
        assert_eq!(std::fs::read_to_string(format!("/proc/{}/comm", running.0.id())).unwrap().trim(), name);
    }
    for name in ["central", "worker", "producer", "sink"] {
        let version = installation.command(&format!("designate-{name}")).arg("--version").output().unwrap();
        assert!(version.stdout.starts_with(format!("designate-{name} (Ordain) ").as_bytes()));
    }
    let unknown = installation.command("designate-agent").output().unwrap();
    assert!(String::from_utf8(unknown.stderr).unwrap().contains("unknown service agent"));
}

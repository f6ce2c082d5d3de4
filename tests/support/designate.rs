//! A real OpenStack Designate without authentication, private to one test.
//!
//! Invariants: its services listen on 127.0.0.1. Each is a process group of its own, which is killed on drop.

use std::fs::File;
use std::net::SocketAddr;
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use super::ports::free_port;

#[derive(Debug)]
pub(crate) struct Designate {
    pub(crate) api: SocketAddr,
    pub(crate) mdns: SocketAddr,
    venv: PathBuf,
    services: Vec<(&'static str, Child)>,
    folder: tempfile::TempDir,
}

impl Designate {
    /// Installs Designate if necessary, creates its schema and starts its services.
    pub(crate) fn start(database: &str, broker: SocketAddr) -> Self {
        let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("scripts/lib/designate_venv.sh");
        let installed = Command::new(script).stderr(Stdio::inherit()).output().unwrap();
        assert!(installed.status.success(), "cannot install Designate");
        let venv = PathBuf::from(String::from_utf8(installed.stdout).unwrap().trim());
        let (api, mdns, folder) = (free_port(), free_port(), tempfile::tempdir().unwrap());
        let state = folder.path().display();
        let config = format!(
            "[DEFAULT]\ntransport_url = rabbit://guest:guest@{broker}/\nstate_path = {state}\nroot_helper = env\n\
             [oslo_concurrency]\nlock_path = {state}\n\
             [storage:sqlalchemy]\nconnection = {database}\n\
             [service:api]\nauth_strategy = noauth\n\
             [service:central]\nworkers = 1\n\
             [service:mdns]\nworkers = 1\nlisten = {mdns}\n\
             [service:worker]\nworkers = 1\npoll_delay = 1\npoll_retry_interval = 1\npoll_max_retries = 30\n\
             [service:producer]\nworkers = 1\n\
             [producer_task:increment_serial]\ninterval = 1\n\
             [producer_task:worker_periodic_recovery]\ninterval = 5\n"
        );
        std::fs::copy(venv.join("etc/designate/api-paste.ini"), folder.path().join("api-paste.ini")).unwrap();
        std::fs::write(folder.path().join("designate.conf"), config).unwrap();
        let mut designate = Self { api, mdns, venv, services: Vec::new(), folder };
        designate.manage(&["database", "sync"]);
        for service in ["central", "api", "mdns", "worker", "producer"] {
            let process = designate.command(service).process_group(0).spawn().unwrap();
            designate.services.push((service, process));
        }
        designate
    }

    fn command(&self, name: &str) -> Command {
        let log = File::options().create(true).append(true).open(self.folder.path().join("log")).unwrap();
        let mut command = Command::new(self.venv.join("bin/python"));
        if name == "api" {
            command
                .arg(Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/support/programs/designate_api.py"));
            command.arg(self.api.port().to_string()).env("OS_DESIGNATE_CONFIG_DIR", self.folder.path());
        } else {
            command.arg(self.venv.join(format!("bin/designate-{name}")));
            command.arg("--config-file").arg(self.folder.path().join("designate.conf"));
            command.arg("--config-dir").arg(self.folder.path());
        }
        command.env("PATH", format!("{}:/usr/sbin", std::env::var("PATH").unwrap()));
        command.stdin(Stdio::null()).stdout(log.try_clone().unwrap()).stderr(log);
        command
    }

    /// Runs `designate-manage`.
    pub(crate) fn manage(&self, arguments: &[&str]) {
        assert!(self.command("manage").args(arguments).status().unwrap().success(), "{}", self.log());
    }

    /// Kills the services that `which` selects by name.
    pub(crate) fn stop(&mut self, which: impl Fn(&str) -> bool) {
        for (_, mut process) in self.services.extract_if(.., |(name, _)| which(name)) {
            let _ = Command::new("kill").args(["-KILL", "--", &format!("-{}", process.id())]).status();
            let _ = process.wait();
        }
    }

    /// False if a service has exited by itself.
    pub(crate) fn is_running(&mut self) -> bool {
        self.services.iter_mut().all(|(_, process)| process.try_wait().unwrap().is_none())
    }

    /// The end of the log of all services.
    pub(crate) fn log(&self) -> String {
        let log = std::fs::read_to_string(self.folder.path().join("log")).unwrap_or_default();
        let lines: Vec<&str> = log.lines().collect();
        lines[lines.len().saturating_sub(80)..].join("\n")
    }
}

impl Drop for Designate {
    fn drop(&mut self) {
        self.stop(|_| true);
    }
}

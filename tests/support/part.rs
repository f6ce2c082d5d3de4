//! An `ordain serve` process that runs a subset of the services, observed through its health endpoint.
//!
//! Invariants: `start` only spawns the process and does not wait for readiness. The process is killed by pid on drop.
//! Every wait is bounded.

use std::fs::File;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::thread;
use std::time::Duration;

use tokio::time::Instant;

use super::http::try_request;
use super::ports::free_port;
use super::signals;
use super::wait::LIMIT;

/// Poll interval.
const PAUSE: Duration = Duration::from_millis(20);

#[derive(Debug)]
pub(crate) struct Part {
    surroundings: Surroundings,
    arguments: Vec<String>,
    folder: PathBuf,
    name: String,
    health: SocketAddr,
    process: Option<Child>,
}

/// Overrides for how the process is launched.
#[derive(Debug, Clone, Default)]
pub(crate) struct Surroundings {
    /// A command prefix, such as `ip netns exec NAME`.
    pub(crate) enter: Vec<String>,
    /// Additional environment variables.
    pub(crate) variables: Vec<(String, String)>,
    /// The address of the health listener.
    pub(crate) health: Option<SocketAddr>,
    /// The binary to run instead of the one built with the tests.
    pub(crate) program: Option<String>,
}

impl Surroundings {
    /// Those of a packaged unit on a host of its own, whose `StateDirectory` is `NAME.state` in `folder`.
    pub(crate) fn of_unit(folder: &Path, name: &str) -> Self {
        let directory = folder.join(format!("{name}.state")).display().to_string();
        Self { variables: vec![(String::from("STATE_DIRECTORY"), directory)], ..Self::default() }
    }
}

impl Part {
    /// Starts `services` with `settings`. The configuration and log files in `folder` are named after `name`.
    pub(crate) fn start(folder: &Path, name: &str, services: &str, settings: &str) -> Self {
        Self::start_in(folder, name, services, settings, Surroundings::default())
    }

    /// Like `start`, with a state folder. A central or mdns on PostgreSQL is a reported problem without one.
    pub(crate) fn start_unit(folder: &Path, name: &str, services: &str, settings: &str) -> Self {
        Self::start_in(folder, name, services, settings, Surroundings::of_unit(folder, name))
    }

    /// Like `start`, with launch overrides.
    pub(crate) fn start_in(
        folder: &Path,
        name: &str,
        services: &str,
        settings: &str,
        surroundings: Surroundings,
    ) -> Self {
        let health = surroundings.health.unwrap_or_else(free_port);
        let config = folder.join(format!("{name}.toml"));
        std::fs::write(&config, format!("health.listen = [\"{health}\"]\n{settings}")).unwrap();
        Self::start_from(
            folder,
            name,
            services,
            &config,
            Surroundings { health: Some(health), ..surroundings },
        )
    }

    /// Starts `services` from an existing file, which with the variables must listen on `surroundings.health`.
    pub(crate) fn start_from(
        folder: &Path,
        name: &str,
        services: &str,
        config: &Path,
        surroundings: Surroundings,
    ) -> Self {
        let health = surroundings.health.unwrap();
        let arguments = ["serve", "--config", &config.to_string_lossy(), "--services", services];
        let arguments = arguments.into_iter().map(str::to_owned).collect();
        let (folder, name) = (folder.to_owned(), name.to_owned());
        let mut part = Self { surroundings, arguments, folder, name, health, process: None };
        part.start_again();
        part
    }

    pub(crate) fn start_again(&mut self) {
        assert!(self.process.is_none(), "the process is already running");
        let log = File::options().create(true).append(true).open(self.log_file()).unwrap();
        // The prefix command execs the program, so the child's pid is the program's.
        let words = self.surroundings.enter.iter().cloned();
        let own = self.surroundings.program.clone().unwrap_or_else(program);
        let mut words = words.chain([own]);
        let mut command = Command::new(words.next().unwrap());
        command.args(words).args(&self.arguments).env_remove("RUST_LOG").stdin(Stdio::null());
        command.envs(self.surroundings.variables.iter().cloned());
        self.process = Some(command.stdout(log.try_clone().unwrap()).stderr(log).spawn().unwrap());
    }

    /// Sets the environment variables for the next start.
    pub(crate) fn set_variables(&mut self, variables: Vec<(String, String)>) {
        self.surroundings.variables = variables;
    }

    /// Sets the binary for the next start.
    pub(crate) fn set_program(&mut self, program: String) {
        self.surroundings.program = Some(program);
    }

    pub(crate) fn is_up(&self) -> bool {
        self.process.is_some()
    }

    pub(crate) fn pid(&self) -> u32 {
        self.process.as_ref().unwrap().id()
    }

    /// The address of the health listener.
    pub(crate) fn health(&self) -> SocketAddr {
        self.health
    }

    /// The health check body: `OK`, or one line per failing condition. `None` if the process does not respond.
    pub(crate) fn health_report(&self) -> Option<String> {
        let answer = try_request(self.health, "GET", "/healthcheck", "")?;
        assert_eq!(answer.status == 200, answer.text == "OK", "{answer:?}");
        Some(answer.text)
    }

    /// Waits until the health check body satisfies `wanted`.
    pub(crate) fn until_health(&mut self, wanted: impl Fn(&str) -> bool) -> String {
        let deadline = Instant::now() + LIMIT;
        loop {
            let report = self.health_report();
            if let Some(report) = &report
                && wanted(report)
            {
                return report.clone();
            }
            let ended = self.process.as_mut().unwrap().try_wait().unwrap();
            assert!(
                ended.is_none() && Instant::now() < deadline,
                "{} ({ended:?}) says {report:?}\n{}",
                self.name,
                self.log()
            );
            thread::sleep(PAUSE);
        }
    }

    /// Waits until the health check body contains `wanted` or the process stops responding.
    pub(crate) fn until_health_or_gone(&self, wanted: &str) {
        let deadline = Instant::now() + LIMIT;
        while self.health_report().is_some_and(|report| !report.contains(wanted)) {
            assert!(Instant::now() < deadline, "{} is not {wanted}\n{}", self.name, self.log());
            thread::sleep(PAUSE);
        }
    }

    /// Waits until the health check passes.
    pub(crate) fn until_ready(&mut self) {
        self.until_health(|report| report == "OK");
    }

    /// Sends SIGTERM, and asserts a successful exit.
    #[track_caller]
    pub(crate) fn stop(&mut self) {
        self.terminate();
        assert!(self.until_ended().success(), "{}", self.log());
    }

    /// Waits until the process exits.
    pub(crate) fn until_ended(&mut self) -> ExitStatus {
        let deadline = Instant::now() + LIMIT;
        loop {
            if let Some(status) = self.process.as_mut().unwrap().try_wait().unwrap() {
                self.process = None;
                return status;
            }
            assert!(Instant::now() < deadline, "{} did not exit\n{}", self.name, self.log());
            thread::sleep(PAUSE);
        }
    }

    /// Kills the process with SIGKILL.
    pub(crate) fn kill(&mut self) {
        if let Some(mut process) = self.process.take() {
            let _ = process.kill();
            let _ = process.wait();
        }
    }

    /// Sends a signal, given as an option of `kill`.
    pub(crate) fn signal(&self, signal: &str) {
        assert!(signals::signal(signal, self.pid()));
    }

    /// The path of the configuration file.
    pub(crate) fn config(&self) -> PathBuf {
        self.folder.join(format!("{}.toml", self.name))
    }

    /// Requests a graceful shutdown with SIGTERM.
    pub(crate) fn terminate(&self) {
        self.signal("-TERM");
    }

    pub(crate) fn log(&self) -> String {
        std::fs::read_to_string(self.log_file()).unwrap_or_default()
    }

    fn log_file(&self) -> PathBuf {
        self.folder.join(format!("{}.log", self.name))
    }
}

/// The binary under test: `ORDAIN_BIN` if set, otherwise the one built with the tests.
pub(crate) fn program() -> String {
    std::env::var("ORDAIN_BIN").unwrap_or_else(|_| env!("CARGO_BIN_EXE_ordain").to_owned())
}

impl Drop for Part {
    fn drop(&mut self) {
        self.kill();
    }
}

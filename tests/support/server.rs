//! Runs the `ordain` binary as a child process, accessed only over sockets.
//!
//! Invariants: the server is ready once `start` returns, it is killed by pid on drop, and every wait is bounded.

use std::fs::File;
use std::net::{SocketAddr, TcpStream};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::thread;
use std::time::Duration;

use ordain_domain::dns::host_port::HostPort;
use serde_json::{Value, json};
use tokio::time::Instant;

use super::client::{Client, Request};
use super::part::program;
use super::ports::free_port;
use super::reply::Reply;
use super::wait::{LIMIT, pause_since};
use super::zones::IMPORTS;

/// The setting that lets a secondary zone have a master of the test's own.
pub(crate) const LOOPBACK_MASTERS: &str = "worker.xfr.allow_masters = ['127.0.0.1']\n";
/// Poll interval while the server starts.
const PAUSE: Duration = Duration::from_millis(2);

#[derive(Debug)]
pub(crate) struct Server {
    program: String,
    arguments: Vec<String>,
    /// Additional environment variables.
    variables: Vec<(&'static str, String)>,
    api: SocketAddr,
    dns: SocketAddr,
    log: PathBuf,
    process: Option<Child>,
}

impl Server {
    /// Starts `ordain dev` with its data in `folder`.
    pub(crate) fn dev(folder: &Path) -> Self {
        let (api, dns) = (free_port(), free_port());
        let data = folder.join("data").to_string_lossy().into_owned();
        Self::start(
            &["dev", "--data-dir", &data, "--api", &api.to_string(), "--dns", &dns.to_string()],
            api,
            dns,
            folder,
        )
    }

    /// Starts `ordain serve` with its data in `folder` and extra `settings`. `pools` builds the pool file from the mdns
    /// port.
    pub(crate) fn serve(folder: &Path, settings: &str, pools: impl FnOnce(u16) -> String) -> Self {
        Self::serve_on(folder, None, settings, pools)
    }

    /// Like `serve`, on the database at `url` if one is given.
    pub(crate) fn serve_on(
        folder: &Path,
        url: Option<&str>,
        settings: &str,
        pools: impl FnOnce(u16) -> String,
    ) -> Self {
        let (api, dns) = (free_port(), free_port());
        let config = match url {
            Some(url) => configure_on(folder, api, dns, url, settings),
            None => configure(folder, api, dns, settings),
        };
        let config = config.to_string_lossy().into_owned();
        let file = folder.join("pools.yaml");
        std::fs::write(&file, pools(dns.port())).unwrap();
        run(&["db", "migrate", "--config", &config]).unwrap();
        run(&["pool", "update", "--config", &config, "--file", &file.to_string_lossy()]).unwrap();
        Self::start(&["serve", "--config", &config], api, dns, folder)
    }

    /// Starts `ordain serve` with its data in `folder` and extra `settings`. Its own mdns is the pool's name server.
    pub(crate) fn serve_natively(folder: &Path, settings: &str) -> Self {
        let (api, dns) = (free_port(), free_port());
        let config = configure(folder, api, dns, settings).to_string_lossy().into_owned();
        Self::start(&["serve", "--config", &config], api, dns, folder)
    }

    /// Starts `ordain serve` on the database at `url`. Its own mdns is the pool's name server.
    pub(crate) fn on_database(folder: &Path, url: &str) -> Self {
        Self::on_database_with(folder, url, "")
    }

    /// Like `on_database`, with extra `settings`.
    pub(crate) fn on_database_with(folder: &Path, url: &str, settings: &str) -> Self {
        let (api, dns) = (free_port(), free_port());
        let config = configure_on(folder, api, dns, url, settings).to_string_lossy().into_owned();
        Self::start(&["serve", "--config", &config], api, dns, folder)
    }

    /// Starts `ordain serve` with the configuration that [`configure`] wrote into `folder` for these addresses.
    pub(crate) fn configured(folder: &Path, api: SocketAddr, dns: SocketAddr) -> Self {
        Self::start(&["serve", "--config", &folder.join("ordain.toml").to_string_lossy()], api, dns, folder)
    }

    fn start(arguments: &[&str], api: SocketAddr, dns: SocketAddr, folder: &Path) -> Self {
        Self::start_program(program(), arguments, api, dns, folder)
    }

    /// Starts any binary of Ordain, which `arguments` make listen at these addresses.
    pub(crate) fn start_program(
        program: String,
        arguments: &[&str],
        api: SocketAddr,
        dns: SocketAddr,
        folder: &Path,
    ) -> Self {
        let arguments = arguments.iter().map(|argument| (*argument).to_owned()).collect();
        let log = folder.join("ordain.log");
        let mut server = Self { program, arguments, variables: Vec::new(), api, dns, log, process: None };
        server.start_again();
        server
    }

    /// Sets an environment variable for subsequent starts.
    pub(crate) fn set(&mut self, name: &'static str, value: String) {
        self.variables.push((name, value));
    }

    /// Restarts the server with its existing data.
    pub(crate) fn start_again(&mut self) {
        self.start_within(LIMIT);
    }

    /// Like `start_again`, with a custom startup timeout.
    pub(crate) fn start_within(&mut self, limit: Duration) {
        self.start_until(limit, |server| server.get("/healthcheck").status == 200);
    }

    /// Like `start_within`, for a server that is ready once its API listens and `is_ready` holds.
    pub(crate) fn start_until(&mut self, limit: Duration, is_ready: impl Fn(&Self) -> bool) {
        assert!(self.process.is_none(), "the server is already running");
        let log = File::options().create(true).append(true).open(&self.log).unwrap();
        let process = Command::new(&self.program)
            .args(&self.arguments)
            .env_remove("RUST_LOG")
            .envs(self.variables.iter().map(|(name, value)| (name, value)))
            .stdin(Stdio::null())
            .stdout(log.try_clone().unwrap())
            .stderr(log)
            .spawn()
            .unwrap();
        self.process = Some(process);
        let deadline = Instant::now() + limit;
        while !(TcpStream::connect(self.api).is_ok() && is_ready(self)) {
            let ended = self.process.as_mut().unwrap().try_wait().unwrap();
            assert!(
                ended.is_none() && Instant::now() < deadline,
                "the server does not start:\n{}",
                self.log()
            );
            thread::sleep(PAUSE);
        }
    }

    /// Stops the process with SIGTERM, and waits for its end.
    pub(crate) fn terminate(&mut self) {
        let mut process = self.process.take().unwrap();
        assert!(super::signals::signal("-TERM", process.id()) && process.wait().unwrap().success());
    }

    /// Kills the process with SIGKILL.
    pub(crate) fn kill(&mut self) {
        if let Some(mut process) = self.process.take() {
            let _ = process.kill();
            let _ = process.wait();
        }
    }

    /// The API's address.
    pub(crate) fn api(&self) -> SocketAddr {
        self.api
    }

    /// The process id, if the server is running.
    pub(crate) fn pid(&self) -> Option<u32> {
        self.process.as_ref().map(Child::id)
    }

    /// The address of mdns.
    pub(crate) fn dns(&self) -> HostPort {
        HostPort::new(self.dns.ip().to_string(), self.dns.port())
    }

    /// The combined stdout and stderr.
    pub(crate) fn log(&self) -> String {
        std::fs::read_to_string(&self.log).unwrap_or_default()
    }

    /// Polls a resource until the response satisfies `wanted`.
    pub(crate) fn until(&self, path: &str, wanted: impl Fn(u16, &Value) -> bool) -> Value {
        let begun = Instant::now();
        loop {
            let reply = self.get(path);
            if wanted(reply.status, &reply.body) {
                return reply.body;
            }
            assert!(begun.elapsed() < LIMIT, "timed out: {reply:?}");
            thread::sleep(pause_since(begun));
        }
    }

    /// Polls a resource until its `status` field equals `status`.
    pub(crate) fn until_status(&self, path: &str, status: &str) -> Value {
        self.until(path, |_, answer| answer["status"] == status)
    }

    /// Waits for the import or export at `path`, which must complete, and returns it.
    #[track_caller]
    pub(crate) fn until_complete(&self, path: &str) -> Value {
        let task = self.until(path, |_, task| task["status"] != "PENDING");
        assert_eq!(task["status"], "COMPLETE", "{task}");
        task
    }

    /// Imports a zone file, and returns the completed task.
    #[track_caller]
    pub(crate) fn import(&self, file: &str) -> Value {
        let task = self.post(IMPORTS, json!({ "zonefile": file })).is(202).id();
        self.until_complete(&format!("{IMPORTS}/{task}"))
    }
}

impl Client for Server {
    type Sent<T> = T;

    fn exchange<T>(&self, request: Request, then: impl FnOnce(Reply) -> T + 'static) -> T {
        let mut reply = self.api.exchange(request, |reply| reply);
        reply.log = Some(self.log.clone());
        then(reply)
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        self.kill();
    }
}

/// Writes the configuration of a server into its folder.
pub(crate) fn configure(folder: &Path, api: SocketAddr, dns: SocketAddr, settings: &str) -> PathBuf {
    configure_on(folder, api, dns, &format!("sqlite:{}/ordain.db", folder.display()), settings)
}

/// Like [`configure`], for the database at a URL.
pub(crate) fn configure_on(
    folder: &Path,
    api: SocketAddr,
    dns: SocketAddr,
    database: &str,
    settings: &str,
) -> PathBuf {
    let file = folder.join("ordain.toml");
    let text = format!(
        "api.listen = [\"{api}\"]\nmdns.listen = [\"{dns}\"]\ndatabase.url = \"{database}\"\ncoordinator.state_path = \"{}\"\n{settings}",
        folder.join("coordinator").display()
    );
    std::fs::write(&file, text).unwrap();
    file
}

/// Runs `ordain` to completion. Returns its stdout, or its stderr on failure.
pub(crate) fn run(arguments: &[&str]) -> Result<String, String> {
    let mut command = Command::new(program());
    let output =
        command.args(arguments).env("ORDAIN_INIT_CONFIG", "/nonexistent/ordain.toml").output().unwrap();
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    if output.status.success() { Ok(text(&output.stdout)) } else { Err(text(&output.stderr)) }
}

//! A real PostgreSQL server on 127.0.0.1 that creates empty databases on demand.
//!
//! Invariants: a server started here ends with the test process, because its control script reads a pipe from it. Every wait
//! is bounded. A test fails if PostgreSQL is missing.

use std::io::{BufRead as _, BufReader, Write as _};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::{Mutex, OnceLock, mpsc};
use std::thread;

use super::dnssec::output;
use super::ports::free_port;
use super::wait::{LIMIT, until_async};

const START_TRIES: usize = 3;

#[derive(Debug)]
pub(crate) struct Postgres {
    port: u16,
    folder: PathBuf,
    /// `None` for the server that `scripts/test` started.
    script: Option<Mutex<Script>>,
}

/// A running `scripts/lib/postgres.sh`.
#[derive(Debug)]
struct Script {
    process: Child,
    answers: mpsc::Receiver<String>,
}

impl Postgres {
    /// The server that tests share: the one `scripts/test` started, or else one per test process.
    /// Queries of server-wide views such as `pg_locks` must filter by database.
    pub(crate) fn shared() -> &'static Self {
        static SHARED: OnceLock<Postgres> = OnceLock::new();
        SHARED.get_or_init(|| match std::env::var("ORDAIN_TEST_SHARED_POSTGRES") {
            Ok(server) => {
                let (port, folder) = server.split_once(' ').unwrap();
                Self { port: port.parse().unwrap(), folder: folder.into(), script: None }
            }
            Err(_) => Self::start(&include_str!("programs/shared_postgres.conf").lines().collect::<Vec<_>>()),
        })
    }

    /// Starts a private server with these settings, for a test that stops or pauses it.
    pub(crate) fn start(settings: &[&str]) -> Self {
        // Another process may take a free port before the server binds it.
        let started = (0..START_TRIES).find_map(|_| run(free_port().port(), settings, None));
        started.unwrap_or_else(|| panic!("postgres does not start (run scripts/test once to install it)"))
    }

    /// Starts a streaming standby of this server.
    pub(crate) fn replica(&self) -> Self {
        (0..START_TRIES).find_map(|_| run(free_port().port(), &[], Some(self.port))).unwrap()
    }

    /// Crashes this server, and starts one without its data at the same address.
    pub(crate) fn rebuild(&mut self, settings: &[&str]) {
        self.kill();
        *self = run(self.port, settings, None).unwrap();
    }

    /// Copies the files of the running server, as a snapshot of its machine does.
    pub(crate) fn take_snapshot(&self) {
        let (port, folder) = (self.port, self.folder.display());
        output(
            "pg_basebackup",
            &format!("-h 127.0.0.1 -p {port} -U ordain -c fast --no-sync -D {folder}/snapshot"),
        );
        output("chown", &format!("-R --reference={folder}/data {folder}/snapshot"));
    }

    /// Gives a stopped server the files of its snapshot. It keeps its system id and its timeline.
    pub(crate) fn revert_to_snapshot(&self) {
        std::fs::rename(self.folder.join("data"), self.folder.join("replaced")).unwrap();
        std::fs::rename(self.folder.join("snapshot"), self.folder.join("data")).unwrap();
    }

    /// Changes a setting for all sessions, and waits until new ones have it.
    pub(crate) async fn set(&self, name: &str, value: &str) {
        let admin = self.client("postgres").await;
        admin.batch_execute(&format!("ALTER SYSTEM SET {name} = '{value}'")).await.unwrap();
        admin.batch_execute("SELECT pg_reload_conf()").await.unwrap();
        self.until(&format!("current_setting('{name}') = '{value}'")).await;
    }

    /// Waits until an SQL condition holds.
    pub(crate) async fn until(&self, condition: &str) {
        let (admin, sql) = (self.client("postgres").await, format!("SELECT {condition}"));
        until_async(condition, async || admin.query_one(sql.as_str(), &[]).await.unwrap().get::<_, bool>(0))
            .await;
    }

    /// Makes this standby the primary.
    pub(crate) async fn promote(&self) {
        let promoted = self.client("postgres").await.query_one("SELECT pg_promote()", &[]).await.unwrap();
        assert!(promoted.get::<_, bool>(0));
    }

    /// Restarts a stopped server as a standby that follows no other.
    pub(crate) fn start_as_standby(&self) {
        std::fs::write(self.folder.join("data/standby.signal"), "").unwrap();
        self.start_again();
    }

    /// The URL of a new, empty database.
    pub(crate) async fn database(&self) -> String {
        let name = format!("t{}", uuid::Uuid::new_v4().simple());
        let admin = self.client("postgres").await;
        admin.batch_execute(&format!("CREATE DATABASE {name}")).await.unwrap();
        self.url(&name)
    }

    pub(crate) fn url(&self, database: &str) -> String {
        format!("postgresql://ordain@127.0.0.1:{}/{database}?sslmode=disable", self.port)
    }

    /// Opens a new connection to `database`.
    pub(crate) async fn client(&self, database: &str) -> tokio_postgres::Client {
        let url = self.url(database);
        let (client, connection) = tokio_postgres::connect(&url, tokio_postgres::NoTls).await.unwrap();
        tokio::spawn(connection);
        client
    }

    pub(crate) fn port(&self) -> u16 {
        self.port
    }

    /// The pid of the postmaster.
    pub(crate) fn pid(&self) -> String {
        let file = std::fs::read_to_string(self.folder.join("data/postmaster.pid")).unwrap();
        file.lines().next().unwrap().to_owned()
    }

    /// The CA certificate that signed the server's certificate for `localhost`.
    pub(crate) fn authority(&self) -> PathBuf {
        self.folder.join("ca.pem")
    }

    /// Shuts the server down cleanly, disconnecting its clients.
    pub(crate) fn stop(&self) {
        self.command("stop");
    }

    /// Simulates a crash.
    pub(crate) fn kill(&self) {
        self.command("kill");
    }

    /// Restarts the server with its existing data.
    pub(crate) fn start_again(&self) {
        self.command("start");
    }

    fn command(&self, command: &str) {
        let Some(script) = &self.script else { panic!("cannot {command} the shared server") };
        let mut script = script.lock().unwrap();
        writeln!(script.process.stdin.as_mut().unwrap(), "{command}").unwrap();
        assert_eq!(script.answers.recv_timeout(LIMIT).as_deref(), Ok("done"), "postgres does not {command}");
    }
}

impl Drop for Script {
    fn drop(&mut self) {
        // `wait` closes the script's input, which makes it stop the server and remove the folder.
        let _ = self.process.wait();
    }
}

fn run(port: u16, settings: &[&str], primary: Option<u16>) -> Option<Postgres> {
    let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("scripts/lib/postgres.sh");
    let mut script = Command::new(script)
        .arg(port.to_string())
        .args(settings)
        .envs(primary.map(|port| ("ORDAIN_POSTGRES_PRIMARY", port.to_string())))
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let (tell, told) = mpsc::channel();
    let lines = BufReader::new(script.stdout.take().unwrap());
    thread::spawn(move || lines.lines().map_while(Result::ok).try_for_each(|line| tell.send(line)));
    let script = Script { process: script, answers: told };
    let folder = script.answers.recv_timeout(LIMIT).ok()?.strip_prefix("ready ")?.into();
    Some(Postgres { port, folder, script: Some(Mutex::new(script)) })
}

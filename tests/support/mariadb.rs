//! A MariaDB server on 127.0.0.1, private to one test.
//!
//! Invariants: it accepts connections once `start` returns, and is killed by pid on drop.

use std::fs::File;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use mysql_async::prelude::Queryable as _;
use mysql_async::{Conn, OptsBuilder};
use tokio::time::{Instant, sleep};

use super::ports::free_port;
use super::wait::LIMIT;

/// The columns of Designate's tables that a migration reads.
pub(crate) const DESIGNATE_SCHEMA: &str = include_str!("programs/designate_schema.sql");

#[derive(Debug)]
pub(crate) struct MariaDb {
    process: Child,
    port: u16,
    folder: tempfile::TempDir,
}

impl MariaDb {
    /// Starts a server with these options, an empty database `designate`, and a user who can only read it.
    pub(crate) async fn start(options: &[&str]) -> Self {
        let (folder, port) = (tempfile::tempdir().unwrap(), free_port().port());
        let log = folder.path().join("log");
        let process = Command::new(Path::new(env!("CARGO_MANIFEST_DIR")).join("scripts/lib/mariadb.sh"))
            .arg(folder.path())
            .arg(port.to_string())
            .args(options)
            .stdin(Stdio::null())
            .stderr(File::create(&log).unwrap())
            .spawn()
            .unwrap();
        let mut server = Self { process, port, folder };
        let deadline = Instant::now() + 3 * LIMIT;
        let mut connection = loop {
            if let Ok(connection) = Conn::new(server.root()).await {
                break connection;
            }
            let is_starting = server.process.try_wait().unwrap().is_none() && Instant::now() < deadline;
            assert!(is_starting, "MariaDB does not start:\n{}", std::fs::read_to_string(&log).unwrap());
            sleep(Duration::from_millis(20)).await;
        };
        let sql = "CREATE DATABASE designate CHARACTER SET utf8; CREATE USER reader IDENTIFIED BY 'se/cr#et'; \
                   GRANT SELECT ON designate.* TO reader";
        connection.query_drop(sql).await.unwrap();
        server
    }

    fn root(&self) -> OptsBuilder {
        OptsBuilder::default().socket(Some(self.socket())).user(Some("root"))
    }

    pub(crate) fn socket(&self) -> String {
        self.folder.path().join("mariadb.sock").to_string_lossy().into_owned()
    }

    /// A session of root in `designate`.
    pub(crate) async fn session(&self) -> Conn {
        Conn::new(self.root().db_name(Some("designate"))).await.unwrap()
    }

    /// Runs statements as root.
    pub(crate) async fn run(&self, sql: &str) {
        let mut session = self.session().await;
        session.query_drop(sql).await.unwrap();
        session.disconnect().await.unwrap();
    }

    /// The URL for the user who can only read.
    pub(crate) fn reader_url(&self) -> String {
        format!("mysql+pymysql://reader:se/cr#et@127.0.0.1:{}/designate?charset=utf8", self.port)
    }

    pub(crate) fn root_url(&self) -> String {
        format!("mysql+pymysql://root@127.0.0.1:{}/designate", self.port)
    }
}

impl Drop for MariaDb {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

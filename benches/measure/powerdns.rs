//! A private PowerDNS instance on SQLite, LMDB or PostgreSQL, with its own directory and free ports on 127.0.0.1.
//!
//! Invariants: its commits are as durable as Ordain's, it is killed on drop, and every wait has a timeout.

use std::net::{SocketAddr, TcpStream};
use std::process::{Child, Command, Stdio};
use std::thread;
use std::time::Duration;

use tokio::time::Instant;

use crate::support::ports::free_port;
use crate::support::postgres::Postgres;
use crate::support::wait::LIMIT;

/// Where Debian's packages install the SQL schemas.
const SCHEMAS: &str = "/usr/share";

#[derive(Debug)]
pub(crate) struct PowerDns {
    api: SocketAddr,
    process: Child,
    _folder: tempfile::TempDir,
}

impl PowerDns {
    /// Starts PowerDNS on SQLite in WAL mode, which Ordain also uses.
    pub(crate) fn on_sqlite() -> Self {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("pdns.db");
        let database = rusqlite::Connection::open(&file).unwrap();
        database.pragma_update(None, "journal_mode", "WAL").unwrap();
        database.execute_batch(&schema("sqlite3")).unwrap();
        drop(database);
        let settings =
            format!("launch=gsqlite3\ngsqlite3-database={}\ngsqlite3-pragma-synchronous=2\n", file.display());
        Self::start(folder, &settings)
    }

    /// Starts PowerDNS on LMDB, its fastest back end. Before PowerDNS 4.9 it does not sync commits by default.
    pub(crate) fn on_lmdb() -> Self {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("pdns.lmdb");
        let settings = format!("launch=lmdb\nlmdb-filename={}\nlmdb-sync-mode=sync\n", file.display());
        Self::start(folder, &settings)
    }

    /// Starts PowerDNS on a new, empty database of `postgres`.
    pub(crate) async fn on_postgres(postgres: &Postgres) -> Self {
        let url = postgres.database().await;
        let database = url.rsplit('/').next().unwrap().split('?').next().unwrap();
        postgres.client(database).await.batch_execute(&schema("pgsql")).await.unwrap();
        let settings = format!(
            "launch=gpgsql\ngpgsql-host=127.0.0.1\ngpgsql-port={}\ngpgsql-dbname={database}\ngpgsql-user=ordain\n",
            postgres.port()
        );
        Self::start(tempfile::tempdir().unwrap(), &settings)
    }

    fn start(folder: tempfile::TempDir, settings: &str) -> Self {
        let (api, dns) = (free_port(), free_port());
        let text = format!(
            "{settings}api=yes\napi-key=measured\nwebserver=yes\nwebserver-address=127.0.0.1\nwebserver-port={}\n\
             webserver-loglevel=none\nlocal-address=127.0.0.1\nlocal-port={}\nsocket-dir={}\nloglevel=3\n\
             security-poll-suffix=\n",
            api.port(),
            dns.port(),
            folder.path().display()
        );
        std::fs::write(folder.path().join("pdns.conf"), text).unwrap();
        let path = format!("{}:/usr/sbin", std::env::var("PATH").unwrap_or_default());
        let process = Command::new("pdns_server")
            .env("PATH", path)
            .arg(format!("--config-dir={}", folder.path().display()))
            .args(["--daemon=no", "--guardian=no"])
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()
            .expect("pdns_server is missing: scripts/lib/install.sh pdns_server");
        let server = Self { api, process, _folder: folder };
        let begun = Instant::now();
        while TcpStream::connect(api).is_err() {
            assert!(begun.elapsed() < LIMIT, "PowerDNS does not start");
            thread::sleep(Duration::from_millis(10));
        }
        server
    }

    /// Listen address of the API.
    pub(crate) fn api(&self) -> SocketAddr {
        self.api
    }
}

impl Drop for PowerDns {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

fn schema(kind: &str) -> String {
    let file = format!("{SCHEMAS}/pdns-backend-{kind}/schema/schema.{kind}.sql");
    std::fs::read_to_string(&file).expect("PowerDNS is missing: scripts/lib/install.sh pdns_server")
}

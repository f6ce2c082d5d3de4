//! Each protection in each layout. A cell that does not run has its reason.

use hickory_proto::rr::RecordType;
use ordain_domain::dns::host_port::HostPort;

use self::Cell::{Needless, Runs};
use super::site::{Layout, Site};
use crate::postgres::hosts::accidents::{administer, name_of};
use crate::support::dns::answer;
use crate::support::postgres::Postgres;
use crate::support::rabbitmq::Rabbit;
use crate::support::wait::{until, until_async, until_some};

#[derive(Debug, Clone, Copy)]
enum Protection {
    BackupAlarm,
    StatusWithoutBroker,
    StatusWithoutDatabase,
    LocalCopy,
    RefusalOfEmptyDatabase,
    Recovery,
}

enum Cell {
    Runs,
    Needless(&'static str),
}

const LAYOUTS: [Layout; 3] = [Layout::EqualHosts, Layout::SeparateServices, Layout::TwoServers];
const NO_BROKER: Cell = Needless("its messages stay in each process");
const OWN_FILE: Cell =
    Needless("its database is a file beside the name server, and cannot be away by itself");

/// The rows tell one story, so each layout is set up once.
const TABLE: [(Protection, [Cell; LAYOUTS.len()]); 6] = [
    (Protection::BackupAlarm, [Runs, Runs, Runs]),
    (Protection::StatusWithoutBroker, [NO_BROKER, Runs, NO_BROKER]),
    (Protection::StatusWithoutDatabase, [Runs, Runs, Runs]),
    (Protection::LocalCopy, [Runs, Runs, OWN_FILE]),
    (Protection::RefusalOfEmptyDatabase, [Runs, Runs, Runs]),
    (Protection::Recovery, [Runs, Runs, Runs]),
];

struct Story {
    layout: Layout,
    site: Site,
    url: String,
    broker: Option<Rabbit>,
}

#[tokio::test]
async fn equal_hosts_have_every_protection() {
    check(Layout::EqualHosts).await;
}

#[tokio::test]
async fn separate_services_have_every_protection() {
    check(Layout::SeparateServices).await;
}

#[tokio::test]
async fn two_servers_have_every_protection() {
    check(Layout::TwoServers).await;
}

async fn check(layout: Layout) {
    let url = Postgres::shared().database().await;
    let mut broker = None;
    let site = Site::start_with(layout, &url, || broker.insert(Rabbit::start()).address());
    administer(
        site.operator(),
        &["zone create example.org", "record set example.org www A 192.0.2.1 --wait"],
    );
    let mut story = Story { layout, site, url, broker };
    let column = LAYOUTS.iter().position(|one| *one == layout).unwrap();
    for (protection, cells) in TABLE {
        if let Needless(reason) = cells[column] {
            eprintln!("{protection:?} is needless, because {reason}");
            continue;
        }
        eprintln!("{protection:?}");
        match protection {
            Protection::BackupAlarm => story.miss_the_backups().await,
            Protection::StatusWithoutBroker => story.lose_the_broker(),
            Protection::StatusWithoutDatabase => story.lose_the_database().await,
            Protection::LocalCopy => story.restart_without_database().await,
            Protection::RefusalOfEmptyDatabase => story.offer_an_empty_database().await,
            Protection::Recovery => story.restore_the_backup().await,
        }
    }
}

impl Story {
    fn status(&self) -> String {
        self.site.run("status").unwrap_or_else(|text| text)
    }

    fn until_status(&self, wanted: &str) -> String {
        until_some(wanted, || Some(self.status()).filter(|status| status.contains(wanted)))
    }

    async fn administer_server(&self, statement: &str) {
        let statement = statement.replace("{}", name_of(&self.url));
        Postgres::shared().client("postgres").await.batch_execute(&statement).await.unwrap();
    }

    /// Waits until each name server has the record that is newer than the backup.
    async fn until_newer_answers(&self) {
        for at in self.site.name_servers() {
            let server = HostPort::new(at.ip().to_string(), at.port());
            let ask = async || answer(&server, "www.example.org.", RecordType::A, false).await;
            until_async("the newer answer", async || ask().await.is_ok_and(|found| found == ["192.0.2.2"]))
                .await;
        }
    }

    /// Leaves the backup `backup.db`, and a change that it lacks.
    async fn miss_the_backups(&mut self) {
        self.site.processes[0].stop();
        let long_ago = "INSERT INTO backups (id, expected_since) VALUES (1, 0) ON CONFLICT (id) DO UPDATE SET expected_since = 0";
        if self.layout == Layout::TwoServers {
            let file = self.site.operator().path("data/ordain.db");
            rusqlite::Connection::open(file).unwrap().execute_batch(long_ago).unwrap();
        } else {
            Postgres::shared().client(name_of(&self.url)).await.batch_execute(long_ago).await.unwrap();
        }
        self.site.start_again();
        self.site.until_ready();
        self.until_status("no backup has been made");
        self.site.run("db backup backup.db").unwrap();
        assert!(!self.status().contains("no backup has been made"));
        until("a change", || {
            self.site.operator().as_admin("record set example.org www A 192.0.2.2 --wait").is_ok()
        });
        self.until_newer_answers().await;
    }

    fn lose_the_broker(&mut self) {
        self.broker.as_mut().unwrap().stop();
        let status = self.until_status("broker");
        assert!(status.starts_with("CRITICAL") && !status.contains("systemctl stop"), "{status}");
        self.broker.as_mut().unwrap().start_again();
        self.site.until_ready();
    }

    async fn lose_the_database(&mut self) {
        // A stop writes the last second to the state folder.
        self.site.stop();
        if self.layout == Layout::TwoServers {
            for suffix in ["", "-wal", "-shm"] {
                drop(std::fs::remove_file(self.site.operator().path(&format!("data/ordain.db{suffix}"))));
            }
        } else {
            self.site.start_again();
            self.site.until_ready();
            self.administer_server("DROP DATABASE {} WITH (FORCE)").await;
        }
        let status = self.site.run("status").unwrap_err();
        assert!(status.contains("database") && !status.contains("systemctl stop"), "{status}");
        self.until_newer_answers_elsewhere().await;
    }

    /// Like [`Self::until_newer_answers`], without a first server, which needs its file.
    async fn until_newer_answers_elsewhere(&self) {
        if self.layout != Layout::TwoServers {
            self.until_newer_answers().await;
        }
    }

    async fn restart_without_database(&mut self) {
        self.site.kill();
        self.site.start_again();
        for host in self.site.hosts() {
            until("the name server", || std::net::TcpStream::connect(host.dns).is_ok());
            let ask = async || host.ask("www.example.org.", RecordType::A).await;
            until_async("the copy's answer", async || ask().await.is_ok()).await;
            assert_eq!(ask().await.unwrap(), ["192.0.2.2"]);
        }
    }

    async fn offer_an_empty_database(&mut self) {
        if self.layout != Layout::TwoServers {
            self.administer_server("CREATE DATABASE {}").await;
        }
        self.site.start_again();
        self.site.until_reported("ordain db accept-empty");
        assert!(self.site.operator().as_admin("zone create example.net").is_err());
        self.until_newer_answers_elsewhere().await;
    }

    async fn restore_the_backup(&mut self) {
        if self.layout == Layout::TwoServers {
            self.site.kill();
        }
        let printed = self.site.run("db restore backup.db").unwrap();
        self.site.start_again();
        self.site.until_ready();
        until("a change", || {
            self.site.operator().as_admin("record set example.org later A 192.0.2.3 --wait").is_ok()
        });
        assert_eq!(self.site.addresses("example.org")["www.example.org."], "192.0.2.2");
        self.until_newer_answers().await;
        // On SQLite the restore recovers the zone, and on PostgreSQL the hosts do.
        let listed = self.site.run("db recover").unwrap();
        assert!(
            printed.contains("recovered example.org.") || listed.contains("example.org. was recovered"),
            "{listed}"
        );
    }
}

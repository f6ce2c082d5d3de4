//! The PostgreSQL servers of a site, and what happens to them.

use super::resolvers::Resolvers;
use super::site::Site;
use crate::postgres::hosts::accidents::{dump, name_of, with_dump};
use crate::support::postgres::Postgres;
use crate::support::wait::until;

const SETTINGS: &[&str] = &["fsync=off"];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Event {
    /// The database's machine is lost, and a new one gets the dump.
    LostDatabase,
    /// The database is dropped, and there is no dump.
    EmptiedDatabase,
    /// The primary is lost, and a standby that has stopped following it is promoted.
    LaggingStandby,
    /// After a power cut of Ordain and the promoted standby, only Ordain and the former primary boot.
    FormerPrimary,
    /// The machine with the database and the site's first process goes back to a snapshot.
    Snapshot,
    /// Ordain and the database stop and start in order.
    Restart,
    /// The primary stops in order, and a standby that has everything is promoted.
    CleanFailOver,
}

impl Event {
    pub(super) const fn loses_data(self) -> bool {
        !matches!(self, Self::Restart | Self::CleanFailOver)
    }
}

pub(super) struct Database {
    event: Event,
    first: Postgres,
    standby: Option<Postgres>,
    url: String,
}

impl Database {
    pub(super) async fn start(event: Event) -> Self {
        let first = Postgres::start(SETTINGS);
        let mut url = first.database().await;
        let has_standby =
            matches!(event, Event::LaggingStandby | Event::FormerPrimary | Event::CleanFailOver);
        let standby = has_standby.then(|| first.replica());
        if let Some(standby) = &standby {
            let port = first.port();
            url = url.replace(&format!(":{port}/"), &format!(":{port},127.0.0.1:{}/", standby.port()));
        }
        Self { event, first, standby, url }
    }

    pub(super) fn url(&self) -> &str {
        &self.url
    }

    fn standby(&self) -> &Postgres {
        self.standby.as_ref().unwrap()
    }

    /// Keeps the state to which the accident goes back.
    pub(super) async fn back_up(&self, site: &Site) {
        match self.event {
            Event::LostDatabase => dump(site.operator(), &self.url),
            Event::LaggingStandby => {
                let primary = self.first.client("postgres").await;
                let position: String =
                    primary.query_one("SELECT pg_current_wal_lsn()::TEXT", &[]).await.unwrap().get(0);
                self.standby().until(&format!("pg_last_wal_replay_lsn() >= '{position}'")).await;
                self.standby().stop();
            }
            Event::FormerPrimary => {
                assert!(site.run("db recover --former-primary").unwrap_err().contains("nothing was changed"));
                self.first.stop();
                self.standby().promote().await;
                for host in site.hosts() {
                    until("the fail-over", || {
                        host.as_admin("record set example.org www A 192.0.2.1").is_ok()
                    });
                }
            }
            Event::Snapshot => {
                site.take_snapshot();
                self.first.take_snapshot();
            }
            Event::EmptiedDatabase | Event::Restart | Event::CleanFailOver => {}
        }
    }

    /// Takes the database away.
    pub(super) async fn fail(&self, site: &mut Site, resolvers: &Resolvers) {
        match self.event {
            Event::LostDatabase | Event::LaggingStandby => self.first.kill(),
            Event::EmptiedDatabase => self.administer("DROP DATABASE {} WITH (FORCE)").await,
            Event::FormerPrimary => {
                resolvers.allow_outage(site.own_name_servers());
                site.kill();
                self.standby().kill();
            }
            Event::Snapshot => {
                resolvers.allow_outage(site.own_name_servers().min(1));
                site.processes[0].kill();
                self.first.kill();
            }
            Event::Restart => {
                resolvers.allow_outage(site.own_name_servers());
                site.stop();
                self.first.stop();
            }
            Event::CleanFailOver => self.first.stop(),
        }
    }

    /// Does what the manual tells the operator. Each name server must answer while the site waits for the next step.
    pub(super) async fn bring_back(&mut self, site: &mut Site, resolvers: &Resolvers) {
        match self.event {
            Event::LostDatabase => {
                self.first.rebuild(SETTINGS);
                self.create_empty(site, resolvers).await;
                with_dump(site.operator(), "pg_restore", &self.url, &["--exit-on-error"]);
            }
            Event::EmptiedDatabase => {
                self.create_empty(site, resolvers).await;
                site.run("db accept-empty").unwrap();
                site.create_token("successor", "admin.token");
            }
            Event::LaggingStandby => {
                self.standby().start_again();
                site.until_reported("database");
                resolvers.until_all_answer();
                self.standby().promote().await;
            }
            Event::FormerPrimary => {
                self.first.start_again();
                site.start_again();
                site.until_reported("ordain db recover --former-primary");
                resolvers.until_all_answer();
                assert!(site.operator().as_admin("record set example.org early A 192.0.2.1").is_err());
                site.run("db recover --former-primary").unwrap();
            }
            Event::Snapshot => {
                self.first.revert_to_snapshot();
                site.revert_to_snapshot();
                site.start_again();
                self.first.start_again();
            }
            Event::Restart => {
                self.first.start_again();
                site.start_again();
            }
            Event::CleanFailOver => self.standby().promote().await,
        }
    }

    async fn create_empty(&self, site: &mut Site, resolvers: &Resolvers) {
        self.administer("CREATE DATABASE {}").await;
        site.until_reported("ordain db accept-empty");
        resolvers.until_all_answer();
    }

    /// Runs a statement in which `{}` stands for the database's name.
    async fn administer(&self, statement: &str) {
        let statement = statement.replace("{}", name_of(&self.url));
        self.first.client("postgres").await.batch_execute(&statement).await.unwrap();
    }
}

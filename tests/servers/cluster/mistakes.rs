//! An operator's mistakes on a further host: a stray process, an api without a strategy, and another quota.

use std::net::SocketAddr;
use std::process::Command;

use serde_json::Value;
use tempfile::TempDir;

use crate::support::client::Client as _;
use crate::support::part::{Part, program};
use crate::support::ports::free_port;
use crate::support::postgres::Postgres;
use crate::support::rabbitmq::{Rabbit, unique_prefix};
use crate::support::server::run;
use crate::support::wait::{eventually, until};

const ALL: &str = "api,central,mdns,worker,producer";

/// One correct process, whose api demands a token.
struct Site {
    main: Part,
    shared_settings: String,
    folder: TempDir,
}

impl Site {
    async fn start() -> Self {
        let folder = tempfile::tempdir().unwrap();
        let shared_settings = format!(
            "transport.kind = 'amqp'\ntransport.amqp.urls = ['{}']\ntransport.amqp.exchange_prefix = '{}'\n\
             database.url = '{}'\ndatabase.pool_size = 4\nheartbeat.interval = '1s'\n\
             producer.service_status.interval = '1s'\n",
            Rabbit::shared().url(),
            unique_prefix(),
            Postgres::shared().database().await
        );
        let settings = format!(
            "{shared_settings}node.host = 'main'\nauth.strategy = 'token'\napi.listen = ['{}']\nmdns.listen = ['{}']\n",
            free_port(),
            free_port()
        );
        let mut main = Part::start_unit(folder.path(), "main", ALL, &settings);
        main.until_ready();
        let site = Self { main, shared_settings, folder };
        site.until_problems(&[]).await;
        site
    }

    fn start_stray(&self, services: &str, api: SocketAddr, more: &str) -> Part {
        let settings =
            format!("{}node.host = 'stray'\napi.listen = ['{api}']\n{more}\n", self.shared_settings);
        Part::start_unit(self.folder.path(), "stray", services, &settings)
    }

    /// Waits until `status` lists exactly one problem for each text, as "LEVEL problem".
    async fn until_problems(&self, expected: &[&str]) {
        eventually(async || {
            let output = Command::new(program())
                .args(["status", "--json", "--config"])
                .arg(self.main.config())
                .output();
            let status: Value = serde_json::from_slice(&output.unwrap().stdout).unwrap();
            let line = |one: &Value| {
                format!("{} {}", one["level"].as_str().unwrap(), one["problem"].as_str().unwrap())
            };
            let found = Vec::from_iter(status["findings"].as_array().unwrap().iter().map(line));
            let is_listed = |text: &&str| found.iter().any(|line| line.contains(text));
            if found.len() == expected.len() && expected.iter().all(is_listed) {
                Ok(())
            } else {
                Err(found.join("\n"))
            }
        })
        .await;
    }
}

#[tokio::test]
async fn stray_process_opens_nothing_and_periodic_work_resumes_after_it() {
    let site = Site::start().await;
    let api = free_port();
    let mut stray = site.start_stray("api,producer", api, "");
    until("the stray to listen", || std::net::TcpStream::connect(api).is_ok());
    until("the refusal", || api.get("/v2/zones").is(503)["type"] == "held_back");
    site.until_problems(&["has no [auth] strategy", "do not share one coordinator"]).await;
    until("the real producer to be fenced", || site.main.log().contains("stale fencing token"));

    let before = site.main.log().len();
    stray.stop();
    until("the fenced task to succeed", || {
        site.main.log()[before..]
            .lines()
            .any(|line| line.contains("recovered") && line.contains("service_status"))
    });
    site.until_problems(&["WARNING the host stray is lost"]).await;
    run(&["service", "clean", "--config", site.main.config().to_str().unwrap()]).unwrap();
    site.until_problems(&[]).await;
}

#[tokio::test]
async fn open_api_is_critical_and_another_quota_is_named() {
    let site = Site::start().await;
    let api = free_port();
    let mut stray = site.start_stray("api,central", api, "auth.strategy = 'none'\ncentral.quotas.zones = 77");
    stray.until_ready();
    api.get("/v2/zones").is(200);
    site.until_problems(&[
        "CRITICAL the api on stray asks for no token",
        "WARNING [central.quotas] zones differs between hosts: 77 on stray and the default on main",
    ])
    .await;
}

#[tokio::test]
async fn last_api_stays_closed_after_a_clean_up_and_that_is_critical() {
    let mut site = Site::start().await;
    let api = free_port();
    let mut stray = site.start_stray(ALL, api, &format!("mdns.listen = ['{}']", free_port()));
    site.until_problems(&["has no [auth] strategy", "do not share one coordinator"]).await;
    site.main.stop();
    run(&["service", "clean", "--config", site.main.config().to_str().unwrap()]).unwrap();
    site.until_problems(&["CRITICAL no api serves", "has no [auth] strategy", "api on main is STOPPED"])
        .await;
    assert_eq!(api.get("/v2/zones").is(503)["type"], "held_back");
    stray.stop();
}

//! A deployment with the API separated from the other services by a broker, including a broker restart.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use ordain::deployment::{Dependencies, Deployment, ServiceName, Services};
use ordain::internal::dns::client::{Arrived, ArrivedSet, TransferError, TransferLimits, Transfers};
use ordain::internal::dns::tsig::SignedBy;
use ordain::internal::http::LocalApi;
use ordain::testing::{Failure, SharedWorld, Spec};
use ordain::transport::run_threaded;
use ordain_config::{BrokerUrl, DatabaseUrl, PostgresUrl, Settings, TransportKind};
use ordain_domain::dns::host_port::HostPort;
use ordain_domain::dns::name::Name;
use ordain_domain::dns::rdata::{RData, Soa};
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::dns::serial::Serial;
use ordain_domain::dns::ttl::Ttl;
use serde_json::json;
use tokio::time::{Instant, timeout};

use crate::support::client::{Client as _, Scope as _, Scoped};
use crate::support::ports::free_port;
use crate::support::rabbitmq::{Rabbit, unique_prefix};
use crate::support::wait::LIMIT;

/// Starts `services` and waits until they are ready.
pub(crate) async fn start(
    config: Settings,
    services: &[ServiceName],
    dependencies: Dependencies,
) -> Deployment {
    let services = Services::of(services);
    let mut deployment = Deployment::launch_with(config, &services, dependencies).await.unwrap();
    deployment.ready().await.unwrap();
    deployment
}

fn config(folder: &Path, broker: &Rabbit) -> Settings {
    let mut config = Settings::default();
    config.api.listen.clear();
    config.mdns.listen = vec![free_port()];
    config.database.url = DatabaseUrl::SqliteFile(folder.join("ordain.db"));
    config.coordinator.state_path = None;
    config.transport.kind = TransportKind::Amqp;
    config.transport.amqp.urls = vec![BrokerUrl::parse(&broker.url()).unwrap()];
    config
}

async fn member(deployment: &Deployment) -> Scoped<LocalApi> {
    LocalApi::start(deployment.api().unwrap()).await.acting_as("p1", "member,reader")
}

/// Creates a zone, retrying on 503, and waits until it is ACTIVE.
async fn zone(api: &Scoped<LocalApi>, name: &str) {
    let body = json!({"name": name, "email": "admin@example.org"});
    let created = async {
        loop {
            let reply = api.post("/v2/zones", &body).await;
            if reply.status == 202 {
                return reply;
            }
            reply.is(503);
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    };
    let created = timeout(LIMIT, created).await.unwrap();
    let path = format!("/v2/zones/{}", created["id"].as_str().unwrap());
    let deadline = Instant::now() + LIMIT;
    loop {
        let reply = api.get(&path).await;
        if reply["status"] == "ACTIVE" {
            return;
        }
        assert!(Instant::now() < deadline, "{name} is not ACTIVE: {reply:?}");
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

#[test]
fn separate_api_survives_broker_restart() {
    let mut broker = Rabbit::start();
    let folder = tempfile::tempdir().unwrap();
    run_threaded(async {
        let behind = config(folder.path(), &broker);
        let mut before = behind.clone();
        before.mdns.listen.clear();
        let services = [ServiceName::Central, ServiceName::Mdns, ServiceName::Worker, ServiceName::Producer];
        let behind = start(behind, &services, Dependencies::real()).await;
        let before = start(before, &[ServiceName::Api], Dependencies::real()).await;
        let api = member(&before).await;
        zone(&api, "first.example.").await;

        broker.kill();
        let asked = Instant::now();
        let body = json!({"name": "lost.example.", "email": "admin@example.org"});
        api.post("/v2/zones", body).await.is(503);
        assert!(asked.elapsed() < Duration::from_secs(30), "{:?}", asked.elapsed());

        broker.start_again();
        zone(&api, "second.example.").await;
        let list = api.get("/v2/zones").await.body;
        assert_eq!(list["zones"].as_array().unwrap().len(), 2, "{list}");
        before.drain().await;
        behind.drain().await;
    });
}

/// A master whose zones have 1000 recordsets of 1 kB and one of 3 MB, which is more than one message holds.
#[derive(Debug)]
struct LargeMaster;

#[async_trait::async_trait]
impl Transfers for LargeMaster {
    async fn transfer(
        &self,
        _: &HostPort,
        zone: &Name,
        _: &TransferLimits,
        _: Option<&SignedBy>,
    ) -> Result<Arrived, TransferError> {
        let (ttl, filler) = (Ttl::new(300).unwrap(), format!(" \"{}\"", "x".repeat(250)).repeat(4));
        let set = |label: String, count| ArrivedSet {
            name: Name::parse(&format!("{label}.{zone}")).unwrap(),
            kind: RecordType::Txt,
            ttl,
            records: (0..count)
                .map(|n| RData::parse(RecordType::Txt, &format!("\"{n}\"{filler}")).unwrap())
                .collect(),
        };
        let mut sets: Vec<_> = (0..1000).map(|n| set(format!("small{n}"), 1)).collect();
        sets.insert(500, set("large".into(), 3000));
        let (mname, rname, serial) = (zone.clone(), Name::parse("admin.example.").unwrap(), Serial::new(7));
        let soa = Soa { mname, rname, serial, refresh: 3600, retry: 600, expire: 86_400, minimum: 60 };
        Ok(Arrived { soa, soa_ttl: ttl, sets })
    }
}

#[test]
fn worker_without_database_publishes_and_transfers_through_two_centrals() {
    let folder = tempfile::tempdir().unwrap();
    run_threaded(async {
        let mut config = config(folder.path(), Rabbit::shared());
        config.transport.amqp.exchange_prefix = unique_prefix();
        let services = [ServiceName::Api, ServiceName::Central, ServiceName::Mdns];
        let first = start(config.clone(), &services, Dependencies::real()).await;
        let second = start(config.clone(), &[ServiceName::Central], Dependencies::real()).await;
        config.database.url = DatabaseUrl::Postgres(PostgresUrl::new("postgresql:///?is=ignored".into()));
        let dependencies =
            Dependencies { transfers: std::sync::Arc::new(LargeMaster), ..Dependencies::real() };
        let worker = start(config, &[ServiceName::Worker], dependencies).await;
        assert!(worker.health().report().parts.iter().all(|(name, _)| *name != "database"));
        let api = member(&first).await;
        zone(&api, "primary.example.").await;

        let body = json!({"name": "secondary.example.", "type": "SECONDARY", "masters": ["192.0.2.1"]});
        let created = api.post("/v2/zones", body).await.body;
        let path = format!("/v2/zones/{}", created["id"].as_str().unwrap());
        let deadline = Instant::now() + LIMIT;
        while api.get(&path).await["status"] != "ACTIVE" {
            assert!(Instant::now() < deadline, "the secondary zone is not transferred");
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
        let all = api.get(&format!("{path}/recordsets?type=TXT&limit=1")).await.body;
        assert_eq!(all["metadata"]["total_count"], 1001);
        let query = format!("{path}/recordsets?name=large.secondary.example.");
        let large = api.get(&query).await.body;
        assert_eq!(large["recordsets"][0]["records"].as_array().unwrap().len(), 3000);
        for deployment in [worker, second, first] {
            deployment.drain().await;
        }
    });
}

/// Runs `ordain service …` on a blocking thread and returns its stdout.
async fn service(arguments: &[&str], file: &Path) -> String {
    let mut command = Command::new(env!("CARGO_BIN_EXE_ordain"));
    command.arg("service").args(arguments).arg("--config").arg(file);
    let run = tokio::task::spawn_blocking(move || command.output().unwrap());
    let output = timeout(LIMIT, run).await.unwrap().unwrap();
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).unwrap()
}

#[test]
fn withdraw_and_readmit_affect_one_api_instance() {
    let broker = Rabbit::shared();
    let folder = tempfile::tempdir().unwrap();
    run_threaded(async {
        let mut config = config(folder.path(), broker);
        config.transport.amqp.exchange_prefix = unique_prefix();
        config.mdns.listen.clear();
        let file = folder.path().join("ordain.toml");
        let text = format!(
            "[database]\nurl = \"sqlite:{}\"\n[transport]\nkind = \"amqp\"\n[transport.amqp]\nurls = [\"{}\"]\nexchange_prefix = \"{}\"\n",
            folder.path().join("ordain.db").display(),
            broker.url(),
            config.transport.amqp.exchange_prefix
        );
        std::fs::write(&file, text).unwrap();
        let both = [ServiceName::Central, ServiceName::Api];
        let first = start(config.clone(), &both, Dependencies::real()).await;
        let second = start(config, &[ServiceName::Api], Dependencies::real()).await;
        let (one, two) = (member(&first).await, member(&second).await);
        let health = async || {
            let [one, two] = [&one, &two].map(|api| api.get("/healthcheck"));
            let (one, two) = (one.await.status, two.await.status);
            [one.min(two), one.max(two)]
        };
        let well = async {
            while health().await != [200, 200] {
                tokio::time::sleep(Duration::from_millis(20)).await;
            }
        };
        timeout(LIMIT, well).await.unwrap();

        let deadline = Instant::now() + LIMIT;
        let instance = loop {
            let list = service(&["list"], &file).await;
            let apis: Vec<_> = list.lines().filter(|line| line.starts_with("api\t")).collect();
            if apis.len() == 2 {
                break apis[0].rsplit('\t').next().unwrap().to_owned();
            }
            assert!(Instant::now() < deadline, "{list}");
        };
        let told = service(&["withdraw", &instance], &file).await;
        assert!(told.starts_with("withdrawn\t0 connections\t"), "{told}");
        assert_eq!(health().await, [200, 503]);
        let told = service(&["readmit", &instance], &file).await;
        assert!(told.starts_with("admitted\t0 connections\t"), "{told}");
        assert_eq!(health().await, [200, 200]);
        second.drain().await;
        first.drain().await;
    });
}

#[tokio::test]
async fn world_with_tokens_starts_over_the_broker() -> Result<(), Failure> {
    let spec = Spec::held().with_toml("auth.strategy = 'token'")?.over(&Rabbit::shared().url().parse()?);
    let world = SharedWorld::start(spec).await?;
    world.sign_in("shop").await?;
    assert_eq!(world.api().create_zone("example.org.").await?.rest["project_id"], "shop");
    Ok(())
}

//! The API during start-up, while another process holds the lock for pool updates.

use std::sync::Arc;
use std::time::Duration;

use coordinator::{Coordinator as _, Lease, Solo, Terms};
use ordain::deployment::{Dependencies, Deployment, ServiceName, Services};
use ordain::internal::actors::central::pools::apply::{Options, apply};
use ordain::internal::deployment::{open_store, singleton};
use ordain::internal::http::LocalApi;
use ordain::testing::{Failure, Method, run};
use ordain_config::Settings;
use ordain_config::files::pool_file;
use ordain_runtime::clock::Clock;
use serde_json::json;
use tempfile::NamedTempFile;
use tokio::time::sleep;

const POOL: &str = "- name: default\n  ns_records: [{hostname: ns1.example.net., priority: 1}]\n";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum PoolFrom {
    NameServer,
    File,
    /// The pool of the file exists already.
    Database,
}

struct Starting {
    deployment: Deployment,
    api: LocalApi,
    lock: Lease,
    _file: NamedTempFile,
}

async fn launch(pool: PoolFrom) -> Result<Starting, Failure> {
    let tree = json!({"database": {"url": "sqlite::memory:", "acquire_timeout": "30s"}});
    let (mut settings, file) = (Settings::from_tree(tree).unwrap(), NamedTempFile::new()?);
    settings.api.listen.clear();
    // With a producer, the process takes cluster locks.
    let mut services = vec![ServiceName::Api, ServiceName::Central, ServiceName::Producer];
    if pool == PoolFrom::NameServer {
        settings.mdns.listen = vec![([127, 0, 0, 1], 0).into()];
        services.push(ServiceName::Mdns);
    } else {
        std::fs::write(&file, POOL)?;
        settings.pools_file = Some(file.path().to_owned());
    }
    let store = open_store(&settings).await?;
    store.migrate().await?;
    if pool == PoolFrom::Database {
        apply(&store, Clock::system(), &pool_file::parse(POOL)?, Options::default()).await?;
    }
    let solo = Arc::new(Solo::ephemeral());
    let lock = solo.acquire(&singleton::POOLS, Terms::at_once()).await?;
    let dependencies = Dependencies { coordinator: Some(solo), store: Some(store), ..Dependencies::real() };
    let deployment = Deployment::launch_with(settings, &Services::of(&services), dependencies).await?;
    let api = LocalApi::start(deployment.api().unwrap()).await;
    Ok(Starting { deployment, api, lock, _file: file })
}

async fn create_zone(api: &LocalApi) -> u16 {
    let zone = json!({"name": "example.org.", "email": "admin@example.org"}).to_string();
    let reply = api.send(Method::POST, "/v2/zones", &[("Content-Type", "application/json")], zone).await;
    reply.unwrap().status.as_u16()
}

/// Retries after 503, as clients do, for two minutes.
async fn create_zone_with_retries(api: &LocalApi) -> u16 {
    for _ in 0..120 {
        match create_zone(api).await {
            503 => sleep(Duration::from_secs(1)).await,
            status => return status,
        }
    }
    503
}

#[test]
fn first_zone_is_not_refused_while_the_pool_is_being_created() {
    for pool in [PoolFrom::NameServer, PoolFrom::File] {
        run(async move {
            let Starting { mut deployment, api, lock, _file } = launch(pool).await?;
            let release = async {
                sleep(Duration::from_secs(5)).await;
                lock.release().await
            };
            let (status, released) = tokio::join!(create_zone_with_retries(&api), release);
            released?;
            assert_eq!(status, 202, "{pool:?}");
            Ok(deployment.ready().await?)
        });
    }
}

#[test]
fn central_starts_even_if_the_pool_cannot_be_created() {
    run(async {
        let mut starting = launch(PoolFrom::File).await?;
        assert_eq!(create_zone_with_retries(&starting.api).await, 404);
        assert!(starting.deployment.health().is_missing("pools"));
        starting.lock.release().await?;
        starting.deployment.ready().await?;
        assert_eq!(create_zone(&starting.api).await, 202);
        Ok(())
    });
}

#[test]
fn central_does_not_wait_for_the_update_of_an_existing_pool() {
    run(async {
        let starting = launch(PoolFrom::Database).await?;
        let health = starting.deployment.health();
        assert!(health.is_missing("pools") && !health.is_missing("central"), "{:?}", health.report());
        assert_eq!(create_zone(&starting.api).await, 202);
        Ok(())
    });
}

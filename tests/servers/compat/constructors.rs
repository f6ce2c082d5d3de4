//! The released constructors and loaders in `src/compat` still do what they did.

use std::sync::Arc;

use coordinator::{Member, MemberId, Solo};
use ordain::actors::central::CentralService;
use ordain::actors::central::api::outbox::TakeNotifications;
use ordain::actors::central::api::zones::CreateZone;
use ordain::actors::central::api::{self, Central};
use ordain::actors::mdns::MdnsService;
use ordain::actors::producer::{Peers, ProducerService};
use ordain::actors::sink::{Handlers, Planner, SinkService};
use ordain::actors::worker::api::{RecoverShards, Worker};
use ordain::actors::worker::backends::Backends;
use ordain::actors::worker::{WorkerParts, WorkerService};
use ordain::clock::Clock;
use ordain::config::designate::Needs;
use ordain::config::load::Sources;
use ordain::config::{
    Config, DatabaseUrl, HandlerConfig, NotificationDriver, ProducerConfig, Settings, TaskName,
};
use ordain::deployment::{Dependencies, Deployment, ServiceKind, local_central, start_local_central};
use ordain::dns::client::SocketExchange;
use ordain::domain::auth::policy::{Policy, PolicyInForce};
use ordain::domain::dns::host_port::HostPort;
use ordain::domain::service::shard::Shard;
use ordain::domain::service::shard_lease::ShardLease;
use ordain::domain::service::tick::Tick;
use ordain::domain::zone::ZoneKind;
use ordain::health::Condition;
use ordain::store::Store;
use ordain::testing::{Spec, World, run};
use ordain::transport::{
    Cx, Executor, Handle as _, Host, HostConfig, InProcess, Service as _, Transport as _, run_threaded,
};
use serde_json::json;
use tokio_util::sync::CancellationToken;

use crate::support::central::{member, new_zone, rig};
use crate::support::events::instance_created;
use crate::support::wait::LIMIT;

fn sources(variables: &[(&str, &str)]) -> Sources {
    let environment = variables.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect();
    Sources { environment, ..Sources::default() }
}

#[test]
fn each_loader_reads_and_requires_its_sections() {
    let valid = sources(&[("ORDAIN__CENTRAL__QUOTAS__ZONES", "7")]);
    assert_eq!(valid.load().unwrap().central.quotas.zones, 7);
    assert_eq!(valid.load_settings().unwrap(), valid.settings(Needs::EVERYTHING).unwrap());
    assert_eq!(Config::from_tree(json!({})), Ok(Config::default()));

    let bad_database = sources(&[("ORDAIN__DATABASE__URL", "mysql://db/ordain")]);
    assert!(bad_database.load_settings().is_err() && bad_database.load_for(Needs::NOTHING, true).is_err());
    assert_eq!(bad_database.load_without_database().unwrap().database, Config::default().database);
    assert!(bad_database.load_for(Needs::NOTHING, false).is_ok());

    let no_password = sources(&[("ORDAIN__AUTH__STRATEGY", "keystone")]);
    assert!(no_password.load_settings().is_err() && no_password.load_without_database().is_err());
    no_password.load_for(Needs::NOTHING, true).unwrap();
}

#[test]
fn central_notifies_only_after_its_setter() {
    run(async {
        let store = Store::open("sqlite::memory:").await?;
        let rig = rig(store, Arc::new(InProcess::typed()), Config::default().central).await;
        let mut config = Config::default();
        config.central.quotas.zones = 2;
        config.notifications.driver = NotificationDriver::MessagingV2;
        let (transport, policy) = (InProcess::typed(), PolicyInForce::new(Policy::defaults()?));
        let (store, worker) = (rig.store.clone(), transport.service_ref());
        let silent = CentralService::new(store, Clock::system(), policy, config.central, worker);
        let (system, take) = (Cx::system(LIMIT), TakeNotifications { token: 1, limit: 10 });
        silent.handle(&member("p1"), new_zone("one.example.")).await?;
        assert!(silent.handle(&system, take.clone()).await?.is_empty());

        let notifying = Arc::new(silent.notifying(&config.notifications, "host1"));
        let inbox = Host::start(notifying, api::routes(), HostConfig::default(), &Executor::current()?);
        let _serving = transport.serve(Central::endpoint(), inbox).await?;
        let central = transport.service_ref::<Central>();
        central.call(&member("p1"), new_zone("two.example.")).await?;
        let queued = format!("{:?}", central.call(&system, take).await?);
        assert!(queued.contains("central.host1"), "{queued}");
        let refusal = central.call(&member("p1"), new_zone("three.example.")).await.unwrap_err();
        assert_eq!(refusal.kind, "over_quota");
        Ok(())
    });
}

#[test]
fn local_central_has_the_newer_keys_only_if_it_gets_the_settings() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("ordain.db");
    let tree = json!({"worker": {"xfr": {"allow_masters": ["127.0.0.1/32"]}}});
    let mut settings = Settings::from_tree(tree).unwrap();
    settings.database.url = DatabaseUrl::SqliteFile(file.clone());
    let masters = vec![HostPort::new("198.51.100.2", 53)];
    let secondary =
        CreateZone { kind: ZoneKind::Secondary, email: None, masters, ..new_zone("example.org.") };
    run_threaded(async {
        let store = Store::open(&format!("sqlite:{}", file.display())).await.unwrap();
        let _with_pool = rig(store, Arc::new(InProcess::typed()), Config::default().central).await;

        let (central, _serving) = start_local_central(&settings).await.unwrap();
        let refusal = central.call(&member("p1"), secondary.clone()).await.unwrap_err();
        assert_eq!(refusal.kind, "master_not_allowed");
        let (central, _serving) = local_central(&settings.config).await.unwrap();
        central.call(&member("p1"), secondary).await.unwrap();
    });
}

#[test]
fn worker_with_its_own_database_needs_no_central() {
    run(async {
        let store = Store::open("sqlite::memory:").await?;
        store.migrate().await?;
        let (config, transport) = (Config::default(), InProcess::typed());
        let worker = WorkerService::new(WorkerParts {
            instance: Worker::endpoint().instance,
            store,
            clock: Clock::system(),
            config: config.worker,
            recovery: config.producer.recovery,
            exchange: Arc::new(SocketExchange::default()),
            transfers: Arc::new(SocketExchange::default()),
            notifications: (config.notifications, String::from("host1")),
            backends: Backends::default(),
            central: transport.service_ref(),
            mdns: transport.service_ref(),
            workers: transport.service_ref(),
        });
        let leases = vec![ShardLease { first: Shard::FIRST, last: Shard::LAST, token: 1 }];
        let tick = Tick::new("recovery", &leases, 0, 1);
        let recovered = worker.handle(&Cx::system(LIMIT), RecoverShards { leases, limit: 10, tick }).await?;
        assert_eq!(recovered.zones, 0);
        worker.stop().await;
        Ok(())
    });
}

#[test]
fn producer_runs_the_tasks_of_its_config() {
    run(async {
        let transport = InProcess::typed();
        let peers = Peers {
            central: transport.service_ref(),
            worker: transport.service_ref(),
            seat: Condition::alone("coordinator"),
            clock: Clock::system(),
            emission: None,
        };
        let config =
            ProducerConfig { enabled_tasks: vec![TaskName::ZonePurge], ..Config::default().producer };
        let (me, stop) = (Member::new(MemberId::new("one")?, "here"), CancellationToken::new());
        let runtime = tokio::runtime::Handle::current();
        let running =
            ProducerService::start(Arc::new(Solo::ephemeral()), me, &peers, &config, &stop, &runtime);
        assert_eq!(running.tasks.len(), 1);
        stop.cancel();
        Ok(running.seat.await?)
    });
}

#[test]
fn mdns_and_sink_work_beside_a_world_of_service_kinds() {
    run(async {
        let world = World::start(Spec::all_in_one().services(&ServiceKind::ALL)).await?;
        let zone = world.api().create_zone("example.org.").await?;
        world.zone_becomes(&zone.id, "ACTIVE").await?;
        let mdns = MdnsService::new(world.store().clone(), world.clock(), Config::default().mdns, None);
        assert_eq!(mdns.load().await?, 1);

        let mut config = Settings::default().sink;
        config.handlers = vec![HandlerConfig::new("nova_fixed", zone.id.parse()?)];
        let planner = Planner::new(&config, &Handlers::standard())?;
        let sink = SinkService::new(planner, &config, world.service(), world.clock());
        let event = instance_created("i1", "web", &["192.0.2.1"]).to_string();
        sink.process(&Cx::system(LIMIT), &[event.as_bytes()]).await?;
        let recordsets = world.api().recordsets(&zone.id).await?;
        assert!(recordsets.iter().any(|set| set.name == "web.example.org."), "{recordsets:?}");
        Ok(())
    });
}

#[test]
fn deployment_starts_from_a_config_and_service_kinds() {
    let mut config = Config::default();
    config.api.listen.clear();
    config.coordinator.state_path = None;
    run_threaded(async {
        let store = Store::open("sqlite::memory:").await.unwrap();
        let dependencies = Dependencies { store: Some(store), ..Dependencies::real() };
        let kinds = [ServiceKind::Api, "central".parse().unwrap()];
        let deployment = Deployment::start(config, &kinds, dependencies).await.unwrap();
        assert!(deployment.api().is_some() && deployment.responder().is_none());
        deployment.drain().await;
    });
    assert!("sink".parse::<ServiceKind>().is_err());
}

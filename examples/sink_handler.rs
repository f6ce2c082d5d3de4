//! A custom sink handler: gives each load balancer an address record and a TXT record with its project.
//!
//! `cargo run --example sink_handler` tries it in a test world. `cargo run --example sink_handler -- sink.toml` runs a
//! real sink with it until Ctrl-C, given a file such as:
//!
//! ```toml
//! transport.kind = "amqp"
//! sink.enabled_notification_handlers = ["load_balancer"]
//!
//! [sink.handlers.load_balancer]
//! zone_id = "…"
//! control_exchange = "balancers"
//! formatv4 = ["%(name)s.lb.%(zone)s"]
//! ```

use std::path::Path;

use hickory_proto::rr::RecordType as QueryType;
use ordain::actors::sink::{Change, Fields, Handler, Handlers, Malformed, Notification, Target};
use ordain::config::HandlerConfig;
use ordain::config::designate::Needs;
use ordain::config::load::Sources;
use ordain::deployment::{Dependencies, Deployment, Services, SinkOptions};
use ordain::domain::dns::record_type::RecordType;
use ordain::testing::{Failure, Spec, World, run};
use serde_json::json;

const NAME: &str = "load_balancer";

#[derive(Debug)]
struct LoadBalancers;

impl Handler for LoadBalancers {
    fn accepts(&self, event_type: &str) -> bool {
        matches!(event_type, "balancer.create.end" | "balancer.update.end" | "balancer.delete.end")
    }

    fn handle(&self, event: &Notification, target: Target<'_>) -> Result<Option<Change>, Malformed> {
        let id = event.text("payload.id")?;
        if event.event_type() == "balancer.delete.end" {
            return Ok(Some(Change::deleted("balancer", id)));
        }
        let address = event.text("payload.vip")?.parse();
        let address = address.map_err(|_| Malformed::new("payload.vip is not an IP address"))?;
        let project = event.text("payload.project_id")?;
        if !project.chars().all(|c| c.is_ascii_alphanumeric()) {
            return Err(Malformed::new("payload.project_id is not alphanumeric"));
        }
        // A change lists all records of the resource, so a renamed balancer loses its old name.
        let (mut change, fields) = (Change::present("balancer", id), Fields::of(event, "payload"));
        change.add_address(target, address, &fields);
        for template in &target.config.formatv4 {
            change.add_record(target, template, &fields, RecordType::Txt, &format!("\"project={project}\""));
        }
        Ok(Some(change))
    }
}

fn handlers() -> Handlers {
    Handlers::standard().with(NAME, LoadBalancers)
}

/// Runs a sink that consumes from the configured broker.
async fn serve(file: &Path) -> Result<(), Failure> {
    let settings = Sources::of_process(Some(file)).settings(Needs::EVERYTHING)?;
    let services = Services::of(&[]).with_sink(SinkOptions::new(handlers()));
    let deployment = Deployment::launch_with(settings, &services, Dependencies::real()).await?;
    tokio::signal::ctrl_c().await?;
    deployment.drain().await;
    Ok(())
}

async fn records_follow_a_renamed_balancer() -> Result<(), Failure> {
    let world = World::start(Spec::all_in_one()).await?;
    let zone = world.api().create_zone("example.org.").await?;
    let mut config = HandlerConfig::new(NAME, zone.id.parse()?);
    config.formatv4 = vec!["%(name)s.lb.%(zone)s".parse()?];
    let world = world.with_sink(handlers(), vec![config]).await?;

    for (event_type, name) in [("balancer.create.end", "shop"), ("balancer.update.end", "store")] {
        let payload = json!({"id": "b1", "name": name, "vip": "192.0.2.80", "project_id": "p7"});
        let report = world.inject(&json!({"event_type": event_type, "payload": payload})).await?;
        assert!(report.problems.is_empty(), "{report:?}");
    }
    world.zone_becomes(&zone.id, "ACTIVE").await?;
    assert_eq!(world.resolve("store.lb.example.org.", QueryType::A).await?, ["192.0.2.80"]);
    assert_eq!(world.resolve("store.lb.example.org.", QueryType::TXT).await?, ["project=p7"]);
    assert!(world.resolve("shop.lb.example.org.", QueryType::A).await?.is_empty());
    Ok(())
}

fn main() -> Result<(), Failure> {
    if let Some(file) = std::env::args_os().nth(1) {
        return actix_rt::System::new().block_on(serve(Path::new(&file)));
    }
    run(records_follow_a_renamed_balancer());
    println!("store.lb.example.org. has the balancer's address");
    Ok(())
}

#[test]
fn custom_handler_writes_records() {
    run(records_follow_a_renamed_balancer());
}

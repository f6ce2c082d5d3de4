//! `ordain service`: lists service instances by their last heartbeat, and withdraws or readmits API instances.

use std::sync::Arc;
use std::time::Duration;

use anyhow::Context as _;
use clap::{Args, Subcommand};
use ordain::internal::actors::api::{Api, Readmit, Traffic, Withdraw};
use ordain::internal::transport::Amqp;
use ordain::transport::{Cx, Message, ServiceRef};
use ordain_config::TransportKind;
use ordain_config::designate::Needs;
use ordain_domain::ids::InstanceId;
use ordain_domain::page::{Direction, PageRequest, ServiceFilter, ServiceSortKey};
use ordain_domain::service::instances::status::ServiceStatus;
use ordain_runtime::clock::Clock;
use ordain_store::repo::admin::statuses;

use super::Configured;

/// Number of missed heartbeats after which `clean` removes a status.
const MISSED_HEARTBEATS_BEFORE_CLEAN: u32 = 2;
/// Applies separately to connecting to the broker and to the call.
const CALL_TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Debug, Subcommand)]
pub(super) enum ServiceCommand {
    /// List instances, one per line: service, host, status, seconds since the last heartbeat, instance id.
    List(Configured),
    /// Remove the statuses of instances that have stopped, or missed two heartbeats.
    Clean(Configured),
    /// Take an API instance out of rotation before maintenance. It signals clients to move elsewhere but still serves
    /// requests.
    Withdraw(Addressed),
    /// Put a withdrawn API instance back into rotation.
    Readmit(Addressed),
}

/// An API instance, reached through the broker.
#[derive(Debug, Args)]
pub(super) struct Addressed {
    /// Instance id, as shown by `ordain service list`.
    instance: InstanceId,
    #[command(flatten)]
    from: Configured,
}

impl ServiceCommand {
    pub(super) fn run(self) -> anyhow::Result<()> {
        match self {
            Self::List(from) => list_or_clean(&from, false),
            Self::Clean(from) => list_or_clean(&from, true),
            Self::Withdraw(addressed) => call_api(&addressed, Withdraw),
            Self::Readmit(addressed) => call_api(&addressed, Readmit),
        }
    }
}

/// Sends `message` to one API instance and prints its traffic counters.
fn call_api<M: Message<To = Api, Reply = Traffic>>(
    Addressed { instance, from }: &Addressed,
    message: M,
) -> anyhow::Result<()> {
    let config = from.settings(Needs::NOTHING)?;
    anyhow::ensure!(
        config.transport.kind == TransportKind::Amqp,
        "this command needs a broker to reach the service: [transport] kind is not \"amqp\". Without one, set \
         [health] disable_by_file, and create or remove that file on the host"
    );
    super::run_in_system(async move {
        let amqp = Amqp::start(config.transport.amqp).await?;
        amqp.ready(CALL_TIMEOUT).await.context("failed to connect to the broker")?;
        let api = ServiceRef::<Api>::new(Arc::new(amqp)).at(*instance);
        let traffic = api.call(&Cx::system(CALL_TIMEOUT), message).await.context("the API did not answer")?;
        let Traffic { withdrawn, connections, under_way, .. } = traffic;
        let state = if withdrawn { "withdrawn" } else { "admitted" };
        super::print_stdout(format_args!(
            "{state}\t{connections} connections\t{under_way} requests in flight\n"
        ))
    })
}

/// Prints the service statuses or, with `clean`, removes the stale ones.
pub(super) fn list_or_clean(from: &Configured, clean: bool) -> anyhow::Result<()> {
    let config = from.load()?;
    super::run_in_system(async move {
        let store = super::inspect::open(&config).await?;
        let now = store.read(|tx| Box::pin(statuses::now(tx, Clock::system().now()))).await?;
        if clean {
            let before = now.minus(config.heartbeat_interval * MISSED_HEARTBEATS_BEFORE_CLEAN);
            let stopped = store.transact(|tx| Box::pin(statuses::remove_gone(tx, before))).await?;
            let silent = store.transact(|tx| Box::pin(statuses::delete_silent(tx, before))).await?;
            return super::print_stdout(format_args!("{} removed\n", stopped + silent));
        }
        let page = PageRequest {
            limit: u64::from(u32::MAX),
            marker: None,
            sort_key: ServiceSortKey::ServiceName,
            direction: Direction::Ascending,
        };
        let filter = ServiceFilter::default();
        let found = store.read(|tx| Box::pin(statuses::find(tx, &filter, &page))).await?;
        for ServiceStatus { service_name, hostname, health, heartbeated_at, instance, .. } in found.items {
            let silent = now.since(heartbeated_at).as_secs();
            let health = health.as_str();
            super::print_stdout(format_args!(
                "{service_name}\t{hostname}\t{health}\t{silent}\t{instance}\n"
            ))?;
        }
        Ok(())
    })
}

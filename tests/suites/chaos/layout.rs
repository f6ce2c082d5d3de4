//! How the services of a run are divided among processes, and their settings.

use std::time::Duration;

use ordain::deployment::ServiceName;
use ordain::testing::Failure;
use ordain_config::{CoordinatorKind, Settings};
use serde_json::json;

use super::schedule_rng::ScheduleRng;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Layout {
    /// All processes share one transport, as they would a broker.
    Broker,
    /// Three equal hosts, whose messages stay in their process. They share only the database and the coordinator.
    Hosts,
}

impl Layout {
    /// The name and the services of each process. With a broker, the seed picks one process per service with some
    /// duplicated, or two all-in-one processes.
    pub(super) fn processes(self, rng: &mut ScheduleRng) -> Vec<(&'static str, Vec<ServiceName>)> {
        use ServiceName::{Api, Central, Mdns, Producer, Worker};
        let all = |name| (name, ServiceName::WITHOUT_SINK.to_vec());
        let one = |name, service| (name, vec![service]);
        match self {
            Self::Hosts => vec![all("host1"), all("host2"), all("host3")],
            Self::Broker if rng.percent(50) => vec![
                one("central1", Central),
                one("central2", Central),
                one("mdns1", Mdns),
                one("worker1", Worker),
                one("worker2", Worker),
                one("producer1", Producer),
                one("producer2", Producer),
                one("api1", Api),
            ],
            Self::Broker => vec![all("whole1"), all("whole2")],
        }
    }
}

/// The settings of one of the equal hosts. Its coordinator is injected, so it has no peer to connect to.
pub(super) fn host_settings(common: &Settings, name: &str) -> Result<Settings, Failure> {
    let with_secret =
        Settings::from_tree(json!({"coordinator": {"raft": {"secret": "nothing is ever sent"}}}));
    let mut settings = common.clone();
    settings.coordinator.raft = with_secret.map_err(|_| "invalid settings")?.coordinator.raft;
    settings.coordinator.kind = CoordinatorKind::Raft;
    settings.node.host = name.to_owned();
    Ok(settings)
}

/// Shortens timeouts, so that a run exercises more expiries and retries.
pub(super) fn shorten_timeouts(config: &mut Settings) {
    let seconds = Duration::from_secs;
    config.coordinator.lease_ttl = seconds(2);
    config.worker.propagation_timeout = seconds(8);
    config.worker.poll_timeout = seconds(1);
    config.worker.notify_timeout = seconds(1);
    config.worker.target_timeout = seconds(2);
    config.worker.target_retry_max = seconds(3);
    config.worker.poll_backoff_max = seconds(2);
    config.producer.recovery.retry_first = seconds(2);
    config.producer.recovery.retry_max = seconds(10);
}

//! Runs the transport contract suite over a real broker, in real time.

use std::sync::Arc;
use std::time::Duration;

use ordain::internal::transport::{Amqp, Mixed};
use ordain::transport::Transport;
use ordain_config::{AmqpConfig, BrokerUrl, Settings};

use crate::suites::transport::Rig;
use crate::support::rabbitmq::{Rabbit, unique_prefix};

/// A configuration with a unique prefix for exchanges and queues.
fn config() -> AmqpConfig {
    let urls = vec![BrokerUrl::parse(&Rabbit::shared().url()).unwrap()];
    AmqpConfig { urls, exchange_prefix: unique_prefix(), ..Settings::default().transport.amqp }
}

/// Runs a test case of the suite on a broker.
#[derive(Default)]
struct OnBroker {
    quorum: bool,
    /// Use the mixed transport, so that services in one process bypass the broker.
    local: bool,
}

impl OnBroker {
    fn run<F: Future<Output = ()> + 'static>(
        &self,
        point: impl FnOnce(crate::suites::transport::Bench) -> F + 'static,
    ) {
        let config = AmqpConfig { quorum_queues: self.quorum, ..config() };
        let local = self.local;
        let rig = Rig::threaded(move || {
            let config = config.clone();
            async move {
                let amqp = Amqp::start(config).await.unwrap();
                amqp.ready(Duration::from_secs(120)).await.unwrap();
                if local { Arc::new(Mixed::over(amqp)) as Arc<dyn Transport> } else { Arc::new(amqp) }
            }
        });
        rig.run(point);
    }
}

crate::transport_suite!(amqp, OnBroker::default());
crate::transport_suite!(amqp_quorum_queues, OnBroker { quorum: true, ..OnBroker::default() });
crate::transport_suite!(mixed, OnBroker { local: true, ..OnBroker::default() });

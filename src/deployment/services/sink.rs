//! Start-up of the sink service.

use std::sync::Arc;

use ordain_config::Settings;
use ordain_domain::service::guards::fitness::{Activity, Permissions};
use ordain_runtime::health::Condition;
use ordain_runtime::sync::spawn::SpawnBoxed as _;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use super::Assembly;
use crate::actors::heartbeat::Tell;
use crate::actors::lifecycle::Tier;
use crate::actors::sink::api::Sink;
use crate::actors::sink::{self, Handlers, Planner, SinkService};
use crate::deployment::StartError;
use crate::transport::amqp::listener::Listener;
use crate::transport::{Fault, Service, TransportExt};

/// How a process runs the sink.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct SinkOptions {
    /// The handlers that the configuration can enable.
    pub handlers: Handlers,
    /// Whether to consume from the broker. If false, the sink gets only injected notifications.
    pub listen: bool,
}

impl SinkOptions {
    /// A sink that consumes from the broker.
    #[must_use]
    pub const fn new(handlers: Handlers) -> Self {
        Self { handlers, listen: true }
    }

    /// Looks up the enabled handlers.
    ///
    /// # Errors
    /// If one does not exist.
    pub fn planner(&self, settings: &Settings) -> Result<Planner, StartError> {
        let fault = |problem| Fault::invalid("unknown_handler", problem);
        let planner = Planner::new(&settings.sink, &self.handlers);
        planner.map_err(|problem| StartError::Service { service: Sink::NAME, fault: fault(problem) })
    }
}

impl Assembly {
    pub(in crate::deployment) async fn sink(&self, options: &SinkOptions) -> Result<(), StartError> {
        let (planner, config) = (options.planner(&self.config)?, &self.config.sink);
        self.central_reachable.cancelled().await;
        let service = Arc::new(SinkService::from_settings(
            &self.config,
            planner,
            self.transport.service_ref(),
            self.dependencies.clock,
        ));
        let (at, stats, observed) = (Sink::endpoint(), Arc::clone(&service), Arc::clone(&service));
        self.telemetry.metrics.add_collector(move |samples| observed.collect(samples));
        self.serve(Tier::Producer, at, Arc::clone(&service), sink::api::all_routes).await?;
        self.start_heartbeat(self.heartbeat(at).telling(Tell::new(move || stats.stats())));
        let is_idle = config.handlers.is_empty();
        if is_idle {
            tracing::warn!(discard_queues = ?config.discard_queues, "the sink is idle: no notification handler is enabled");
        }
        if options.listen && !(is_idle && config.discard_queues.is_empty()) {
            let mut broker = self.config.transport.amqp.clone();
            if let Some(urls) =
                [&config.urls, &self.config.notifications.urls].iter().find(|urls| !urls.is_empty())
            {
                broker.urls.clone_from(urls);
            }
            // No record depends on an idle sink, so its failures are only logged.
            let [condition, dead_letters] = ["sink queues", "sink dead letters"]
                .map(|name| if is_idle { Condition::alone(name) } else { self.health.condition(name) });
            dead_letters.set_healthy();
            let dead_letter_finding = Arc::clone(&self.setup.lock().dead_letter_finding);
            let listener =
                Listener { broker, config: config.clone(), condition, dead_letters, dead_letter_finding };
            let stop = self.draining.child_token();
            let stopped = stop.clone();
            let permissions = self.fitness.permissions();
            let task = self
                .runtime()
                .spawn_boxed(async move { listen(&listener, &service, permissions, &stopped).await });
            self.state.lock().lifecycle.task(Tier::Producer, "sink queues", stop, task);
        }
        self.health.condition(Sink::NAME).set_healthy();
        Ok(())
    }
}

/// Consumes notifications until `stop` is cancelled, except while the process holds back.
async fn listen(
    listener: &Listener,
    service: &SinkService,
    mut permissions: watch::Receiver<Permissions>,
    stop: &CancellationToken,
) {
    let may_send = |now: &Permissions| now.allows(Activity::Messages);
    while let Some(true) =
        stop.run_until_cancelled(async { permissions.wait_for(may_send).await.is_ok() }).await
    {
        let pause = stop.child_token();
        let until_held = async {
            pause.run_until_cancelled(async { drop(permissions.wait_for(|now| !may_send(now)).await) }).await;
            pause.cancel();
        };
        tokio::join!(listener.run(service, &pause), until_held);
    }
}

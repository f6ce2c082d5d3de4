//! Start-up of the producer service.

use std::sync::Arc;

use coordinator::{Member, MemberId};
use ordain_domain::service::instances::conditions;
use ordain_runtime::health::Condition;

use super::Assembly;
use super::cluster_status::ReportingProducer;
use crate::actors::heartbeat::Tell;
use crate::actors::lifecycle::Tier;
use crate::actors::producer::{self, Peers, ProducerService};
use crate::actors::reconcile::Reconciler;
use crate::deployment::operator::{Operator, OperatorError};
use crate::deployment::{StartError, notifications, token_floor};
use crate::transport::{Service, TransportExt};

impl Assembly {
    pub(super) async fn producer(&self, condition: &Condition) -> Result<(), StartError> {
        let membership = self.health.condition(conditions::COORDINATOR);
        let coordinator = self.coordinator(condition).await?;
        let operator = match Operator::new(&self.config, None).await {
            Err(OperatorError::Start(error)) => return Err(error),
            // Any other error says that the coordinator is not a cluster.
            operator => operator.ok().map(Arc::new),
        };
        if let Some(operator) = &operator {
            self.watch_raft(Arc::clone(operator));
        }
        self.watch_raft_refusals().await?;
        self.central_reachable.cancelled().await;
        self.raise_tokens();
        let at = producer::api::Producer::endpoint();
        let name = MemberId::new(format!("{}:{}", self.config.node.host, at.instance));
        let name = name.unwrap_or_else(|_| MemberId::literal("producer"));
        let me = Member::new(name, self.config.node.host.clone()).with_ttl(self.config.coordinator.lease_ttl);
        let peers = Peers {
            central: self.transport.service_ref(),
            worker: self.transport.service_ref(),
            seat: membership,
            clock: self.dependencies.clock,
            emission: notifications::open(&self.config),
        };
        // Release the shards as soon as a drain begins, while the other services are still stopping.
        let stop = self.draining.child_token();
        let calls_own_central = self.peers.is_none() || self.config.transport.local;
        let own_central =
            (calls_own_central && self.config.has_raft_and_postgres()).then(|| self.fitness.permissions());
        let running = ProducerService::from_settings(
            &self.config,
            Arc::clone(&coordinator),
            me,
            &peers,
            own_central,
            &stop,
            self.runtime(),
        );
        let (service_stats, observed) = (Arc::clone(&running.service), Arc::clone(&running.service));
        self.telemetry.metrics.add_collector(move |samples| observed.collect(samples));
        let service = Arc::new(ReportingProducer { service: running.service, coordinator, operator });
        self.serve(Tier::Producer, at, service, producer::api::all_routes).await?;
        self.start_heartbeat(self.heartbeat(at).telling(Tell::new(move || service_stats.stats())));
        self.watch_fencing(&running.tasks);
        for task in running.tasks {
            self.keep_running(Tier::Producer, task);
        }
        self.state.lock().lifecycle.task(Tier::Producer, "producer seat", stop, running.seat);
        Ok(())
    }

    /// Raises the coordinator's fencing tokens above those the database has seen.
    fn raise_tokens(&self) {
        let Some(replica) = self.state.lock().replica.clone() else { return };
        let central = self.transport.service_ref();
        self.spawn_until(self.draining.child_token(), Tier::Producer, "token floor", async move {
            token_floor::raise_above_database(&*replica, &central).await;
        });
    }

    fn watch_fencing(&self, tasks: &[Reconciler]) {
        let Some(replica) = self.state.lock().replica.clone() else { return };
        let tasks = tasks.iter().map(|task| task.watch.clone()).collect();
        let watch =
            token_floor::watch(replica, self.transport.service_ref(), tasks, self.config.heartbeat_interval);
        self.repeat_until_drain(watch.delayed());
    }
}

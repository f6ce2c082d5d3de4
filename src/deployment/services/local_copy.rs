//! Starts the name server from its local copy while the database keeps it waiting, and runs the copy's writer.

use std::sync::Arc;
use std::time::Duration;

use ordain_domain::service::guards::fitness::{Activity, Reason, Unfit};
use ordain_domain::service::instances::conditions::DATABASE;
use ordain_domain::service::problems::setup::on_host;
use tokio::sync::Mutex;
use tokio::time::{Instant, sleep};

use super::Assembly;
use super::fitness::Guard;
use super::mdns::NameServer;
use crate::actors::lifecycle::Tier;
use crate::actors::mdns::local_copy::{LocalCopy, Writer};
use crate::actors::reconcile::{Cadence, Periodic};
use crate::deployment::StartError;

/// How long a start waits for a database that it cannot use.
const SHORT_WAIT: Duration = Duration::from_millis(1500);
/// How long it waits for the guards of a database that answers. The copy would deny the names that were created during
/// an ordinary restart.
const LONG_WAIT: Duration = Duration::from_secs(10);
const POLL_INTERVAL: Duration = Duration::from_millis(100);
const WRITE_INTERVAL: Duration = Duration::from_secs(1);

impl Assembly {
    /// Answers from the copy once the start has waited too long. Returns when the name server may read the database.
    pub(super) async fn serve_copy(&self, server: Option<&NameServer>) -> Result<(), StartError> {
        let Some(server) = server else { return Ok(()) };
        let Some(copy) = &server.service.copy else { return Ok(()) };
        let late_start = async {
            self.await_late_start().await;
            self.listen_with_copy(server, copy).await
        };
        tokio::select! {
            biased;
            () = server.admitted.cancelled() => Ok(()),
            started = late_start => started,
        }
    }

    async fn await_late_start(&self) {
        let started = Instant::now();
        sleep(SHORT_WAIT).await;
        loop {
            let is_away = self.health.is_missing(DATABASE) || !self.fitness.allows(Activity::DnsReads);
            if self.fitness.allows(Activity::Dns) && (is_away || started.elapsed() >= LONG_WAIT) {
                return;
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    async fn listen_with_copy(&self, server: &NameServer, copy: &LocalCopy) -> Result<(), StartError> {
        match copy.begin().await {
            Ok(true) => tracing::warn!("the database is not usable yet; answering DNS from the local copy"),
            Ok(false) => {
                tracing::warn!(
                    "the database is not usable yet, and this host has no complete local copy; DNS waits"
                );
                return Ok(());
            }
            Err(error) => {
                tracing::warn!(%error, "neither the database nor the local copy is usable; DNS waits");
                return Ok(());
            }
        }
        self.fitness.report(Guard::Admission, Some(Unfit::new(Reason::NotAdmitted, "")));
        self.health.set_local_copy(copy.state());
        self.doubt_freshness();
        self.open_listeners(server).await?;
        if let Err(error) = copy.list_all().await {
            tracing::warn!(%error, "failed to list the zones of the local copy; some may get SERVFAIL");
        }
        Ok(())
    }

    /// Keeps the copy current, and writes the last changes once mdns has stopped.
    pub(super) fn keep_copy(&self, copy: &Arc<LocalCopy>) {
        let writer = Arc::new(Mutex::new(Writer::new(Arc::clone(copy), self.config.heartbeat_interval)));
        *self.copy_writer.lock() = Some(Arc::clone(&writer));
        let host = self.config.node.host.clone();
        let state =
            (Arc::clone(&writer), Arc::clone(copy), self.health.clone(), Arc::clone(&self.setup), host);
        let task = Periodic::new("local copy", Cadence::exact(WRITE_INTERVAL), state, |state, _| {
            Box::pin(async move {
                let (writer, copy, health, setup, host) = state;
                let mut writer = writer.lock().await;
                let next = writer.pass().await;
                health.set_local_copy(copy.state());
                setup.lock().copy_findings =
                    writer.findings().into_iter().map(|one| on_host(one, host)).collect();
                Ok(next)
            })
        });
        self.repeat(Tier::Mdns, task);
        self.on_shutdown(Tier::Central, "local copy", async move { writer.lock().await.finish().await });
    }
}

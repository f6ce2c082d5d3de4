//! Central's side of the workers' jobs: recovery, lookups and the state of secondary zones. Requests to publish go on
//! to [`super::publishing`].

mod content;
mod ixfr;
mod lookup;
mod recovery;
mod refresh;
mod refresh_write;
mod staging;
#[cfg(test)]
mod tests;

use std::sync::Arc;

use ordain_config::Settings;
use ordain_domain::ids::{InstanceId, ProjectId};
use ordain_domain::time::Timestamp;
use ordain_runtime::clock::Clock;
use ordain_runtime::sync::fair_limit::{FairLimit, Limits, Permit};
use ordain_runtime::sync::uploads::Uploads;
use ordain_store::Store;
use parking_lot::Mutex;

use super::CentralService;
use super::api::work::{self, TransferredSet};
use super::notifications::Emitter;
use super::policy::authorize::expect_worker;
use super::publishing::Publishing;
use super::repair::name_servers::NameServers;
use crate::transport::{Cx, Fault, Handle, Message};

/// Memory for one transferred zone that is arriving in parts. Workers limit it with `worker.xfr.max_size`.
const MAX_UPLOAD_BYTES: usize = 2 << 30;
/// Memory for all of them, beyond which only the oldest continues.
const MAX_TOTAL_UPLOAD_BYTES: usize = 512 << 20;
/// A transfer is large if it brings or replaces more records than this, which is about one batch of an import.
const MAX_SMALL_RECORDS: u64 = 4000;
/// A full transfer is also large if its records have more text than this.
const MAX_SMALL_BYTES: usize = 1 << 20;

/// Handles the messages of [`work`].
#[derive(Debug)]
pub(crate) struct ZoneWork {
    store: Store,
    clock: Clock,
    emitter: Option<Emitter>,
    /// The instance to which the parts of an upload must be addressed.
    instance: Option<InstanceId>,
    uploads: Uploads<Vec<TransferredSet>>,
    large_transfers: FairLimit,
    pub(super) publishing: Publishing,
    /// When a restore was last noticed, as of the latest [`work::FindLagging`].
    restored_at: Mutex<Option<Timestamp>>,
}

impl ZoneWork {
    /// `instance` is that of the central, if it is mounted in a deployment.
    pub(crate) fn from_settings(
        settings: &Settings,
        store: Store,
        clock: Clock,
        instance: Option<InstanceId>,
    ) -> Self {
        let uploads = Uploads::new(MAX_UPLOAD_BYTES, MAX_TOTAL_UPLOAD_BYTES);
        let publishing = Publishing::new(store.clone(), clock);
        let emitter = Emitter::new(&settings.notifications, &settings.node.host);
        Self {
            store,
            clock,
            emitter,
            instance,
            uploads,
            large_transfers: FairLimit::new(Limits { running_per_key: 1, ..Limits::NONE }),
            publishing,
            restored_at: Mutex::default(),
        }
    }

    /// Has `servers` asked before each zone's first publication.
    pub(super) fn asking(self, servers: Option<Arc<NameServers>>) -> Self {
        Self { publishing: self.publishing.asking(servers), ..self }
    }

    /// Waits until `project` may store a large transfer. On SQLite a project stores one at a time, so that another
    /// write waits for only one of its batches. PostgreSQL locks only the zone, and needs no permit.
    async fn large_transfer_permit(&self, project: Option<ProjectId>) -> Option<Permit> {
        if self.store.is_remote() {
            return None;
        }
        // The workers limit how many transfers wait.
        Some(self.large_transfers.admit(&project).ok()?.run().await)
    }

    /// Returns a client that runs the handlers in the caller's task.
    #[cfg(test)]
    pub(crate) fn into_service(self) -> crate::transport::ServiceRef<super::api::Central> {
        use std::sync::Arc;

        use crate::transport::{Direct, ServiceRef};

        ServiceRef::new(Arc::new(Direct { state: Arc::new(self), routes: work::routes() }))
    }
}

impl Handle<work::PublishZones> for ZoneWork {
    async fn handle(&self, _cx: &Cx, m: work::PublishZones) -> Result<work::Published, Fault> {
        Ok(self.publishing.publish(&m).await?)
    }
}

/// Passes the messages on to [`ZoneWork`]. No policy rule can grant them to a user, because they return secrets.
macro_rules! delegate {
    ($($message:ident)+) => {$(
        impl Handle<work::$message> for CentralService {
            async fn handle(&self, cx: &Cx, m: work::$message) -> Result<<work::$message as Message>::Reply, Fault> {
                expect_worker(cx)?;
                self.work.handle(cx, m).await
            }
        }
    )+};
}

delegate!(PublishZones LookUp Reschedule ClaimRefreshes BeginRefresh ExtendRefresh AddZonePart FinishRefresh);

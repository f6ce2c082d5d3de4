//! Waits for a condition, or for the status of a zone.
//!
//! Invariant: a wait for a status reads the database, so no project, token, rate limit or injected fault affects it.

use std::time::Duration;

use ordain_domain::ids::ZoneId;
use ordain_domain::zone::status::Action;
use ordain_store::Store;
use ordain_store::repo::zones;
use tokio::runtime::Handle;
use tokio::time::{Instant, sleep, timeout};

use super::queries::NotServed;
use super::world::is_in_real_time;
use super::{Failure, Method, Spec, Status, World};
use crate::actors::central::api::Central;
use crate::actors::central::api::zone_status::GetZoneStatus;
use crate::transport::{Cx, ServiceRef};

/// The poll interval starts with this, and grows by 20% per poll.
const FIRST_INTERVAL: Duration = Duration::from_millis(1);
/// How long a failed wait asks central for the zone's reason.
const REASON_TIMEOUT: Duration = Duration::from_secs(10);

/// How long and how often to poll.
#[derive(Debug, Clone, Copy)]
pub(super) struct Wait {
    limit: Duration,
    max_interval: Duration,
}

/// A wait in progress.
pub(super) struct Polling {
    wait: Wait,
    /// Has the timers, because the caller's own runtime may be paused.
    runtime: Handle,
    begun: Instant,
    interval: Duration,
}

/// What a wait for a zone needs. It does not borrow the world, which may restart meanwhile.
pub(super) struct ZoneWait {
    wait: Wait,
    store: Store,
    central: ServiceRef<Central>,
}

impl World {
    /// Waits until the zone with this id has `status`, whichever project owns it.
    ///
    /// # Errors
    /// If no zone has the id, counting deleted ones until their purge. Also after the [limit](Spec::wait_limit), with
    /// the zone's status and the reason for it.
    pub async fn await_zone(&self, id: &str, status: Status) -> Result<(), Failure> {
        self.zone_wait().exists_and_reaches(id, status).await
    }

    /// Like [`Self::await_zone`], but an id that no zone has counts as [`Status::Deleted`].
    ///
    /// # Errors
    /// Otherwise as for [`Self::await_zone`].
    pub async fn zone_reaches(&self, id: &str, status: Status) -> Result<(), Failure> {
        self.zone_wait().reaches(id, status).await
    }

    /// Like [`Self::zone_reaches`], with the status as the API writes it.
    ///
    /// # Errors
    /// Also if there is no such status.
    pub async fn zone_becomes(&self, id: &str, status: &str) -> Result<(), Failure> {
        let status =
            Status::from_text(status).ok_or_else(|| format!("{status:?} is not ACTIVE, PENDING or ERROR"))?;
        self.zone_reaches(id, status).await
    }

    /// Waits until the API returns 404 for the zone, as after its deletion or a transfer to another project.
    ///
    /// A deletion that has begun is awaited in any project. [`Self::await_zone`] requires a deletion.
    ///
    /// # Errors
    /// After the [limit](Spec::wait_limit).
    pub async fn zone_vanishes(&self, id: &str) -> Result<(), Failure> {
        let id = parse_id(id)?;
        self.until(&format!("zone {id} to be gone"), async || {
            let zone = self.store().read(|tx| Box::pin(async move { zones::get_any(tx, id).await })).await?;
            match zone.map(|zone| zone.progress) {
                None => Ok(true),
                Some(progress) if progress.action == Action::Delete => Ok(false),
                Some(_) => {
                    let reply = self.api().send(Method::GET, &format!("/v2/zones/{id}"), None).await?;
                    Ok(reply.status.as_u16() == 404)
                }
            }
        })
        .await
    }

    /// Polls `check` until it returns true. It goes on while [`Self::lookup`] fails because a zone is not served yet.
    ///
    /// # Errors
    /// If `check` fails otherwise, or after the [limit](Spec::wait_limit).
    pub async fn until(
        &self,
        what: &str,
        check: impl AsyncFnMut() -> Result<bool, Failure>,
    ) -> Result<(), Failure> {
        Wait::of(&self.spec).until(what, check).await
    }

    pub(super) fn zone_wait(&self) -> ZoneWait {
        ZoneWait { wait: Wait::of(&self.spec), store: self.store().clone(), central: self.service() }
    }
}

impl Wait {
    /// Ignores the test's limit, which must not apply to the start of services.
    pub(super) fn default_for(spec: &Spec) -> Self {
        if is_in_real_time(spec) {
            Self { limit: Duration::from_secs(300), max_interval: Duration::from_millis(50) }
        } else {
            Self { limit: Duration::from_secs(3600), max_interval: Duration::from_secs(5) }
        }
    }

    pub(super) fn of(spec: &Spec) -> Self {
        let default = Self::default_for(spec);
        Self { limit: spec.wait_limit.unwrap_or(default.limit), ..default }
    }

    pub(super) async fn until(
        self,
        what: &str,
        mut check: impl AsyncFnMut() -> Result<bool, Failure>,
    ) -> Result<(), Failure> {
        let mut polling = self.begin(Handle::current());
        // Unboxed, a large check would be stored twice in the future of every test that waits.
        while !polling.poll(what, Box::pin(check())).await? {}
        Ok(())
    }

    pub(super) fn begin(self, runtime: Handle) -> Polling {
        let begun = within(&runtime, Instant::now);
        Polling { wait: self, runtime, begun, interval: FIRST_INTERVAL }
    }
}

impl Polling {
    /// Runs one check. If the condition does not hold yet, this sleeps until the next check is due.
    pub(super) async fn poll(
        &mut self,
        what: &str,
        check: impl Future<Output = Result<bool, Failure>>,
    ) -> Result<bool, Failure> {
        let Wait { limit, max_interval } = self.wait;
        let detail = match within(&self.runtime, || timeout(limit, check)).await {
            Ok(Ok(true)) => return Ok(true),
            Ok(Ok(false)) => String::new(),
            Ok(Err(failure)) if NotServed::is(&failure) => format!("; {failure}"),
            Ok(Err(failure)) => return Err(failure),
            Err(_elapsed) => "; the check did not return".to_owned(),
        };
        if within(&self.runtime, || self.begun.elapsed()) >= limit {
            return Err(format!("timed out waiting for {what} after {limit:?}{detail}").into());
        }
        within(&self.runtime, || sleep(self.interval)).await;
        self.interval = self.interval.mul_f64(1.2).min(max_interval);
        Ok(false)
    }
}

impl ZoneWait {
    pub(super) async fn exists_and_reaches(&self, id: &str, wanted: Status) -> Result<(), Failure> {
        let parsed = parse_id(id)?;
        let zone = self.store.read(|tx| {
            Box::pin(async move {
                match zones::get_any(tx, parsed).await? {
                    None => zones::deleted::get(tx, parsed).await,
                    live => Ok(live),
                }
            })
        });
        let zone = zone.await?;
        zone.ok_or_else(|| no_zone(parsed))?;
        self.reaches(id, wanted).await
    }

    pub(super) async fn reaches(&self, id: &str, wanted: Status) -> Result<(), Failure> {
        let id = parse_id(id)?;
        let mut seen = None;
        let is_reached = async || {
            let zone = self.store.read(|tx| Box::pin(async move { zones::get_any(tx, id).await })).await?;
            seen = zone.map(|zone| (zone.name, zone.progress.status));
            match &seen {
                Some((_, status)) => Ok(*status == wanted),
                None if wanted == Status::Deleted => Ok(true),
                None => Err(no_zone(id)),
            }
        };
        let waited = self.wait.until(&format!("zone {id} to be {}", wanted.as_str()), is_reached).await;
        let Err(failure) = waited else { return Ok(()) };
        let Some((name, status)) = seen else { return Err(failure) };
        let found = self.central.call(&Cx::system(REASON_TIMEOUT), GetZoneStatus { zone_id: id }).await;
        let reason = found
            .ok()
            .and_then(|found| found.into_inner().propagation.reason)
            .map(|reason| format!(": {reason}"));
        Err(format!("{failure}; {name} is {}{}", status.as_str(), reason.unwrap_or_default()).into())
    }
}

fn parse_id(id: &str) -> Result<ZoneId, Failure> {
    id.parse().map_err(|_| format!("{id:?} is not the id of a zone").into())
}

fn no_zone(id: ZoneId) -> Failure {
    format!("no project has a zone with the id {id}").into()
}

fn within<T>(runtime: &Handle, make: impl FnOnce() -> T) -> T {
    let _entered = runtime.enter();
    make()
}

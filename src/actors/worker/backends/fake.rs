//! A driver without a name server, which only records its zones.
//!
//! It lets operators try out a pool without name servers. Tests can make it fail or hang, and count its calls.
//!
//! Invariants:
//! - Clones share their state.
//! - A hanging call continues until it is cancelled or the script changes.

use std::collections::BTreeSet;
use std::sync::Arc;

use async_trait::async_trait;
use ordain_domain::dns::host_port::HostPort;
use ordain_domain::dns::name::Name;
use parking_lot::Mutex;
use tokio::sync::watch;

use super::{Backend, BackendError, Effect, ZoneSpec};

/// How a [`FakeBackend`] responds to calls.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) enum Script {
    /// Succeeds.
    #[default]
    Obey,
    /// Fails with this error.
    #[cfg_attr(not(test), expect(dead_code, reason = "only tests make the driver fail"))]
    Fail(BackendError),
    /// Never returns.
    Hang,
}

/// An in-memory driver with scriptable failures.
#[derive(Debug, Clone)]
pub(crate) struct FakeBackend {
    script: Arc<watch::Sender<Script>>,
    state: Arc<Mutex<FakeState>>,
}

#[derive(Debug, Default)]
struct FakeState {
    zones: BTreeSet<Name>,
    reordered: BTreeSet<Name>,
    calls: usize,
}

impl Default for FakeBackend {
    fn default() -> Self {
        Self { script: Arc::new(watch::channel(Script::Obey).0), state: Arc::default() }
    }
}

#[cfg(test)]
impl FakeBackend {
    /// Sets the script, also for calls that are currently hanging.
    pub(crate) fn follow(&self, script: Script) {
        self.script.send_replace(script);
    }

    /// Returns true if the zone was added and not removed since.
    #[must_use]
    pub(crate) fn has(&self, zone: &Name) -> bool {
        self.state.lock().zones.contains(zone)
    }

    /// Returns the number of `ensure_zone` and `ensure_absent` calls so far.
    #[must_use]
    pub(crate) fn calls(&self) -> usize {
        self.state.lock().calls
    }
}

impl FakeBackend {
    async fn act(
        &self,
        change: impl FnOnce(&mut BTreeSet<Name>) -> bool + Send,
    ) -> Result<Effect, BackendError> {
        self.state.lock().calls += 1;
        let mut script = self.script.subscribe();
        // `self` owns the sender, so the wait cannot fail.
        let now = script.wait_for(|script| *script != Script::Hang).await.map(|script| script.clone());
        if let Ok(Script::Fail(error)) = now {
            return Err(error);
        }
        let changed = change(&mut self.state.lock().zones);
        Ok(if changed { Effect::Changed } else { Effect::Unchanged })
    }
}

#[async_trait]
impl Backend for FakeBackend {
    async fn ensure_zone(&self, zone: &ZoneSpec) -> Result<Effect, BackendError> {
        self.act(|zones| zones.insert(zone.name.clone())).await
    }

    async fn ensure_absent(&self, zone: &ZoneSpec, _hard_delete: bool) -> Result<Effect, BackendError> {
        self.act(|zones| zones.remove(&zone.name)).await
    }

    async fn turn_from(&self, zone: &ZoneSpec, _silent: &[HostPort]) -> Result<Effect, BackendError> {
        let is_new = self.state.lock().reordered.insert(zone.name.clone());
        Ok(if is_new { Effect::Changed } else { Effect::Unchanged })
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt as _;
    use ordain_domain::ids::ZoneId;

    use super::*;

    #[tokio::test]
    async fn fake_backend_follows_its_script() {
        let fake = FakeBackend::default();
        let zone = ZoneSpec { id: ZoneId::random(), name: Name::parse("example.org.").unwrap() };
        assert_eq!(fake.ensure_zone(&zone).await, Ok(Effect::Changed));
        assert_eq!(fake.ensure_zone(&zone).await, Ok(Effect::Unchanged));

        let error = BackendError::Refused { reason: "no".to_owned() };
        fake.follow(Script::Fail(error.clone()));
        assert_eq!(fake.ensure_absent(&zone, false).await, Err(error));
        assert!(fake.has(&zone.name));

        fake.follow(Script::Hang);
        let mut hanging = Box::pin(fake.ensure_absent(&zone, false));
        assert_eq!(hanging.as_mut().now_or_never(), None);
        fake.follow(Script::Obey);
        assert_eq!(hanging.await, Ok(Effect::Changed));
        assert!(!fake.has(&zone.name));
        assert_eq!(fake.calls(), 4);
    }
}

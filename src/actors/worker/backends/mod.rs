//! Drivers for pool targets, which configure the zones that a name server serves.
//!
//! Invariants:
//! - Every call is idempotent and completes within a bounded time.
//! - No driver deletes a zone in order to recreate it.
//! - An error states whether a retry can succeed.

mod bind9;
mod fake;
#[cfg(feature = "testing")]
mod fake_server;
mod native;
pub(crate) mod pool_cache;
#[doc(hidden)]
pub mod rndc;

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use async_trait::async_trait;
use thiserror::Error;

pub use self::bind9::Bind9;
pub use self::fake::{FakeBackend, Script};
pub use self::native::Native;
use crate::clock::Clock;
use crate::domain::dns::host_port::HostPort;
use crate::domain::dns::name::Name;
use crate::domain::ids::ZoneId;
use crate::domain::pool::Target;

/// Identifies a zone to a driver.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ZoneSpec {
    /// Id of the zone.
    pub id: ZoneId,
    /// Name of the zone.
    pub name: Name,
}

/// Whether a driver call changed the server.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Effect {
    /// The server was already in the desired state.
    Unchanged,
    /// The server was changed to the desired state.
    Changed,
}

/// Why a driver call failed.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum BackendError {
    /// The server was unreachable or its response was invalid.
    #[error("target is unreachable: {reason}")]
    Unreachable {
        /// The cause.
        reason: String,
    },
    /// The server rejected the command.
    #[error("target refused: {reason}")]
    Refused {
        /// The server's error message.
        reason: String,
    },
    /// The server has a zone of the same name that Ordain does not manage.
    #[error("target already has another zone {name}: {reason}")]
    Conflict {
        /// Name of the zone.
        name: Name,
        /// How the existing zone differs.
        reason: String,
    },
    /// The target's options are invalid.
    #[error("target is misconfigured: {reason}")]
    Misconfigured {
        /// The validation error.
        reason: String,
    },
}

impl BackendError {
    /// Returns true if a retry may succeed without a change to the pool or to the server's own zones.
    #[must_use]
    pub const fn is_retryable(&self) -> bool {
        match self {
            Self::Unreachable { .. } | Self::Refused { .. } => true,
            Self::Conflict { .. } | Self::Misconfigured { .. } => false,
        }
    }
}

/// A driver bound to one target.
#[async_trait]
pub trait Backend: Send + Sync + fmt::Debug {
    /// Configures the server to serve the zone as a secondary of the target's masters.
    ///
    /// # Errors
    /// If the zone could not be confirmed to be configured correctly.
    async fn ensure_zone(&self, zone: &ZoneSpec) -> Result<Effect, BackendError>;

    /// Removes the zone from the server. With `hard_delete`, also deletes its zone files.
    ///
    /// # Errors
    /// If the server may still serve the zone.
    async fn ensure_absent(&self, zone: &ZoneSpec, hard_delete: bool) -> Result<Effect, BackendError>;

    /// Reorders the zone's masters if the server would first query one of the given unresponsive masters.
    ///
    /// # Errors
    /// If the order could not be changed.
    async fn turn_from(&self, _zone: &ZoneSpec, _silent: &[HostPort]) -> Result<Effect, BackendError> {
        Ok(Effect::Unchanged)
    }

    /// Returns true if the server needs a NOTIFY when a zone changes.
    fn takes_notify(&self) -> bool {
        true
    }
}

type Factory = dyn Fn(&Target) -> Result<Arc<dyn Backend>, BackendError> + Send + Sync;

/// Registry of drivers by name.
#[derive(Clone, Default)]
pub struct Backends {
    factories: BTreeMap<String, Arc<Factory>>,
}

impl Backends {
    /// Returns the built-in drivers: `bind9`, `native` and `fake`.
    #[must_use]
    pub fn standard(clock: Clock) -> Self {
        Self::default()
            .with("bind9", move |target| Ok(Arc::new(Bind9::new(target, clock)?)))
            .with("native", |_| Ok(Arc::new(Native)))
            .with("fake", |_| Ok(Arc::new(FakeBackend::default())))
    }

    /// Registers a driver, replacing any of the same name.
    #[must_use]
    pub fn with(
        mut self,
        driver: &str,
        factory: impl Fn(&Target) -> Result<Arc<dyn Backend>, BackendError> + Send + Sync + 'static,
    ) -> Self {
        self.factories.insert(driver.to_owned(), Arc::new(factory));
        self
    }

    /// Returns true if the driver is registered.
    #[must_use]
    pub fn knows(&self, driver: &str) -> bool {
        self.factories.contains_key(driver)
    }

    /// Builds the driver for a target, without connecting.
    ///
    /// # Errors
    /// If the driver is unknown or the options are invalid.
    pub fn build(&self, target: &Target) -> Result<Arc<dyn Backend>, BackendError> {
        match self.factories.get(&target.driver) {
            Some(factory) => factory(target),
            None => {
                Err(BackendError::Misconfigured { reason: format!("there is no driver {:?}", target.driver) })
            }
        }
    }
}

impl fmt::Debug for Backends {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_set().entries(self.factories.keys()).finish()
    }
}

#[cfg(test)]
fn target(driver: &str, options: &[(&str, &str)]) -> Target {
    use crate::domain::dns::host_port::HostPort;
    use crate::domain::ids::TargetId;
    Target {
        id: TargetId::random(),
        driver: driver.to_owned(),
        description: None,
        masters: vec![HostPort::new("192.0.2.1", 5354), HostPort::new("2001:db8::1", 53)],
        options: options.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect(),
        tsigkey_id: None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn drivers_are_looked_up_by_name() {
        let backends = Backends::standard(Clock::system());
        assert!(["bind9", "native", "fake"].into_iter().all(|driver| backends.knows(driver)));
        assert!(backends.build(&target("native", &[])).is_ok());
        let error = backends.build(&target("bind8", &[])).unwrap_err();
        assert_eq!(error.to_string(), "target is misconfigured: there is no driver \"bind8\"");
        assert!(!error.is_retryable());
    }
}

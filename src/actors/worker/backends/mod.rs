//! Drivers for pool targets, which configure the zones that a name server serves.
//!
//! One attempt to add or remove a zone may take twice `[worker] target_timeout`, or twice the target's own timeout if
//! that is longer. Waiting for a rate limit does not count.
//!
//! Invariants:
//! - Every call is idempotent and completes within a bounded time.
//! - No driver deletes a zone in order to recreate it.
//! - A guarded driver changes and removes only the zones that are Ordain's (`guard.rs`).
//! - An error states whether a retry can succeed.
//!
//! # Adding a built-in driver
//!
//! 1. Implement `actors::worker::backends::Backend` in `src/actors/worker/backends/`. `native.rs` is the smallest
//!    example. `ensure_zone` and `ensure_absent` must be idempotent, and return whether they changed anything. Return
//!    `Unreachable` or `Refused` for errors worth retrying, and `Conflict` or `Misconfigured` otherwise. Implement
//!    `probe` with a read-only request, for `ordain doctor`.
//! 2. Register its factory in `Backends::standard`, and its name in `BUILT_IN_DRIVERS`. The factory gets the pool
//!    target, and validates its options without connecting or reading files. An option's name decides whether it is
//!    encrypted (`docs/reference/security.md`). List the options in `crates/domain/src/pool/options.rs`, so that others get
//!    a warning, and in the reference (`docs/reference/pool-file.md`).
//! 3. Run `tests/suites/drivers.rs` against the real server, with the configuration from its page in
//!    `docs/nameservers/`, as `tests/servers/nameservers/drivers/` does.

mod akamai_v2;
mod bind9;
mod catalog;
mod designate;
mod fake;
mod fake_server;
pub(crate) mod guard;
mod infoblox;
mod native;
mod ns1;
mod nsd4;
mod options;
mod pdns4;
pub(crate) mod pool_cache;
mod rate_limit;
mod rest;
pub(crate) mod rndc;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;

use async_trait::async_trait;
use ordain_config::files::pool_file::BUILT_IN_DRIVERS;
use ordain_domain::dns::host_port::HostPort;
use ordain_domain::dns::name::Name;
use ordain_domain::ids::{ProjectId, ZoneId};
use ordain_domain::pool::Target;
use ordain_domain::pool::ownership::Adoption;
use ordain_runtime::clock::Clock;
use thiserror::Error;
use tokio::time::Instant;

pub(crate) use self::bind9::Bind9;
pub(crate) use self::designate::{DepositClient, is_second_server, second_server_time};
pub(crate) use self::fake::FakeBackend;
#[cfg(test)]
pub(crate) use self::fake::Script;
pub(crate) use self::native::Native;

/// Identifies a zone to a driver.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ZoneSpec {
    /// Id of the zone.
    pub id: ZoneId,
    /// Name of the zone.
    pub name: Name,
}

impl ZoneSpec {
    /// The name in lower case, without the final dot.
    fn relative_name(&self) -> String {
        self.name.key().trim_end_matches('.').to_owned()
    }
}

/// The details of one call to a driver. A driver that wraps another need not pass them on.
#[derive(Debug, Clone, Copy)]
#[non_exhaustive]
pub struct Call<'a> {
    pub(crate) adoption: Adoption,
    pub owner: Option<&'a ProjectId>,
    pub hard_delete: bool,
}

tokio::task_local! {
    /// Carries [`Call::adoption`] through a driver that wraps a built-in one and forwards only the methods without a
    /// [`Call`]. It does not reach a spawned task, which `BoundTarget::backend_for` covers. It is still needed for a
    /// wrapper that reuses one inner driver, or sets `adopt_from` by itself.
    static ADOPTION: Adoption;
    /// Set while a worker runs a factory. A custom driver's target gets no option for the guard, which it might refuse.
    static IS_BUILDING: ();
}

/// Whether a worker has called the current code, which may be a wrapper that builds a built-in driver.
fn is_called_by_worker() -> bool {
    IS_BUILDING.try_get().is_ok() || ADOPTION.try_get().is_ok()
}

impl Call<'_> {
    /// A removal whose details a wrapper may have lost. That of a zone which is not Ordain's cannot be undone.
    fn removal(hard_delete: bool) -> Self {
        Self { adoption: ADOPTION.try_get().unwrap_or(Adoption::OwnOnly), owner: None, hard_delete }
    }
}

impl Default for Call<'_> {
    fn default() -> Self {
        Self { adoption: ADOPTION.try_get().unwrap_or_default(), owner: None, hard_delete: false }
    }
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

    fn unreachable(reason: impl fmt::Display) -> Self {
        Self::Unreachable { reason: reason.to_string() }
    }

    fn refused(reason: impl fmt::Display) -> Self {
        Self::Refused { reason: reason.to_string() }
    }

    fn misconfigured(reason: impl fmt::Display) -> Self {
        Self::Misconfigured { reason: reason.to_string() }
    }

    fn not_secondary(zone: &ZoneSpec) -> Self {
        Self::Conflict { name: zone.name.clone(), reason: "it is not a secondary zone".to_owned() }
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

    /// Returns true if the worker must look up each zone's project and call [`Self::ensure_owned_zone`].
    fn needs_owner(&self) -> bool {
        false
    }

    /// Like [`Self::ensure_zone`], for a server that keeps the zones of each project apart.
    ///
    /// # Errors
    /// See [`Self::ensure_zone`].
    async fn ensure_owned_zone(
        &self,
        zone: &ZoneSpec,
        _owner: Option<&ProjectId>,
    ) -> Result<Effect, BackendError> {
        self.ensure_zone(zone).await
    }

    /// Removes the zone from the server. With `hard_delete`, also deletes its zone files.
    ///
    /// # Errors
    /// If the server may still serve the zone.
    async fn ensure_absent(&self, zone: &ZoneSpec, hard_delete: bool) -> Result<Effect, BackendError>;

    /// What the worker calls to add a zone. Only a driver that checks whose zone it is needs to implement this.
    async fn add_with(&self, zone: &ZoneSpec, call: Call<'_>) -> Result<Effect, BackendError> {
        let add = if self.needs_owner() {
            self.ensure_owned_zone(zone, call.owner)
        } else {
            self.ensure_zone(zone)
        };
        ADOPTION.scope(call.adoption, add).await
    }

    /// Like [`Self::add_with`], for [`Self::ensure_absent`].
    async fn remove_with(&self, zone: &ZoneSpec, call: Call<'_>) -> Result<Effect, BackendError> {
        ADOPTION.scope(call.adoption, self.ensure_absent(zone, call.hard_delete)).await
    }

    /// Makes a server that lags stop waiting for the given unresponsive masters of the zone, and query another first.
    /// The worker repeats the call while the server lags, and calls [`Self::ensure_zone`] at the zone's next change
    /// after all masters respond again.
    ///
    /// # Errors
    /// If the order could not be changed.
    async fn turn_from(&self, _zone: &ZoneSpec, _silent: &[HostPort]) -> Result<Effect, BackendError> {
        Ok(Effect::Unchanged)
    }

    /// Called after [`Self::turn_from`], once the server has the new version. Ends a further wait for the unresponsive
    /// masters, which would hold up the zone's next change.
    ///
    /// # Errors
    /// If the order could not be changed.
    async fn end_wait(&self, _zone: &ZoneSpec, _silent: &[HostPort]) -> Result<Effect, BackendError> {
        Ok(Effect::Unchanged)
    }

    /// Makes the server transfer the zone whatever its serial. Returns [`Effect::Unchanged`] if the driver cannot.
    ///
    /// # Errors
    /// If the server did not accept the command.
    async fn retransfer(&self, _zone: &ZoneSpec) -> Result<Effect, BackendError> {
        Ok(Effect::Unchanged)
    }

    /// Lists the zones that the server has as secondaries of this target. Returns `None` if the driver cannot.
    ///
    /// # Errors
    /// If the server did not return the whole list.
    async fn list_zones(&self) -> Result<Option<Vec<Name>>, BackendError> {
        Ok(None)
    }

    /// Returns the masters that the server has for the zone. It is empty if the driver cannot tell.
    ///
    /// # Errors
    /// If the server could not be asked.
    async fn shown_masters(&self, _zone: &ZoneSpec) -> Result<Vec<HostPort>, BackendError> {
        Ok(Vec::new())
    }

    /// Tries the control channel and the credentials by looking up `zone`, which the server does not have. Changes
    /// nothing. Returns false if the driver has nothing to try.
    ///
    /// # Errors
    /// If the server could not be asked.
    async fn probe(&self, _zone: &ZoneSpec) -> Result<bool, BackendError> {
        Ok(false)
    }

    /// Returns how many calls a worker may run at a time, if the server has a limit.
    fn max_concurrent_calls(&self) -> Option<usize> {
        None
    }

    /// Returns the end of the latest pause for the server's rate limit. Calls and zones do not time out during one.
    fn paused_until(&self) -> Option<Instant> {
        None
    }

    /// Returns true if the server needs a NOTIFY when a zone changes.
    fn takes_notify(&self) -> bool {
        true
    }

    /// Returns true if the server may ignore a NOTIFY, so that it needs [`Self::retransfer`] while it is behind.
    fn needs_transfer_request(&self) -> bool {
        false
    }
}

type Factory = dyn Fn(&Target) -> Result<Arc<dyn Backend>, BackendError> + Send + Sync;

/// Registry of drivers by name.
#[derive(Clone, Default)]
pub struct Backends {
    factories: BTreeMap<String, Arc<Factory>>,
    /// The drivers that the embedding program has added or replaced.
    custom: BTreeSet<String>,
}

impl Backends {
    /// Returns the built-in drivers.
    #[must_use]
    pub fn standard(clock: Clock) -> Self {
        let built_in = Self::default()
            .with("bind9", move |target| Ok(Arc::new(Bind9::new(target, clock)?)))
            .with("pdns4", |target| Ok(Arc::new(pdns4::Pdns4::new(target)?)))
            .with("nsd4", |target| Ok(Arc::new(nsd4::Nsd4::new(target)?)))
            .with("designate", move |target| Ok(Arc::new(designate::Designate::new(target, clock)?)))
            .with("infoblox", |target| Ok(Arc::new(infoblox::Infoblox::new(target)?)))
            .with("akamai_v2", move |target| Ok(Arc::new(akamai_v2::AkamaiV2::new(target, clock)?)))
            .with("ns1", |target| Ok(Arc::new(ns1::Ns1::new(target)?)))
            .with("catalog", |_| Err(BackendError::misconfigured("its pool has no catalog_zone")))
            .with("native", |_| Ok(Arc::new(Native)))
            .with("fake", |_| Ok(Arc::new(FakeBackend::default())));
        Self { custom: BTreeSet::new(), ..built_in }
    }

    /// Registers a driver, replacing any of the same name.
    ///
    /// A worker may call `factory` several times for one target. The option `adopt_from` then lists the other
    /// primaries whose zones that instance may change.
    #[must_use]
    pub fn with(
        mut self,
        driver: &str,
        factory: impl Fn(&Target) -> Result<Arc<dyn Backend>, BackendError> + Send + Sync + 'static,
    ) -> Self {
        self.factories.insert(driver.to_owned(), Arc::new(factory));
        self.custom.insert(driver.to_owned());
        self
    }

    /// Adds the drivers that `other` has got through [`Self::with`].
    #[cfg(feature = "testing")]
    pub(crate) fn with_custom_of(mut self, other: &Self) -> Self {
        let custom = other.factories.iter().filter(|(driver, _)| other.custom.contains(*driver));
        self.factories.extend(custom.map(|(driver, factory)| (driver.clone(), Arc::clone(factory))));
        self.custom.extend(other.custom.iter().cloned());
        self
    }

    /// Returns true if the driver is registered.
    #[must_use]
    pub fn knows(&self, driver: &str) -> bool {
        self.factories.contains_key(driver)
    }

    /// Returns the names of the registered drivers.
    #[must_use]
    pub fn names(&self) -> Vec<&str> {
        self.factories.keys().map(String::as_str).collect()
    }

    /// Like [`Self::build`], but in a pool with a catalog zone, a server that follows the catalog gets no commands.
    ///
    /// # Errors
    /// See [`Self::build`].
    pub fn build_in_pool(
        &self,
        target: &Target,
        has_catalog: bool,
    ) -> Result<Arc<dyn Backend>, BackendError> {
        if has_catalog && follows_catalog(target)? {
            return Ok(Arc::new(catalog::CatalogConsumer));
        }
        self.build(target)
    }

    /// Like [`Self::build_in_pool`], but a built-in driver, also a wrapped one, spares the zones that are not Ordain's.
    pub(crate) fn build_guarded(
        &self,
        target: &Target,
        has_catalog: bool,
    ) -> Result<Arc<dyn Backend>, BackendError> {
        let mut target = target.clone();
        if BUILT_IN_DRIVERS.contains(&target.driver.as_str()) {
            target.options.insert(guard::GUARD_OPTION.to_owned(), true.to_string());
        }
        IS_BUILDING.sync_scope((), || self.build_in_pool(&target, has_catalog))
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

/// True if the target's server follows its pool's catalog zone. As in Designate, all do, unless they opt out.
fn follows_catalog(target: &Target) -> Result<bool, BackendError> {
    Ok(target.driver != "native" && options::Options(target).flag("use_catalog")?.unwrap_or(true))
}

impl fmt::Debug for Backends {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_set().entries(self.factories.keys()).finish()
    }
}

#[cfg(test)]
fn target(driver: &str, options: &[(&str, &str)]) -> Target {
    use ordain_domain::dns::host_port::HostPort;
    use ordain_domain::ids::TargetId;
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
        assert_eq!(backends.names(), BUILT_IN_DRIVERS);
        assert!(backends.build(&target("native", &[])).is_ok());
        let error = backends.build(&target("bind8", &[])).unwrap_err();
        assert_eq!(error.to_string(), "target is misconfigured: there is no driver \"bind8\"");
        assert!(!error.is_retryable());
    }

    #[test]
    fn invalid_options_are_named() {
        let pdns = [("api_endpoint", "http://192.0.2.1:8081"), ("api_token", "t")];
        for (driver, options, problem) in [
            ("pdns4", &pdns[..1], "the option api_token is missing"),
            ("pdns4", &[("api_endpoint", "ftp://x"), pdns[1]], "invalid api_endpoint"),
            ("pdns4", &[("api_endpoint", "http://u:hunter2@x"), pdns[1]], "without a password"),
            ("pdns4", &[pdns[0], ("api_token", "hunter2\n")], "control character"),
            ("pdns4", &[pdns[0], pdns[1], ("timeout", "-1")], "invalid timeout"),
            ("nsd4", &[("pattern", "a\nstop")], "invalid pattern"),
            ("nsd4", &[("control_port", "0")], "invalid control_port"),
            ("designate", &[("auth_url", "http://192.0.2.1/v3")], "the option username is missing"),
            ("designate", &[("auth_token", "hunter2")], "the option endpoint is missing"),
            ("infoblox", &[], "only from port 53, but one master is 192.0.2.1:5354"),
            ("akamai_v2", &[], "only from port 53"),
            ("ns1", &[pdns[0], pdns[1], ("tsigkey_value", "hunter2")], "set all of tsigkey_name"),
            ("catalog", &[], "its pool has no catalog_zone"),
        ] {
            let error =
                Backends::standard(Clock::system()).build(&target(driver, options)).unwrap_err().to_string();
            assert!(error.contains(problem) && !error.contains("hunter2"), "{driver}: {error}");
        }
    }

    #[test]
    fn catalog_replaces_drivers_unless_a_target_opts_out() {
        let backends = Backends::standard(Clock::system());
        assert!(
            backends.build_in_pool(&target("pdns4", &[]), true).is_ok_and(|driver| driver.takes_notify())
        );
        assert!(backends.build_in_pool(&target("pdns4", &[("use_catalog", "False")]), true).is_err());
        assert!(
            backends.build_in_pool(&target("native", &[]), true).is_ok_and(|driver| !driver.takes_notify())
        );
    }
}

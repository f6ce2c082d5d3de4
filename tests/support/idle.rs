//! A cheaper deployment for tests that let hours pass on the paused clock.

use std::time::Duration;

use ordain::testing::Spec;
use ordain_config::TaskName;

/// Like [`Spec::all_in_one`], without the loops that run every second and would take most of such a test's time. The
/// change feed and the check of other processes' leases have their own tests.
pub(crate) fn with_fewer_ticks() -> Spec {
    fewer_ticks(Spec::all_in_one())
}

/// Like [`with_fewer_ticks`], for any deployment.
pub(crate) fn fewer_ticks(spec: Spec) -> Spec {
    spec.configured(|config| {
        config.mdns.follow_interval = Duration::from_secs(20);
        config.producer.enabled_tasks.retain(|task| *task != TaskName::ServiceStatus);
    })
}

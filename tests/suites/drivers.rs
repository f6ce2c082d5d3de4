//! The conformance suite that every pool driver must pass.
//!
//! Implement [`Fixture`] for a real or fake server, and pass it to [`check`] on a runtime with a real clock.

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use ordain::actors::worker::backends::{Backend, BackendError, Effect, ZoneSpec};
use ordain::testing::Failure;
use ordain_domain::dns::name::Name;
use ordain_domain::ids::ZoneId;
use tokio::net::TcpListener;

/// How long a driver with a short timeout may take to give up.
const GIVE_UP_LIMIT: Duration = Duration::from_secs(30);
const CONCURRENT_ZONES: usize = 12;

/// One of two configurations of a target, which differ in the masters that its zones are transferred from.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Masters {
    /// The configuration with which zones are created.
    First,
    /// The configuration after the operator has changed the masters.
    Second,
}

/// A server under test, observed without the driver.
pub(crate) trait Fixture {
    /// Builds a new driver for the server.
    fn driver(&self, masters: Masters) -> Arc<dyn Backend>;

    /// Builds a driver whose control connection goes to `address`, with a timeout of at most a few seconds.
    fn driver_at(&self, address: SocketAddr) -> Arc<dyn Backend>;

    /// Returns the masters with which the server has this secondary zone, or `None` if it lacks the zone.
    async fn masters_of(&self, zone: &Name) -> Option<Masters>;

    /// Creates a primary zone on the server, as its operator would.
    async fn add_primary(&self, zone: &Name);

    /// Returns how many zones the server has been asked to delete.
    async fn deletions(&self) -> usize;
}

/// Runs all cases.
///
/// # Errors
/// Describes the first case that fails.
pub(crate) async fn check(fixture: &impl Fixture) -> Result<(), Failure> {
    for name in
        ["plain.example.", "Mixed-Case.Example.", "_tcp.under_score.example.", "2.0.192.in-addr.arpa."]
    {
        lifecycle(fixture, &zone(name)?).await.map_err(|error| format!("{name}: {error}"))?;
    }
    probe_changes_nothing(fixture).await?;
    primary_zone_is_left_alone(fixture).await?;
    concurrent_calls_succeed(fixture).await?;
    dead_servers_give_retryable_errors(fixture).await
}

async fn lifecycle(fixture: &impl Fixture, zone: &ZoneSpec) -> Result<(), Failure> {
    let (first, second) = (fixture.driver(Masters::First), fixture.driver(Masters::Second));
    let deletions = fixture.deletions().await;
    expect("removing an unknown zone", first.ensure_absent(zone, false).await, Ok(Effect::Unchanged))?;
    expect("creating", first.ensure_zone(zone).await, Ok(Effect::Changed))?;
    expect("the masters of the new zone", fixture.masters_of(&zone.name).await, Some(Masters::First))?;
    let restarted = fixture.driver(Masters::First);
    expect("creating again", restarted.ensure_zone(zone).await, Ok(Effect::Unchanged))?;

    expect("changing the masters", second.ensure_zone(zone).await, Ok(Effect::Changed))?;
    expect("the changed masters", fixture.masters_of(&zone.name).await, Some(Masters::Second))?;
    expect("changing them again", second.ensure_zone(zone).await, Ok(Effect::Unchanged))?;
    expect("deletions while creating and changing", fixture.deletions().await, deletions)?;

    expect("removing", second.ensure_absent(zone, true).await, Ok(Effect::Changed))?;
    expect("the removed zone", fixture.masters_of(&zone.name).await, None)?;
    expect("removing again", first.ensure_absent(zone, true).await, Ok(Effect::Unchanged))
}

async fn probe_changes_nothing(fixture: &impl Fixture) -> Result<(), Failure> {
    let zone = zone("probe.invalid.")?;
    if !fixture.driver(Masters::First).probe(&zone).await? {
        return Ok(());
    }
    expect("the probed zone", fixture.masters_of(&zone.name).await, None)?;
    let closed = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?.local_addr()?;
    expect("failure of probing a stopped server", fixture.driver_at(closed).probe(&zone).await.is_err(), true)
}

async fn primary_zone_is_left_alone(fixture: &impl Fixture) -> Result<(), Failure> {
    let (zone, driver) = (zone("operator.example.")?, fixture.driver(Masters::First));
    fixture.add_primary(&zone.name).await;
    let deletions = fixture.deletions().await;
    for result in [driver.ensure_zone(&zone).await, driver.ensure_absent(&zone, true).await] {
        if !matches!(result, Err(BackendError::Conflict { .. })) {
            return Err(format!("a primary zone gave {result:?} instead of a conflict").into());
        }
    }
    expect("deletions of a primary zone", fixture.deletions().await, deletions)
}

async fn concurrent_calls_succeed(fixture: &impl Fixture) -> Result<(), Failure> {
    let driver = fixture.driver(Masters::First);
    let zones = (0..CONCURRENT_ZONES).map(|number| zone(&format!("z{number}.example.")));
    let zones = zones.collect::<Result<Vec<_>, _>>()?;
    for together in zones.chunks(driver.max_concurrent_calls().unwrap_or(CONCURRENT_ZONES).max(1)) {
        futures::future::try_join_all(together.iter().map(|zone| driver.ensure_zone(zone))).await?;
    }
    for zone in &zones {
        expect(zone.name.as_str(), fixture.masters_of(&zone.name).await, Some(Masters::First))?;
    }
    Ok(())
}

async fn dead_servers_give_retryable_errors(fixture: &impl Fixture) -> Result<(), Failure> {
    // The kernel completes connections to this listener, but nothing reads from them.
    let hung = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
    let (driver, zone) = (fixture.driver_at(hung.local_addr()?), zone("dead.example.")?);
    let mut hung = Some(hung);
    for server in ["hung", "stopped"] {
        let both = async { tokio::join!(driver.ensure_zone(&zone), driver.ensure_absent(&zone, false)) };
        match tokio::time::timeout(GIVE_UP_LIMIT, both).await {
            Ok((Err(first), Err(second))) if first.is_retryable() && second.is_retryable() => {}
            other => return Err(format!("a {server} server gave {other:?}").into()),
        }
        drop(hung.take());
    }
    Ok(())
}

fn zone(name: &str) -> Result<ZoneSpec, Failure> {
    Ok(ZoneSpec { id: ZoneId::random(), name: name.parse()? })
}

#[expect(clippy::needless_pass_by_value, reason = "the values are temporaries")]
fn expect<T: PartialEq + std::fmt::Debug>(step: &str, found: T, wanted: T) -> Result<(), Failure> {
    if found == wanted { Ok(()) } else { Err(format!("{step}: expected {wanted:?}, found {found:?}").into()) }
}

//! A zone for ALIAS records, with a fake resolver.

use std::time::Duration;

use ordain::testing::{ApiClient, RecordType, World};
use ordain_config::Settings;
use serde_json::{Value, json};

use super::changes::upsert;
use super::client::{Client as _, Scope as _, Scoped};
use super::idle::with_fewer_ticks;
use super::reply::Reply;

pub(crate) const APEX: &str = "example.org.";
pub(crate) const WWW: &str = "www.example.org.";
pub(crate) const TARGET: &str = "app.example.net.";
/// The TTL of the target's records.
pub(crate) const TTL: u32 = 60;
/// Longer than the target's TTL, its jitter and a publish.
pub(crate) const ROUND: Duration = Duration::from_secs(80);

/// A world with the zone [`APEX`], in which [`TARGET`] has the address 192.0.2.1.
pub(crate) struct AliasZone {
    pub(crate) world: World,
    /// The zone's id.
    pub(crate) zone: String,
}

impl AliasZone {
    pub(crate) async fn start() -> Self {
        Self::with(|_| ()).await
    }

    pub(crate) async fn with(change: impl FnOnce(&mut Settings)) -> Self {
        let world = World::start(with_fewer_ticks().with_aliases().with_settings(change)).await.unwrap();
        let site = Self { zone: world.api().create_zone(APEX).await.unwrap().id, world };
        site.target(&["192.0.2.1"]);
        site
    }

    pub(crate) fn target(&self, records: &[&str]) {
        self.world.resolver().set(TARGET, TTL, records).unwrap();
    }

    /// A client with paths below the zone.
    pub(crate) fn api(&self) -> Scoped<ApiClient> {
        self.world.api().in_zone(&self.zone)
    }

    pub(crate) async fn try_change(&self, changes: &[Value]) -> Reply {
        self.api().post("/changesets", json!({ "changes": changes })).await
    }

    /// Makes a change, and returns the serial once the zone is ACTIVE.
    pub(crate) async fn change(&self, changes: &[Value]) -> u32 {
        self.try_change(changes).await.succeeds();
        self.serial().await
    }

    pub(crate) async fn refuses(&self, changes: &[Value], cause: &str) {
        let reply = self.try_change(changes).await.mentions(cause);
        assert!((400..500).contains(&reply.status), "{reply:?}");
    }

    /// Creates or changes an alias, and waits until its target's addresses are served.
    pub(crate) async fn alias(&self, name: &str, target: &str) -> u32 {
        self.change(&[upsert(name, "ALIAS", &[target])]).await;
        self.becomes(name, "resolved").await;
        self.serial().await
    }

    pub(crate) async fn serial(&self) -> u32 {
        self.world.zone_becomes(&self.zone, "ACTIVE").await.unwrap();
        self.world.api().zone(&self.zone).await.unwrap().serial
    }

    /// A recordset as it is listed, or null.
    pub(crate) async fn set(&self, name: &str, kind: &str) -> Value {
        self.api().read(&format!("/recordsets?name={name}&type={kind}")).await["recordsets"][0].clone()
    }

    /// Waits for a state of the alias at `name`, and returns all its fields.
    pub(crate) async fn becomes(&self, name: &str, state: &str) -> Value {
        let is_reached = async || Ok(self.set(name, "ALIAS").await["alias"]["state"] == state);
        let reached = self.world.until(state, is_reached).await;
        let alias = self.set(name, "ALIAS").await["alias"].take();
        assert!(reached.is_ok(), "{name} is not {state}: {alias}");
        alias
    }

    /// The A and AAAA records that mdns serves.
    pub(crate) async fn served(&self, name: &str) -> Vec<String> {
        let mut all = self.world.resolve(name, RecordType::A).await.unwrap();
        all.extend(self.world.resolve(name, RecordType::AAAA).await.unwrap());
        all
    }
}

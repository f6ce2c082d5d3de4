//! A signed top zone and the zones below it, in two pools that one name server serves, with TTLs of seconds.

use std::time::Duration;

use ordain::testing::{ApiClient, Failure, World};
use ordain_config::TaskName;
use ordain_domain::ids::PoolId;
use ordain_domain::time::Timestamp;
use ordain_domain::zone::recordset::Recordset;
use ordain_store::repo::{recordsets, zones};
use ordain_store::{Mode, StoreError};
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

use super::validator::{Validator, Verdict};
use crate::support::client::{Client as _, Scope as _, Scoped};
use crate::support::idle::with_fewer_ticks;
use crate::support::zones::{IMPORTS, accept, apply_pools, export, finished};

pub(super) const TOP: &str = "example.org.";
pub(super) const PROJECTS: [&str; 2] = ["p1", "p2"];
/// The name server of the default pool, and that of the other pool.
pub(super) const SERVERS: [&str; 2] = ["ns1.world.test.", "ns.other.test."];
const OTHER_POOL: &str = "11111111-2222-3333-4444-555555555555";
pub(super) const TTL: u32 = 2;
/// Longer than a hosted parent's DS records take to be seen.
const QUIET: Duration = Duration::from_secs(6);

/// A zone as the API lists it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Hosted {
    pub(super) id: String,
    pub(super) name: String,
    pub(super) project: String,
    /// An index of [`SERVERS`].
    pub(super) pool: usize,
    pub(super) serial: u64,
    is_active: bool,
}

pub(super) struct Family {
    /// `None` during a restart.
    world: Option<World>,
    /// The digests of the top zone's DS records at its registrar.
    anchor: Vec<String>,
    started: (Timestamp, Instant),
}

pub(super) fn is_below(name: &str, zone: &str) -> bool {
    name.ends_with(&format!(".{zone}"))
}

/// The closest of `zones` above a name.
pub(super) fn parent_of<'z>(zones: &'z [Hosted], name: &str) -> Option<&'z Hosted> {
    zones.iter().filter(|zone| is_below(name, &zone.name)).max_by_key(|zone| zone.name.len())
}

/// The data of the DS records that a DNSSEC status offers.
pub(super) fn offered(status: &Value) -> Vec<String> {
    let data = |line: &Value| line.as_str().unwrap().split_once(" DS ").unwrap().1.to_owned();
    status["ds"].as_array().unwrap().iter().map(data).collect()
}

impl Family {
    /// Starts with the top zone and these zones, all signed, in the default pool and the first project.
    pub(super) async fn start(names: &[&str]) -> Result<Self, Failure> {
        let spec = with_fewer_ticks().with_aliases().with_settings(|settings| {
            settings.alias.rewrite_interval = Duration::ZERO;
            settings.api.powerdns = true;
            settings.central.default_ttl = TTL;
            settings.central.soa.expire = 30;
            let zones = &mut settings.central.zones;
            (zones.min_soa_refresh, zones.min_soa_retry, zones.min_soa_expire, zones.min_soa_minimum) =
                (1, 1, 1, 0);
            settings.dnssec.margin = Duration::ZERO;
            settings.dnssec.parent_ds_ttl = Duration::from_secs(TTL.into());
            settings.producer.enabled_tasks.retain(|task| *task != TaskName::SecondaryRefresh);
        });
        let world = World::start(spec).await?;
        let pool = format!(
            "[{{ name: other, id: {OTHER_POOL}, ns_records: [{{ hostname: {} }}], nameservers: [{{ host: mdns.world }}], \
             targets: [{{ type: native, options: {{ host: mdns.world }} }}] }}]",
            SERVERS[1]
        );
        apply_pools(&world, &pool).await?;
        let key = json!({"name": "other", "algorithm": "hmac-sha256", "secret": "c2VjcmV0", "scope": "POOL",
                         "resource_id": OTHER_POOL});
        world.api().post("/v2/tsigkeys", &key).await.succeeds();
        let started = (world.clock().now(), Instant::now());
        let mut family = Self { world: Some(world), anchor: Vec::new(), started };
        for name in [TOP].iter().chain(names) {
            family.create(name, PROJECTS[0]).await.unwrap();
            family.switch(&family.zone(name).await, true).await.unwrap();
        }
        family.settle().await?;
        family.register().await;
        family.confirm(&family.zone(TOP).await).await.unwrap();
        Ok(family)
    }

    pub(super) fn world(&self) -> &World {
        self.world.as_ref().unwrap()
    }

    /// Replaces the world with the result of a restart.
    pub(super) async fn restart(
        &mut self,
        restart: impl AsyncFnOnce(World) -> Result<World, Failure>,
    ) -> Result<(), Failure> {
        self.world = Some(restart(self.world.take().unwrap()).await?);
        Ok(())
    }

    /// The true time, whatever the world's clock shows.
    pub(super) fn now(&self) -> Timestamp {
        self.started.0.plus(self.started.1.elapsed())
    }

    pub(super) fn member(&self, project: &str) -> ApiClient {
        self.world().api().clone().member_of(project)
    }

    pub(super) fn admin(&self) -> ApiClient {
        self.world().api().clone().with("X-Auth-All-Projects", "true")
    }

    /// All zones, each before those below it.
    pub(super) async fn zones(&self) -> Vec<Hosted> {
        let page = self.admin().read("/v2/zones").await;
        let text = |value: &Value| value.as_str().unwrap().to_owned();
        let hosted = |zone: &Value| Hosted {
            id: text(&zone["id"]),
            name: text(&zone["name"]),
            project: text(&zone["project_id"]),
            pool: usize::from(zone["pool_id"] == OTHER_POOL),
            serial: zone["serial"].as_u64().unwrap(),
            is_active: zone["status"] == "ACTIVE",
        };
        let mut zones: Vec<Hosted> = page["zones"].as_array().unwrap().iter().map(hosted).collect();
        zones.sort_by_key(|zone| (zone.name.len(), zone.name.clone(), zone.pool));
        zones
    }

    pub(super) async fn zone(&self, name: &str) -> Hosted {
        self.zones().await.into_iter().find(|zone| zone.name == name).unwrap()
    }

    /// The recordsets below a zone's apex. They are read from the database, as the API does not mark managed ones.
    pub(super) async fn recordsets(&self, zone: &Hosted) -> Result<Vec<Recordset>, StoreError> {
        let mut tx = self.world().store().begin(Mode::Read).await?;
        let mut sets = match zones::get_any(&mut *tx, zone.id.parse().unwrap()).await? {
            Some(zone) => recordsets::page_after(&mut *tx, &zone, None, 1000).await?,
            None => Vec::new(),
        };
        tx.rollback().await;
        sets.retain(|set| set.name != set.zone_name);
        Ok(sets)
    }

    /// A member of the zone's project, with paths below the zone.
    pub(super) fn owner(&self, zone: &Hosted) -> Scoped<ApiClient> {
        self.member(&zone.project).in_zone(&zone.id)
    }

    /// Overrides the check of the parent, because these tests also watch how a broken delegation is repaired.
    pub(super) async fn create(&self, name: &str, project: &str) -> Result<Value, Value> {
        let zone = json!({"name": name, "email": "admin@example.org"});
        self.member(project).post("/v2/zones?force=true", &zone).await.outcome()
    }

    pub(super) async fn delete(&self, zone: &Hosted) -> Result<Value, Value> {
        let owner = self.member(&zone.project).with("X-Designate-Delete-Shares", "true");
        owner.in_zone(&zone.id).delete("").await.outcome()
    }

    pub(super) async fn change(&self, zone: &Hosted, changes: &[Value]) -> Result<Value, Value> {
        self.owner(zone).post("/changesets", json!({ "changes": changes })).await.outcome()
    }

    /// Rolls a zone back to the serial that it had when it was listed.
    pub(super) async fn roll_back(&self, zone: &Hosted) -> Result<Value, Value> {
        self.owner(zone).post("/tasks/rollback", json!({"serial": zone.serial})).await.outcome()
    }

    pub(super) async fn status(&self, zone: &Hosted) -> Result<Value, Value> {
        self.owner(zone).get("/dnssec").await.outcome()
    }

    pub(super) async fn switch(&self, zone: &Hosted, enabled: bool) -> Result<Value, Value> {
        self.owner(zone).put("/dnssec", json!({ "enabled": enabled })).await.outcome()
    }

    pub(super) async fn roll_over(&self, zone: &Hosted) -> Result<Value, Value> {
        self.owner(zone).upload("POST", "/dnssec/rollover", "application/json", "").await.outcome()
    }

    pub(super) async fn confirm(&self, zone: &Hosted) -> Result<Value, Value> {
        self.owner(zone).post_empty("/dnssec/confirm").await.outcome()
    }

    /// Moves a zone to the pool that it is not in.
    pub(super) async fn move_pool(&self, zone: &Hosted) -> Result<Value, Value> {
        let pool = if zone.pool == 0 { OTHER_POOL.to_owned() } else { PoolId::DEFAULT.to_string() };
        let path = format!("/v2/zones/{}/tasks/pool_move", zone.id);
        self.admin().post(&path, json!({ "pool_id": pool })).await.outcome()
    }

    /// Gives a zone to the project that it is not in.
    pub(super) async fn transfer(&self, zone: &Hosted) -> Result<Value, Value> {
        let offer = self.owner(zone).post("/tasks/transfer_requests", json!({})).await.outcome()?;
        accept(&self.member(zone.other_project()), &offer).await.outcome()
    }

    pub(super) async fn export(&self, zone: &Hosted) -> Result<String, Failure> {
        export(self.world(), &self.member(&zone.project), &zone.id).await
    }

    /// Returns false if the import ends with an error. It is forced, like [`Self::create`].
    pub(super) async fn import(&self, file: &str, project: &str) -> Result<bool, Failure> {
        let owner = self.member(project);
        let task = owner.upload("POST", &format!("{IMPORTS}?force=true"), "text/dns", file).await.id();
        Ok(finished(self.world(), &owner, &format!("{IMPORTS}/{task}")).await?["status"] == "COMPLETE")
    }

    /// Gives the registrar the DS records that the top zone offers.
    pub(super) async fn register(&mut self) {
        let status = self.status(&self.zone(TOP).await).await.unwrap();
        self.anchor =
            offered(&status).iter().map(|ds| ds.rsplit(' ').next().unwrap().to_lowercase()).collect();
    }

    /// Waits until all zones are ACTIVE, and no DNSSEC step is left that needs neither an owner nor a long time.
    pub(super) async fn settle(&self) -> Result<(), Failure> {
        let (mut last, mut since, start) = (Vec::new(), Instant::now(), Instant::now());
        loop {
            let (zones, mut busy) = (self.zones().await, None);
            for zone in &zones {
                if !zone.is_active || self.has_step_soon(zone).await {
                    busy = Some(zone.clone());
                    break;
                }
            }
            if start.elapsed() > Duration::from_secs(1800) {
                let status = self.status(busy.as_ref().unwrap_or(&zones[0])).await;
                return Err(format!("the zones do not settle: {busy:?}, {status:?}").into());
            } else if busy.is_some() || zones != last {
                (last, since) = (zones, Instant::now());
            } else if since.elapsed() >= QUIET {
                return Ok(());
            }
            sleep(QUIET / 2).await;
        }
    }

    async fn has_step_soon(&self, zone: &Hosted) -> bool {
        let Ok(Value::Object(step)) = self.status(zone).await.map(|mut status| status["next_step"].take())
        else {
            return false;
        };
        let at =
            step["at"].as_str().map(|at| format!("{at}Z").parse::<jiff::Timestamp>().unwrap().as_second());
        step["waits_for"] == "nameservers"
            || at.is_some_and(|at| at < self.world().clock().now().seconds() + 600)
    }

    /// What a validating resolver makes of a zone.
    pub(super) async fn validate(&self, zone: &str) -> Verdict {
        let validator =
            Validator { world: self.world(), top: TOP, anchor: &self.anchor, now: self.now().seconds() };
        validator.zone(zone).await
    }
}

impl Hosted {
    pub(super) fn other_project(&self) -> &'static str {
        PROJECTS[usize::from(self.project == PROJECTS[0])]
    }
}

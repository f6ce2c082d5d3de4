//! A signed zone whose owner replaces its key again and again, and the parent zone with its DS record.
//!
//! The owner does what the manual says, and knows nothing of a restore until all faults are healed.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::time::Duration;

use actix_web::http::Method;
use hickory_proto::rr::RecordType;
use hickory_proto::serialize::binary::BinEncodable as _;
use ordain::testing::Failure;
use ordain_config::DnssecConfig;
use ordain_domain::dns::name::Name;
use ordain_domain::zone::recovery::{Outcome, Recovered};
use ordain_store::repo::recovered_zones::{self, Dismissed};
use serde_json::{Value, json};
use tokio::time::sleep;

use super::region::{Region, SERVERS};
use super::schedule_rng::ScheduleRng;

pub(super) const ZONE: &str = "signed.test.";
const POLL_INTERVAL: Duration = Duration::from_millis(200);

pub(super) fn configure(config: &mut DnssecConfig) {
    config.margin = Duration::ZERO;
    config.parent_ds_ttl = Duration::from_secs(1);
}

pub(super) struct SignedZone {
    region: Rc<Region>,
    name: Name,
    path: String,
    /// The public key that the parent's DS record names.
    trusted: RefCell<Option<Vec<u8>>>,
    /// The owner starts no further step.
    pub(super) is_resting: Cell<bool>,
}

impl SignedZone {
    /// Creates the zone, still unsigned.
    pub(super) async fn create(region: &Rc<Region>) -> Result<Rc<Self>, Failure> {
        let zone = json!({ "name": ZONE, "email": "a@example.org", "ttl": 1 });
        let reply = region.call("owner", 0, Method::POST, "/v2/zones", Some(&zone)).await.unwrap_or_default();
        let path =
            format!("/v2/zones/{}/dnssec", reply["id"].as_str().ok_or("the signed zone was not created")?);
        let (region, name) = (Rc::clone(region), Name::parse(ZONE)?);
        Ok(Rc::new(Self { region, name, path, trusted: RefCell::default(), is_resting: Cell::default() }))
    }

    /// Acts as the owner.
    pub(super) async fn run(self: Rc<Self>, mut rng: ScheduleRng) {
        sleep(rng.millis(0..=25_000)).await;
        while !self.is_resting.get() {
            self.step(rng.below(16)).await;
            sleep(rng.millis(200..=2000)).await;
        }
    }

    async fn step(&self, pick: usize) -> Option<Value> {
        let status = self.call(pick, Method::GET, "", None).await?;
        if status["enabled"] == false {
            self.call(pick, Method::PUT, "", Some(&json!({ "enabled": true }))).await
        } else if status["next_step"]["waits_for"] == "ds_added" {
            let newest = status["keys"].as_array()?.last()?["dnskey"].as_str()?.rsplit(' ').next()?;
            let key = base64::Engine::decode(&base64::engine::general_purpose::STANDARD, newest).ok()?;
            // This stands for the manual's test with `delv`.
            if !(1..=SERVERS).all(|server| self.has_key(server, &key)) {
                return None;
            }
            self.region.trace.note("the parent has a new DS record");
            self.trusted.replace(Some(key));
            self.call(pick, Method::POST, "/confirm", None).await
        } else if status["state"] == "signed" && status["keys"].as_array()?.len() == 1 {
            self.call(pick, Method::POST, "/rollover", None).await
        } else {
            None
        }
    }

    async fn call(&self, pick: usize, method: Method, action: &str, body: Option<&Value>) -> Option<Value> {
        self.region.call("owner", pick, method, &format!("{}{action}", self.path), body).await
    }

    fn has_key(&self, server: usize, key: &[u8]) -> bool {
        let keys = self.region.server(server).records(&self.name, &self.name, RecordType::DNSKEY);
        keys.iter().any(|record| record.data.to_bytes().is_ok_and(|data| data.ends_with(key)))
    }

    /// Checks that every server has the key that the parent trusts, until one does not.
    pub(super) async fn watch(self: Rc<Self>) {
        loop {
            sleep(POLL_INTERVAL).await;
            let Some(key) = self.trusted.borrow().clone() else { continue };
            if let Some(server) = (1..=SERVERS).find(|server| !self.has_key(*server, &key)) {
                return self
                    .region
                    .trace
                    .violation("D1", format_args!("{ZONE} no longer validates on server {server}"));
            }
        }
    }

    /// Removes the DS record and gives the keys up, whenever the zone is held back for them.
    pub(super) async fn give_up_lost_keys(self: Rc<Self>) {
        loop {
            sleep(10 * POLL_INTERVAL).await;
            let store = self.region.operator_store();
            let failed =
                store.read(|tx| Box::pin(recovered_zones::open(tx, Outcome::Failed, u32::MAX))).await;
            let lacks_keys = |zone: &Recovered| {
                zone.name == self.name && zone.reason.as_ref().is_some_and(|text| text.contains("--key-loss"))
            };
            if self.region.has_lost_ledgers.get() && failed.is_ok_and(|zones| zones.iter().any(lacks_keys)) {
                self.trusted.take();
                let dismissed = Dismissed::Named(&self.name);
                drop(store.transact(|tx| Box::pin(recovered_zones::dismiss(tx, dismissed))).await);
            }
            let status = self.call(0, Method::GET, "", None).await.unwrap_or_default();
            if status["error"].as_str().is_some_and(|error| error.contains("keys that the database lacks")) {
                self.trusted.take();
                self.call(0, Method::POST, "/confirm_key_loss", None).await;
            }
        }
    }
}

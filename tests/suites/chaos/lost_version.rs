//! A record that is added after the backup, to a zone that the writers leave alone. An accident must not lose it.

use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

use actix_web::http::Method;
use hickory_proto::rr::RecordType;
use ordain::testing::Failure;
use ordain_domain::dns::name::Name;
use serde_json::json;
use tokio::time::sleep;

use super::region::{Region, SERVERS};

pub(super) const ZONE: &str = "kept.test.";
const RECORD: &str = "day.kept.test.";
/// The API has the record, or a saved version does.
const COPIES: &str = "SELECT name FROM recordsets WHERE name = 'day.kept.test.' \
    UNION ALL SELECT name FROM recovered_zones WHERE saved LIKE '%day.kept.test.%'";
const ATTEMPTS: usize = 40;
const RETRY_DELAY: Duration = Duration::from_millis(250);

pub(super) struct LostVersion {
    region: Rc<Region>,
    path: String,
    was_served: Cell<bool>,
}

impl LostVersion {
    pub(super) async fn create(region: &Rc<Region>) -> Result<Rc<Self>, Failure> {
        let (api, _) = region.api(0).ok_or("no API is running")?;
        let path = format!("/v2/zones/{}/recordsets", api.create_zone(ZONE).await?.id);
        Ok(Rc::new(Self { region: Rc::clone(region), path, was_served: Cell::new(false) }))
    }

    /// Call this right after the backup.
    pub(super) fn change(self: &Rc<Self>) {
        actix_rt::spawn(Rc::clone(self).add(RECORD));
    }

    /// Call this at the accident. A robot then changes the zone as soon as it can.
    pub(super) fn lose(self: &Rc<Self>) -> Result<(), Failure> {
        let (zone, name) = (Name::parse(ZONE)?, Name::parse(RECORD)?);
        let has_it = |server| !self.region.server(server).records(&zone, &name, RecordType::A).is_empty();
        self.was_served.set((1..=SERVERS).all(has_it));
        actix_rt::spawn(Rc::clone(self).add("robot.kept.test."));
        Ok(())
    }

    /// Call this if faults may hide the only evidence of the accident.
    pub(super) fn excuse(&self) {
        self.was_served.set(false);
    }

    async fn add(self: Rc<Self>, name: &'static str) {
        let set = json!({ "name": name, "type": "A", "records": ["192.0.2.1"] });
        for attempt in 0..if name == RECORD { 1 } else { ATTEMPTS } {
            if self.region.call("robot", attempt, Method::POST, &self.path, Some(&set)).await.is_some() {
                return;
            }
            sleep(RETRY_DELAY).await;
        }
    }

    /// Call this once the run has converged.
    pub(super) async fn check(&self) -> Result<(), Failure> {
        let copies = self.region.operator_store().read(|tx| Box::pin(tx.rows(COPIES, Vec::new()))).await?;
        if self.was_served.get() && copies.is_empty() {
            self.region.trace.violation("N1", format_args!("{RECORD} is neither recovered nor saved"));
        }
        Ok(())
    }
}

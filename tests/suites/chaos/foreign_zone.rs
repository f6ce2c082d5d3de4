//! A zone that the name servers transfer from other masters, and a tenant who creates and deletes zones of its name.
//!
//! Servers that follow a catalog have no such zone, because they decide by themselves what a member may replace.

use std::rc::Rc;
use std::sync::atomic::{AtomicBool, Ordering};

use actix_web::http::Method;
use hickory_proto::rr::rdata::SOA;
use hickory_proto::rr::{Name as WireName, RData, Record};
use ordain::actors::worker::backends::{BackendError, Call, ZoneSpec};
use ordain::internal::actors::worker::backends::guard::Guard;
use ordain::testing::Failure;
use ordain_domain::dns::name::Name;
use ordain_domain::pool::Target;
use serde_json::json;
use tokio::time::sleep;

use super::region::{Region, SERVERS};
use super::schedule_rng::ScheduleRng;

pub(super) const ZONE: &str = "foreign.test.";
const MASTER: &str = "other.world:53";
/// It is ahead of the clock, so that the zone looks like a version that a restore has lost.
const SERIAL: u32 = 2_026_010_100;
const STEPS: usize = 4;

#[derive(Debug)]
pub(super) struct ForeignZone {
    name: Name,
    pub(super) records: Vec<Record>,
    exists: bool,
    /// A driver has given it Ordain's masters.
    is_taken_over: AtomicBool,
}

impl ForeignZone {
    pub(super) fn new(exists: bool) -> Result<Self, Failure> {
        let apex = WireName::from_ascii(ZONE)?;
        let soa = SOA::new(apex.clone(), apex.clone(), SERIAL, 3600, 600, 86_400, 300);
        let records = vec![Record::from_rdata(apex, 300, RData::SOA(soa))];
        Ok(Self { name: Name::parse(ZONE)?, records, exists, is_taken_over: AtomicBool::new(false) })
    }

    /// True if the servers transfer a zone of this name from the other masters.
    pub(super) fn is(&self, zone: &Name) -> bool {
        self.exists && *zone == self.name && !self.is_taken_over.load(Ordering::Relaxed)
    }

    /// Does what a real driver does before it changes or removes a zone.
    pub(super) fn take_over(&self, guard: &Guard, zone: &ZoneSpec) -> Result<(), BackendError> {
        if self.is(&zone.name) {
            guard.check_sources(zone, Call::default(), &[MASTER.to_owned()])?;
            self.is_taken_over.store(true, Ordering::Relaxed);
        }
        Ok(())
    }
}

pub(super) fn guard(target: &Target, is_on: bool) -> Guard {
    let mut guard = Guard::new(target);
    guard.is_on = is_on;
    guard
}

/// Adds the zone to the servers, and acts as the tenant.
pub(super) async fn run(region: Rc<Region>, mut rng: ScheduleRng) {
    if !region.foreign.exists {
        return;
    }
    for server in 1..=SERVERS {
        region.server(server).add_zone(&region.foreign.name);
    }
    let (zone, list) = (json!({ "name": ZONE, "email": "a@example.org" }), format!("/v2/zones?name={ZONE}"));
    for _ in 0..STEPS {
        sleep(rng.millis(200..=8000)).await;
        let pick = rng.below(16);
        let Some(found) = region.call("tenant", pick, Method::GET, &list, None).await else { continue };
        match found["zones"][0]["id"].as_str() {
            Some(id) => region.call("tenant", pick, Method::DELETE, &format!("/v2/zones/{id}"), None).await,
            None => region.call("tenant", pick, Method::POST, "/v2/zones", Some(&zone)).await,
        };
    }
}

/// Checks that the servers have the zone as it was, and that the tenant's zone, if there is one, shows an error.
pub(super) fn check(region: &Region, tenants_status: Option<&str>) {
    let foreign = &region.foreign;
    for server in (1..=SERVERS).filter(|_| foreign.exists) {
        let records = region.server(server).zones().remove(&foreign.name);
        if !foreign.is(&foreign.name) || records.as_ref() != Some(&foreign.records) {
            region.trace.violation("F1", format_args!("{ZONE} was taken over or changed on server {server}"));
        }
    }
    if tenants_status == Some("ACTIVE") {
        region.trace.violation("F2", format_args!("the tenant's {ZONE} is ACTIVE"));
    }
}

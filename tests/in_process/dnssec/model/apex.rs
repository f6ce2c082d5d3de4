//! Changes of SOA timers and extra name servers, and what the zones must then serve.

use std::collections::BTreeSet;

use hickory_proto::rr::RecordType;
use ordain::testing::Failure;
use rand::RngExt as _;
use rand::seq::IndexedRandom as _;
use serde_json::json;

use super::Model;
use crate::dnssec::family::{Hosted, SERVERS};
use crate::support::client::Client as _;

/// What was set for one zone.
#[derive(Debug, Clone, Default)]
pub(super) struct Apex {
    pub(super) extra: Vec<&'static str>,
    /// The end of the SOA record.
    timers: Option<String>,
}

impl Model {
    /// The other pool's server may be among them, and so may the one that users delegate to.
    pub(super) async fn set_extra_ns(&mut self, zone: &Hosted) -> bool {
        let hosts = [SERVERS[1 - zone.pool], "ns.example.net.", "ns.example.com."];
        let extra: Vec<&str> = hosts.into_iter().filter(|_| self.rng.random()).collect();
        self.log.push(format!("  {extra:?}"));
        let path = format!("/v2/zones/{}/ns", zone.id);
        let is_done = self.family.admin().put(&path, json!({ "extra": extra })).await.outcome().is_ok();
        if is_done {
            self.apexes.entry(zone.id.clone()).or_default().extra = extra;
        }
        is_done
    }

    pub(super) async fn set_timers(&mut self, zone: &Hosted) -> bool {
        let expire = *[10, 30, 30, 40 * 86_400].choose(&mut self.rng).unwrap();
        let minimum = *[0, 1, 3600].choose(&mut self.rng).unwrap();
        let timers = json!({"refresh": 5, "retry": 5, "expire": expire, "minimum": minimum});
        self.log.push(format!("  {timers}"));
        let is_done = self.family.owner(zone).patch("/soa", &timers).await.outcome().is_ok();
        if is_done {
            self.apexes.entry(zone.id.clone()).or_default().timers = Some(format!(" 5 5 {expire} {minimum}"));
        }
        is_done
    }

    /// The NS records that a zone should have, sorted.
    pub(super) fn servers(&self, zone: &Hosted) -> Vec<&'static str> {
        let extra = self.apexes.get(&zone.id).into_iter().flat_map(|apex| apex.extra.iter().copied());
        extra.chain([SERVERS[zone.pool]]).collect::<BTreeSet<_>>().into_iter().collect()
    }

    /// Checks what a settled zone serves at its apex, and its managed delegation in `parent`.
    pub(super) async fn check_apex(&self, zone: &Hosted, parent: Option<&Hosted>) -> Result<(), Failure> {
        let (world, name, wanted) = (self.family.world(), zone.name.as_str(), self.servers(zone));
        let served = world.resolve(name, RecordType::NS).await?;
        if served != wanted {
            return Err(format!("{name} serves the NS records {served:?}, not {wanted:?}").into());
        }
        let soa = world.resolve(name, RecordType::SOA).await?.concat();
        if let Some(timers) = self.apexes.get(&zone.id).and_then(|apex| apex.timers.as_deref())
            && !soa.ends_with(timers)
        {
            return Err(format!("{name} serves the SOA record {soa}, not the timers{timers}").into());
        }
        let Some(parent) = parent.filter(|parent| parent.pool == zone.pool) else { return Ok(()) };
        for mut set in self.family.recordsets(parent).await? {
            set.records.sort();
            if set.managed
                && set.name.as_str() == name
                && set.kind.to_string() == "NS"
                && set.records != wanted
            {
                return Err(format!("{name} is delegated to {:?}, not {wanted:?}", set.records).into());
            }
        }
        Ok(())
    }
}

//! Compares each zone with an AXFR from Designate's mdns: names, types, TTLs and data, except the SOA record.
//!
//! Eight zones are in memory at a time.
//!
//! Invariant: a difference is an error, unless it is already reported or the zone has changed since the snapshot.

use std::collections::{BTreeMap, HashSet};
use std::time::Duration;

use futures::future::join_all;
use ordain::internal::dns::client::{ArrivedSet, TransferLimits, Transfers};
use ordain_domain::dns::host_port::HostPort;
use ordain_domain::dns::rdata::RData;
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::dns::ttl::Ttl;
use ordain_domain::zone::Zone;

use super::Context;
use super::draft::Draft;
use super::recordset::Converted;
use crate::cli::migration::findings::Findings;

/// Designate reads a whole zone before it sends the first message.
const LIMITS: TransferLimits = TransferLimits {
    wait: Duration::from_secs(300),
    total: Duration::from_secs(3600),
    octets: 1 << 30,
    records: 10_000_000,
};

/// The recordsets of a transfer that have not been compared yet.
#[derive(Debug)]
pub(super) struct Transferred {
    sets: BTreeMap<(String, u16), ArrivedSet>,
    /// The transfer has a newer serial than the snapshot.
    is_newer: bool,
}

pub(super) async fn transfer_all(
    transfers: &dyn Transfers,
    mdns: &HostPort,
    cx: &Context<'_>,
    drafts: &mut [Draft],
) {
    let served = drafts.iter_mut().filter(|draft| draft.is_served());
    join_all(served.map(|draft| async move {
        draft.transferred = transfer(transfers, mdns, cx, &draft.zone).await;
    }))
    .await;
}

async fn transfer(
    transfers: &dyn Transfers,
    mdns: &HostPort,
    cx: &Context<'_>,
    zone: &Zone,
) -> Option<Transferred> {
    let subject = format!("zone {}", zone.name);
    let signer =
        [zone.pool_id.uuid(), zone.id.uuid()].into_iter().find_map(|id| cx.keys.signer_for(id, cx.clock));
    if signer.is_none() && zone.pool_id != cx.default_pool {
        cx.findings
            .warn(subject, "is not verified: outside the default pool, mdns needs a TSIG key to find a zone");
        return None;
    }
    match transfers.transfer(mdns, &zone.name, &LIMITS, signer.as_ref()).await {
        Ok(arrived) => {
            cx.findings.count("zones verified", 1);
            let sets =
                arrived.sets.into_iter().map(|set| ((set.name.key(), set.kind.number()), set)).collect();
            Some(Transferred { sets, is_newer: arrived.soa.serial.is_newer_than(zone.serial) })
        }
        Err(error) => {
            cx.findings.error(subject, format!("AXFR from {mdns} failed: {error}"));
            None
        }
    }
}

impl Transferred {
    /// Returns true if the transfer had this recordset.
    pub(super) fn compare(&mut self, zone: &Zone, own: &Converted, findings: &Findings<'_>) -> bool {
        let (name, kind, ttl) = (&own.set.name, own.set.kind, own.set.ttl.unwrap_or(zone.ttl));
        let theirs = self.sets.remove(&(name.key(), kind.number()));
        let is_equal = match &theirs {
            None => own.data.is_empty() || kind == RecordType::Soa,
            Some(theirs) => {
                let (own, theirs_data) = (own.data.iter(), theirs.records.iter());
                theirs.ttl == ttl && own.collect::<HashSet<_>>() == theirs_data.collect::<HashSet<_>>()
            }
        };
        if !is_equal && !own.differs {
            let theirs = theirs.map_or_else(|| describe(ttl, &[]), |set| describe(set.ttl, &set.records));
            let subject = format!("zone {}: {name} {kind}", zone.name);
            self.report(subject, &describe(ttl, &own.data), &theirs, findings);
        }
        is_equal
    }

    /// Returns true if the transfer had no other recordsets.
    pub(super) fn finish(self, zone: &Zone, findings: &Findings<'_>) -> bool {
        for ArrivedSet { name, kind, ttl, records } in self.sets.values() {
            let subject = format!("zone {}: {name} {kind}", zone.name);
            self.report(subject, &describe(*ttl, &[]), &describe(*ttl, records), findings);
        }
        self.sets.is_empty()
    }

    fn report(&self, subject: String, own: &str, theirs: &str, findings: &Findings<'_>) {
        let problem = format!("Ordain would serve {own}, but the AXFR has {theirs}");
        match self.is_newer {
            true => findings.warn(subject, format!("{problem}; the zone has changed since the snapshot")),
            false => findings.error(subject, problem),
        }
    }
}

fn describe(ttl: Ttl, records: &[RData]) -> String {
    let records: Vec<String> = records.iter().map(RData::to_string).collect();
    if records.is_empty() {
        String::from("nothing")
    } else {
        format!("[{}] with TTL {ttl}", records.join(", "))
    }
}

//! A zone's records in a form in which the database and a name server can be compared.

use std::collections::BTreeSet;

use ordain_domain::dns::name::Name;
use ordain_domain::dns::rdata::{RData, lower_names};
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::dns::serial::Serial;
use ordain_domain::dnssec::{NSEC3PARAM, RRSIG};
use ordain_domain::ids::ZoneId;
use ordain_store::repo::published::{self, PublishedSet};
use ordain_store::{StoreError, Tx};

use crate::dns::client::Arrived;
use crate::dns::zone::RrSet;

const PAGE_SIZE: u32 = 1000;

/// One version of a zone.
#[derive(Debug)]
pub(super) struct Content {
    pub(super) serial: Serial,
    /// Lines of a zone file, with names in lower case, because servers may change their case.
    records: BTreeSet<String>,
    /// The lines that a DNAME conflict hides. A server may still have them from an earlier release, which does no harm.
    hidden: BTreeSet<String>,
}

impl Content {
    const fn new(serial: Serial) -> Self {
        Self { serial, records: BTreeSet::new(), hidden: BTreeSet::new() }
    }

    /// Reads the published version as mdns would transfer it. Returns `None` if the zone is not served.
    pub(super) async fn published(tx: &mut dyn Tx, id: ZoneId) -> Result<Option<Self>, StoreError> {
        let transfer = published::open(tx, id).await?;
        let Some(mut transfer) = transfer.filter(|transfer| !transfer.zone.withheld) else { return Ok(None) };
        let mut content = Self::new(transfer.zone.serial);
        let (cuts, mut hidden) = (std::mem::take(&mut transfer.cuts), Self::new(transfer.zone.serial));
        let mut page = Vec::from_iter(transfer.soa.take());
        loop {
            for PublishedSet { name, kind, ttl, records } in page {
                let set = RrSet::parse(kind, ttl, &records, |_, _| {});
                let is_hidden = !kind.is_signing_data() && cuts.hides(&name, kind);
                let part = if is_hidden { &mut hidden } else { &mut content };
                for data in set.iter().flat_map(RrSet::records) {
                    part.add(&name, kind, ttl.seconds(), data.to_vec());
                }
            }
            page = published::next_page(tx, &mut transfer, PAGE_SIZE).await?;
            if page.is_empty() {
                return Ok(Some(Self { hidden: hidden.records, ..content }));
            }
        }
    }

    pub(super) fn transferred(zone: &Name, arrived: Arrived) -> Self {
        let mut content = Self::new(arrived.soa.serial);
        content.add(zone, RecordType::Soa, arrived.soa_ttl.seconds(), RData::Soa(arrived.soa).to_wire());
        for set in arrived.sets {
            for data in &set.records {
                content.add(&set.name, set.kind, set.ttl.seconds(), data.to_wire());
            }
        }
        content
    }

    fn add(&mut self, name: &Name, kind: RecordType, ttl: u32, mut wire: Vec<u8>) {
        lower_names(kind.number(), &mut wire);
        let data =
            RData::from_wire(kind, &wire).map_or_else(|_| format!("{wire:02x?}"), |data| data.to_string());
        // The signatures of a name have several TTLs, each of which is also part of its data. PowerDNS gives NSEC3PARAM
        // a TTL of its own, and no resolver uses that record.
        let ttl =
            if [RRSIG, NSEC3PARAM].contains(&kind.number()) { String::new() } else { format!(" {ttl}") };
        self.records.insert(format!("{}{ttl} {kind} {data}", name.key()));
    }

    /// Describes each record that only this version has, or only the `served` one.
    pub(super) fn differences<'a>(&'a self, served: &'a Self) -> impl Iterator<Item = String> + 'a {
        let missing = self.records.difference(&served.records).map(|record| format!("missing: {record}"));
        let extra = served.records.difference(&self.records).filter(|record| !self.hidden.contains(*record));
        missing.chain(extra.map(|record| format!("extra:   {record}")))
    }
}

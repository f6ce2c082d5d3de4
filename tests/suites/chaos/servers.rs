//! Simulated processes' access to the name servers, and checks on zone transfers.
//!
//! Invariants:
//! - A killed process sends no commands or queries.
//! - Every transfer of a given zone and serial has the same records.

use std::collections::BTreeMap;
use std::sync::Arc;

use async_trait::async_trait;
use hickory_proto::rr::{RData, Record};
use ordain::actors::worker::backends::{Backend, BackendError, Effect, ZoneSpec};
use ordain::internal::actors::worker::backends::guard::Guard;
use ordain::internal::dns::fake_server::{FakeServer, TransferSource};
use ordain::internal::testing::liveness::Liveness;
use ordain::internal::testing::net::MdnsHandle;
use ordain_domain::dns::name::Name;
use parking_lot::Mutex;

use super::foreign_zone::ForeignZone;
use super::mutants::Mutant;
use super::trace::Trace;

/// Zone contents by name, contact and serial. The contact tells apart a zone that a restore has lost from a later one of
/// the same name.
type Versions = BTreeMap<(Name, String, u32), Vec<String>>;

/// The name servers' transfer source. Checks every transfer against earlier ones.
#[derive(Debug)]
pub(super) struct CheckedSource {
    own: MdnsHandle,
    foreign: Arc<ForeignZone>,
    trace: Arc<Trace>,
    mutant: Option<Mutant>,
    versions: Mutex<Versions>,
    /// The first transfer of each zone, replayed by the `StaleTransfer` mutant.
    first: Mutex<BTreeMap<Name, Vec<Record>>>,
}

impl CheckedSource {
    pub(super) fn new(
        own: &MdnsHandle,
        foreign: &Arc<ForeignZone>,
        trace: &Arc<Trace>,
        mutant: Option<Mutant>,
    ) -> Self {
        let (versions, first) = (Mutex::default(), Mutex::default());
        Self {
            own: own.clone(),
            foreign: Arc::clone(foreign),
            trace: Arc::clone(trace),
            mutant,
            versions,
            first,
        }
    }

    fn mutated(&self, zone: &Name, records: Vec<Record>) -> Vec<Record> {
        if self.mutant != Some(Mutant::StaleTransfer) {
            return records;
        }
        let mut stale = self.first.lock().entry(zone.clone()).or_insert_with(|| records.clone()).clone();
        if let (Some(first), Some(soa)) = (stale.first_mut(), records.into_iter().next()) {
            *first = soa;
        }
        stale
    }
}

#[async_trait]
impl TransferSource for CheckedSource {
    async fn transfer(&self, zone: &Name) -> Option<Vec<Record>> {
        if self.foreign.is(zone) {
            return Some(self.foreign.records.clone());
        }
        let records = self.own.transfer(zone).await?;
        let RData::SOA(soa) = &records.first()?.data else { return None };
        let (contact, serial) = (soa.rname.to_ascii(), soa.serial);
        let text = content(&records);
        let mut versions = self.versions.lock();
        let known = versions.entry((zone.clone(), contact, serial)).or_insert_with(|| text.clone());
        if *known != text {
            self.trace.violation(
                "S4",
                format_args!("serial {serial} of {zone} changed from {known:?} to {text:?}"),
            );
        }
        drop(versions);
        if super::aliases::lacks_addresses(&records) {
            self.trace.violation("R1", format_args!("serial {serial} of {zone} lacks addresses: {text:?}"));
        }
        self.trace.note(format_args!("transferred {zone} serial {serial}"));
        Some(self.mutated(zone, records))
    }
}

/// Returns the SOA serial.
pub(super) fn serial(records: &[Record]) -> Option<u32> {
    records.iter().find_map(|record| match &record.data {
        RData::SOA(soa) => Some(soa.serial),
        _ => None,
    })
}

/// Formats records as sorted lines.
pub(super) fn content(records: &[Record]) -> Vec<String> {
    let text = |record: &Record| {
        let name = record.name.to_ascii().to_ascii_lowercase();
        format!("{name} {} {} {}", record.ttl, record.record_type(), record.data)
    };
    let mut all: Vec<String> = records.iter().map(text).collect();
    all.sort();
    all
}

/// One process's backend for a name server.
#[derive(Debug)]
pub(super) struct ProcessBackend {
    pub(super) server: FakeServer,
    pub(super) life: Liveness,
    pub(super) foreign: Arc<ForeignZone>,
    pub(super) guard: Guard,
}

#[async_trait]
impl Backend for ProcessBackend {
    async fn ensure_zone(&self, zone: &ZoneSpec) -> Result<Effect, BackendError> {
        self.life.hang_if_dead().await;
        self.foreign.take_over(&self.guard, zone)?;
        self.life.while_alive(self.server.ensure_zone(zone)).await
    }

    async fn ensure_absent(&self, zone: &ZoneSpec, hard_delete: bool) -> Result<Effect, BackendError> {
        self.life.hang_if_dead().await;
        self.foreign.take_over(&self.guard, zone)?;
        self.life.while_alive(self.server.ensure_absent(zone, hard_delete)).await
    }
}

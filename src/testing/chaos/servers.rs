//! The name servers, as a process reaches them, and what they are given.
//!
//! Invariants: a dead process tells and asks no server anything; a serial of a zone stands for one set of records, whoever
//! transfers it.

use std::collections::BTreeMap;
use std::sync::Arc;

use async_trait::async_trait;
use hickory_proto::op::Message;
use hickory_proto::rr::{RData, Record};
use parking_lot::Mutex;

use super::liveness::Life;
use super::mutants::Mutant;
use super::trace::Trace;
use crate::actors::worker::backends::{Backend, BackendError, Effect, ZoneSpec};
use crate::dns::client::{Ask, Exchange, ExchangeError};
use crate::dns::fake_server::{FakeServer, TransferSource};
use crate::domain::dns::host_port::HostPort;
use crate::domain::dns::name::Name;
use crate::testing::net::{OwnServer, WorldNet};

/// Versions of zones by name and serial.
type Versions = BTreeMap<(Name, u32), Vec<String>>;

/// Where the name servers transfer zones from, watched.
#[derive(Debug)]
pub(super) struct Source {
    own: OwnServer,
    trace: Arc<Trace>,
    mutant: Option<Mutant>,
    versions: Mutex<Versions>,
    /// What a mutant gives again and again.
    first: Mutex<BTreeMap<Name, Vec<Record>>>,
}

impl Source {
    pub(super) fn new(own: &OwnServer, trace: &Arc<Trace>, mutant: Option<Mutant>) -> Self {
        let (versions, first) = (Mutex::default(), Mutex::default());
        Self { own: own.clone(), trace: Arc::clone(trace), mutant, versions, first }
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
impl TransferSource for Source {
    async fn transfer(&self, zone: &Name) -> Option<Vec<Record>> {
        let records = self.own.transfer(zone).await?;
        let serial = serial(&records)?;
        let text = content(&records);
        let mut versions = self.versions.lock();
        let known = versions.entry((zone.clone(), serial)).or_insert_with(|| text.clone());
        if *known != text {
            self.trace.wrong("S4", format_args!("{serial} of {zone} was {known:?} and is {text:?}"));
        }
        drop(versions);
        self.trace.note(format_args!("{zone} {serial} is transferred"));
        Some(self.mutated(zone, records))
    }
}

/// The serial in a zone's SOA record.
pub(super) fn serial(records: &[Record]) -> Option<u32> {
    records.iter().find_map(|record| match &record.data {
        RData::SOA(soa) => Some(soa.serial),
        _ => None,
    })
}

/// Records as text, in order.
pub(super) fn content(records: &[Record]) -> Vec<String> {
    let text = |record: &Record| {
        let name = record.name.to_ascii().to_ascii_lowercase();
        format!("{name} {} {} {}", record.ttl, record.record_type(), record.data)
    };
    let mut all: Vec<String> = records.iter().map(text).collect();
    all.sort();
    all
}

/// One process's way to ask.
#[derive(Debug)]
pub(super) struct Asking {
    pub(super) net: WorldNet,
    pub(super) life: Life,
}

#[async_trait]
impl Exchange for Asking {
    async fn exchange(&self, server: &HostPort, ask: &Ask) -> Result<Message, ExchangeError> {
        self.life.does(self.net.exchange(server, ask)).await
    }
}

/// One process's way to give orders to a server.
#[derive(Debug)]
pub(super) struct Orders {
    pub(super) server: FakeServer,
    pub(super) life: Life,
}

#[async_trait]
impl Backend for Orders {
    async fn ensure_zone(&self, zone: &ZoneSpec) -> Result<Effect, BackendError> {
        self.life.does(self.server.ensure_zone(zone)).await
    }

    async fn ensure_absent(&self, zone: &ZoneSpec, hard_delete: bool) -> Result<Effect, BackendError> {
        self.life.does(self.server.ensure_absent(zone, hard_delete)).await
    }
}

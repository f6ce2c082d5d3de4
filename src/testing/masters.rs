//! Fake masters for secondary zones. They answer SOA queries and transfers, or fail as set by [`ServerBehaviour`].
//!
//! Transferred records go through the same assembly code, in the same order, as records from a real connection.

use std::collections::BTreeMap;
use std::sync::Arc;

use async_trait::async_trait;
use hickory_proto::op::{Message, OpCode, ResponseCode};
use hickory_proto::rr::rdata::SOA;
use hickory_proto::rr::{Name as WireName, RData as WireData, Record};
use ordain_domain::dns::host_port::HostPort;
use ordain_domain::dns::name::Name;
use ordain_domain::dns::rdata::{RData, Soa};
use ordain_domain::dns::ttl::Ttl;
use ordain_domain::dns::zonefile::{self, ZoneFile};
use parking_lot::Mutex;
use tokio::time::sleep;

use super::Failure;
use crate::dns::client::{
    Arrived, Assembly, DnsRequest, Exchange, ExchangeError, TransferError, TransferLimits, Transfers,
};
use crate::dns::fake_server::ServerBehaviour;
use crate::dns::tsig::SignedBy;

/// All fake masters, by address.
#[derive(Debug, Clone, Default)]
pub(super) struct Masters(Arc<Mutex<BTreeMap<HostPort, FakeMaster>>>);

/// A fake master. Clones share the same state.
#[derive(Debug, Clone, Default)]
pub struct FakeMaster(Arc<Mutex<State>>);

#[derive(Debug, Default)]
struct State {
    behaviour: ServerBehaviour,
    zones: BTreeMap<Name, ZoneFile>,
    queries: usize,
    transfers: usize,
}

impl FakeMaster {
    /// Serves the zone file `text`, whose first record must be the SOA. Replaces any earlier version.
    ///
    /// # Errors
    /// If the zone file is invalid or has no SOA record.
    pub fn serve(&self, origin: &str, text: &str) -> Result<(), Failure> {
        let file = zonefile::parse(text, Some(&Name::parse(origin)?))?;
        file.soa().ok_or("zone file has no SOA record")?;
        self.0.lock().zones.insert(file.origin.clone(), file);
        Ok(())
    }

    /// Sets how the master responds.
    pub fn behave(&self, behaviour: ServerBehaviour) {
        self.0.lock().behaviour = behaviour;
    }

    /// Returns the number of SOA queries received.
    #[must_use]
    pub fn asked(&self) -> usize {
        self.0.lock().queries
    }

    /// Returns the number of transfers served.
    #[must_use]
    pub fn transfers(&self) -> usize {
        self.0.lock().transfers
    }

    /// Looks up a zone. The error is the response code, or `None` for a timeout.
    fn lookup<T>(
        &self,
        zone: &Name,
        take: impl FnOnce(&mut State, ZoneFile) -> T,
    ) -> Result<T, Option<ResponseCode>> {
        let mut state = self.0.lock();
        match state.behaviour {
            ServerBehaviour::Normal => {}
            ServerBehaviour::Silent => return Err(None),
            ServerBehaviour::Refusing => return Err(Some(ResponseCode::Refused)),
            ServerBehaviour::Failing => return Err(Some(ResponseCode::ServFail)),
        }
        let file = state.zones.get(zone).cloned().ok_or(Some(ResponseCode::NotAuth))?;
        Ok(take(&mut state, file))
    }
}

impl Masters {
    /// Returns the master at `address`, creating it on first use.
    pub(super) fn at(&self, address: &HostPort) -> FakeMaster {
        self.0.lock().entry(address.clone()).or_default().clone()
    }

    fn find(&self, address: &HostPort) -> Option<FakeMaster> {
        self.0.lock().get(address).cloned()
    }

    pub(super) fn is_at(&self, address: &HostPort) -> bool {
        self.0.lock().contains_key(address)
    }
}

#[async_trait]
impl Exchange for Masters {
    async fn exchange(&self, server: &HostPort, request: &DnsRequest) -> Result<Message, ExchangeError> {
        let qname =
            request.message.queries.first().and_then(|query| Name::parse(&query.name().to_ascii()).ok());
        let result = match (self.find(server), qname) {
            (Some(master), Some(zone)) => {
                master.0.lock().queries += 1;
                master.lookup(&zone, |_, file| file)
            }
            _ => Err(None),
        };
        let mut answer = Message::response(request.message.metadata.id, OpCode::Query);
        answer.queries.clone_from(&request.message.queries);
        match result {
            Ok(file) => {
                answer.metadata.authoritative = true;
                answer.add_answers(file.soa().and_then(|(soa, ttl)| soa_record(&file.origin, soa, ttl)));
            }
            Err(Some(code)) => answer.metadata.response_code = code,
            Err(None) => {
                sleep(request.timeout).await;
                return Err(ExchangeError::TimedOut { limit: request.timeout });
            }
        }
        Ok(answer)
    }
}

fn soa_record(origin: &Name, soa: &Soa, ttl: Option<Ttl>) -> Option<Record> {
    let wire = |name: &Name| WireName::from_ascii(name.as_str()).ok();
    let data = SOA::new(
        wire(&soa.mname)?,
        wire(&soa.rname)?,
        soa.serial.number(),
        i32::try_from(soa.refresh).ok()?,
        i32::try_from(soa.retry).ok()?,
        i32::try_from(soa.expire).ok()?,
        soa.minimum,
    );
    Some(Record::from_rdata(wire(origin)?, ttl.map_or(0, Ttl::seconds), WireData::SOA(data)))
}

#[async_trait]
impl Transfers for Masters {
    async fn transfer(
        &self,
        master: &HostPort,
        zone: &Name,
        limits: &TransferLimits,
        _signed_by: Option<&SignedBy>,
    ) -> Result<Arrived, TransferError> {
        let result = self.find(master).map_or(Err(None), |master| {
            master.lookup(zone, |state, file| {
                state.transfers += 1;
                file
            })
        });
        let file = match result {
            Ok(file) => file,
            Err(Some(code)) => return Err(TransferError::Refused { code }),
            Err(None) => {
                sleep(limits.wait).await;
                return Err(TransferError::TimedOut { limit: limits.wait });
            }
        };
        let mut assembly = Assembly::new(zone.clone(), limits.records, limits.octets);
        for record in &file.records {
            assembly.add(record.name.clone(), record.ttl.unwrap_or(Ttl::ZERO), record.data.clone())?;
        }
        if let Some((soa, ttl)) = file.soa() {
            assembly.add(zone.clone(), ttl.unwrap_or(Ttl::ZERO), RData::Soa(soa.clone()))?;
        }
        assembly.finish()
    }
}

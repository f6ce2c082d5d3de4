//! Sends DNS messages to the deployment's mdns, without a socket.
//!
//! Invariant: an empty result of `lookup` means that mdns has denied the records, or does not serve a zone that the world knows.

use std::error::Error;
use std::iter::successors;
use std::net::IpAddr;

use hickory_proto::op::{Message, OpCode, ResponseCode};
use hickory_proto::rr::rdata::SOA;
use hickory_proto::rr::{Name as WireName, RData, Record, RecordType};
use ordain_store::repo::zones::deleted;

use super::lookups::absolute;
use super::{Failure, Name, World};
use crate::deployment::mdns_handle::question;
use crate::dns::authority::{Peer, TransportProtocol};

/// A response such as REFUSED or SERVFAIL, which says nothing about the records.
#[derive(Debug, Clone, thiserror::Error)]
#[error("{0}")]
pub(super) struct NotServed(pub(super) String);

impl NotServed {
    pub(super) fn is(failure: &Failure) -> bool {
        successors(Some(&**failure), |&error| error.source()).any(<dyn Error>::is::<Self>)
    }
}

impl World {
    /// Like [`Self::lookup`], but empty for every response code other than NOERROR.
    ///
    /// A mistyped name or a broken name server therefore looks like a deleted record, so prefer `lookup`.
    ///
    /// # Errors
    /// If the name is invalid or there is no response.
    pub async fn resolve(&self, name: &str, kind: RecordType) -> Result<Vec<String>, Failure> {
        match self.lookup(name, kind).await {
            Err(failure) if NotServed::is(&failure) => Ok(Vec::new()),
            found => found,
        }
    }

    /// Queries the deployment's mdns and returns the sorted record data. Empty if the zone has no such records.
    ///
    /// As with `dig +short`, the data includes the targets of CNAMEs, and is empty at a delegation. TXT strings are
    /// joined without quotes, and international names are in Unicode. [`Self::dig`] returns the whole response.
    ///
    /// # Errors
    /// On SERVFAIL, and if the name is in no zone, as after a typing mistake. A deleted zone counts until its purge.
    pub async fn lookup(&self, name: &str, kind: RecordType) -> Result<Vec<String>, Failure> {
        let answer = self.dig(name, kind).await?;
        let mut data: Vec<String> = match answer.metadata.response_code {
            ResponseCode::NoError => answer.answers.iter().map(|record| record.data.to_string()).collect(),
            ResponseCode::NXDomain => Vec::new(),
            ResponseCode::Refused if self.knows_zone_of(name).await? => Vec::new(),
            code => {
                return Err(NotServed(format!("the name server serves no zone for {name}: {code}")).into());
            }
        };
        data.sort();
        Ok(data)
    }

    async fn knows_zone_of(&self, name: &str) -> Result<bool, Failure> {
        let name = absolute(name)?;
        Ok(self.store().read(|tx| Box::pin(deleted::any_contains(tx, &name))).await?)
    }

    /// Queries the deployment's mdns as a UDP client, and again as a TCP client if the response is truncated.
    ///
    /// # Errors
    /// If the name is invalid or there is no response.
    pub async fn dig(&self, name: &str, kind: RecordType) -> Result<Message, Failure> {
        let question = question(&absolute(name)?, kind).ok_or("invalid name")?;
        let mut answers = self.net.own.ask(&question, TransportProtocol::Udp).await;
        if answers.iter().any(|answer| answer.metadata.truncation) {
            answers = self.net.own.ask(&question, TransportProtocol::Tcp).await;
        }
        answers.into_iter().next().ok_or_else(|| "no answer".into())
    }

    /// Sends a NOTIFY from `from` to the deployment's mdns, optionally with a serial, and returns the response code.
    ///
    /// # Errors
    /// If the zone name is invalid or there is no response.
    pub async fn notify(
        &self,
        zone: &str,
        from: IpAddr,
        serial: Option<u32>,
    ) -> Result<ResponseCode, Failure> {
        let mut message = question(&Name::parse(zone)?, RecordType::SOA).ok_or("invalid name")?;
        message.metadata.op_code = OpCode::Notify;
        message.metadata.authoritative = true;
        if let Some(serial) = serial {
            let name = WireName::from_ascii(zone)?;
            let soa = SOA::new(name.clone(), name.clone(), serial, 1, 1, 1, 1);
            message.add_answer(Record::from_rdata(name, 0, RData::SOA(soa)));
        }
        let peer = Peer { address: (from, 53).into(), carrier: TransportProtocol::Udp };
        let answer = self.net.own.query_from(&message, peer).await.into_iter().next().ok_or("no answer")?;
        Ok(answer.metadata.response_code)
    }
}

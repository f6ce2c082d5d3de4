//! Sends zone transfers, from memory or from the database.
//!
//! Invariant: concurrent transfers are bounded; further ones wait, with a timeout.
//!
//! One lane may use seven eighths of `max_transfers`, and one client three quarters. Transfers that are signed with
//! update keys or zones' TSIG keys count against the public lane, and may use half. One project's update keys, or
//! one zone's TSIG keys, may use a quarter. Once such keys use a quarter, each further project or zone gets one
//! slot, so by default 26 fill their half.

use std::time::Duration;

use ordain_domain::dns::name::Name;
use thiserror::Error;
use tokio::sync::mpsc;

use super::backing::BackingError;
use super::responder::Responder;
use super::shares::{Claim, Topic, Work};
use crate::dns::authority::causes;
use crate::dns::xfr::ixfr::Difference;
use crate::dns::xfr::{Frames, Seal, TransferRequest, what_changed, whole_zone};
use crate::dns::zone::RrSet;

/// How long a transfer waits for a free slot.
const TRANSFER_SLOT_TIMEOUT: Duration = Duration::from_secs(10);

impl Responder {
    /// The difference for an IXFR request, if it is known and smaller than the zone.
    pub(super) async fn difference(&self, request: &TransferRequest, claim: Claim) -> Option<Difference> {
        let (zone, known) = (request.zone(), request.known()?);
        let _turn = self.read_turn(claim).await?;
        match self.backing.difference(zone.version().id, known).await {
            Ok(found) => found.filter(|found| !zone.is_complete() || found.records() <= zone.records()),
            Err(error) => {
                tracing::warn!(zone = %zone.version().origin, %error, "failed to read the IXFR difference; sending the whole zone");
                None
            }
        }
    }

    /// Sends the length-prefixed messages of a transfer. Stops if the client disconnects; a failure ends with SERVFAIL.
    pub async fn transfer(&self, request: &TransferRequest, sink: &mpsc::Sender<Vec<u8>>) {
        let zone = &request.zone().version().origin;
        let topic = Topic { work: Work::Transfer, zone: Some(request.zone().version().id) };
        let claim = self.claim(request.peer(), request.is_signed(), topic);
        let turn = self.transfer_turn(claim, request.tenant(), self.max_transfers);
        let Ok(_turn) = tokio::time::timeout(TRANSFER_SLOT_TIMEOUT, turn).await else {
            tracing::warn!(%zone, "transfer refused: too many concurrent transfers");
            self.counters.transfers(request.known().is_some()).failed();
            let failure = request.failure_with(Some(*causes::TOO_MANY_TRANSFERS), self.authority().payload());
            // An error means that the client has gone.
            drop(sink.send(failure).await);
            return;
        };
        let started = tokio::time::Instant::now();
        let difference = self.difference(request, claim).await;
        let incremental = difference.is_some();
        let sent = if let Some(difference) = difference {
            self.transfer_changes(request, &difference, sink).await
        } else if let Err(error) = self.backing.admit_full_transfer().await {
            Err(error.into())
        } else if request.zone().is_complete() {
            self.transfer_memory(request, sink).await
        } else {
            self.transfer_database(request, sink).await
        };
        let counters = self.counters.transfers(incremental);
        match sent {
            Ok(octets) => {
                counters.complete(octets);
                tracing::debug!(%zone, octets, incremental, took = ?started.elapsed(), "transferred");
            }
            Err(TransferError::ClientGone) => {
                counters.disconnected();
                tracing::debug!(%zone, "transfer client disconnected");
            }
            Err(error) => {
                counters.failed();
                tracing::warn!(%zone, %error, "transfer failed");
                let cause = if matches!(error, TransferError::TooLarge(_)) {
                    causes::TOO_LARGE
                } else {
                    causes::NOT_READY
                };
                // An error means that the client has gone.
                drop(sink.send(request.failure_with(Some(*cause), self.authority().payload())).await);
            }
        }
    }

    async fn transfer_changes(
        &self,
        request: &TransferRequest,
        difference: &Difference,
        sink: &mpsc::Sender<Vec<u8>>,
    ) -> Result<usize, TransferError> {
        let origin = difference.origin.to_wire();
        let (size, payload) = (usize::from(self.message_size), self.authority().payload());
        let mut octets = 0;
        for frame in what_changed(request, difference, &origin, size, payload) {
            octets += send(sink, frame?).await?;
        }
        Ok(octets)
    }

    async fn transfer_memory(
        &self,
        request: &TransferRequest,
        sink: &mpsc::Sender<Vec<u8>>,
    ) -> Result<usize, TransferError> {
        let (zone, mut octets) = (request.zone(), 0);
        let mut seal = Seal::of(request, self.authority().payload());
        let plain = request.is_plain().then_some(&self.packed);
        let limit = usize::from(self.message_size);
        if let Some(packed) = plain.and_then(|all| all.get(zone)) {
            for message in packed.messages() {
                octets += send(sink, seal.completed(message)).await?;
            }
        } else if let Some(mut packing) = plain.and_then(|all| all.begin(zone)) {
            for part in zone.parts().map(Some).chain([None]) {
                for message in packing.part(request, limit, part) {
                    let message = message?;
                    octets += send(sink, seal.completed(&message)).await?;
                    packing.add(message);
                }
            }
            packing.keep();
        } else {
            for message in whole_zone(request, limit) {
                let mut message = message?;
                seal.complete(&mut message);
                octets += send(sink, message).await?;
            }
        }
        Ok(octets)
    }

    async fn transfer_database(
        &self,
        request: &TransferRequest,
        sink: &mpsc::Sender<Vec<u8>>,
    ) -> Result<usize, TransferError> {
        let opened = self.backing.open(request.zone().version().id).await?;
        let mut reader = opened.ok_or(TransferError::Gone)?;
        let mut frames = Frames::new(request, usize::from(self.message_size), self.authority().payload());
        let mut octets = 0;
        let (origin, soa) = reader.soa();
        let soa = vec![(origin.clone(), soa.clone())];
        let mut sets = soa.clone();
        while !sets.is_empty() {
            octets += pack(&mut frames, &sets, sink).await?;
            sets = reader.next().await?;
        }
        octets += pack(&mut frames, &soa, sink).await?;
        octets += send(sink, frames.finish()).await?;
        Ok(octets)
    }
}

/// Why an outbound transfer failed.
#[derive(Debug, Error)]
enum TransferError {
    #[error(transparent)]
    Unreadable(#[from] BackingError),
    #[error(transparent)]
    TooLarge(#[from] crate::dns::xfr::TooLarge),
    #[error("the zone was deleted")]
    Gone,
    #[error("the client disconnected")]
    ClientGone,
}

/// Packs RRsets into messages, sends the full ones, and returns the octets sent.
async fn pack(
    frames: &mut Frames,
    sets: &[(Name, RrSet)],
    sink: &mpsc::Sender<Vec<u8>>,
) -> Result<usize, TransferError> {
    let mut octets = 0;
    for (owner, set) in sets {
        let owner = owner.to_wire();
        let mut full = Vec::new();
        for data in set.records() {
            full.extend(frames.push(&owner, set.kind(), set.ttl(), data)?);
        }
        for frame in full {
            octets += send(sink, frame).await?;
        }
    }
    Ok(octets)
}

async fn send(sink: &mpsc::Sender<Vec<u8>>, frame: Vec<u8>) -> Result<usize, TransferError> {
    let octets = frame.len();
    sink.send(frame).await.map_err(|_| TransferError::ClientGone)?;
    Ok(octets)
}

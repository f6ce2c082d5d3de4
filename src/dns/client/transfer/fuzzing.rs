//! The transfer client without a network, for `fuzz/`. The input is complete, so nothing waits.

use tokio::time::Instant;

use super::stream::read_zone;
use super::{Arrived, TransferError, TransferLimits};
use crate::domain::dns::name::Name;

/// Reads `octets` as a master's response to the request with this id.
pub async fn read_from(
    octets: &[u8],
    zone: &Name,
    id: u16,
    limits: &TransferLimits,
) -> Result<Arrived, TransferError> {
    let stream = tokio::io::join(octets, tokio::io::sink());
    read_zone(stream, zone, id, limits, Instant::now() + limits.total, None).await
}

//! The transfer client without a network, for `fuzz/`. The input is complete, so nothing waits.

use ordain_domain::dns::name::Name;
use ordain_domain::dns::serial::Serial;
use tokio::time::Instant;

use super::response::Response;
use super::stream::{read_response, read_zone};
use super::{Arrived, TransferError, TransferLimits};

/// Reads `octets` as a master's response to the request with this id: first to IXFR from serial 1, which must only
/// end, and then to AXFR.
pub async fn read_from(
    octets: &[u8],
    zone: &Name,
    id: u16,
    limits: &TransferLimits,
) -> Result<Arrived, TransferError> {
    let (stream, deadline) = (tokio::io::join(octets, tokio::io::sink()), Instant::now() + limits.total);
    let mut response = Response::new(zone, Some(Serial::new(1)), true, limits);
    drop(read_response(stream, &mut response, id, limits, deadline, None).await);
    let stream = tokio::io::join(octets, tokio::io::sink());
    read_zone(stream, zone, id, limits, Instant::now() + limits.total, None).await
}

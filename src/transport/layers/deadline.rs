//! Deadline enforcement: callers stop waiting at the deadline, and hosts do not start expired work.
//!
//! Invariants: a call resolves no later than its deadline. Work that is rejected here was never started.

use std::future::Future;

use crate::transport::context::Cx;
use crate::transport::fault::Fault;

/// Awaits `work` until the deadline of `cx`.
///
/// # Errors
/// The fault from `work`, or `Timeout`. The timeout is marked as maybe done unless the deadline had already passed.
pub(in crate::transport) async fn until<T>(
    cx: &Cx,
    work: impl Future<Output = Result<T, Fault>>,
) -> Result<T, Fault> {
    begin(cx)?;
    tokio::time::timeout_at(cx.deadline, work).await.unwrap_or_else(|_| Err(Fault::timeout()))
}

/// Fails with `Timeout` if the deadline has passed.
pub(in crate::transport) fn begin(cx: &Cx) -> Result<(), Fault> {
    if cx.is_expired() { Err(Fault::expired()) } else { Ok(()) }
}

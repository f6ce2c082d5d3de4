//! Caps on message schema versions, for rolling upgrades.
//!
//! Invariants:
//! - Caps are per message, as schema versions are. Without a cap, the latest version is sent.
//! - A receiver rejects an unknown version without running it, so the call is retried with each older version down to
//!   1.

use std::collections::BTreeMap;

use super::fault::{Fault, FaultCode};
use super::payload::Payload;

/// The highest schema version to send, for each message that is capped.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct SchemaCeilings(BTreeMap<String, BTreeMap<String, u16>>);

impl SchemaCeilings {
    /// Caps `method` of `service` at schema version `ceiling`.
    #[must_use]
    pub fn with(mut self, service: impl Into<String>, method: impl Into<String>, ceiling: u16) -> Self {
        self.0.entry(service.into()).or_default().insert(method.into(), ceiling);
        self
    }

    /// Returns the cap for `method` of `service`, or `u16::MAX` if there is none.
    #[must_use]
    pub fn of(&self, service: &str, method: &str) -> u16 {
        let ceiling = self.0.get(service).and_then(|messages| messages.get(method));
        ceiling.copied().unwrap_or(u16::MAX)
    }
}

/// Returns the next lower cap to try after `fault`. Returns `None` for any other error or if there is no older version.
pub(super) fn lower(fault: &Fault, body: &Payload, ceiling: u16) -> Option<u16> {
    let not_known = fault.code == FaultCode::UnknownSchema && fault.kind == Fault::UNKNOWN_SCHEMA;
    let older = body.schema().min(ceiling).saturating_sub(1);
    (not_known && !fault.maybe_done && older > 0).then_some(older)
}

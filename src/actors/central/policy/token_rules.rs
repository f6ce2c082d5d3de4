//! Enforces the rules of a caller's token, in the handlers of the messages that `api/token_gate.rs` admits.
//!
//! Invariants:
//! - A zone outside the rules is reported as not found.
//! - Rules only narrow: the checks of visibility and policy apply as well.

use ordain_domain::auth::restrictions::WriteAccess;
use ordain_domain::dns::name::Name;
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::ids::ZoneId;

use crate::actors::central::refusals;
use crate::transport::{Cx, Fault};

/// Fails with "not found" if the caller's rules leave out the zone.
pub(crate) fn check_read(cx: &Cx, zone: ZoneId) -> Result<(), Fault> {
    if cx.caller.rules_allow_reading(zone) { Ok(()) } else { Err(refusals::zone_not_found()) }
}

/// Fails unless the caller's rules cover the recordset. For one that exists, pass its stored name and type.
pub(crate) fn check_write(access: &WriteAccess, name: &Name, kind: RecordType) -> Result<(), Fault> {
    match access.covers(name, kind) {
        true => Ok(()),
        false => Err(refusals::forbidden()
            .with_message(format!("No rule of this token allows changing {name} {kind}"))),
    }
}

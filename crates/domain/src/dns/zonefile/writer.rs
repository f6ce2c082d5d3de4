//! Writes zone files for export: absolute names, one record per line.

use std::fmt::{self, Write};

use crate::dns::name::Name;
use crate::dns::rdata::RData;
use crate::dns::ttl::Ttl;

/// Writes the `$ORIGIN` and `$TTL` lines, followed by a blank line.
///
/// # Errors
/// Propagates errors from `out`.
pub fn write_header(out: &mut impl Write, origin: &Name, ttl: Ttl) -> fmt::Result {
    write!(out, "$ORIGIN {origin}\n$TTL {ttl}\n\n")
}

/// Writes one record. Without `ttl`, the record inherits `$TTL`.
///
/// # Errors
/// Propagates errors from `out`.
pub fn write_record(out: &mut impl Write, name: &Name, ttl: Option<Ttl>, data: &RData) -> fmt::Result {
    write!(out, "{name} ")?;
    if let Some(ttl) = ttl {
        write!(out, "{ttl} ")?;
    }
    writeln!(out, "IN {} {data}", data.record_type())
}

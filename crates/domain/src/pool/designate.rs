//! What keeps a zone from a `designate` target. Designate discards a whole transfer that has a record type which it
//! cannot store, and its API does not report that.

use super::{Pool, Target};
use crate::dns::name::Name;
use crate::dns::record_type::RecordType;
use crate::dnssec::served::TARGET_OPTION;

/// A target that is Designate itself. One that serves signed zones is an Ordain, which stores every type.
pub fn target(pool: &Pool) -> Option<&Target> {
    pool.targets
        .iter()
        .find(|target| target.driver == "designate" && target.flag(TARGET_OPTION) != Some(true))
}

/// Names the part of a zone that the target cannot store. `other` is a recordset of a [`RecordType::Other`], which are
/// the types that Designate lacks.
pub fn obstacle(target: &Target, is_signed: bool, other: Option<(Name, RecordType)>) -> Option<String> {
    let (part, remedy) = match other {
        _ if is_signed => (String::from("signatures"), "switch DNSSEC off"),
        Some((name, kind)) => (format!("the {kind} recordset {name}"), "delete it"),
        None => return None,
    };
    Some(format!(
        "Designate cannot store {part}, so the target {} takes no change of the zone: {remedy}, or move the zone to \
         another pool",
        target.notify_at()
    ))
}

//! Generated dynamic updates have the same results as in BIND.

use crate::nameservers::update_comparison::compare;

#[test]
fn unsigned_zone_equals_bind_after_each_update() {
    compare(false);
}

#[test]
fn signed_zone_equals_bind_after_each_update() {
    compare(true);
}

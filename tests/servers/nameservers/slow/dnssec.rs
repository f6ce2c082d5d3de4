//! 500 random changes to a signed zone, each verified.

use crate::nameservers::dnssec::random_changes;

#[test]
fn every_version_verifies_with_nsec() {
    random_changes("nsec", 500);
}

#[test]
fn every_version_verifies_with_nsec3() {
    random_changes("nsec3", 501);
}

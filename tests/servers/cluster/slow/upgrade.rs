//! Producers of a release are replaced one by one with this build.

use crate::cluster::producers::replace_one_by_one;
use crate::support::releases::{self, for_each_release};

for_each_release!(upgrading_one_producer_keeps_the_leases_of_the_others);

async fn upgrading_one_producer_keeps_the_leases_of_the_others(version: &str) {
    replace_one_by_one(releases::binary(version)).await;
}

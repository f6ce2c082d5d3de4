//! Producers of the previous release are replaced one by one with this build.

use crate::cluster::producers::replace_one_by_one;
use crate::support::releases::previous_binary;

#[tokio::test]
async fn upgrading_one_producer_keeps_the_leases_of_the_others() {
    replace_one_by_one(previous_binary()).await;
}

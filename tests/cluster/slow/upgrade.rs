//! Producers of a release are replaced one by one with this build.

use crate::producers::replace_one_by_one;
use crate::support::releases;

#[tokio::test]
async fn upgrading_one_producer_keeps_the_leases_of_the_others() {
    replace_one_by_one(releases::binary("0.1.0")).await;
}

#[tokio::test]
async fn upgrading_one_producer_keeps_the_leases_of_the_others_from_0_2_0() {
    replace_one_by_one(releases::binary("0.2.0")).await;
}

#[tokio::test]
async fn upgrading_one_producer_keeps_the_leases_of_the_others_from_0_3_0() {
    replace_one_by_one(releases::binary("0.3.0")).await;
}

#[tokio::test]
async fn upgrading_one_producer_keeps_the_leases_of_the_others_from_0_4_0() {
    replace_one_by_one(releases::binary("0.4.0")).await;
}

#[tokio::test]
async fn upgrading_one_producer_keeps_the_leases_of_the_others_from_0_5_0() {
    replace_one_by_one(releases::binary("0.5.0")).await;
}

#[tokio::test]
async fn upgrading_one_producer_keeps_the_leases_of_the_others_from_0_6_0() {
    replace_one_by_one(releases::binary("0.6.0")).await;
}

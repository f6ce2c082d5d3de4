//! Clusters of equal hosts without a broker. The slow suite `hosts` runs the guide's commands on separate networks.

pub(super) mod accidents;
mod databases;
mod pool;
mod setup;
mod unfit;

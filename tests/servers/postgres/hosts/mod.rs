//! Clusters of equal hosts without a broker. The slow suite `hosts` runs the guide's commands on separate networks.

mod databases;
mod pool;
mod setup;
mod unfit;

//! The names of the health conditions that one module sets and another reads. `/healthcheck` and the heartbeats carry
//! them, so a name never changes.

/// Fails while an api without a written strategy runs beside apis that demand authentication.
pub(crate) const AUTHENTICATION: &str = "authentication";
/// The process's connection to RabbitMQ.
pub const BROKER: &str = "broker";
/// Fails while the host's clock is too wrong to sign.
pub(crate) const CLOCK: &str = "clock";
/// A producer's membership in its group.
pub const COORDINATOR: &str = "coordinator";
/// The process's database.
pub const DATABASE: &str = "database";
/// Fails while the process has another database than its deployment.
pub const DEPLOYMENT: &str = "deployment";
/// Fails while the name server is behind the others.
pub(crate) const DNS: &str = "dns";
/// Fails while the process's Raft node is removed from the cluster.
pub(crate) const MEMBERSHIP: &str = "raft membership";
/// Fails while the process's secrets keys do not fit its database.
pub const SECRETS: &str = "secrets";

//! The kinds of fault from which Ordain infers the cause of an outage. The API sends them as an error's `type`, so a
//! kind never changes.

pub const BROKER_AWAY: &str = "broker_away";
pub const BROKER_BLOCKED: &str = "broker_blocked";
pub const CONNECTION_LOST: &str = "connection_lost";
pub const DATABASE_UNAVAILABLE: &str = "database_unavailable";
/// The database has seen a higher fencing token.
pub const FENCED: &str = "fenced";
/// The process refuses to serve.
pub const HELD_BACK: &str = "held_back";
pub const IDENTITY_UNAVAILABLE: &str = "identity_unavailable";
pub const POLICY_UNAVAILABLE: &str = "policy_unavailable";
/// Among others, a database error that has no kind of its own.
pub const UNKNOWN: &str = "unknown";

//! The broker, and the messages and notifications that pass through it.

pub(super) mod amqp;
pub(super) mod notifications;
pub(super) mod schema_ceiling;
pub(super) mod sink;

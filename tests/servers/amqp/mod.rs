//! Tests that need RabbitMQ.

mod cluster_example;
mod deployment;
mod faults;
mod instance_churn;
mod large_messages;
mod message_versions;
mod mixed_transport;
mod notifications;
mod schemes;
mod sink;
mod slow;
mod stalls;
mod transport_suite;

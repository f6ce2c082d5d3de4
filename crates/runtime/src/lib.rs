//! What every service needs at run time: the clock, health, concurrency limits, logs, metrics, traces and TLS settings.

pub mod clock;
pub mod health;
pub mod sync;
pub mod telemetry;
pub mod tls;

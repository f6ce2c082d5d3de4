//! Tests on PostgreSQL that take too long for the gate.

mod accidents;
mod recovered_secondaries;

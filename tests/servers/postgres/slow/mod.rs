//! Tests on PostgreSQL that take too long for the gate.

mod accident_table;
mod accidents;
mod edits;
mod killed_backups;
mod recovered_secondaries;

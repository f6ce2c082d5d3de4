//! Coordinator tests with real sockets, disks and processes.

mod cluster;
mod processes;

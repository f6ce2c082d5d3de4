//! Coordinator tests without sockets: the state machine, stored formats, and clusters on an in-memory network.

mod all_killed;
mod bootstrap;
mod cluster_conformance;
mod faults;
mod format_versions;
mod formats;
mod machine;
mod members;
mod operations;
mod regressions;
mod restart;
mod silent_leader;
mod simulation;
mod slow;
mod solo_conformance;
mod support;
mod upgrade;

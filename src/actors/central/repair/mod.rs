//! Brings name servers back to the database when they have lost a zone or hold versions that the database has lost.
//!
//! Any start may follow a snapshot, but a round of checks after each would make serials jump. So
//! [`first_publication`] asks the name servers, and starts a round only if one is ahead. [`saving`] keeps such a server's
//! version before anything replaces it.
//!
//! Three rules decide every repair. Each is a pure function in `domain`:
//! - Ordain overwrites or removes on a name server only what it can show to be its own. `pool::ownership` decides that
//!   for a zone, and `service::beacon` for a whole deployment.
//! - Ordain replaces nothing that it cannot rebuild, unless a person says so (`dnssec::newer_copy`).
//! - A process that holds back keeps checking, and resumes by itself when the reason is gone (`service::standing`).
//!
//! Publishing and the recovery task compare the database's identity with the stored one. A difference, or `ordain pool
//! recheck`, starts a round of checks. A round is one row for each pool, so it applies to all zones immediately.
//!
//! A zone that is due for its check is claimed with the version that it has published. The worker's ordinary report
//! carries the servers' answers, from which central stores a floor for the next serial (`domain::zone::serial_check`).
//! Central also examines every other report for serials that are ahead.
//!
//! Running processes may hold lost state under numbers that will be used again. A round therefore skips pool versions
//! and makes mdns distrust its cache, and central ignores a success whose serials do not fit its generation.
//!
//! The 1000 zones that were published last are checked first. After the restore of a backup they are PENDING until
//! then, unless their pool has only `native` targets. After `ordain pool recheck` all zones are PENDING, and after
//! any other restore or a fail-over they keep their stored status. A new zone replaces the name servers' copy of a
//! lost one with its name, and a deletion of that name which was pending in the backup removes the copy.

pub(crate) mod differences;
pub(crate) mod first_publication;
mod handlers;
pub(crate) mod name_servers;
pub(crate) mod newer_copies;
pub(crate) mod restore;
pub(crate) mod saving;
pub(crate) mod serials;

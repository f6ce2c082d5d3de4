//! Zone file imports, which run as durable jobs, and exports.
//!
//! A job is a row with a time-limited claim, and another central takes over when the claim expires. Each step commits
//! under the claim's number, so a central that was superseded commits nothing.
//!
//! The API uploads a zone file to `import_parts`, 1 MiB per call. Central validates it, and writes up to 4000
//! recordsets per transaction. Their order is deterministic, so a successor can skip what is written. The last
//! transaction repeats the admission checks before it makes the zone visible.
//!
//! An export stores no copy. The file is read on request in chunks of about 256 KiB, each a separate call that any
//! central can answer. The journal undoes the changes made since the first chunk. If it no longer reaches back, or the
//! zone's TTL has changed, the API cuts the connection, so that the client cannot mistake the file for complete.

mod alias_addresses;
mod claim;
pub(crate) mod export;
pub(crate) mod import;
pub(crate) mod jobs;
mod signing;
mod upload;

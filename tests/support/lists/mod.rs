//! Tests of the zone and recordset lists, and of the triggers on their tables, that each database engine must pass.
//!
//! A test binary includes this module beside a module `engine`, which provides `Database`.

mod cost;
pub(crate) mod derived;
mod results;
pub(crate) mod sample;
mod sources;

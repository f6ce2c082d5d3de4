//! Tests of the zone and recordset lists that each database engine must pass.
//!
//! A test binary includes this module beside a module `engine`, which provides `Database`.

mod cost;
pub(crate) mod derived;
mod results;
pub(crate) mod sample;

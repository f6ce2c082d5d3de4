//! Parsing and validation of request paths, queries, headers and bodies.

pub(crate) mod accept;
pub(crate) mod body;
pub(crate) mod bounded_json;
pub(crate) mod fields;
pub(crate) mod flags;
mod json_size;
pub(crate) mod paging;
pub(crate) mod path_id;
pub(crate) mod query;
pub(crate) mod value;

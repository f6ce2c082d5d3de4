//! The API's resources, each with the calls for it.
//!
//! A field is required if Ordain and Designate both send it. Unknown fields are ignored, so a newer server works.

pub(crate) mod changesets;
mod fields;
pub(crate) mod recordsets;
pub(crate) mod status;
pub(crate) mod tasks;
pub(crate) mod tokens;
pub(crate) mod zones;

use ordain_net::http::encoded;

/// The path of a resource in its collection.
fn path(collection: &str, id: &str) -> String {
    format!("{collection}/{}", encoded(id))
}

fn strings(items: impl IntoIterator<Item: Into<String>>) -> Vec<String> {
    items.into_iter().map(Into::into).collect()
}

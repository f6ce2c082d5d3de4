//! Reads the API's JSON into the types that the commands work with.
//!
//! Invariants:
//! - A reply that lacks a field of its type is an error, which names the field and the request. A missing field
//!   therefore never reads as "no", "none" or "nothing to do".
//! - `--json` and the tables print the JSON as the server sent it, with the fields that the types do not know.

use std::borrow::Borrow;
use std::ops::Deref;

use serde::de::{DeserializeOwned, Error as _, IgnoredAny};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::Value;

/// A reply, or a resource within one. It dereferences to its typed fields.
#[derive(Debug, Clone)]
pub(in crate::cli::client) struct Reply<T> {
    fields: T,
    /// Everything that the server sent. It is meant for printing; a command decides by the typed fields.
    pub(in crate::cli::client) json: Value,
}

/// The type of a reply that a command only prints or drops.
pub(in crate::cli::client) type Unread = IgnoredAny;

impl<T> Deref for Reply<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.fields
    }
}

impl<T> Borrow<Value> for Reply<T> {
    fn borrow(&self) -> &Value {
        &self.json
    }
}

impl<T> Serialize for Reply<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.json.serialize(serializer)
    }
}

impl<'de, T: DeserializeOwned> Deserialize<'de> for Reply<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let json = Value::deserialize(deserializer)?;
        Ok(Self { fields: T::deserialize(&json).map_err(D::Error::custom)?, json })
    }
}

/// Reads a field that may be null, but must be present. By itself, serde reads a missing `Option` as `None`.
pub(in crate::cli::client) fn nullable<'de, D, T>(deserializer: D) -> Result<Option<T>, D::Error>
where
    D: Deserializer<'de>,
    T: Deserialize<'de>,
{
    Option::deserialize(deserializer)
}

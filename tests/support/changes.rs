//! The items of a change set.

use serde_json::{Value, json};

pub(crate) fn upsert(name: &str, kind: &str, records: &[&str]) -> Value {
    json!({"op": "upsert", "name": name, "type": kind, "records": records})
}

pub(crate) fn delete(name: &str, kind: &str) -> Value {
    json!({"op": "delete", "name": name, "type": kind})
}

//! Adds the examples of `examples.json` to the operations.
//!
//! Invariant: each example is a real exchange. A test sends the file's requests in order, and compares the responses.

use serde::Deserialize;
use serde_json::Value;

#[derive(Deserialize)]
pub(super) struct Example {
    pub(super) operation: String,
    request: Option<Value>,
    status: Option<u16>,
    response: Option<Value>,
}

impl Example {
    #[expect(clippy::expect_used, reason = "the file is part of the binary")]
    pub(super) fn all() -> Vec<Self> {
        serde_json::from_str(include_str!("examples.json")).expect("a test reads the embedded examples")
    }

    pub(super) fn add_to(&self, operation: &mut Value) {
        let response = format!("responses/{}", self.status.unwrap_or_default());
        for (place, body) in [("requestBody", &self.request), (response.as_str(), &self.response)] {
            let media = operation.pointer_mut(&format!("/{place}/content/application~1json"));
            if let (Some(Value::Object(media)), Some(body)) = (media, body) {
                media.insert("example".to_owned(), body.clone());
            }
        }
    }
}

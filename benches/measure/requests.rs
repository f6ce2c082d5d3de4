//! Requests of a token's holder, on the client of the tests.

use serde_json::Value;

use crate::support::client::Client as _;
use crate::support::tokens::Holder;

impl Holder {
    /// Sends a request, asserts its status and returns the body.
    #[track_caller]
    pub(crate) fn expect(&self, status: u16, method: &str, path: &str, body: Option<&Value>) -> Value {
        self.request(method, path, body).is(status).body
    }
}

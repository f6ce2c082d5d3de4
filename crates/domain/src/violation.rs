//! Validation errors in API request bodies. Paths use the API's field names, not internal ones.

use serde::{Deserialize, Serialize};

/// One schema validation error.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Violation {
    /// The location in the request body.
    pub path: Vec<PathElement>,
    /// A human-readable description.
    pub message: String,
    /// The rule that failed: `required`, `format`, `type`, `value`, `maxItems`, `not_allowed`.
    pub validator: String,
    /// The value that the rule expected.
    pub validator_value: ValidatorValue,
}

/// One element of the path to the invalid value.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum PathElement {
    /// An object key.
    Name(String),
    /// A zero-based list index.
    Index(u32),
}

/// The value that a rule expected: a string, or a list that may contain nulls.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum ValidatorValue {
    Text(String),
    List(Vec<Option<String>>),
}

/// The violations of a request with many items that are listed in full.
const MAX_LISTED: usize = 1000;

/// Bounds the violations of a request with many items. Each is a hundred times as large as the value that causes it.
#[derive(Debug, Default)]
pub struct ViolationBudget {
    used: usize,
}

impl ViolationBudget {
    /// Cuts one item's violations to those that still fit. The first always stays, so that every invalid item is named.
    pub fn trim(&mut self, violations: &mut Vec<Violation>) {
        violations.truncate(MAX_LISTED.saturating_sub(self.used).max(1));
        violations.shrink_to_fit();
        self.used += violations.len();
    }
}

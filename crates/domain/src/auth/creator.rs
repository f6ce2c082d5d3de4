//! Who made a credential.
//!
//! Invariant: a user's name is only for people to read. It is not unique and its user may choose it, so it is no part of
//! an `Identity`, and nothing is allowed or refused by it.

use serde::{Deserialize, Serialize};

/// As in Keystone.
const MAX_NAME_CHARS: usize = 255;

/// The creator of an update key. Nothing is known of one that an earlier release made.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Creator {
    /// The caller's user id, which is `token:NAME` for a token that was made through the API.
    pub id: Option<String>,
    /// The name of that user, or of the user who made that token.
    pub name: Option<String>,
    /// The user id of that token's creator. It outlasts the token, whose name can be used again.
    pub token_created_by: Option<String>,
}

/// The form in which a name from an identity provider is stored, or `None` if nothing is left of it.
pub fn readable_name(given: &str) -> Option<String> {
    let name: String = given.chars().filter(|c| !c.is_control()).take(MAX_NAME_CHARS).collect();
    Some(name.trim().to_owned()).filter(|name| !name.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn name_is_bounded_and_has_no_control_characters() {
        assert_eq!(readable_name(" a\0da\n").as_deref(), Some("ada"));
        assert_eq!(readable_name(" \t"), None);
        assert_eq!(readable_name(&"é".repeat(300)), Some("é".repeat(255)));
    }
}

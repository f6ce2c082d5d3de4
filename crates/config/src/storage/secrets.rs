//! `[secrets]`: encryption keys for secrets stored in the database.
//!
//! Invariants: key names are unique; key material is never printed.

use std::collections::BTreeSet;
use std::fmt;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use serde_json::Value;

use crate::parse::section::section;
use crate::parse::setting::Setting;

/// Key length in bytes.
const KEY_LENGTH: usize = 32;

section! {
    /// `[secrets]`
    #[derive(Debug, Clone, PartialEq, Eq)]
    pub struct SecretsConfig {
        /// Keys that encrypt TSIG secrets, DNSSEC keys and driver passwords in the database; the first
        /// encrypts, all decrypt. Each is NAME:BASE64 with a 32-byte key (openssl rand -base64 32). Use the
        /// same keys on every process. If empty, secrets are stored unencrypted.
        pub keys: Vec<SecretKey> = get(Vec::new());
        check("keys", keys.iter().map(|key| &key.name).collect::<BTreeSet<_>>().len() == keys.len(),
            "two keys have the same name");
    }
}

/// A named encryption key.
#[derive(Clone, PartialEq, Eq)]
pub struct SecretKey {
    /// The name that identifies the key in encrypted values.
    pub name: String,
    /// The key material.
    pub octets: [u8; KEY_LENGTH],
}

impl fmt::Debug for SecretKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SecretKey").field("name", &self.name).finish_non_exhaustive()
    }
}

impl Setting for SecretKey {
    fn read(value: &Value) -> Result<Self, String> {
        let expected =
            || String::from("expected NAME:BASE64 with a name of letters, digits, - and _ and a 32-byte key");
        let text = value.as_str().ok_or_else(expected)?;
        let (name, data) = text.split_once(':').ok_or_else(expected)?;
        let valid_name =
            !name.is_empty() && name.bytes().all(|c| c.is_ascii_alphanumeric() || c == b'-' || c == b'_');
        let octets = BASE64.decode(data.trim()).ok().and_then(|data| data.try_into().ok());
        octets
            .filter(|_| valid_name)
            .map(|octets| Self { name: name.to_owned(), octets })
            .ok_or_else(expected)
    }

    /// Prints only the name, so the output cannot be parsed back.
    fn print(&self) -> String {
        format!("\"{}\"", self.name)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use crate::Settings;

    #[test]
    fn keys_are_validated_and_redacted() {
        let key = "c2VjcmV0c2VjcmV0c2VjcmV0c2VjcmV0c2VjcmV0c2U=";
        let config_with = |keys: serde_json::Value| Settings::from_tree(json!({"secrets": {"keys": keys}}));
        let config = config_with(json!([format!("new:{key}"), format!("old:{key}")])).unwrap();
        assert_eq!(config.secrets.keys[0].name, "new");
        assert!(!format!("{config:?}").contains("115, 101"));
        assert!(!Settings::show(json!({"secrets": {"keys": [format!("new:{key}")]}})).contains(key));
        for wrong in [
            json!([key]),
            json!(["a:short"]),
            json!([format!("a b:{key}")]),
            json!([format!("a:{key}"), format!("a:{key}")]),
        ] {
            let errors = config_with(wrong).unwrap_err();
            assert_eq!(errors[0].path, "secrets.keys");
            assert!(!errors[0].problem.contains("c2Vj") && !errors[0].problem.contains("short"));
        }
    }
}

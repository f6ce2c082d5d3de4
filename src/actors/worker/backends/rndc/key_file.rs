//! Reads keys from `rndc.key` (one `key` statement) and `rndc.conf` (several, with `options` and `server`).
//!
//! Invariants:
//! - Statements that do not affect key selection are ignored.
//! - Errors for malformed files say what is missing.

use std::collections::HashMap;

use ordain_domain::dns::tsig_key::TsigSecret;
use thiserror::Error;

use super::auth::{Key, KeyError};
use super::syntax::{self, SyntaxError};

#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum KeyFileError {
    #[error(transparent)]
    Syntax(#[from] SyntaxError),
    #[error("the file defines no key")]
    NoKey,
    #[error("the file defines several keys and no default-key")]
    WhichKey,
    #[error("key {name:?} is not defined in the file")]
    Missing { name: String },
    #[error("key {name:?} lacks its algorithm or its secret")]
    Incomplete { name: String },
    #[error(transparent)]
    Key(#[from] KeyError),
}

/// Returns the paths of all `include` statements. Malformed text yields none; [`key_from_text`] reports the error.
#[must_use]
pub fn included_files(text: &str) -> Vec<String> {
    let statements = syntax::parse(text).unwrap_or_default();
    let includes = statements.into_iter().filter_map(|statement| {
        let mut words = statement.words.into_iter();
        (words.next()? == "include").then(|| words.next())?
    });
    includes.collect()
}

/// Returns the name, the algorithm and the secret of each `key` statement, as they are written.
///
/// # Errors
/// If the text is malformed, or a key is incomplete.
pub fn key_statements(text: &str) -> Result<Vec<(String, String, TsigSecret)>, KeyFileError> {
    // The last semicolon is easily lost when a key is copied.
    let end = if text.trim_end().ends_with('}') { ";" } else { "" };
    let mut keys = Vec::new();
    for statement in syntax::parse(&format!("{}{end}", text.trim_end()))? {
        if let [kind, name] = statement.words.as_slice()
            && kind == "key"
        {
            let mut settings = statement.settings()?;
            let given = settings.remove("algorithm").zip(settings.remove("secret"));
            let (algorithm, secret) = given.ok_or_else(|| KeyFileError::Incomplete { name: name.clone() })?;
            keys.push((name.clone(), algorithm, TsigSecret::new(secret)));
        }
    }
    Ok(keys)
}

/// Selects the key for `host`: the one in its `server` statement, else the `default-key`, else the only key.
///
/// # Errors
/// If the text is malformed, no key can be selected or the key is invalid.
pub fn key_from_text(text: &str, host: &str) -> Result<Key, KeyFileError> {
    let mut keys: Vec<(String, HashMap<String, String>)> = Vec::new();
    let (mut default, mut for_host) = (None, None);
    for statement in syntax::parse(text)? {
        let (kind, name) = (statement.words.first().map(String::as_str), statement.words.get(1));
        match (kind, name) {
            (Some("key"), Some(name)) => keys.push((name.clone(), statement.settings()?)),
            (Some("options"), None) => default = statement.settings()?.remove("default-key"),
            (Some("server"), Some(server)) if server.eq_ignore_ascii_case(host) => {
                for_host = statement.settings()?.remove("key");
            }
            _ => {}
        }
    }
    let (name, settings) = match (for_host.or(default), keys.as_slice()) {
        (Some(name), keys) => {
            keys.iter().find(|(key, _)| *key == name).ok_or(KeyFileError::Missing { name })?
        }
        (None, [only]) => only,
        (None, []) => return Err(KeyFileError::NoKey),
        (None, _) => return Err(KeyFileError::WhichKey),
    };
    match (settings.get("algorithm"), settings.get("secret")) {
        (Some(algorithm), Some(secret)) => Ok(Key::new(name, algorithm, secret)?),
        _ => Err(KeyFileError::Incomplete { name: name.clone() }),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const CONF: &str = r#"
        // two keys
        key "a" { algorithm hmac-sha256; secret "YQ=="; };
        key b { algorithm "hmac-md5"; secret "Yg=="; }; # unquoted name
        /* the server
           that differs */
        options { default-key "a"; default-server 127.0.0.1; default-port 953; };
        server ns2.example { key "b"; port 954; addresses { 192.0.2.1 port 1; }; };
    "#;

    #[test]
    fn single_key_is_selected() {
        let key =
            key_from_text("key \"rndc-key\" {\n\talgorithm hmac-sha512;\n\tsecret \"c2VjcmV0\";\n};\n", "h")
                .unwrap();
        assert_eq!(key, Key::new("rndc-key", "sha512", "c2VjcmV0").unwrap());
    }

    #[test]
    fn server_key_takes_precedence_over_default_key() {
        assert_eq!(key_from_text(CONF, "127.0.0.1").unwrap().name(), "a");
        assert_eq!(key_from_text(CONF, "NS2.example").unwrap(), Key::new("b", "md5", "Yg==").unwrap());
        let without = CONF.replace("default-key \"a\";", "");
        assert_eq!(key_from_text(&without, "h"), Err(KeyFileError::WhichKey));
        let other = CONF.replace("default-key \"a\"", "default-key \"c\"");
        assert_eq!(key_from_text(&other, "h"), Err(KeyFileError::Missing { name: "c".to_owned() }));
    }

    #[test]
    fn last_key_statement_needs_no_semicolon() {
        for (end, count) in [("};", Some(1)), ("}", Some(1)), ("}\r\n", Some(1)), ("", None), ("} }", None)] {
            let keys = key_statements(&format!("key k {{ algorithm hmac-md5; secret YQ==; {end}"));
            assert_eq!(keys.ok().as_ref().map(Vec::len), count, "{end}");
        }
    }

    #[test]
    fn includes_are_listed() {
        let text = "include \"/etc/bind/rndc.key\"; options { default-key k; }; include other;";
        assert_eq!(included_files(text), ["/etc/bind/rndc.key", "other"]);
        assert!(included_files("include \"x").is_empty());
    }

    #[test]
    fn malformed_files_return_specific_errors() {
        assert_eq!(key_from_text("", "h"), Err(KeyFileError::NoKey));
        let incomplete = key_from_text("key k { algorithm hmac-md5; };", "h");
        assert_eq!(incomplete, Err(KeyFileError::Incomplete { name: "k".to_owned() }));
        for broken in
            ["key k {", "key k }", "key k { a b; }; }", "key \"k", "/* open", "key k", "key k { a { b; };"]
        {
            let outcome = key_from_text(broken, "h");
            assert!(matches!(outcome, Err(KeyFileError::Syntax(_))), "{broken:?}: {outcome:?}");
        }
        let unknown = key_from_text("key k { algorithm rot13; secret \"YQ==\"; };", "h");
        assert!(matches!(unknown, Err(KeyFileError::Key(KeyError::UnknownAlgorithm { .. }))));
    }

    #[test]
    fn syntax_error_does_not_leak_the_secret() {
        for broken in [
            "key k {\n algorithm hmac-md5; secret \"czNjcjN0\" };",
            "key k {\n algorithm hmac-md5; secret \"czNjcjN0; };",
            "key k {\n algorithm hmac-md5; secret czNjcjN0 };",
            "key k {\n algorithm hmac-md5; secret \"czNjcjN0",
        ] {
            let error = key_from_text(broken, "h").unwrap_err();
            assert_eq!(error.to_string(), "malformed near line 2", "{broken}");
            assert!(!format!("{error:?}").contains("czNjcjN0"), "{error:?}");
        }
    }

    proptest::proptest! {
        #[test]
        fn arbitrary_text_never_panics(text in "(key|options|server|default-key|algorithm|hmac-md5|secret|a|[{};\"#/* \n])*") {
            let _ = key_from_text(&text, "a");
        }
    }
}

//! Entry points for fuzzing the rndc wire format from `fuzz/`.

use super::auth::{Key, KeyError};
use super::wire::{self, WireError};

/// Returns a fixed HMAC-SHA256 key.
///
/// # Errors
/// Never, as long as the constant key is valid.
pub fn key() -> Result<Key, KeyError> {
    Key::new("rndc", "hmac-sha256", "b2YgbWFueSBvY3RldHM=")
}

/// Parses a message and returns whether it survives a round trip unchanged.
///
/// # Errors
/// If the message is malformed or not signed with `key`.
pub fn reads_as_written(key: &Key, message: &[u8]) -> Result<bool, WireError> {
    let table = wire::open(key, message)?;
    let again = wire::open(key, &wire::seal(key, &table)?)?;
    // Exercise the accessors that a session uses.
    for part in ["_ctrl", "_data"] {
        let Some(part) = table.table(part) else { continue };
        let _found = (part.number("_ser"), part.number("_nonce"), part.bytes("_rpl"), part.text("err"));
    }
    Ok(again == table)
}

/// Wraps arbitrary `content` in a message with a valid signature.
///
/// # Errors
/// If a value is too long to encode.
pub fn signed(key: &Key, content: &[u8]) -> Result<Vec<u8>, WireError> {
    let empty = wire::seal(key, &wire::Table::default())?;
    let signature = key.signature(content);
    let old = key.signature(&[]);
    let at = empty.windows(old.len()).position(|part| part == old.as_slice()).unwrap_or_default();
    let mut message = empty;
    if let Some(field) = message.get_mut(at..at + signature.len()) {
        field.copy_from_slice(&signature);
    }
    message.extend_from_slice(content);
    Ok(message)
}

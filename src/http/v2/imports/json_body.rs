//! Reads the JSON form of an import request without copying the zone file whole.

use serde::de::{DeserializeOwned, IgnoredAny};
use serde_json::{Deserializer, Value};

use crate::http::error::ApiError;
use crate::http::extract::body::Object;
use crate::http::extract::bounded_json::BoundedJson;

/// Bytes of JSON text that are unescaped at a time.
const PIECE_BYTES: usize = 64 * 1024;
const MEMBERS: [&str; 4] = ["zonefile", "attributes", "name", "dnssec"];
/// Several times the size of the most keys that a zone can have.
const MAX_OBJECT_BYTES: usize = 256 * 1024;

/// The JSON text of each of [`MEMBERS`].
pub(super) struct Request<'b>([Option<&'b [u8]>; MEMBERS.len()]);

impl<'b> Request<'b> {
    /// Validates the JSON and locates the members. Anything but an object has none.
    pub(super) fn parse(body: &'b [u8]) -> Result<Self, ApiError> {
        serde_json::from_slice::<IgnoredAny>(body).map_err(|error| invalid(&error))?;
        let (mut found, mut rest) = ([None; MEMBERS.len()], body.trim_ascii_start());
        // Each step skips one separator: `{`, `:` or `,`.
        while let Some((b'{' | b',', member)) = rest.split_first()
            && let Some((name, _, after)) = leading::<String>(member)
            && let Some((IgnoredAny, text, after)) = leading(after.get(1..).unwrap_or_default())
        {
            if let Some(slot) =
                MEMBERS.iter().position(|known| *known == name).and_then(|at| found.get_mut(at))
            {
                *slot = Some(text);
            }
            rest = after;
        }
        Ok(Self(found))
    }

    fn text(&self, name: &str) -> Option<&'b [u8]> {
        MEMBERS.iter().zip(self.0).find(|(known, _)| **known == name)?.1
    }

    /// A member that is present and not null.
    pub(super) fn member(&self, name: &str) -> Result<Option<Value>, ApiError> {
        let value = self.text(name).map(|text| BoundedJson(1).parse(text)).transpose();
        Ok(value.map_err(|error| invalid(&error))?.filter(|value| !value.is_null()))
    }

    /// A member that is a small object, with all of its content.
    pub(super) fn object(&self, name: &str) -> Result<Option<Object>, ApiError> {
        match self.text(name) {
            None | Some(b"null") => Ok(None),
            Some(text @ [b'{', ..]) if text.len() <= MAX_OBJECT_BYTES => Object::parse(text).map(Some),
            Some(_) => Err(ApiError::bad_request(format!(
                "{name} must be an object of at most {MAX_OBJECT_BYTES} bytes"
            ))),
        }
    }

    /// The zone file, in pieces.
    pub(super) fn zonefile(&self) -> Result<impl Iterator<Item = Result<String, ApiError>>, ApiError> {
        let Some([b'"', rest @ .., b'"']) = self.text("zonefile") else {
            return Err(ApiError::bad_request("zonefile is missing"));
        };
        let mut rest: &[u8] = rest;
        Ok(std::iter::from_fn(move || {
            let (piece, after) =
                rest.split_at_checked(piece_length(rest)).filter(|(piece, _)| !piece.is_empty())?;
            rest = after;
            Some(serde_json::from_slice(&[b"\"", piece, b"\""].concat()).map_err(|error| invalid(&error)))
        }))
    }
}

/// Parses the first value, and returns it with its text and the rest, both without leading whitespace.
fn leading<T: DeserializeOwned>(json: &[u8]) -> Option<(T, &[u8], &[u8])> {
    let mut values = Deserializer::from_slice(json).into_iter();
    let value = values.next()?.ok()?;
    let (text, rest) = json.split_at_checked(values.byte_offset())?;
    Some((value, text.trim_ascii_start(), rest.trim_ascii_start()))
}

/// The length of a piece of a JSON string that ends between two characters.
fn piece_length(text: &[u8]) -> usize {
    let mut at = 0;
    loop {
        at += match text.get(at..).unwrap_or_default() {
            [] => return text.len(),
            // The second half of a surrogate pair, and UTF-8 continuation bytes.
            [b'\\', b'u', b'd' | b'D', b'c'..=b'f' | b'C'..=b'F', ..] => 6,
            [0x80..=0xbf, ..] => 1,
            _ if at >= PIECE_BYTES => return at,
            [b'\\', b'u', ..] => 6,
            [b'\\', ..] => 2,
            _ => 1,
        };
    }
}

fn invalid(error: &serde_json::Error) -> ApiError {
    ApiError::bad_request(format!("invalid JSON: {error}"))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn pieces_join_to_the_zone_file() {
        for padding in 0..24 {
            let escaped = "a".repeat(PIECE_BYTES - padding) + r#"\ud834\udd1e\\u\"𝄞\nend"#;
            let body =
                format!(r#" {{"n" : 1,"x":[{{"zonefile":2}}], "zonefile": "{escaped}" ,"name":"a.b"}}"#);
            let request = Request::parse(body.as_bytes()).unwrap();
            let text: String = request.zonefile().unwrap().map(Result::unwrap).collect();
            assert_eq!(json!(text), serde_json::from_str::<Value>(&body).unwrap()["zonefile"]);
            assert_eq!(request.member("name").unwrap(), Some(json!("a.b")));
        }
        for body in ["{}", "[]", "1", r#"{"zonefile": 1}"#] {
            assert!(Request::parse(body.as_bytes()).unwrap().zonefile().is_err(), "{body}");
        }
    }
}

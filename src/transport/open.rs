//! [`Open`], the wrapper for a reply that can gain fields in a later release.
//!
//! The codec is positional, so a process cannot read a struct that has more or fewer fields than its own. An open reply
//! is encoded as JSON, which names its fields, and the codec carries that text as one string.
//!
//! Invariants:
//! - A reader ignores the fields that it does not know.
//! - The text is part of the body, so [`super::codec::MAX_BODY`] limits it like any other reply.
//!
//! A struct in an open reply can gain a field with `#[serde(default)]`: an older caller ignores the field, and a
//! newer caller gets the default from an older service. Names of fields and variants must stay. Tuples and enums
//! cannot grow, and neither can a struct that is also part of a positional message.
//!
//! Give every new message an open reply of named structs, unless it returns only a flag or nothing, or is on the
//! hot path of changing and publishing records.

use std::fmt;
use std::marker::PhantomData;

use serde::de::{self, DeserializeOwned, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer, ser};

/// The tracer of wire layouts in `tests/in_process/wire_shapes` recognises an open reply by this name.
const TYPE_NAME: &str = "Open";

/// A reply whose structs can gain fields without a new message or schema version.
///
/// Give a new field `#[serde(default)]`, because the reply of an older process lacks it. The names of fields and
/// variants are on the wire, so they must stay. Tuples cannot grow, and an older process cannot read a new variant.
///
/// JSON is slower and larger than the codec's own format, so the messages that change or publish a zone's records do
/// not use it. A reply that stays within its process is not encoded at all.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Open<T>(pub T);

impl<T> Open<T> {
    pub(crate) fn into_inner(self) -> T {
        self.0
    }
}

impl<T: Serialize> Serialize for Open<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let json = serde_json::to_string(&self.0).map_err(ser::Error::custom)?;
        serializer.serialize_newtype_struct(TYPE_NAME, &json)
    }
}

impl<'de, T: DeserializeOwned> Deserialize<'de> for Open<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_newtype_struct(TYPE_NAME, OpenVisitor(PhantomData))
    }
}

struct OpenVisitor<T>(PhantomData<T>);

impl<'de, T: DeserializeOwned> Visitor<'de> for OpenVisitor<T> {
    type Value = Open<T>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a reply as JSON text")
    }

    fn visit_newtype_struct<D: Deserializer<'de>>(self, deserializer: D) -> Result<Open<T>, D::Error> {
        let json = String::deserialize(deserializer)?;
        serde_json::from_str(&json).map(Open).map_err(de::Error::custom)
    }

    /// Reads the value itself instead of its JSON. The codec never calls this. The tracer of wire layouts does, so that
    /// the golden file lists the fields of an open reply and a renamed one is noticed.
    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<Open<T>, A::Error> {
        items.next_element()?.map(Open).ok_or_else(|| de::Error::invalid_length(0, &self))
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::transport::codec::{CodecError, MAX_BODY, decode, encode};

    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    struct Old {
        name: String,
    }

    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    struct New {
        #[serde(default)]
        aliases: Vec<Old>,
        name: String,
    }

    fn old() -> Old {
        Old { name: "a.".into() }
    }

    #[test]
    fn old_caller_ignores_a_new_field() {
        let sent = encode(&Open(vec![New { aliases: vec![old()], name: "a.".into() }])).unwrap();
        assert_eq!(decode::<Open<Vec<Old>>>(&sent).unwrap(), Open(vec![old()]));
    }

    #[test]
    fn new_caller_gets_the_default_of_a_missing_field() {
        let sent = encode(&Open(vec![old()])).unwrap();
        let expected = New { aliases: Vec::new(), name: "a.".into() };
        assert_eq!(decode::<Open<Vec<New>>>(&sent).unwrap(), Open(vec![expected]));
    }

    #[test]
    fn missing_field_without_a_default_is_named() {
        let error = decode::<Open<Old>>(&encode(&"{}").unwrap()).unwrap_err();
        assert!(error.to_string().contains("missing field `name`"), "{error}");
    }

    #[test]
    fn wire_form_is_one_string_of_json() {
        assert_eq!(encode(&Open(old())).unwrap(), b"\x0d{\"name\":\"a.\"}");
    }

    #[test]
    fn size_is_limited_like_any_body() {
        let long = Open(Old { name: "a".repeat(MAX_BODY) });
        assert!(matches!(encode(&long), Err(CodecError::TooLong { .. })));
        let mut bogus_length = vec![253];
        bogus_length.extend((1_u64 << 40).to_le_bytes());
        assert!(decode::<Open<Old>>(&bogus_length).is_err());
    }

    #[test]
    fn deep_nesting_does_not_overflow_the_stack() {
        let json = format!("{{\"unknown\":{}", "[".repeat(100_000));
        assert!(decode::<Open<Old>>(&encode(&json).unwrap()).is_err());
    }

    proptest! {
        #[test]
        fn any_text_survives_the_round_trip(name in any::<String>()) {
            let reply = Open(Old { name });
            prop_assert_eq!(decode::<Open<Old>>(&encode(&reply).unwrap()).unwrap(), reply);
        }
    }
}

//! JSON of which only so much is kept as a request may need: a body of many megabytes must not become a hundred times as much.
//!
//! Invariants: nothing is kept of lists, of what lies deeper than wanted, or of objects with more than [`MOST`] members.

use std::fmt;

use serde::Deserializer;
use serde::de::{DeserializeSeed, Error, IgnoredAny, MapAccess, SeqAccess, Visitor};
use serde_json::{Map, Value};

/// Members of one object.
const MOST: usize = 1000;

/// Reads a value with objects as deep as this; those below have no members.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Shallow(pub(crate) u8);

impl Shallow {
    /// The value of a whole body.
    pub(crate) fn parse(self, body: &[u8]) -> Result<Value, serde_json::Error> {
        let mut text = serde_json::Deserializer::from_slice(body);
        let value = self.deserialize(&mut text)?;
        text.end().map(|()| value)
    }
}

impl<'de> DeserializeSeed<'de> for Shallow {
    type Value = Value;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<Value, D::Error> {
        deserializer.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for Shallow {
    type Value = Value;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a JSON value")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Value, A::Error> {
        let mut members = Map::new();
        let Some(below) = self.0.checked_sub(1) else {
            while map.next_entry::<IgnoredAny, IgnoredAny>()?.is_some() {}
            return Ok(Value::Object(members));
        };
        while let Some(name) = map.next_key::<String>()? {
            members.insert(name, map.next_value_seed(Self(below))?);
            if members.len() > MOST {
                return Err(A::Error::custom("an object has too many members"));
            }
        }
        Ok(Value::Object(members))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut list: A) -> Result<Value, A::Error> {
        while list.next_element::<IgnoredAny>()?.is_some() {}
        Ok(Value::Array(Vec::new()))
    }

    fn visit_str<E>(self, text: &str) -> Result<Value, E> {
        Ok(text.into())
    }

    fn visit_string<E>(self, text: String) -> Result<Value, E> {
        Ok(text.into())
    }

    fn visit_bool<E>(self, truth: bool) -> Result<Value, E> {
        Ok(truth.into())
    }

    fn visit_i64<E>(self, number: i64) -> Result<Value, E> {
        Ok(number.into())
    }

    fn visit_u64<E>(self, number: u64) -> Result<Value, E> {
        Ok(number.into())
    }

    fn visit_f64<E>(self, number: f64) -> Result<Value, E> {
        Ok(number.into())
    }

    fn visit_unit<E>(self) -> Result<Value, E> {
        Ok(Value::Null)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_what_is_wanted_is_kept() {
        let body = br#" {"zonefile": "a\nb", "attributes": {"k": "v", "deep": {"x": 1}}, "n": [1, {"y": 2}, -3], "m": null} "#;
        let kept = json!({"zonefile": "a\nb", "attributes": {"k": "v", "deep": {}}, "n": [], "m": null});
        assert_eq!(Shallow(2).parse(body).unwrap(), kept);
        assert_eq!(Shallow(2).parse(b"[1, 2]").unwrap(), json!([]));
        for wrong in ["", "{", "{} {}", "{\"a\": }"] {
            assert!(Shallow(2).parse(wrong.as_bytes()).is_err(), "{wrong}");
        }
        let many: Map<String, Value> = (0..=MOST).map(|number| (number.to_string(), Value::Null)).collect();
        assert!(Shallow(2).parse(Value::Object(many).to_string().as_bytes()).is_err());
    }
}

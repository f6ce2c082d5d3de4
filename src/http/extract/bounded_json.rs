//! A JSON parser with bounded memory use, so that a multi-megabyte body cannot expand a hundredfold.
//!
//! Array items and objects below the depth limit are discarded. An object with over [`MAX_MEMBERS`] members is an
//! error.

use std::fmt;

use serde::Deserializer;
use serde::de::{DeserializeSeed, Error, IgnoredAny, MapAccess, SeqAccess, Visitor};
use serde_json::{Map, Value};

const MAX_MEMBERS: usize = 1000;

/// Parses JSON to the given object depth. Deeper objects come back empty.
#[derive(Debug, Clone, Copy)]
pub(crate) struct BoundedJson(pub(crate) u8);

impl BoundedJson {
    pub(crate) fn parse(self, body: &[u8]) -> Result<Value, serde_json::Error> {
        let mut text = serde_json::Deserializer::from_slice(body);
        let value = self.deserialize(&mut text)?;
        text.end().map(|()| value)
    }
}

impl<'de> DeserializeSeed<'de> for BoundedJson {
    type Value = Value;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<Value, D::Error> {
        deserializer.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for BoundedJson {
    type Value = Value;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a JSON value")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Value, A::Error> {
        let mut members = Map::new();
        let Some(depth) = self.0.checked_sub(1) else {
            while map.next_entry::<IgnoredAny, IgnoredAny>()?.is_some() {}
            return Ok(Value::Object(members));
        };
        while let Some(name) = map.next_key::<String>()? {
            members.insert(name, map.next_value_seed(Self(depth))?);
            if members.len() > MAX_MEMBERS {
                return Err(A::Error::custom("object has too many members"));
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

    fn visit_bool<E>(self, flag: bool) -> Result<Value, E> {
        Ok(flag.into())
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
    fn arrays_and_deep_objects_are_discarded() {
        let body = br#" {"zonefile": "a\nb", "attributes": {"k": "v", "deep": {"x": 1}}, "n": [1, {"y": 2}, -3], "m": null} "#;
        let expected = json!({"zonefile": "a\nb", "attributes": {"k": "v", "deep": {}}, "n": [], "m": null});
        assert_eq!(BoundedJson(2).parse(body).unwrap(), expected);
        assert_eq!(BoundedJson(2).parse(b"[1, 2]").unwrap(), json!([]));
        for wrong in ["", "{", "{} {}", "{\"a\": }"] {
            assert!(BoundedJson(2).parse(wrong.as_bytes()).is_err(), "{wrong}");
        }
        let many: Map<String, Value> =
            (0..=MAX_MEMBERS).map(|number| (number.to_string(), Value::Null)).collect();
        assert!(BoundedJson(2).parse(Value::Object(many).to_string().as_bytes()).is_err());
    }
}

//! A result row with typed getters by column name.
//!
//! Invariants: getters move the value out, so each column can be read once. Bad data is an error, never a panic.

use std::sync::Arc;

use ordain_domain::dns::name::Name;
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::dns::ttl::Ttl;
use ordain_domain::time::Timestamp;
use ordain_domain::zone::generation::Generation;
use serde::de::DeserializeOwned;
use uuid::Uuid;

use super::error::StoreError;
use super::value::Value;

/// A result row. Every getter fails with [`StoreError::Corrupt`] if the column is missing or has the wrong type.
/// Getters that do not return an `Option` also reject NULL.
#[derive(Debug)]
pub struct Row {
    columns: Arc<[String]>,
    values: Vec<Value>,
    /// The column to try first, since rows are usually read from left to right.
    next: usize,
}

impl Row {
    /// Builds a row by calling `value` with each column index. Stops at the first error.
    pub fn read<E>(
        columns: &Arc<[String]>,
        mut value: impl FnMut(usize) -> Result<Value, E>,
    ) -> Result<Self, E> {
        let mut values = Vec::with_capacity(columns.len());
        for at in 0..columns.len() {
            values.push(value(at)?);
        }
        Ok(Self { columns: Arc::clone(columns), values, next: 0 })
    }

    fn index_of(&mut self, column: &str) -> Result<usize, StoreError> {
        let at = if self.columns.get(self.next).is_some_and(|c| c == column) {
            self.next
        } else {
            let found = self.columns.iter().position(|c| c == column);
            found.ok_or_else(|| StoreError::corrupt(column, "missing from the result"))?
        };
        self.next = at + 1;
        Ok(at)
    }

    /// Takes the untyped value, which may be NULL.
    pub fn value(&mut self, column: &str) -> Result<Value, StoreError> {
        let at = self.index_of(column)?;
        Ok(self.values.get_mut(at).map_or(Value::Null, |v| std::mem::replace(v, Value::Null)))
    }

    /// True if the column is NULL. Does not consume the value.
    pub fn is_null(&mut self, column: &str) -> Result<bool, StoreError> {
        let at = self.index_of(column)?;
        self.next = at;
        Ok(matches!(self.values.get(at), None | Some(Value::Null)))
    }

    /// Takes an integer.
    pub fn int(&mut self, column: &str) -> Result<i64, StoreError> {
        self.int_opt(column)?.ok_or_else(|| null(column))
    }

    /// Takes a nullable integer.
    pub fn int_opt(&mut self, column: &str) -> Result<Option<i64>, StoreError> {
        match self.value(column)? {
            Value::Null => Ok(None),
            Value::Int(number) => Ok(Some(number)),
            other => Err(type_mismatch(column, "a number", &other)),
        }
    }

    /// Takes an integer, which must be in the range of `T`.
    pub fn number<T: TryFrom<i64>>(&mut self, column: &str) -> Result<T, StoreError> {
        let number = self.int(column)?;
        T::try_from(number).map_err(|_| StoreError::corrupt(column, &format!("{number} is out of range")))
    }

    /// Takes a boolean, which may be stored as 0 or 1.
    pub fn bool(&mut self, column: &str) -> Result<bool, StoreError> {
        match self.value(column)? {
            Value::Bool(truth) => Ok(truth),
            Value::Int(0) => Ok(false),
            Value::Int(1) => Ok(true),
            other => Err(type_mismatch(column, "a boolean", &other)),
        }
    }

    /// Takes a string.
    pub fn text(&mut self, column: &str) -> Result<String, StoreError> {
        self.text_opt(column)?.ok_or_else(|| null(column))
    }

    /// Takes a nullable string.
    pub fn text_opt(&mut self, column: &str) -> Result<Option<String>, StoreError> {
        match self.value(column)? {
            Value::Null => Ok(None),
            Value::Text(text) => Ok(Some(text)),
            other => Err(type_mismatch(column, "text", &other)),
        }
    }

    /// Takes a UUID.
    pub fn id<T: From<Uuid>>(&mut self, column: &str) -> Result<T, StoreError> {
        self.id_opt(column)?.ok_or_else(|| null(column))
    }

    /// Takes a nullable UUID.
    pub fn id_opt<T: From<Uuid>>(&mut self, column: &str) -> Result<Option<T>, StoreError> {
        match self.value(column)? {
            Value::Null => Ok(None),
            Value::Uuid(uuid) => Ok(Some(uuid.into())),
            Value::Bytes(octets) => {
                let uuid = Uuid::from_slice(&octets).map_err(|e| StoreError::corrupt(column, &e))?;
                Ok(Some(uuid.into()))
            }
            other => Err(type_mismatch(column, "an id", &other)),
        }
    }

    /// Takes a byte string.
    pub fn bytes(&mut self, column: &str) -> Result<Vec<u8>, StoreError> {
        match self.value(column)? {
            Value::Bytes(octets) => Ok(octets),
            other => Err(type_mismatch(column, "octets", &other)),
        }
    }

    /// Takes a string and deserializes it as JSON.
    pub fn json<T: DeserializeOwned>(&mut self, column: &str) -> Result<T, StoreError> {
        let text = self.text(column)?;
        serde_json::from_str(&text).map_err(|e| StoreError::corrupt(column, &e))
    }

    /// Takes a timestamp stored as microseconds.
    pub fn time(&mut self, column: &str) -> Result<Timestamp, StoreError> {
        self.int(column).map(Timestamp::from_micros)
    }

    /// Takes a nullable timestamp.
    pub fn time_opt(&mut self, column: &str) -> Result<Option<Timestamp>, StoreError> {
        Ok(self.int_opt(column)?.map(Timestamp::from_micros))
    }

    pub(super) fn generation(&mut self, column: &str) -> Result<Generation, StoreError> {
        self.number::<u64>(column).map(Generation::new)
    }

    pub(super) fn name(&mut self, column: &str) -> Result<Name, StoreError> {
        let text = self.text(column)?;
        Name::parse(&text).map_err(|e| StoreError::corrupt(column, &e))
    }

    pub(super) fn ttl(&mut self, column: &str) -> Result<Ttl, StoreError> {
        self.ttl_opt(column)?.ok_or_else(|| null(column))
    }

    pub(super) fn ttl_opt(&mut self, column: &str) -> Result<Option<Ttl>, StoreError> {
        let seconds = self.int_opt(column)?;
        seconds.map(|s| Ttl::new(s).map_err(|e| StoreError::corrupt(column, &e))).transpose()
    }

    pub(super) fn record_type(&mut self, column: &str) -> Result<RecordType, StoreError> {
        self.parsed(column, |text| text.parse().ok())
    }

    /// Takes a string and converts it with `parse`.
    pub(super) fn parsed<T>(
        &mut self,
        column: &str,
        parse: impl Fn(&str) -> Option<T>,
    ) -> Result<T, StoreError> {
        let text = self.text(column)?;
        parse(&text).ok_or_else(|| StoreError::corrupt(column, &format!("unknown value '{text}'")))
    }
}

fn null(column: &str) -> StoreError {
    StoreError::corrupt(column, "is NULL")
}

fn type_mismatch(column: &str, expected: &str, found: &Value) -> StoreError {
    let found = match found {
        Value::Null => "NULL",
        Value::Bool(_) => "a boolean",
        Value::Int(_) => "a number",
        Value::Text(_) => "text",
        Value::Uuid(_) => "an id",
        Value::Bytes(_) => "octets",
    };
    StoreError::corrupt(column, &format!("expected {expected}, found {found}"))
}

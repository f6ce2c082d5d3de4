//! A row of Designate's database, with getters for its conventions.
//!
//! Invariants: as with [`Row`], each column can be taken once. An error names the table and the column.

use std::sync::Arc;

use mysql_async::Value as MysqlValue;
use ordain_domain::ids::ProjectId;
use ordain_domain::time::Timestamp;
use ordain_store::{Row, StoreError, Value};
use uuid::Uuid;

use super::unreadable;
use crate::cli::migration::MigrationError;

type Result<T> = std::result::Result<T, MigrationError>;

#[derive(Debug)]
pub(in crate::cli::migration) struct SourceRow {
    table: &'static str,
    row: Row,
}

impl SourceRow {
    pub(super) fn new(
        table: &'static str,
        columns: &Arc<[String]>,
        mut row: mysql_async::Row,
    ) -> Result<Self> {
        let row = Row::read(columns, |at| {
            convert(row.take(at).unwrap_or(MysqlValue::NULL)).ok_or_else(|| {
                let column = columns.get(at).map_or("", String::as_str);
                unreadable(format!("table {table}: column {column} is not UTF-8 text, an integer or a time"))
            })
        })?;
        Ok(Self { table, row })
    }

    fn get<T>(&mut self, get: impl FnOnce(&mut Row) -> std::result::Result<T, StoreError>) -> Result<T> {
        get(&mut self.row).map_err(|error| unreadable(format!("table {}: {error}", self.table)))
    }

    pub(in crate::cli::migration) fn value(&mut self, column: &str) -> Result<Value> {
        self.get(|row| row.value(column))
    }

    pub(in crate::cli::migration) fn int(&mut self, column: &str) -> Result<i64> {
        self.get(|row| row.int(column))
    }

    pub(in crate::cli::migration) fn int_opt(&mut self, column: &str) -> Result<Option<i64>> {
        self.get(|row| row.int_opt(column))
    }

    pub(in crate::cli::migration) fn number<T: TryFrom<i64>>(&mut self, column: &str) -> Result<T> {
        self.get(|row| row.number(column))
    }

    /// NULL is false.
    pub(in crate::cli::migration) fn flag(&mut self, column: &str) -> Result<bool> {
        Ok(self.int_opt(column)?.is_some_and(|number| number != 0))
    }

    pub(in crate::cli::migration) fn text(&mut self, column: &str) -> Result<String> {
        self.get(|row| row.text(column))
    }

    pub(in crate::cli::migration) fn text_opt(&mut self, column: &str) -> Result<Option<String>> {
        self.get(|row| row.text_opt(column))
    }

    /// Takes users' free text. U+0000, which PostgreSQL cannot store, becomes U+FFFD.
    pub(in crate::cli::migration) fn prose(&mut self, column: &str) -> Result<Option<String>> {
        Ok(self.text_opt(column)?.map(|text| text.replace('\0', "\u{fffd}")))
    }

    pub(in crate::cli::migration) fn project(&mut self, column: &str) -> Result<Option<ProjectId>> {
        Ok(self.text_opt(column)?.map(ProjectId::new))
    }

    /// Takes a UUID, which Designate stores as hexadecimal text.
    pub(in crate::cli::migration) fn id<T: From<Uuid>>(&mut self, column: &str) -> Result<T> {
        self.get(|row| parse_id(column, &row.text(column)?))
    }

    pub(in crate::cli::migration) fn id_opt<T: From<Uuid>>(&mut self, column: &str) -> Result<Option<T>> {
        self.get(|row| row.text_opt(column)?.map(|text| parse_id(column, &text)).transpose())
    }

    pub(in crate::cli::migration) fn time_opt(&mut self, column: &str) -> Result<Option<Timestamp>> {
        self.get(|row| row.time_opt(column))
    }

    /// Takes a creation time. NULL becomes the epoch, which also sorts first.
    pub(in crate::cli::migration) fn time(&mut self, column: &str) -> Result<Timestamp> {
        Ok(self.time_opt(column)?.unwrap_or_default())
    }
}

fn parse_id<T: From<Uuid>>(column: &str, text: &str) -> std::result::Result<T, StoreError> {
    Uuid::try_parse(text)
        .map(T::from)
        .map_err(|_| StoreError::corrupt(column, &format!("{text:?} is no UUID")))
}

/// Times become microseconds, and MySQL's zero date becomes NULL.
fn convert(value: MysqlValue) -> Option<Value> {
    Some(match value {
        MysqlValue::NULL | MysqlValue::Date(0, ..) => Value::Null,
        MysqlValue::Bytes(octets) => Value::Text(String::from_utf8(octets).ok()?),
        MysqlValue::Int(number) => Value::Int(number),
        MysqlValue::UInt(number) => Value::Int(number.try_into().ok()?),
        MysqlValue::Date(year, month, day, hour, minute, second, micros) => {
            let date =
                jiff::civil::Date::new(year.cast_signed(), month.cast_signed(), day.cast_signed()).ok()?;
            let midnight = jiff::tz::Offset::UTC.to_timestamp(date.into()).ok()?.as_microsecond();
            let seconds = (i64::from(hour) * 60 + i64::from(minute)) * 60 + i64::from(second);
            Value::Int(midnight + seconds * 1_000_000 + i64::from(micros))
        }
        MysqlValue::Float(_) | MysqlValue::Double(_) | MysqlValue::Time(..) => return None,
    })
}

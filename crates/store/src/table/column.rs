//! How each type of field is stored in a column.

use std::collections::BTreeMap;

use ordain_domain::dns::name::Name;
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::dns::serial::Serial;
use ordain_domain::dns::tsig_key::{TsigAlgorithm, TsigScope};
use ordain_domain::dns::ttl::Ttl;
use ordain_domain::ids::{
    BlacklistId, InstanceId, PoolId, ProjectId, RecordsetId, ServiceStatusId, ShareId, StaticTokenId, TaskId,
    TldId, TransferAcceptId, TransferRequestId, TsigKeyId, UpdateKeyId, ZoneId,
};
use ordain_domain::service::instances::status::Health;
use ordain_domain::tenancy::ownership_transfer::{TransferKey, TransferStatus};
use ordain_domain::time::Timestamp;
use ordain_domain::zone::ZoneKind;
use ordain_domain::zone::generation::Generation;
use ordain_domain::zone::recordset::Source;
use ordain_domain::zone::status::{Action, Status};
use ordain_domain::zone::task::{TaskKind, TaskStatus};
use serde::Serialize;
use serde::de::DeserializeOwned;
use uuid::Uuid;

use crate::error::StoreError;
use crate::row::Row;
use crate::value::{Value, json};

/// A type that is stored in one column.
pub(crate) trait Column: Sized {
    fn read(row: &mut Row, column: &str) -> Result<Self, StoreError>;
    fn value(&self) -> Result<Value, StoreError>;
}

/// Each line has types, the function that reads them from a row, and the one that gives their stored form.
macro_rules! stored {
    ($($($kind:ty),+ => $read:expr, $value:expr;)+) => {$($(
        impl Column for $kind {
            fn read(row: &mut Row, column: &str) -> Result<Self, StoreError> {
                let read: fn(&mut Row, &str) -> Result<Self, StoreError> = $read;
                read(row, column)
            }

            fn value(&self) -> Result<Value, StoreError> {
                let value: fn(&Self) -> Value = $value;
                Ok(value(self))
            }
        }
    )+)+};
}

fn copied<T: Copy + Into<Value>>(field: &T) -> Value {
    (*field).into()
}

stored! {
    bool => Row::bool, copied;
    u32, u64 => Row::number, copied;
    Timestamp => Row::time, copied;
    Generation => Row::generation, copied;
    Ttl => Row::ttl, copied;
    RecordType => Row::record_type, copied;
    Serial => |row, column| row.number(column).map(Self::new), copied;
    Uuid, BlacklistId, InstanceId, PoolId, RecordsetId, ServiceStatusId, ShareId, StaticTokenId, TaskId, TldId,
    TransferAcceptId, TransferRequestId, TsigKeyId, UpdateKeyId, ZoneId => Row::id, copied;
    String => Row::text, |text| text.as_str().into();
    Name => Row::name, |name| name.as_str().into();
    ProjectId => |row, column| row.text(column).map(Self::new), |project| project.into();
    TransferKey => |row, column| row.text(column).map(Self::new), |key| key.reveal().into();
    Source => |row, column| Ok(row.text_opt(column)?.as_deref().map(Self::from_text).unwrap_or_default()),
        |source| source.as_str().into();
    Action, Health, Status, TaskKind, TaskStatus, TransferStatus, TsigAlgorithm, TsigScope, ZoneKind =>
        |row, column| row.parsed(column, Self::from_text), |variant| variant.as_str().into();
}

impl<T: Column> Column for Option<T> {
    fn read(row: &mut Row, column: &str) -> Result<Self, StoreError> {
        match row.is_null(column)? {
            true => row.value(column).map(|_| None),
            false => T::read(row, column).map(Some),
        }
    }

    fn value(&self) -> Result<Value, StoreError> {
        self.as_ref().map_or(Ok(Value::Null), T::value)
    }
}

impl<T: Serialize + DeserializeOwned> Column for Vec<T> {
    fn read(row: &mut Row, column: &str) -> Result<Self, StoreError> {
        row.json(column)
    }

    fn value(&self) -> Result<Value, StoreError> {
        json(self).map(Value::Text)
    }
}

impl<T: Serialize + DeserializeOwned> Column for BTreeMap<String, T> {
    fn read(row: &mut Row, column: &str) -> Result<Self, StoreError> {
        row.json(column)
    }

    fn value(&self) -> Result<Value, StoreError> {
        json(self).map(Value::Text)
    }
}

//! Statement arguments and column values.
//!
//! Invariants: an engine returns a value either unchanged or in its storage form, such as 0 or 1 for a boolean and 16
//! bytes for a UUID. The getters of [`Row`](super::row::Row) accept both.

use ordain_domain::dns::record_type::RecordType;
use ordain_domain::dns::serial::Serial;
use ordain_domain::dns::ttl::Ttl;
use ordain_domain::ids::{
    AlsoNotifyId, BlacklistId, FloatingIpId, InstanceId, NameserverId, NsRecordId, PoolId, ProjectId,
    RecordsetId, ServiceStatusId, ShareId, StaticTokenId, TargetId, TaskId, TldId, TransferAcceptId,
    TransferRequestId, TsigKeyId, UpdateKeyId, ZoneId,
};
use ordain_domain::service::periodic::shard::Shard;
use ordain_domain::time::Timestamp;
use ordain_domain::zone::generation::Generation;
use uuid::Uuid;

use super::error::StoreError;

/// A statement argument or column value.
#[derive(Debug, Clone, PartialEq)]
pub enum Value {
    /// SQL NULL.
    Null,
    /// A boolean.
    Bool(bool),
    /// An integer of any SQL width.
    Int(i64),
    /// A string.
    Text(String),
    /// A UUID.
    Uuid(Uuid),
    /// A byte string.
    Bytes(Vec<u8>),
}

/// Builds the argument list of a statement, starting with `$1`.
#[macro_export]
macro_rules! args {
    ($($value:expr),* $(,)?) => { vec![$($crate::value::Value::from($value)),*] };
}
pub use args;

macro_rules! values {
    ($($from:ty => |$value:ident| $to:expr;)+) => {$(
        impl From<$from> for Value {
            fn from($value: $from) -> Self {
                $to
            }
        }
    )+};
}

values! {
    bool => |value| Self::Bool(value);
    i64 => |value| Self::Int(value);
    u16 => |value| Self::Int(i64::from(value));
    u32 => |value| Self::Int(i64::from(value));
    u64 => |value| Self::Int(i64::try_from(value).unwrap_or(i64::MAX));
    usize => |value| Self::Int(i64::try_from(value).unwrap_or(i64::MAX));
    String => |value| Self::Text(value);
    &str => |value| Self::Text(value.to_owned());
    Uuid => |value| Self::Uuid(value);
    &ProjectId => |value| Self::Text(value.as_str().to_owned());
    Timestamp => |value| Self::Int(value.micros());
    Generation => |value| Self::from(value.number());
    Serial => |value| Self::from(value.number());
    Ttl => |value| Self::from(value.seconds());
    Shard => |value| Self::from(value.number());
    RecordType => |value| Self::Text(value.stored_name());
}

macro_rules! ids {
    ($($id:ty),+) => {$(
        impl From<$id> for Value {
            fn from(id: $id) -> Self {
                Self::Uuid(id.uuid())
            }
        }
    )+};
}

ids!(
    ZoneId,
    RecordsetId,
    PoolId,
    TargetId,
    NameserverId,
    NsRecordId,
    AlsoNotifyId,
    TsigKeyId,
    StaticTokenId,
    ServiceStatusId,
    InstanceId,
    TldId,
    BlacklistId,
    ShareId,
    UpdateKeyId,
    TransferRequestId,
    TransferAcceptId,
    TaskId,
    FloatingIpId
);

impl<T: Into<Self>> From<Option<T>> for Value {
    fn from(value: Option<T>) -> Self {
        value.map_or(Self::Null, Into::into)
    }
}

/// Serializes a value as JSON, which is how lists and maps are stored.
pub(crate) fn json(value: &impl serde::Serialize) -> Result<String, StoreError> {
    serde_json::to_string(value).map_err(|e| StoreError::corrupt("json", &e))
}

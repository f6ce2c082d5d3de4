//! Validated names, ids, fencing tokens and epochs.
//!
//! Invariants:
//! - A name is 1 to 255 bytes without control characters, even when it comes from the log or a peer.
//! - A [`Token`] or [`Epoch`] orders by incarnation, then by log index, and fits a signed 64-bit column.
use std::{cmp::Ordering, fmt};

use serde::{Deserialize, Deserializer, Serialize, Serializer, de::Error as _};
use smol_str::SmolStr;
use uuid::Uuid;

const MAX_NAME: usize = 255;
const INDEX_BITS: u32 = 48;
const MAX_INCARNATION: u16 = i16::MAX as u16;

/// A name that is empty, too long, or not printable.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("a coordinator name must be 1 to 255 bytes without control characters, got {length} bytes")]
pub struct NameError {
    /// Length of the rejected name in bytes.
    pub length: usize,
}

const fn is_valid(name: &str) -> bool {
    let mut rest = name.as_bytes();
    if rest.is_empty() || rest.len() > MAX_NAME {
        return false;
    }
    while let [byte, tail @ ..] = rest {
        if byte.is_ascii_control() {
            return false;
        }
        rest = tail;
    }
    true
}

/// Validates a name. `SmolStr` keeps the state's many clones cheap: short names are inline, long ones shared.
fn checked(name: SmolStr) -> Result<SmolStr, NameError> {
    if is_valid(&name) { Ok(name) } else { Err(NameError { length: name.len() }) }
}

macro_rules! name {
    ($(#[$doc:meta])* $type:ident) => {
        $(#[$doc])*
        #[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub struct $type(SmolStr);

        impl<'de> Deserialize<'de> for $type {
            fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                checked(SmolStr::deserialize(deserializer)?).map(Self).map_err(D::Error::custom)
            }
        }

        impl Serialize for $type {
            fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                serializer.serialize_str(self.as_str())
            }
        }

        impl $type {
            /// Validates a name at run time.
            ///
            /// # Errors
            /// [`NameError`] unless it has 1 to 255 bytes and no control character.
            pub fn new(name: impl AsRef<str>) -> Result<Self, NameError> {
                checked(SmolStr::new(name)).map(Self)
            }

            /// Creates a name from a literal. In a constant, an invalid name fails the build.
            ///
            /// # Panics
            /// If the name is invalid and the call is evaluated at run time.
            #[must_use]
            pub const fn literal(name: &'static str) -> Self {
                assert!(is_valid(name), "not a valid coordinator name");
                Self(SmolStr::new_static(name))
            }

            /// The name as text.
            #[must_use]
            pub fn as_str(&self) -> &str {
                self.0.as_str()
            }
        }

        impl fmt::Display for $type {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(self.as_str())
            }
        }

        impl TryFrom<String> for $type {
            type Error = NameError;

            fn try_from(name: String) -> Result<Self, NameError> {
                Self::new(name)
            }
        }

        impl From<$type> for String {
            fn from(name: $type) -> Self {
                name.as_str().to_owned()
            }
        }
    };
}

name!(
    /// Name of a group.
    GroupName
);
name!(
    /// Name of a lock.
    LockName
);
name!(
    /// Id chosen by a member. It should differ for every process start.
    MemberId
);

/// A group's name and shard count.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Group {
    name: GroupName,
    shards: u16,
}

impl Group {
    /// A group that divides shards `0..shards` among its members.
    #[must_use]
    pub const fn sharded(name: GroupName, shards: u16) -> Self {
        Self { name, shards }
    }

    /// A group without shards, which only tracks membership.
    #[must_use]
    pub const fn plain(name: GroupName) -> Self {
        Self { name, shards: 0 }
    }

    /// Name of the group.
    #[must_use]
    pub const fn name(&self) -> &GroupName {
        &self.name
    }

    /// Number of shards, 0 for a plain group.
    #[must_use]
    pub const fn shards(&self) -> u16 {
        self.shards
    }
}

/// Id of a member's or lock holder's session. The client chooses it, which makes commands idempotent.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct SessionId(pub Uuid);

/// Byte order, computed as one `u128` comparison because every command looks up sessions.
impl Ord for SessionId {
    fn cmp(&self, other: &Self) -> Ordering {
        self.0.as_u128().cmp(&other.0.as_u128())
    }
}

impl PartialOrd for SessionId {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl fmt::Display for SessionId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// Position of a command in the log, starting at 1.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Index(pub u64);

impl fmt::Display for Index {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

macro_rules! stamp {
    ($(#[$doc:meta])* $type:ident) => {
        $(#[$doc])*
        #[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
        pub struct $type(u64);

        impl $type {
            /// Less than every value that is issued.
            pub const ZERO: Self = Self(0);

            /// The value for the command at `index` in an incarnation of the cluster (at most 32767).
            #[must_use]
            pub const fn new(incarnation: u16, index: Index) -> Self {
                let incarnation = if incarnation > MAX_INCARNATION { MAX_INCARNATION } else { incarnation };
                Self((incarnation as u64) << INDEX_BITS | (index.0 & ((1 << INDEX_BITS) - 1)))
            }

            /// Converts to a non-negative integer with the same order, for a database column.
            #[must_use]
            pub const fn as_i64(self) -> i64 {
                (self.0 & i64::MAX as u64) as i64
            }

            /// Inverse of [`Self::as_i64`]. A negative number becomes [`Self::ZERO`].
            #[must_use]
            pub const fn from_i64(stored: i64) -> Self {
                Self(if stored < 0 { 0 } else { stored as u64 })
            }

            /// The cluster's incarnation number, raised by each restore.
            #[must_use]
            pub const fn incarnation(self) -> u16 {
                (self.0 >> INDEX_BITS) as u16
            }

            /// The log index within that incarnation.
            #[must_use]
            pub const fn index(self) -> Index {
                Index(self.0 & ((1 << INDEX_BITS) - 1))
            }
        }

        impl fmt::Display for $type {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                write!(f, "{}.{}", self.incarnation(), self.index())
            }
        }
    };
}

stamp!(
    /// Fencing token. Each guarded write carries one, and storage rejects a token lower than one it has seen.
    Token
);
stamp!(
    /// Version of a group: identifies the last command that changed its members or shard assignment.
    Epoch
);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn invalid_names_are_rejected() {
        assert!(GroupName::new("producer").is_ok());
        assert!(GroupName::new("").is_err());
        assert!(GroupName::new("a\nb").is_err());
        assert!(LockName::new("x".repeat(255)).is_ok());
        assert_eq!(LockName::try_from("x".repeat(256)), Err(NameError { length: 256 }));
    }

    #[test]
    fn tokens_order_by_incarnation_first() {
        let old = Token::new(0, Index((1 << 48) - 1));
        let new = Token::new(1, Index(1));
        assert!(old < new && old.as_i64() < new.as_i64());
        assert_eq!((new.incarnation(), new.index()), (1, Index(1)));
        assert_eq!(Token::from_i64(new.as_i64()), new);
        assert!(Token::new(u16::MAX, Index(u64::MAX)).as_i64() > 0);
        assert_eq!(new.to_string(), "1.1");
    }
}

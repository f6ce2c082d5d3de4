//! What a user can say about the columns of a table whose titles are not recognized.

use std::fmt;
use std::str::FromStr;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::cells::MAX_COLUMNS;
use super::titles::Column;

/// What a column holds. `flags` and `tag` are those of CAA.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
#[schemars(rename = "ColumnRole")]
pub enum Role {
    Name,
    Type,
    Value,
    Ttl,
    Priority,
    Weight,
    Port,
    Service,
    Protocol,
    Flags,
    Tag,
    Ignore,
}

impl Role {
    const ALL: [Self; 12] = [
        Self::Name,
        Self::Type,
        Self::Value,
        Self::Ttl,
        Self::Priority,
        Self::Weight,
        Self::Port,
        Self::Service,
        Self::Protocol,
        Self::Flags,
        Self::Tag,
        Self::Ignore,
    ];

    /// The words for all roles, with commas between them.
    #[must_use]
    pub fn list() -> String {
        Self::ALL.map(|role| role.to_string()).join(", ")
    }

    pub(super) const fn column(self) -> Column {
        match self {
            Self::Name => Column::Name,
            Self::Type => Column::Type,
            Self::Value => Column::Value,
            Self::Ttl => Column::Ttl,
            Self::Priority => Column::Priority,
            Self::Weight => Column::Weight,
            Self::Port => Column::Port,
            Self::Service => Column::Service,
            Self::Protocol => Column::Protocol,
            Self::Flags => Column::Flags,
            Self::Tag => Column::Tag,
            Self::Ignore => Column::Ignored,
        }
    }

    /// The role that a known title gives its column.
    pub(super) fn titled(title: &str) -> Option<Self> {
        match Column::titled(title) {
            Column::Remark => Some(Self::Ignore),
            column => Self::ALL.into_iter().find(|role| role.column() == column),
        }
    }
}

impl fmt::Display for Role {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&format!("{self:?}").to_lowercase())
    }
}

impl FromStr for Role {
    type Err = String;

    fn from_str(word: &str) -> Result<Self, String> {
        let role = Self::ALL.into_iter().find(|role| role.to_string().eq_ignore_ascii_case(word.trim()));
        role.ok_or_else(|| format!("expected one of {}", Self::list()))
    }
}

/// Refuses the roles with which no row can be read.
pub(super) fn check(roles: &[Role]) -> Result<(), String> {
    if roles.len() > MAX_COLUMNS {
        return Err(format!("{} columns are named, but a table has at most {MAX_COLUMNS}", roles.len()));
    }
    for (at, role) in roles.iter().enumerate().filter(|(_, role)| **role != Role::Ignore) {
        if let Some(first) = roles.iter().take(at).position(|other| other == role) {
            let noun = role.column().noun();
            return Err(format!(
                "columns {} and {} are both named as the {noun}; ignore one",
                first + 1,
                at + 1
            ));
        }
    }
    if roles.contains(&Role::Value) { Ok(()) } else { Err("no column is named as the value".into()) }
}

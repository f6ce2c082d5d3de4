//! Finds and replaces the secrets in every table that holds some, as they are stored.
//!
//! Invariants:
//! - A ciphertext is bound to its table, column and row, and cannot be decrypted anywhere else.
//! - A secret is replaced only if it has not changed since it was read.
//!
//! `secrets::seal` encrypts a secret on the way into a row, after comparing the keys with the table `secret_keys`.
//! Add a new place for secrets to this file, where `ordain db seal` and that comparison find them.
//! The pending facts of the ledger are left out, because a key that only they need must stop no process.

use std::fmt;

use serde_json::{Map, Value};
use uuid::Uuid;

use crate::driver::{Dialect, Tx};
use crate::error::StoreError;
use crate::value::{args, json};
use crate::vault::{self, Vault};

/// The field of an import job's input that holds its DNSSEC keys.
const JOB_FIELD: &str = "signing";

/// What a secret is for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Kind {
    TsigKey,
    UpdateKey,
    DnssecKey,
    /// The option of this name of a pool target.
    TargetOption(String),
    /// The DNSSEC keys of a pending import.
    ImportJob,
}

impl Kind {
    /// The encryption context of the secret in the row with this id.
    pub fn context(&self, id: impl fmt::Display) -> String {
        match self {
            Self::TsigKey => format!("tsig_keys.secret.{id}"),
            Self::UpdateKey => format!("update_keys.secret.{id}"),
            Self::DnssecKey => format!("dnssec_keys.secret.{id}"),
            Self::TargetOption(option) => format!("pool_targets.options.{option}.{id}"),
            Self::ImportJob => format!("tasks.body.{id}"),
        }
    }
}

/// True if a driver option holds a credential.
pub(crate) fn is_secret(option: &str) -> bool {
    ["password", "secret", "token", "api_key", "tsigkey_value"].iter().any(|end| option.ends_with(end))
}

/// A secret as it is stored. It displays as what it is for, without its value.
pub(crate) struct Stored {
    pub kind: Kind,
    id: Uuid,
    /// The name of its zone, pool or TSIG key.
    owner: String,
    /// True if its zone is deleted, so that only an undelete would need it.
    pub is_deleted: bool,
    pub value: String,
}

impl Stored {
    pub(crate) fn context(&self) -> String {
        self.kind.context(self.id)
    }

    /// The name of the key that encrypted it.
    pub(crate) fn key_name(&self) -> Option<&str> {
        vault::key_name(&self.value)
    }

    pub(crate) fn is_readable(&self, vault: &Vault) -> bool {
        vault.open(&self.context(), &self.value).is_ok()
    }
}

impl fmt::Display for Stored {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { id, owner, .. } = self;
        let zone = if self.is_deleted { "deleted zone" } else { "zone" };
        match &self.kind {
            Kind::TsigKey => write!(f, "TSIG key {owner}"),
            Kind::UpdateKey => write!(f, "update key {id} of the {zone} {owner}"),
            Kind::DnssecKey => write!(f, "DNSSEC key {id} of the {zone} {owner}"),
            Kind::TargetOption(option) => write!(f, "option {option} of a target of the pool {owner}"),
            Kind::ImportJob => write!(f, "DNSSEC keys of the pending import {id}"),
        }
    }
}

/// The secrets to find.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Filter<'a> {
    All,
    Sealed,
    /// Those encrypted with a key of this name.
    SealedWith(&'a str),
}

impl Filter<'_> {
    /// The clause for a table `s`, in the exact terms of the indexes of V0023.
    fn clause(self, dialect: Dialect) -> String {
        let sealed = " WHERE substr(s.secret, 1, 9) = 'sealed:1:'";
        let name = match dialect {
            Dialect::Sqlite => "substr(s.secret, 10, instr(substr(s.secret, 10), ':') - 1)",
            Dialect::Postgres => "split_part(s.secret, ':', 3)",
        };
        match self {
            Self::All => String::new(),
            Self::Sealed => sealed.to_owned(),
            Self::SealedWith(_) => format!("{sealed} AND {name} = $1"),
        }
    }

    fn accepts(self, secret: &Stored) -> bool {
        match self {
            Self::All => true,
            Self::Sealed => secret.key_name().is_some(),
            Self::SealedWith(name) => secret.key_name() == Some(name),
        }
    }
}

/// Returns the matching secrets of all tables, including those of deleted zones.
pub(crate) async fn find(tx: &mut dyn Tx, filter: Filter<'_>) -> Result<Vec<Stored>, StoreError> {
    let of_zone = |table| format!("z.name, z.deleted FROM {table} s JOIN zones z ON z.id = s.zone_id");
    let mut found = Vec::new();
    for (kind, source) in [
        (Kind::TsigKey, String::from("s.name, '0' AS deleted FROM tsig_keys s")),
        (Kind::UpdateKey, of_zone("update_keys")),
        (Kind::DnssecKey, of_zone("dnssec_keys")),
    ] {
        let sql = format!("SELECT s.id, s.secret, {source}{}", filter.clause(tx.dialect()));
        let args = if let Filter::SealedWith(name) = filter { args![name] } else { args![] };
        for mut row in tx.rows(sql, args).await? {
            found.push(Stored {
                kind: kind.clone(),
                id: row.id("id")?,
                owner: row.text("name")?,
                is_deleted: row.text("deleted")? != "0",
                value: row.text("secret")?,
            });
        }
    }
    let sql = "SELECT t.id, t.options, p.name FROM pool_targets t JOIN pools p ON p.id = t.pool_id";
    for mut row in tx.rows(sql, args![]).await? {
        let (id, pool) = (row.id("id")?, row.text("name")?);
        for (option, value) in row.json::<Map<String, Value>>("options")? {
            if let (true, Value::String(value)) = (is_secret(&option), value) {
                let kind = Kind::TargetOption(option);
                found.push(Stored { kind, id, owner: pool.clone(), is_deleted: false, value });
            }
        }
    }
    let sql = format!("SELECT task_id, body FROM task_orders WHERE body LIKE '%\"{JOB_FIELD}\":\"%'");
    for mut row in tx.rows(sql, args![]).await? {
        if let Some(Value::String(value)) = row.json::<Map<String, Value>>("body")?.remove(JOB_FIELD) {
            let id = row.id("task_id")?;
            found.push(Stored { kind: Kind::ImportJob, id, owner: String::new(), is_deleted: false, value });
        }
    }
    found.retain(|secret| filter.accepts(secret));
    Ok(found)
}

/// Replaces a secret's stored value. Fails with [`StoreError::Retry`] if it has changed since it was read.
pub(super) async fn replace(tx: &mut dyn Tx, old: &Stored, value: String) -> Result<(), StoreError> {
    let change = match &old.kind {
        // The new version makes mdns load the key again, in case it could not read the old value.
        Kind::TsigKey => "tsig_keys SET secret = $1, version = version + 1",
        Kind::UpdateKey => "update_keys SET secret = $1",
        Kind::DnssecKey => "dnssec_keys SET secret = $1",
        Kind::TargetOption(option) => {
            return replace_field(tx, ["pool_targets", "id", "options", option], old, value).await;
        }
        Kind::ImportJob => {
            return replace_field(tx, ["task_orders", "task_id", "body", JOB_FIELD], old, value).await;
        }
    };
    let sql = format!("UPDATE {change} WHERE id = $2 AND secret = $3");
    tx.defer_checked(sql, args![value, old.id, old.value.as_str()], "secret").await
}

/// Like [`replace`], for a field of a column that holds a JSON object.
async fn replace_field(
    tx: &mut dyn Tx,
    [table, key, column, field]: [&str; 4],
    old: &Stored,
    value: String,
) -> Result<(), StoreError> {
    let row = tx.row(format!("SELECT {column} FROM {table} WHERE {key} = $1"), args![old.id]).await?;
    let Some(before) = row.map(|mut row| row.text(column)).transpose()? else { return Ok(()) };
    let mut fields: Map<String, Value> =
        serde_json::from_str(&before).map_err(|_| StoreError::corrupt(column, "not a JSON object"))?;
    if fields.insert(field.to_owned(), value.into()).as_ref().and_then(Value::as_str) != Some(&old.value) {
        return Err(tx.stale("secret"));
    }
    let sql = format!("UPDATE {table} SET {column} = $1 WHERE {key} = $2 AND {column} = $3");
    tx.defer_checked(sql, args![json(&fields)?, old.id, before], "secret").await
}

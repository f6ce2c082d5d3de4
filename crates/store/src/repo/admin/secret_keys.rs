//! The check values of `[secrets] keys`, and the comparison of a process's keys with the database.
//!
//! A check value is a constant encrypted with the key, so it reveals no more than any other secret. Earlier releases
//! recorded none, so there the secrets themselves are the evidence.
//!
//! Invariants:
//! - Check values are written under one lock, after a comparison under that lock.
//! - A key is recorded for a name only if it opens one of the secrets under that name, or there are none.
//! - A secret that no recorded key encrypted stops no process that can read others.

use std::collections::{BTreeMap, BTreeSet};

use ordain_domain::service::problems::check::Check;
use ordain_domain::service::problems::finding::Finding;
use ordain_domain::suggestion::suggest;
use thiserror::Error;

use super::stored_secrets::{self, Filter, Kind, Stored};
use crate::driver::Tx;
use crate::error::StoreError;
use crate::repo::zones::lock_secret_keys;
use crate::value::args;
use crate::vault::Vault;

const CHECK_TEXT: &str = "ordain";

/// The check value of each key name, or `None` for a name that was forgotten.
pub(crate) type Recorded = BTreeMap<String, Option<String>>;

/// What a process does with secrets.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Role {
    /// Reads and writes all kinds, as central and the commands do.
    Writer,
    /// Reads TSIG and update keys.
    Mdns,
}

impl Role {
    fn needs(self, secret: &Stored) -> bool {
        !secret.is_deleted && (self == Self::Writer || matches!(secret.kind, Kind::TsigKey | Kind::UpdateKey))
    }
}

/// Why a process must not work with its keys.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("{}", self.finding())]
pub enum Disagreement {
    WrongKey(String),
    OpensNothing(String),
    Missing { name: String, count: usize },
    NoKey(String),
}

impl Disagreement {
    pub fn finding(&self) -> Finding {
        let (problem, fix) = match self {
            Self::WrongKey(name) => (
                format!(
                    "the key {name} in [secrets] keys is not the key that this database knows by that name"
                ),
                String::from(
                    "copy [secrets] keys from a working central, and if this key has encrypted secrets, add it under a \
                     new name",
                ),
            ),
            Self::OpensNothing(name) => (
                format!(
                    "the key {name} in [secrets] keys opens none of the secrets that are encrypted under that name"
                ),
                format!("list the key that encrypted them as {name}, or give this key a new name"),
            ),
            Self::Missing { name, count } => (
                format!(
                    "[secrets] keys lacks the key {name}, and secrets that this process needs are encrypted with it \
                     ({count})"
                ),
                format!(
                    "add the key or, if it is lost, run `{}`",
                    suggest("ordain db forget-key {}", &[&name])
                ),
            ),
            Self::NoKey(names) => (
                format!("[secrets] keys has none of the keys that this database is encrypted with ({names})"),
                String::from(
                    "set it, or ORDAIN__SECRETS__KEYS, as for a working central or, if they are lost, run `ordain db \
                     forget-key` for each",
                ),
            ),
        };
        Finding::new(Check::Secrets, problem, fix)
    }
}

/// The result of [`compare`].
#[derive(Debug, Default)]
pub struct Comparison {
    pub disagreements: Vec<Disagreement>,
    /// The names of the process's keys that have no check value yet.
    pub(crate) unrecorded: Vec<String>,
}

fn context(name: &str) -> String {
    format!("secret_keys.check_value.{name}")
}

pub async fn recorded(tx: &mut dyn Tx) -> Result<Recorded, StoreError> {
    let rows = tx.rows("SELECT name, check_value FROM secret_keys", args![]).await?;
    rows.into_iter().map(|mut row| Ok((row.text("name")?, row.text_opt("check_value")?))).collect()
}

/// Compares the transaction's keys with the check values and the secrets.
pub async fn compare(tx: &mut dyn Tx, recorded: &Recorded, role: Role) -> Result<Comparison, StoreError> {
    let (vault, mut found) = (tx.vault().clone(), Comparison::default());
    for key in vault.keys() {
        let name = key.name();
        if let Some(Some(check)) = recorded.get(name) {
            if !key.opens(&context(name), check) {
                found.disagreements.push(Disagreement::WrongKey(name.to_owned()));
            }
            continue;
        }
        let secrets = stored_secrets::find(tx, Filter::SealedWith(name)).await?;
        if secrets.is_empty() || secrets.iter().any(|secret| key.opens(&secret.context(), &secret.value)) {
            found.unrecorded.push(name.to_owned());
        } else {
            found.disagreements.push(Disagreement::OpensNothing(name.to_owned()));
        }
    }
    if found.disagreements.is_empty() {
        found.disagreements = absent_keys(tx, &vault, recorded, role).await?;
    }
    Ok(found)
}

/// Finds the keys that the vault should have. A key counts under any name.
async fn absent_keys(
    tx: &mut dyn Tx,
    vault: &Vault,
    recorded: &Recorded,
    role: Role,
) -> Result<Vec<Disagreement>, StoreError> {
    let (mut has_one, mut absent) = (false, BTreeSet::new());
    for (name, check) in recorded {
        match check {
            Some(check) if vault.open(&context(name), check).is_ok() => has_one = true,
            Some(_) => drop(absent.insert(name.as_str())),
            None => {}
        }
    }
    let no_key = |names: BTreeSet<&str>| vec![Disagreement::NoKey(Vec::from_iter(names).join(", "))];
    if !has_one {
        // Even before the first secret: two writers without a common key could not read each other's.
        if role == Role::Writer && !absent.is_empty() {
            return Ok(no_key(absent));
        }
        let sealed = stored_secrets::find(tx, Filter::Sealed).await?;
        let mut needed: BTreeSet<&str> =
            sealed.iter().filter(|secret| role.needs(secret)).filter_map(Stored::key_name).collect();
        needed.retain(|name| recorded.get(*name) != Some(&None));
        if !needed.is_empty() && !sealed.iter().any(|secret| secret.is_readable(vault)) {
            return Ok(no_key(needed));
        }
    }
    let mut missing = Vec::new();
    for name in absent {
        let secrets = stored_secrets::find(tx, Filter::SealedWith(name)).await?;
        let count = secrets.iter().filter(|secret| role.needs(secret) && !secret.is_readable(vault)).count();
        if count > 0 {
            missing.push(Disagreement::Missing { name: name.to_owned(), count });
        }
    }
    Ok(missing)
}

/// Returns the first disagreement for which `matters` is true. If there is none, records the new keys.
pub(crate) async fn register(
    tx: &mut dyn Tx,
    matters: fn(&Disagreement) -> bool,
) -> Result<Option<Disagreement>, StoreError> {
    let (vault, mut known) = (tx.vault().clone(), recorded(tx).await?);
    if vault.keys().iter().any(|key| !matches!(known.get(key.name()), Some(Some(_)))) {
        lock_secret_keys(tx).await?;
        known = recorded(tx).await?;
    }
    let Comparison { disagreements, unrecorded } = compare(tx, &known, Role::Writer).await?;
    if let Some(disagreement) = disagreements.into_iter().find(matters) {
        return Ok(Some(disagreement));
    }
    for key in vault.keys().iter().filter(|key| unrecorded.iter().any(|name| name == key.name())) {
        put(tx, key.name(), Some(key.encrypt(&context(key.name()), CHECK_TEXT)?)).await?;
    }
    Ok(None)
}

/// Like [`register`], but fails on any disagreement. Precedes every write of a secret.
pub async fn expect_agreement(tx: &mut dyn Tx) -> Result<(), StoreError> {
    let Some(disagreement) = register(tx, |_| true).await? else { return Ok(()) };
    Err(StoreError::Unavailable {
        reason: format!("this process must not store secrets, because {disagreement}"),
    })
}

/// Removes the check value of a name, and notes that no process needs its key.
pub(super) async fn forget(tx: &mut dyn Tx, name: &str) -> Result<(), StoreError> {
    lock_secret_keys(tx).await?;
    put(tx, name, None).await
}

/// True if the vault has the key of this name, under that name.
pub(super) fn is_configured(vault: &Vault, recorded: &Recorded, name: &str) -> bool {
    let check = recorded.get(name).and_then(Option::as_ref);
    check.is_some_and(|check| {
        vault.keys().iter().any(|key| key.name() == name && key.opens(&context(name), check))
    })
}

async fn put(tx: &mut dyn Tx, name: &str, check: Option<String>) -> Result<(), StoreError> {
    let sql = "INSERT INTO secret_keys (name, check_value) VALUES ($1, $2) \
               ON CONFLICT (name) DO UPDATE SET check_value = excluded.check_value";
    tx.run(sql, args![name, check]).await.map(drop)
}

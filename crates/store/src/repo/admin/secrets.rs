//! Encrypts and decrypts the columns that hold secrets.
//!
//! Invariants:
//! - A secret is written, encrypted or not, only by a process whose keys agree with the database.
//! - A placeholder is never stored: it keeps the value that it stands for, or is refused.

use std::collections::BTreeMap;

use ordain_domain::ids::TargetId;

use super::secret_keys::{self, Disagreement};
use super::stored_secrets::{self, Filter, Kind, Stored, is_secret};
use crate::driver::Tx;
use crate::error::StoreError;
use crate::repo::ledger;
use crate::vault::{self, Vault};

/// The driver options of a pool target.
pub(crate) type Options = BTreeMap<String, String>;

/// Returns the value to store for a secret. `stored` is the value that it replaces. Needs a write transaction.
pub async fn seal(
    tx: &mut dyn Tx,
    context: &str,
    secret: &str,
    stored: Option<&str>,
) -> Result<String, StoreError> {
    match vault::stands_for(secret) {
        Some(value) if Some(value) == stored => Ok(value.to_owned()),
        Some(_) => {
            let reason = "the value is the placeholder of another unreadable secret; give the secret itself";
            Err(StoreError::Argument { reason: format!("{context}: {reason}") })
        }
        None => {
            secret_keys::expect_agreement(tx).await?;
            tx.vault().seal(context, secret)
        }
    }
}

/// Encrypts the secret options of a target for storage. `stored` are the options that they replace.
pub(crate) async fn sealed(
    tx: &mut dyn Tx,
    target: TargetId,
    options: &Options,
    stored: Option<&Options>,
) -> Result<Options, StoreError> {
    let mut sealed = options.clone();
    for (option, text) in &mut sealed {
        if is_secret(option) {
            let old = stored.and_then(|stored| stored.get(option)).map(String::as_str);
            *text = seal(tx, &Kind::TargetOption(option.clone()).context(target), text, old).await?;
        }
    }
    Ok(sealed)
}

/// Decrypts stored options, substituting a placeholder for secrets that cannot be decrypted.
pub(crate) fn readable(vault: &Vault, target: TargetId, mut options: Options) -> Options {
    for (option, text) in options.iter_mut().filter(|(option, _)| is_secret(option)) {
        *text = vault.open_or_stand_in(&Kind::TargetOption(option.clone()).context(target), text);
    }
    options
}

/// What [`seal_readable`] did.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct SealReport {
    /// The number of secrets that it encrypted.
    pub sealed: u64,
    /// A description of each secret that no configured key opens.
    pub unreadable: Vec<String>,
    /// Why it encrypted nothing, if the keys disagree with the database.
    pub refusal: Option<String>,
}

/// Names an unreadable secret and its key.
pub(crate) fn describe(secret: &Stored) -> String {
    match secret.key_name() {
        Some(name) => format!("{secret}, encrypted with a key named {name}"),
        None => format!("{secret}, which is damaged"),
    }
}

/// Encrypts every readable secret with the first key, unless it already is. Does nothing if no key is configured.
pub async fn seal_readable(tx: &mut dyn Tx) -> Result<SealReport, StoreError> {
    let (vault, mut report) = (tx.vault().clone(), SealReport::default());
    let Some(first) = vault.keys().first() else { return Ok(report) };
    // The secrets of a missing key are reported one by one.
    let refusal = secret_keys::register(tx, |found| !matches!(found, Disagreement::Missing { .. })).await?;
    report.refusal = refusal.map(|disagreement| disagreement.to_string());
    for secret in stored_secrets::find(tx, Filter::All).await? {
        let context = secret.context();
        // The name alone proves nothing: an earlier release let two keys share one.
        if secret.key_name() == Some(first.name()) && first.opens(&context, &secret.value) {
            continue;
        }
        match vault.open(&context, &secret.value) {
            Err(_) => report.unreadable.push(describe(&secret)),
            Ok(_) if report.refusal.is_some() => {}
            Ok(text) => {
                stored_secrets::replace(tx, &secret, first.encrypt(&context, &text)?).await?;
                report.sealed += 1;
            }
        }
    }
    if report.refusal.is_none() {
        report.sealed += ledger::seal_pending(tx).await?;
    }
    report.unreadable.sort();
    Ok(report)
}

/// The outcome of [`forget_key`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Forgetting {
    /// The key is forgotten. This many secrets are still encrypted with it.
    Done(usize),
    /// Refused: this many secrets are encrypted with it.
    HasSecrets(usize),
    /// Refused: it is one of the transaction's keys, and would be recorded again.
    Configured,
    /// The database has neither a check value nor a secret of that name.
    Unknown,
}

/// Lets processes start without the key of this name. No secret is changed, so the key opens them if it is found again.
pub async fn forget_key(
    tx: &mut dyn Tx,
    name: &str,
    despite_secrets: bool,
) -> Result<Forgetting, StoreError> {
    let recorded = secret_keys::recorded(tx).await?;
    if secret_keys::is_configured(tx.vault(), &recorded, name) {
        return Ok(Forgetting::Configured);
    }
    Ok(match stored_secrets::find(tx, Filter::SealedWith(name)).await?.len() {
        0 if !recorded.contains_key(name) => Forgetting::Unknown,
        count if count > 0 && !despite_secrets => Forgetting::HasSecrets(count),
        count => {
            secret_keys::forget(tx, name).await?;
            Forgetting::Done(count)
        }
    })
}

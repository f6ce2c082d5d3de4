//! Encrypts and decrypts the columns that hold secrets.
//!
//! Invariants: a ciphertext is bound to its table, column and row, and cannot be decrypted anywhere else.

use std::collections::BTreeMap;

use uuid::Uuid;

use crate::domain::ids::{TargetId, TsigKeyId, UpdateKeyId};
use crate::store::driver::Tx;
use crate::store::error::StoreError;
use crate::store::value::{args, json};
use crate::store::vault::Vault;

/// The driver options of a pool target.
type Options = BTreeMap<String, String>;

/// True if a driver option holds a credential.
fn is_secret(option: &str) -> bool {
    ["password", "secret", "token", "api_key", "tsigkey_value"].iter().any(|end| option.ends_with(end))
}

fn option_context(target: TargetId, option: &str) -> String {
    format!("pool_targets.options.{option}.{target}")
}

/// The encryption context of a TSIG key's secret.
pub(crate) fn tsig_context(key: TsigKeyId) -> String {
    format!("tsig_keys.secret.{key}")
}

/// The encryption context of an update key's secret.
pub(crate) fn update_key_context(key: UpdateKeyId) -> String {
    format!("update_keys.secret.{key}")
}

/// The encryption context of a private DNSSEC key.
pub(crate) fn dnssec_key_context(key: Uuid) -> String {
    format!("dnssec_keys.secret.{key}")
}

/// Encrypts the secret options of a target for storage.
pub(crate) fn sealed(vault: &Vault, target: TargetId, options: &Options) -> Result<Options, StoreError> {
    let encrypt = |(option, text): (&String, &String)| {
        let stored = match is_secret(option) {
            true => vault.seal(&option_context(target, option), text)?,
            false => text.clone(),
        };
        Ok((option.clone(), stored))
    };
    options.iter().map(encrypt).collect()
}

/// Decrypts stored options, substituting a placeholder for secrets that cannot be decrypted.
pub(crate) fn readable(vault: &Vault, target: TargetId, stored: Options) -> Options {
    let open = |(option, text): (String, String)| {
        let is_secret = is_secret(&option);
        let text =
            if is_secret { vault.open_or_stand_in(&option_context(target, &option), &text) } else { text };
        (option, text)
    };
    stored.into_iter().map(open).collect()
}

/// Decrypts stored options, failing if a secret cannot be decrypted.
fn decrypt_options(vault: &Vault, target: TargetId, stored: Options) -> Result<Options, StoreError> {
    let open = |(option, text): (String, String)| {
        let text =
            if is_secret(&option) { vault.open(&option_context(target, &option), &text)? } else { text };
        Ok((option, text))
    };
    stored.into_iter().map(open).collect()
}

/// Encrypts secrets that are in plaintext or use an older key, and returns their number. Does nothing if no key is
/// configured. Fails if a secret cannot be decrypted.
pub async fn seal_all(tx: &mut dyn Tx) -> Result<u64, StoreError> {
    let vault = tx.vault().clone();
    let mut done = seal_keys(tx, "tsig_keys", |id| tsig_context(id.into())).await?;
    done += seal_keys(tx, "update_keys", |id| update_key_context(id.into())).await?;
    done += seal_keys(tx, "dnssec_keys", dnssec_key_context).await?;
    for mut row in tx.rows("SELECT id, options FROM pool_targets ORDER BY id", args![]).await? {
        let (id, stored): (TargetId, Options) = (row.id("id")?, row.json("options")?);
        let outdated = |(option, text): &(&String, &String)| is_secret(option) && vault.is_outdated(text);
        let secrets = stored.iter().filter(outdated).count();
        if secrets > 0 {
            let options = sealed(&vault, id, &decrypt_options(&vault, id, stored)?)?;
            let sql = "UPDATE pool_targets SET options = $1 WHERE id = $2";
            tx.run(sql, args![json(&options)?, id]).await?;
            done += u64::try_from(secrets).unwrap_or(u64::MAX);
        }
    }
    Ok(done)
}

/// Encrypts the outdated values of a table's `secret` column, and returns their number.
async fn seal_keys(tx: &mut dyn Tx, table: &str, context: fn(Uuid) -> String) -> Result<u64, StoreError> {
    let (vault, mut done) = (tx.vault().clone(), 0);
    for mut row in tx.rows(format!("SELECT id, secret FROM {table} ORDER BY id"), args![]).await? {
        let (id, stored): (Uuid, String) = (row.id("id")?, row.text("secret")?);
        if vault.is_outdated(&stored) {
            let stored = vault.seal(&context(id), &vault.open(&context(id), &stored)?)?;
            done +=
                tx.run(format!("UPDATE {table} SET secret = $1 WHERE id = $2"), args![stored, id]).await?;
        }
    }
    Ok(done)
}

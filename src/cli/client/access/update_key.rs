//! `ordain zone update-key`.

use std::collections::HashSet;
use std::path::PathBuf;

use anyhow::{Context as _, ensure};
use clap::builder::NonEmptyStringValueParser;
use clap::{Args, Subcommand};
use hyper::Method;
use ordain_domain::ids::UpdateKeyId;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::json;

use super::creator;
use super::creator::Credential;
use super::tsig_file::TsigFile;
use crate::cli::client::api::reply::{Reply, Unread};
use crate::cli::client::api::resources::HasPath as _;
use crate::cli::client::output::{Column, fields, printable, table};
use crate::cli::client::{Client, Connection, absolute, path};

const COLUMNS: [Column; 8] = [
    ("NAME", "name"),
    ("NAMES", "names"),
    ("TYPES", "types"),
    ("CREATED", "created_at"),
    ("ID", "id"),
    ("CREATED BY", "created_by"),
    ("CREATOR'S NAME", "created_by_name"),
    ("TOKEN CREATED BY", "token_created_by"),
];
/// The columns that come first in a list of several zones' keys.
const ZONE_COLUMNS: [Column; 2] = [("ZONE", "zone_name"), ("PROJECT", "project_id")];

/// Which keys a command covers.
#[derive(Debug, Args)]
pub(in crate::cli) struct Selection {
    /// Only the keys that the user with this id or name made, directly or with a token.
    #[arg(long, value_name = "USER", value_parser = NonEmptyStringValueParser::new())]
    created_by: Option<String>,
    /// The zones of all projects. Needs the admin role.
    #[arg(long)]
    all_projects: bool,
}

#[derive(Debug, Subcommand)]
pub(in crate::cli) enum UpdateKeyRequest {
    /// Create a key and print its secret, which cannot be shown again.
    Create {
        /// The zone's name or id.
        zone: String,
        /// The key's name in TSIG records.
        name: String,
        /// Patterns for the full names that the key may change, with their final dot; * matches any characters.
        /// Defaults to all.
        #[arg(long, value_name = "PATTERN,...", value_delimiter = ',')]
        names: Option<Vec<String>>,
        /// The record types that the key may change. Defaults to all.
        #[arg(long, value_name = "TYPE,...", value_delimiter = ',')]
        types: Option<Vec<String>>,
        /// Use the secret of the key NAME of this zone, and print none. Its names and types are not copied.
        #[arg(long, value_name = "OTHER_ZONE")]
        same_as: Option<String>,
        /// Use the secret and the algorithm of the key NAME in this file, which is in BIND's format, and print no secret.
        #[arg(long, value_name = "FILE", conflicts_with_all = ["same_as", "bind"])]
        tsig_key: Option<PathBuf>,
        /// Print a key file in BIND's format, for nsupdate -k.
        #[arg(long, conflicts_with_all = ["same_as", "json"])]
        bind: bool,
        #[command(flatten)]
        api: Connection,
    },
    /// List keys, without their secrets.
    List {
        /// The zone's name or id. Defaults to all zones of the project.
        zone: Option<String>,
        #[command(flatten)]
        selection: Selection,
        #[command(flatten)]
        api: Connection,
    },
    /// Delete a key from one zone, or all that one user made. Other zones keep their keys with the same secret.
    Delete {
        /// The zone's name or id. With --created-by, it defaults to all zones of the project.
        #[arg(required_unless_present = "created_by")]
        zone: Option<String>,
        /// The key's name or id.
        #[arg(required_unless_present = "created_by", conflicts_with = "created_by")]
        key: Option<String>,
        #[command(flatten)]
        selection: Selection,
        #[command(flatten)]
        api: Connection,
    },
}

type UpdateKey = Reply<Credential<KeyDetails>>;

#[derive(Debug, Clone, Deserialize)]
struct KeyDetails {
    zone_id: String,
    /// Only the list of all zones' keys has it.
    zone_name: Option<String>,
}

/// A TSIG key that has just been created with a secret of its own.
#[derive(Deserialize)]
pub(in crate::cli::client) struct KeyWithSecret {
    name: String,
    algorithm: String,
    secret: String,
}

impl KeyWithSecret {
    /// The key as a file in BIND's format.
    pub(in crate::cli::client) fn file(&self) -> String {
        let (name, algorithm, secret) =
            (printable(&self.name), printable(&self.algorithm), printable(&self.secret));
        format!("key \"{name}\" {{\n\talgorithm {algorithm};\n\tsecret \"{secret}\";\n}};\n")
    }
}

impl UpdateKeyRequest {
    pub(in crate::cli::client) fn run(self) -> anyhow::Result<()> {
        match self {
            Self::Create { zone, name, names, types, same_as, tsig_key, bind, api } => {
                api.run(async |client| {
                    let types = types.map(|all| Vec::from_iter(all.iter().map(|kind| kind.to_uppercase())));
                    let mut body = json!({"name": name, "names": names, "types": types});
                    if let (Some(other), Some(body)) = (&same_as, body.as_object_mut()) {
                        body.insert("same_as".into(), find(client, other, &name).await?.1.id.as_str().into());
                    }
                    if let (Some(file), Some(body)) = (&tsig_key, body.as_object_mut()) {
                        let key = TsigFile::read(file, Some(&name))?;
                        body.insert("algorithm".into(), key.algorithm.as_str().into());
                        body.insert("secret".into(), key.secret.reveal().into());
                    }
                    let collection = collection(client, &zone).await?;
                    if same_as.is_some() || tsig_key.is_some() {
                        // The API does not return a secret that it did not make.
                        let key = client.call::<Unread>(Method::POST, &collection, Some(body)).await?;
                        return client.print(&key, || fields(&key.json));
                    }
                    let key = client.call::<KeyWithSecret>(Method::POST, &collection, Some(body)).await?;
                    client.print_secret(&key, || if bind { key.file() } else { fields(&key.json) })
                })
            }
            Self::List { zone, selection, api } => api.covering(selection.all_projects).run(async |client| {
                let mut keys = keys_of(client, zone.as_deref(), selection.created_by.is_some()).await?;
                if let Some(user) = &selection.created_by {
                    keys = creator::of_any_user(keys, user);
                }
                client.print(&keys, || key_table(zone.as_deref(), &keys))
            }),
            Self::Delete { zone, key, selection, api } => {
                api.covering(selection.all_projects).run(async |client| {
                    if let Some(user) = &selection.created_by {
                        return delete_made_by(client, zone.as_deref(), user).await;
                    }
                    let (zone, key) =
                        zone.as_ref().zip(key.as_ref()).context("give a zone and a key, or --created-by")?;
                    delete_one(client, zone, key).await
                })
            }
        }
    }
}

/// The key of a deleted zone is found by the two ids.
async fn delete_one(client: &Client, zone: &str, key: &str) -> anyhow::Result<()> {
    match find(client, zone, key).await {
        Ok((collection, found)) => client.delete(&path(&collection, &found.id)).await,
        Err(error) if key.parse::<UpdateKeyId>().is_ok() => {
            let all = keys_of(client, None, true).await.unwrap_or_default();
            let kept = all.iter().find(|one| one.id == key && one.details.zone_id == zone).ok_or(error)?;
            client.delete(&location(kept)).await
        }
        Err(error) => Err(error),
    }
}

fn location(key: &Credential<KeyDetails>) -> String {
    path(&format!("{}/update_keys", path("/zones", &key.details.zone_id)), &key.id)
}

/// Deletes and prints the keys that one user made, and warns of those that may have the same secret.
async fn delete_made_by(client: &Client, zone: Option<&str>, user: &str) -> anyhow::Result<()> {
    let all = keys_of(client, zone, true).await?;
    let keys = creator::of_one_user(&all, user)?;
    ensure!(!keys.is_empty(), "there is no update key that this user made");
    creator::revoke(client, &keys, location, |_| (), |done| key_table(zone, done)).await?;
    // A key that was made with --same-as has the project and the name of its source.
    let family = |key: &UpdateKey| (key.project_id.clone(), absolute(&key.name).to_ascii_lowercase());
    let families: HashSet<_> = keys.iter().map(family).collect();
    let deleted: HashSet<_> = keys.iter().map(|key| key.id.as_str()).collect();
    for key in all.iter().filter(|key| families.contains(&family(key)) && !deleted.contains(key.id.as_str()))
    {
        let name = printable(&key.name);
        let zone = printable(key.details.zone_name.as_deref().unwrap_or_default());
        crate::cli::warn(format_args!(
            "the key {name} of {zone} stays, and may have the secret of a deleted one"
        ));
    }
    Ok(())
}

/// The keys of one zone, or of all.
async fn keys_of(
    client: &Client,
    zone: Option<&str>,
    with_deleted_zones: bool,
) -> anyhow::Result<Vec<UpdateKey>> {
    match zone {
        Some(zone) => list(client, &collection(client, zone).await?).await,
        None if with_deleted_zones => kept_keys(client, Some("name")).await,
        None => list(client, "/update_keys").await,
    }
}

/// The keys of all zones, with those that an undelete would bring back.
async fn kept_keys<T: DeserializeOwned + Send + 'static>(
    client: &Client,
    sort_key: Option<&str>,
) -> anyhow::Result<Vec<Reply<T>>> {
    let filters = [("sort_key", sort_key), ("deleted_zones", Some("true"))];
    client.list("/update_keys", &filters, "update_keys").await
}

fn key_table(zone: Option<&str>, keys: &[UpdateKey]) -> String {
    let zone_columns = ZONE_COLUMNS.into_iter().filter(|_| zone.is_none());
    table(&Vec::from_iter(zone_columns.chain(COLUMNS)), keys)
}

/// The path of a zone's keys.
async fn collection(client: &Client, zone: &str) -> anyhow::Result<String> {
    Ok(format!("{}/update_keys", client.zone(zone).await?.path()))
}

async fn list(client: &Client, collection: &str) -> anyhow::Result<Vec<UpdateKey>> {
    client.list(collection, &[("sort_key", Some("name"))], "update_keys").await
}

/// Finds a key by its name or id. Returns the path of the zone's keys, and the key.
async fn find(client: &Client, zone: &str, name: &str) -> anyhow::Result<(String, UpdateKey)> {
    let collection = collection(client, zone).await?;
    let id = name.parse::<UpdateKeyId>().ok().map(|id| id.to_string());
    let is_meant = |key: &UpdateKey| {
        absolute(&key.name).eq_ignore_ascii_case(&absolute(name)) || id.as_ref() == Some(&key.id)
    };
    let key = list(client, &collection).await?.into_iter().find(is_meant);
    Ok((collection, key.with_context(|| format!("the zone {zone} has no update key {name}"))?))
}

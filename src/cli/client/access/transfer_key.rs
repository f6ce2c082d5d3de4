//! `ordain zone transfer-key`: TSIG keys with the scope of one zone.

use anyhow::{bail, ensure};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use clap::Subcommand;
use hyper::Method;
use ordain_client::ZoneKind;
use ordain_domain::dns::name::Name;
use serde::Deserialize;
use serde_json::json;

use super::update_key::KeyWithSecret;
use crate::cli::client::api::refusal::Refusal;
use crate::cli::client::api::reply::Unread;
use crate::cli::client::api::reply::nullable;
use crate::cli::client::{Client, Connection, absolute, path};

#[derive(Debug, Subcommand)]
pub(in crate::cli) enum TransferKeyRequest {
    /// Create a key that may transfer this zone from any address, and print it in BIND's format.
    Create {
        /// The zone's name or id.
        zone: String,
        /// The key's name in TSIG records.
        name: String,
        /// Look for the zone in all projects.
        #[arg(long)]
        all_projects: bool,
        #[command(flatten)]
        api: Connection,
    },
    /// Delete a key of this zone.
    Delete {
        /// The zone's name or id.
        zone: String,
        /// The key's name.
        name: String,
        /// Look for the zone in all projects.
        #[arg(long)]
        all_projects: bool,
        #[command(flatten)]
        api: Connection,
    },
}

#[derive(Debug, Deserialize)]
struct TsigKey {
    id: String,
    name: String,
    /// The id of the zone, for a key with the scope ZONE.
    #[serde(deserialize_with = "nullable")]
    resource_id: Option<String>,
}

impl TransferKeyRequest {
    pub(in crate::cli::client) fn run(self) -> anyhow::Result<()> {
        match self {
            Self::Create { zone, name, all_projects, api } => api.covering(all_projects).run(async |client| {
                // The client checks the name, because the API accepts any, and mdns would then ignore the key.
                let is_plain = name.chars().all(|c| c.is_ascii_alphanumeric() || "-_.".contains(c));
                ensure!(
                    is_plain && Name::parse(&absolute(&name)).is_ok_and(|name| !name.is_root()),
                    "the key's name must be a DNS name of letters, digits, - and _"
                );
                let zone = client.zone(&zone).await?;
                ensure!(
                    zone.kind == ZoneKind::Primary,
                    "only a primary zone can get a transfer key: a secondary zone would use it towards its masters"
                );
                let body = json!({
                    "name": name,
                    "algorithm": "hmac-sha256",
                    "secret": STANDARD.encode(rand::random::<[u8; 32]>()),
                    "scope": "ZONE",
                    "resource_id": zone.id,
                });
                let key = client.call::<KeyWithSecret>(Method::POST, "/tsigkeys", Some(body)).await?;
                client.print_secret(&key, || key.file())
            }),
            Self::Delete { zone, name, all_projects, api } => api.covering(all_projects).run(async |client| {
                let id = client.zone(&zone).await?.id.clone();
                let filters = [("scope", Some("ZONE"))];
                let keys = client.list::<TsigKey>("/tsigkeys", &filters, "tsigkeys").await?;
                for key in keys.iter().filter(|key| absolute(&key.name).eq_ignore_ascii_case(&absolute(&name))) {
                    // The key of a deleted zone stays, and blocks its name.
                    if let Some(own) = &key.resource_id
                        && (*own == id || is_deleted(client, own).await?)
                    {
                        return client.delete(&path("/tsigkeys", &key.id)).await;
                    }
                }
                bail!("the zone {zone} has no transfer key {name}")
            }),
        }
    }
}

/// Asks for the zone in all projects, because the API also answers 404 for another project's zone.
async fn is_deleted(client: &Client, zone_id: &str) -> anyhow::Result<bool> {
    let anywhere = Client { api: client.api.for_all_projects(), ..client.clone() };
    match anywhere.get_if_found::<Unread>(&path("/zones", zone_id)).await {
        Err(error) if error.is::<Refusal>() => Ok(false),
        found => Ok(found?.is_none()),
    }
}

//! The `ordain zone` commands that use the API.

use std::path::PathBuf;

use anyhow::{Context as _, ensure};
use clap::Subcommand;
use hyper::Method;
use serde_json::json;

use super::apex::{NsRequest, SoaRequest};
use super::delegation::DelegationRequest;
use super::deletion;
use super::dnssec::DnssecRequest;
use super::make_primary::MakePrimaryRequest;
use super::masters::use_key;
use super::zone_list::{self, COLUMNS};
use super::zone_set::SetRequest;
use crate::cli::client::access::transfer_key::TransferKeyRequest;
use crate::cli::client::access::tsig_file::TsigFile;
use crate::cli::client::access::update_key::UpdateKeyRequest;
use crate::cli::client::api::resources::{HasPath as _, Zone};
use crate::cli::client::edits::bulk;
use crate::cli::client::edits::history::History;
use crate::cli::client::edits::review::Consent;
use crate::cli::client::output::{printable, table};
use crate::cli::client::zone_files::files;
use crate::cli::client::zone_files::import::Import;
use crate::cli::client::{Changing, Client, Connection, names};

#[derive(Debug, Subcommand)]
pub(in crate::cli) enum ZoneRequest {
    /// List the zones of the token's project.
    List {
        /// Only this name; * matches any characters.
        #[arg(long)]
        name: Option<String>,
        /// List the deleted zones that can be undeleted.
        #[arg(long)]
        deleted: bool,
        #[command(flatten)]
        api: Connection,
    },
    /// Print a zone's fields.
    Show {
        /// The zone's name or id.
        zone: String,
        #[command(flatten)]
        api: Connection,
    },
    /// Create a zone.
    Create {
        /// The zone's name, or the network of a reverse zone, such as 192.0.2.0/24.
        name: String,
        /// The contact in the SOA record. Defaults to hostmaster@NAME.
        #[arg(long)]
        email: Option<String>,
        /// The default TTL, in seconds or as in 1h.
        #[arg(long, value_parser = names::seconds)]
        ttl: Option<u32>,
        /// A free-form description.
        #[arg(long)]
        description: Option<String>,
        /// Create a secondary zone that is transferred from this server; repeatable.
        #[arg(long = "master", value_name = "HOST[:PORT]", conflicts_with_all = ["email", "ttl"])]
        masters: Vec<String>,
        /// A file in BIND's format with the TSIG key that the masters require. Needs the admin role.
        #[arg(long, value_name = "FILE", requires = "masters", conflicts_with_all = ["email", "ttl"])]
        tsig_key: Option<PathBuf>,
        /// Copy this zone's records and TTL, with its names and targets renamed. Prints the plan, and asks.
        #[arg(long, value_name = "ZONE", conflicts_with = "masters")]
        like: Option<String>,
        /// Create the zone even if its parent may have a DS record for it.
        #[arg(long)]
        force: bool,
        #[command(flatten)]
        consent: Consent,
        #[command(flatten)]
        options: Changing,
    },
    /// Change a zone's default TTL, its contact, its description or its masters.
    Set(SetRequest),
    /// Make a secondary zone primary, without a gap. A signed zone needs the keys of its master.
    MakePrimary(MakePrimaryRequest),
    /// Delete a zone with all its records.
    Delete {
        /// The zone's name or id.
        zone: String,
        /// On a terminal, do not ask before deleting a zone that has records or may have a DS record at its parent.
        #[arg(long)]
        yes: bool,
        #[command(flatten)]
        options: Changing,
    },
    /// Bring back a deleted zone with its records and DNSSEC keys, until it is purged.
    Undelete {
        /// The zone's id, or its name for the last deleted zone of that name, if only one pool has any.
        zone: String,
        /// Bring it back even if its parent's DS records name none of its keys.
        #[arg(long)]
        force: bool,
        #[command(flatten)]
        options: Changing,
    },
    /// Create a zone from each file, or by zone transfer. Goes on after a failure, and then exits with 1.
    Import(Import),
    /// Compare the parent's NS, glue and DS records with zones, and say what to enter at the registrar. Exits with 1 if
    /// a zone has a fault or could not be checked.
    Delegation(DelegationRequest),
    /// Print a zone as a zone file, or write all zones to files.
    Export {
        /// The zone's name or id.
        #[arg(conflicts_with_all = ["json", "all"], required_unless_present = "all")]
        zone: Option<String>,
        /// Write each primary zone to NAME.zone in this directory, replacing such files.
        #[arg(long, value_name = "DIR")]
        all: Option<PathBuf>,
        #[command(flatten)]
        api: Connection,
    },
    /// List a zone's changes, oldest first, or those of all zones.
    History(History),
    /// Restore the records and the TTL that a zone had after an earlier change, or under an earlier serial.
    Rollback {
        /// The zone's name or id.
        zone: String,
        /// A serial from `ordain zone history`.
        #[arg(required_unless_present = "change")]
        serial: Option<u32>,
        /// In place of a serial, the number of the last change to keep. Several changes can share a serial.
        #[arg(long, value_name = "NUMBER", conflicts_with = "serial")]
        change: Option<u64>,
        /// Print the changes without making them.
        #[arg(long, conflicts_with = "wait")]
        dry_run: bool,
        #[command(flatten)]
        options: Changing,
    },
    /// Show or set a zone's SOA timers.
    Soa(SoaRequest),
    /// Show the NS records for a zone's registrar, or add and remove outside name servers.
    Ns(NsRequest),
    /// Sign a zone, roll its keys, and show its DS records.
    #[command(subcommand)]
    Dnssec(DnssecRequest),
    /// Manage the TSIG keys for dynamic updates (RFC 2136).
    #[command(subcommand)]
    UpdateKey(UpdateKeyRequest),
    /// Manage the TSIG keys with which outside secondaries transfer a zone. Needs the admin role.
    #[command(subcommand)]
    TransferKey(TransferKeyRequest),
}

impl ZoneRequest {
    pub(in crate::cli) fn run(self) -> anyhow::Result<()> {
        match self {
            Self::List { name, deleted, api } => api.run(async |client| {
                if deleted {
                    let name = name.as_deref().map(names::zone).transpose()?;
                    return deletion::list(client, name.as_deref()).await;
                }
                zone_list::print(client, name.as_deref()).await
            }),
            Self::Show { zone, api } => api.run(async |client| zone_list::show(client, &zone).await),
            Self::Create {
                name,
                email,
                ttl,
                description,
                masters,
                tsig_key,
                like,
                force,
                consent,
                options,
            } => {
                let key = tsig_key.map(|file| TsigFile::read(&file, None)).transpose()?;
                let name = names::new_zone(&name)?;
                let email =
                    email.map_or_else(|| Ok(names::hostmaster(&name)), |email| names::email(&email))?;
                let mut body = match masters.is_empty() {
                    true => {
                        json!({"name": name.as_str(), "description": description, "email": email, "ttl": ttl})
                    }
                    false => {
                        json!({"name": name.as_str(), "description": description, "type": "SECONDARY", "masters": masters})
                    }
                };
                body.as_object_mut().into_iter().for_each(|body| body.retain(|_, value| !value.is_null()));
                let url = if force { "/zones?force=true" } else { "/zones" };
                if let Some(source) = like {
                    return bulk::create_like(&source, (url, body), consent, options);
                }
                ensure!(!consent.dry_run, "--dry-run needs --like");
                options.api.run(async |client| {
                    let mut zone = client.call::<Zone>(Method::POST, url, Some(body)).await?;
                    if let Some(key) = &key {
                        let context = "the zone was created without its key; add that with `ordain zone set`";
                        use_key(client, &zone, key).await.context(context)?;
                    }
                    print_warnings(client, &zone).await;
                    if options.wait {
                        zone = client.until_propagated(&zone.path()).await?;
                    }
                    client.print(&zone, || table(&COLUMNS, std::slice::from_ref(&zone)))
                })
            }
            Self::Set(request) => request.run(),
            Self::MakePrimary(request) => request.run(),
            Self::Delete { zone, yes, options } => {
                options.api.run(async |client| deletion::delete(client, &zone, yes, options.wait).await)
            }
            Self::Undelete { zone, force, options } => options.api.run(async |client| {
                let zone = deletion::undelete(client, &zone, force, options.wait).await?;
                client.print(&zone, || table(&COLUMNS, std::slice::from_ref(&zone)))
            }),
            Self::Import(request) => request.run(),
            Self::Delegation(request) => request.run(),
            Self::Soa(request) => request.run(),
            Self::Ns(request) => request.run(),
            Self::Dnssec(request) => request.run(),
            Self::UpdateKey(request) => request.run(),
            Self::TransferKey(request) => request.run(),
            Self::Export { zone, all, api } => api.run(async |client| match all {
                Some(folder) => files::export_all(client, &folder).await,
                None => files::export(client, &zone.unwrap_or_default()).await,
            }),
            Self::History(history) => history.run(),
            Self::Rollback { zone, serial, change, dry_run, options } => options.api.run(async |client| {
                let body = match change {
                    Some(change) => json!({"change": change, "dry_run": dry_run}),
                    None => json!({"serial": serial, "dry_run": dry_run}),
                };
                let zone = client.zone(&zone).await?;
                client.change(&zone, "tasks/rollback", body, options.wait).await
            }),
        }
    }
}

/// Prints what the owner of a zone should correct.
pub(in crate::cli::client) async fn print_warnings(client: &Client, zone: &Zone) {
    if let Some(status) = client.propagation(&zone.id).await {
        status.warnings.iter().for_each(|text| crate::cli::warn(printable(text)));
    }
}

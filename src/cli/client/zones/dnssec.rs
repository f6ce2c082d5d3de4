//! `ordain zone dnssec`.

use std::fmt::Write as _;

use clap::Subcommand;
use clap::builder::PossibleValuesParser;
use hyper::Method;
use ordain_domain::dnssec::{Algorithm, Denial, Role, Scheme};
use serde::Deserialize;
use serde_json::{Value, json};

use super::keys::ForeignKeys;
use crate::cli::client::api::reply::Reply;
use crate::cli::client::api::resources::HasPath as _;
use crate::cli::client::output::{Column, fields, printable, table, text};
use crate::cli::client::{Changing, Connection};

const KEY_COLUMNS: [Column; 5] = [
    ("KEY TAG", "key_tag"),
    ("ROLE", "role"),
    ("ALGORITHM", "algorithm"),
    ("STATE", "state"),
    ("CREATED", "created_at"),
];

#[derive(Debug, Subcommand)]
pub(in crate::cli) enum DnssecRequest {
    /// Print the state, the keys, the DS records for the parent zone and the next step.
    Show {
        /// The zone's name or id.
        zone: String,
        #[command(flatten)]
        api: Connection,
    },
    /// Sign a zone, or change how it is signed.
    Enable {
        /// The zone's name or id.
        zone: String,
        /// How the zone proves that a name does not exist.
        #[arg(long, value_parser = PossibleValuesParser::new(Denial::NAMES))]
        denial: Option<String>,
        /// The algorithm of its keys.
        #[arg(long, value_parser = PossibleValuesParser::new(Algorithm::NAMES))]
        algorithm: Option<String>,
        /// One combined key, or a key-signing and a zone-signing key.
        #[arg(long, value_parser = PossibleValuesParser::new(Scheme::NAMES))]
        key_scheme: Option<String>,
        #[command(flatten)]
        foreign: ForeignKeys,
        /// Stop publishing the keys of another signer.
        #[arg(long, conflicts_with = "extra_dnskeys")]
        no_extra_dnskeys: bool,
        /// Remove an extra key even if the parent's DS record names it.
        #[arg(long)]
        force: bool,
        #[command(flatten)]
        options: Changing,
    },
    /// Stop signing a zone, once its parent has no DS record for it.
    Disable {
        /// The zone's name or id.
        zone: String,
        /// If no DS record was offered yet, remove the keys even though the parent has one.
        #[arg(long)]
        force: bool,
        #[command(flatten)]
        options: Changing,
    },
    /// Start replacing a key.
    Rollover {
        /// The zone's name or id.
        zone: String,
        /// Which key. Defaults to the one that the DS record names.
        #[arg(long, value_parser = PossibleValuesParser::new(Role::NAMES))]
        role: Option<String>,
        #[command(flatten)]
        options: Changing,
    },
    /// State that the parent zone now has exactly the DS records that `show` prints.
    Confirm {
        /// The zone's name or id.
        zone: String,
        /// After a restore: also give up the keys that only the name servers have, and publish the zone.
        #[arg(long)]
        key_loss: bool,
        /// Fail unless the zone waits for this step.
        #[arg(long, value_parser = ["ds_added", "ds_removed"], conflicts_with = "key_loss")]
        step: Option<String>,
        /// Confirm even if the parent zone shows other DS records, or cannot be asked.
        #[arg(long)]
        force: bool,
        /// Has no effect, because the command asks no question.
        #[arg(long)]
        yes: bool,
        #[command(flatten)]
        options: Changing,
    },
}

#[derive(Debug, Deserialize)]
struct Status {
    keys: Vec<Reply<Key>>,
    /// The DS records that the parent zone must have.
    ds: Vec<String>,
    extra_dnskeys: Vec<String>,
    warnings: Vec<String>,
}

#[derive(Debug, Deserialize)]
struct Key {
    dnskey: String,
}

impl DnssecRequest {
    fn query(&self) -> String {
        match self {
            Self::Confirm { step: Some(step), force, .. } => format!("?step={step}&force={force}"),
            Self::Confirm { force: true, .. }
            | Self::Enable { force: true, .. }
            | Self::Disable { force: true, .. } => String::from("?force=true"),
            _ => String::new(),
        }
    }

    pub(in crate::cli::client) fn run(self) -> anyhow::Result<()> {
        let query = self.query();
        let (zone, Changing { wait, api }, method, action, mut body) = match self {
            Self::Show { zone, api } => (zone, Changing { wait: false, api }, Method::GET, "", None),
            Self::Enable {
                zone, denial, algorithm, key_scheme, foreign, no_extra_dnskeys, options, ..
            } => {
                let extra = no_extra_dnskeys.then(|| json!([]));
                let mut body = json!({
                    "enabled": true, "denial": denial, "algorithm": algorithm, "key_scheme": key_scheme,
                    "extra_dnskeys": extra,
                });
                if let Some(body) = body.as_object_mut() {
                    body.extend(foreign.members()?);
                }
                if body.pointer("/keys/1").is_some() {
                    crate::cli::warn(
                        "without the signed zone file, only BIND's times tell which of these keys resolvers have; \
                         compare the zone's DNSKEY records with the old server's before you move it",
                    );
                }
                (zone, options, Method::PUT, "", Some(body))
            }
            Self::Disable { zone, options, .. } => {
                (zone, options, Method::PUT, "", Some(json!({"enabled": false})))
            }
            Self::Rollover { zone, role, options } => {
                (zone, options, Method::POST, "/rollover", Some(json!({"role": role})))
            }
            Self::Confirm { zone, key_loss, options, .. } => {
                (zone, options, Method::POST, if key_loss { "/confirm_key_loss" } else { "/confirm" }, None)
            }
        };
        body.iter_mut()
            .filter_map(Value::as_object_mut)
            .for_each(|body| body.retain(|_, value| !value.is_null()));
        api.run(async |client| {
            let zone = client.zone(&zone).await?.path();
            let mut status =
                client.call::<Status>(method, &format!("{zone}/dnssec{action}{query}"), body).await?;
            if wait {
                client.until_propagated(&zone).await?;
                status = client.get(&format!("{zone}/dnssec")).await?;
            }
            client.print(&status, || describe(&status))
        })
    }
}

fn describe(status: &Reply<Status>) -> String {
    let mut summary = serde_json::Map::new();
    for (name, field) in [
        ("state", "state"),
        ("denial", "denial"),
        ("next_step", "next_step/action"),
        ("next_step_waits_for", "next_step/waits_for"),
        ("next_step_at", "next_step/at"),
        ("signatures_expire_at", "signatures_expire_at"),
        ("error", "error"),
        ("undelegated_children", "undelegated_children"),
    ] {
        let value = text(&status.json, field);
        summary.extend((!value.is_empty()).then(|| (name.to_owned(), Value::String(value))));
    }
    let mut out = fields(&summary.into());
    for warning in &status.warnings {
        let _never_fails = writeln!(out, "\nwarning: {}", printable(warning));
    }
    if !status.keys.is_empty() {
        let _never_fails = write!(out, "\n{}", table(&KEY_COLUMNS, &status.keys));
    }
    for key in &status.keys {
        let _never_fails = writeln!(out, "\nDNSKEY {}", printable(&key.dnskey));
    }
    for key in &status.extra_dnskeys {
        let _never_fails = writeln!(out, "\nDNSKEY {} ; of another signer", printable(key));
    }
    for ds in &status.ds {
        let _never_fails = writeln!(out, "\n{}", printable(ds));
    }
    out
}

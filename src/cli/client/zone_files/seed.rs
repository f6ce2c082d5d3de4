//! Imports the zone files of `ordain dev --ephemeral`, and leaves standard output to that command.

use std::path::Path;

use anyhow::ensure;
use ordain_domain::dns::name::Name;
use ordain_domain::tenancy::quota::HOW_TO_RAISE;
use serde_json::Map;

use super::files;
use super::local::{LocalZone, Reading};
use crate::cli::client::many::Interrupt;
use crate::cli::client::{Connection, Projects};

const TIMEOUT_SECONDS: u32 = 300;
const QUOTA_EXCEEDED: &str = "Quota exceeded for ";

/// Reads the file as `ordain zone import` does, and returns once the name server has the zone.
pub(in crate::cli) async fn import(
    url: &str,
    token: Option<&str>,
    file: &Path,
    include_root: Option<&Path>,
) -> anyhow::Result<()> {
    let connection = Connection {
        url: Some(url.to_owned()),
        token: token.map(str::to_owned),
        token_file: None,
        ca_file: None,
        timeout: TIMEOUT_SECONDS,
        json: false,
        projects: Projects::Own,
    };
    let client = connection.client()?;
    let reading = Reading::including(include_root);
    let local = LocalZone::read(file, None, &reading)?.with_soa();
    // No resolver is sent to a server for development, so it may serve a signed zone's file unsigned.
    let task =
        files::import(&client, &local, local.name.as_ref().map(Name::as_str), &Map::new(), true).await?;
    ensure!(task.is_complete(), "{}", local.localized(&with_own_advice(task.message())));
    let [_, warnings] = task.findings();
    for warning in warnings.listed {
        tracing::warn!(file = %file.display(), "{}", local.localized(&warning.to_string()));
    }
    files::until_imported(&client, &task, &Interrupt::default()).await
}

/// Replaces the advice that needs a running server, or an option that `dev` lacks.
fn with_own_advice(message: &str) -> String {
    let quota = message.split_once(QUOTA_EXCEEDED).and_then(|(_, rest)| rest.split('.').next());
    let variable = format!("ORDAIN__CENTRAL__QUOTAS__{}", quota.unwrap_or("ZONES").to_ascii_uppercase());
    message
        .replace(HOW_TO_RAISE, &format!("Raise it with the variable {variable}."))
        .replace("add ?name=example.org. to the request; on the command line, use --name or a", "give it a")
}

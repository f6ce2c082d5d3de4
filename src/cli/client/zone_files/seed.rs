//! Imports the zone files of `ordain dev --ephemeral`, and leaves standard output to that command.

use std::path::Path;

use anyhow::ensure;
use ordain::domain::dns::name::Name;
use ordain::domain::tenancy::quota::HOW_TO_RAISE;
use serde_json::Map;

use super::files;
use super::local::{LocalZone, Reading};
use crate::cli::client::Connection;

const TIMEOUT_SECONDS: u32 = 300;
/// No command can raise a quota before the server is ready.
const QUOTA_ADVICE: &str = "Raise it with a variable that has the quota's name, as in ORDAIN__CENTRAL__QUOTAS__ZONE_RECORDSETS=5000.";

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
        project_header: None,
    };
    let client = connection.client()?;
    let reading = Reading::including(include_root);
    let local = LocalZone::read(file, None, &reading)?.with_soa();
    let task = files::import(&client, &local, local.name.as_ref().map(Name::as_str), &Map::new()).await?;
    ensure!(task.is_complete(), "{}", local.localized(&task.message().replace(HOW_TO_RAISE, QUOTA_ADVICE)));
    files::until_imported(&client, &task).await
}

//! Gives a secondary zone the TSIG key that its masters require.

use anyhow::bail;
use hyper::{Method, StatusCode};
use serde_json::json;

use crate::cli::client::Client;
use crate::cli::client::access::tsig_file::TsigFile;
use crate::cli::client::api::refusal::Refusal;
use crate::cli::client::api::reply::Unread;
use crate::cli::client::api::resources::{HasPath as _, Zone};
use crate::cli::client::output::printable;

/// Stores the key unless another zone has it already, and has the zone transferred with it in place of its former key.
pub(in crate::cli::client) async fn use_key(
    client: &Client,
    zone: &Zone,
    key: &TsigFile,
) -> anyhow::Result<()> {
    let body = json!({
        "name": key.name, "algorithm": key.algorithm.as_str(), "secret": key.secret.reveal(), "scope": "ZONE",
        "resource_id": zone.id,
    });
    // A key that is new to the server ranks below the zone's earlier keys. The second request selects it, or gives
    // the zone's key of that name the new secret.
    let mut is_stored = false;
    for (path, selects) in [("/tsigkeys", false), ("/tsigkeys?existing=true", true)] {
        let Err(error) = client.call::<Unread>(Method::POST, path, Some(body.clone())).await else {
            is_stored = true;
            continue;
        };
        match error.downcast_ref::<Refusal>().map(|refusal| refusal.status) {
            Some(StatusCode::CONFLICT) if !selects => {}
            // Designate ignores `existing`, but has stored the key.
            Some(StatusCode::CONFLICT | StatusCode::NOT_FOUND) if is_stored => {}
            Some(StatusCode::CONFLICT | StatusCode::NOT_FOUND) if selects => {
                bail!(
                    "the server has a different TSIG key named {}, which this zone does not use; if the master has replaced \
                     that key, first run `ordain zone set --tsig-key` for a zone that uses it",
                    printable(&key.name)
                )
            }
            Some(StatusCode::FORBIDDEN) => return Err(error.context("--tsig-key needs the admin role")),
            _ => return Err(error),
        }
    }
    client
        .call::<Unread>(Method::POST, &format!("{}/tasks/xfr", zone.path()), Some(json!({})))
        .await
        .map(drop)
}

//! Gives a secondary zone the TSIG key that its masters require.

use anyhow::bail;
use hyper::{Method, StatusCode};
use serde_json::json;

use super::Client;
use super::output::printable;
use super::refusal::Refusal;
use super::reply::Unread;
use super::resources::Zone;
use super::tsig_file::TsigFile;

/// Stores the key unless another zone has it already, and has the zone transferred with it.
pub(super) async fn use_key(client: &Client, zone: &Zone, key: &TsigFile) -> anyhow::Result<()> {
    let body = json!({
        "name": key.name, "algorithm": key.algorithm.as_str(), "secret": key.secret.reveal(), "scope": "ZONE",
        "resource_id": zone.id,
    });
    // A key that is new to the server ranks below the zone's earlier keys. Sending it again selects it.
    for is_repeat in [false, true] {
        let Err(error) = client.call::<Unread>(Method::POST, "/tsigkeys", Some(body.clone())).await else {
            continue;
        };
        match error.downcast_ref::<Refusal>().map(|refusal| refusal.status) {
            // An earlier release, which has stored the key.
            Some(StatusCode::CONFLICT) if is_repeat => {}
            Some(StatusCode::CONFLICT) => {
                bail!(
                    "the server has a different TSIG key named {}; give the new key another name",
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

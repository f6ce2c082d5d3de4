//! Finds the shares and ownership offers that outlive a revoked token.
//!
//! Shares and older offers record no creator, so all that remain in the token's project are named.

use serde::Deserialize;

use crate::cli::client::Client;

const OFFERS: &str = "/zones/tasks/transfer_requests";

#[derive(Deserialize)]
struct Zone {
    id: String,
    name: String,
    project_id: Option<String>,
    shared: bool,
}

#[derive(Deserialize)]
struct Offer {
    id: String,
    zone_name: String,
    /// Missing in an offer that another project has made to the caller's.
    project_id: Option<String>,
}

/// A warning for each zone that one of `projects` has shared or offered.
pub(in crate::cli::client) async fn warnings(client: &Client, projects: &[&str]) -> Vec<String> {
    if projects.is_empty() {
        return Vec::new();
    }
    find(client, projects).await.unwrap_or_else(|error| {
        vec![format!("shares and offers outlive the token that made them, and could not be listed: {error}")]
    })
}

/// The warnings after a revocation, which withdraws offers. A caller that has revoked its own token gets the `earlier` ones.
pub(in crate::cli::client) async fn remaining(
    client: &Client,
    projects: &[&str],
    earlier: Vec<String>,
) -> Vec<String> {
    if earlier.is_empty() {
        return earlier;
    }
    find(client, projects).await.unwrap_or(earlier)
}

async fn find(client: &Client, projects: &[&str]) -> anyhow::Result<Vec<String>> {
    let is_own = |project: Option<&str>| project.is_some_and(|project| projects.contains(&project));
    let mut found = Vec::new();
    for zone in client.list::<Zone>("/zones", &[], "zones").await? {
        if zone.shared && is_own(zone.project_id.as_deref()) {
            found.push(format!("{} is still shared; check /v2/zones/{}/shares", zone.name, zone.id));
        }
    }
    let active = [("status", Some("ACTIVE"))];
    for offer in client.list::<Offer>(OFFERS, &active, "transfer_requests").await? {
        if is_own(offer.project_id.as_deref()) {
            found.push(format!("{} is still offered; check /v2{OFFERS}/{}", offer.zone_name, offer.id));
        }
    }
    Ok(found)
}

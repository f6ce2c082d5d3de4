//! `ordain zone list` and `ordain zone show`.

use hyper::StatusCode;
use serde_json::Value;

use crate::cli::client::api::refusal::Refusal;
use crate::cli::client::api::reply::Reply;
use crate::cli::client::api::resources::{HasPath as _, Zone};
use crate::cli::client::output::{Column, fields, table, text};
use crate::cli::client::{Client, absolute, names};

pub(super) const COLUMNS: [Column; 5] =
    [("NAME", "name"), ("TYPE", "type"), ("SERIAL", "serial"), ("STATUS", "status"), ("ID", "id")];
/// These come last, so that the other columns keep their positions, and only if a zone has a value for one.
const HEALTH_COLUMNS: [Column; 2] = [("DELEGATION", "health/delegation"), ("PROBLEMS", "health/problems")];

pub(super) async fn print(client: &Client, name: Option<&str>) -> anyhow::Result<()> {
    let is_partial_label = |label: &str| label.contains('*') && !label.is_ascii();
    let zones = if let Some(pattern) = name.filter(|name| name.split('.').any(is_partial_label)) {
        // The API knows only the xn-- form of a label, which does not contain the form of a part.
        let pattern = absolute(&pattern.to_lowercase());
        let mut zones = read(client, Some("*xn--*")).await?;
        zones.retain(|zone| matches_pattern(&pattern, &idna::domain_to_unicode(&zone.name).0));
        zones
    } else {
        read(client, name.map(names::zone).transpose()?.as_deref()).await?
    };
    let has_health =
        |zone: &Reply<Zone>| HEALTH_COLUMNS.iter().any(|(_, path)| !text(&zone.json, path).is_empty());
    let mut columns = COLUMNS.to_vec();
    if zones.iter().any(has_health) {
        columns.extend(HEALTH_COLUMNS);
    }
    client.print(&zones, || table(&columns, &zones))
}

pub(super) async fn show(client: &Client, name: &str) -> anyhow::Result<()> {
    // The zone is read again, because a search by name uses the list, whose items lack `status_reason`.
    let zone = client.get::<Zone>(&client.zone(name).await?.path()).await?;
    if client.json {
        return client.print(&zone, String::new);
    }
    // Only the list has the health. A caller who may not list zones still gets the other fields.
    let listed = read(client, Some(zone.name.as_str())).await.unwrap_or_default();
    let listed = listed.iter().find(|other| other.id == zone.id);
    let mut shown = zone.json.as_object().cloned().unwrap_or_default();
    for (heading, path) in HEALTH_COLUMNS {
        let value = listed.map(|listed| text(&listed.json, path)).unwrap_or_default();
        if !value.is_empty() {
            shown.insert(heading.to_lowercase(), Value::String(value));
        }
    }
    client.print(&zone, || fields(&Value::Object(shown)))
}

async fn read(client: &Client, name: Option<&str>) -> anyhow::Result<Vec<Reply<Zone>>> {
    let filters =
        |include: Option<&'static str>| [("name", name), ("sort_key", Some("name")), ("include", include)];
    let is_bad_request = |refusal: &Refusal| refusal.status == StatusCode::BAD_REQUEST;
    match client.list("/zones", &filters(Some("health")), "zones").await {
        // Designate refuses the parameter.
        Err(error) if error.downcast_ref().is_some_and(is_bad_request) => {
            client.list("/zones", &filters(None), "zones").await
        }
        listed => listed,
    }
}

/// True if `name` fits `pattern`, which has at least one `*` for any characters.
fn matches_pattern(pattern: &str, name: &str) -> bool {
    let mut parts = pattern.split('*');
    let first = parts.next().unwrap_or_default();
    let last = parts.next_back().unwrap_or_default();
    let Some(middle) = name.strip_prefix(first).and_then(|rest| rest.strip_suffix(last)) else {
        return false;
    };
    parts.try_fold(middle, |rest, part| rest.split_once(part).map(|(_, after)| after)).is_some()
}

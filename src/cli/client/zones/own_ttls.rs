//! The recordsets that `ordain zone set --ttl` does not reach, because they have a TTL of their own.

use std::collections::HashSet;

use anyhow::Context as _;
use hyper::Method;
use serde_json::{Value, json};

use crate::cli::client::api::refusal::Refusal;
use crate::cli::client::api::reply::{Reply, Unread};
use crate::cli::client::api::resources::{HasPath as _, Recordset, Zone};
use crate::cli::client::output::text;
use crate::cli::client::{Client, note};

/// Recordsets in one change set. It leaves room below the default limits for items and bytes.
const BATCH_SIZE: usize = 200;

/// Says how many there are. The zone has been changed, so a failure is only a warning.
pub(in crate::cli::client) async fn report(client: &Client, zone: &Zone) {
    match find(client, zone).await.map(|sets| sets.len()) {
        Ok(0) => {}
        Ok(count) => note(format_args!(
            "Recordsets that keep their own TTL: {count}. Add --all-records to change those too."
        )),
        Err(error) => {
            crate::cli::warn(format_args!("failed to count the recordsets that keep their own TTL: {error}"));
        }
    }
}

/// Makes them follow the zone's TTL.
pub(in crate::cli::client) async fn clear(client: &Client, zone: &Zone) -> anyhow::Result<()> {
    let (sets, mut changed) = (find(client, zone).await?, 0);
    for batch in sets.chunks(BATCH_SIZE) {
        changed += clear_batch(client, zone, batch).await.with_context(|| {
            format!("the zone has the new TTL, but only {changed} of {} recordsets were changed", sets.len())
        })?;
    }
    if !client.json {
        note(format_args!("Recordsets that now follow the zone's TTL: {changed} of {}.", sets.len()));
    }
    Ok(())
}

/// Returns the number of changed recordsets. Only the server's refusal shows which are managed, and must be left out.
async fn clear_batch(client: &Client, zone: &Zone, sets: &[Reply<Recordset>]) -> anyhow::Result<usize> {
    let change = |set: &Reply<Recordset>| {
        json!({
            "op": "replace", "id": set.id, "if_match": set.version,
            "records": set.records, "ttl": null, "description": set.description,
        })
    };
    let (path, mut changes) =
        (format!("{}/changesets", zone.path()), Vec::from_iter(sets.iter().map(change)));
    while !changes.is_empty() {
        let body = json!({"changes": changes, "from_zone_file": true});
        let Err(error) = client.call::<Unread>(Method::POST, &path, Some(body)).await else { break };
        let details = error.downcast_ref::<Refusal>().map(|refusal| refusal.details()).unwrap_or_default();
        let managed = details.iter().filter(|detail| text(detail, "message").starts_with("Managed records"));
        let managed: HashSet<u64> =
            managed.filter_map(|detail| detail.pointer("/path/1").and_then(Value::as_u64)).collect();
        let sent = changes.len();
        changes =
            (0..).zip(changes).filter(|(index, _)| !managed.contains(index)).map(|(_, item)| item).collect();
        if changes.len() == sent {
            return Err(error);
        }
    }
    Ok(changes.len())
}

async fn find(client: &Client, zone: &Zone) -> anyhow::Result<Vec<Reply<Recordset>>> {
    let mut sets =
        client.list::<Recordset>(&format!("{}/recordsets", zone.path()), &[], "recordsets").await?;
    // The addresses of an ALIAS follow its TTL.
    let aliases: HashSet<String> =
        sets.iter().filter(|set| set.kind == "ALIAS").map(|set| set.name.clone()).collect();
    sets.retain(|set| match set.kind.as_str() {
        "SOA" | "NS" if set.name.eq_ignore_ascii_case(&zone.name) => false,
        "A" | "AAAA" if aliases.contains(&set.name) => false,
        _ => set.ttl.is_some() && !set.records.is_empty(),
    });
    Ok(sets)
}

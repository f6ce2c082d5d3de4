//! `ordain zone delete`, `ordain zone undelete` and the list of deleted zones.
//!
//! Invariant: only a user at a terminal is asked for confirmation, so scripts never wait for input.

use std::collections::BTreeSet;
use std::io::{self, IsTerminal as _};

use anyhow::{Context as _, bail, ensure};
use hyper::Method;
use ordain_client::Action;
use ordain_domain::ids::ZoneId;
use ordain_domain::suggestion::suggest;
use serde::Deserialize;

use crate::cli::client::api::refusal::UnexpectedReply;
use crate::cli::client::api::reply::{Reply, Unread};
use crate::cli::client::api::resources::{HasPath as _, Zone};
use crate::cli::client::output::{Column, printable, table, text};
use crate::cli::client::{Client, because, is_confirmed, names, note, path};

const DELETED_ZONES: &str = "/deleted_zones";
/// The number of recordsets in an empty zone: its SOA and its NS.
const APEX_RECORDSETS: u64 = 2;
const COLUMNS: [Column; 5] =
    [("NAME", "name"), ("TYPE", "type"), ("SERIAL", "serial"), ("DELETED", "deleted_at"), ("ID", "id")];

#[derive(Debug, Deserialize)]
struct DeletedZone {
    id: String,
    name: String,
    pool_id: Option<String>,
    /// In a format whose order as text is the order in time.
    deleted_at: String,
}

/// A page of a zone's recordsets, of which only the total is read.
#[derive(Debug, Deserialize)]
struct CountedPage {
    metadata: Metadata,
}

#[derive(Debug, Deserialize)]
struct Metadata {
    total_count: u64,
}

#[derive(Debug, Deserialize)]
struct NsRecordset {
    zone_name: String,
    records: Vec<String>,
}

#[derive(Debug, Deserialize)]
struct Delegation {
    /// It has no default, so that `confirm` asks the user instead of assuming that the parent has no DS record.
    ds_was_offered: bool,
}

#[derive(Debug, Deserialize)]
struct Dependents {
    dependents: Vec<Dependent>,
    /// Includes those that the server did not list.
    total: usize,
    /// Present only if the search has met a bound.
    #[serde(default)]
    incomplete: bool,
}

#[derive(Debug, Deserialize)]
struct Dependent {
    name: String,
    #[serde(rename = "type")]
    kind: String,
    record: String,
}

pub(in crate::cli::client) async fn list(client: &Client, name: Option<&str>) -> anyhow::Result<()> {
    let zones = client.list::<DeletedZone>(DELETED_ZONES, &[("name", name)], "zones").await?;
    client.print(&zones, || table(&COLUMNS, &zones))
}

pub(in crate::cli::client) async fn delete(
    client: &Client,
    zone: &str,
    yes: bool,
    wait: bool,
) -> anyhow::Result<()> {
    let zone = client.zone(zone).await?;
    let path = zone.path();
    warn_of_dependents(client, &zone).await;
    if !yes && io::stdin().is_terminal() && io::stderr().is_terminal() {
        confirm(client, &zone).await?;
    }
    let zone = client.call::<Zone>(Method::DELETE, &path, None).await?;
    if wait && let Some(left) = client.poll::<Zone>(&path).await? {
        let reason = because(left.status_reason.as_deref());
        bail!("accepted, but the zone is {} and a name server may still have it{reason}", left.status);
    }
    // Until the deletion has ended, the parent may have a delegation that Ordain will remove.
    if wait && let Ok(Some(warning)) = lame_delegation(client, &zone).await {
        crate::cli::warn(warning);
    }
    let state = if wait { "is deleted" } else { "is being deleted" };
    client.print(&zone, || format!("{} {state}\n", printable(&zone.name)))
}

/// Names the records of other zones that depend on `zone`. A failure of this check does not stop the deletion.
async fn warn_of_dependents(client: &Client, zone: &Zone) {
    let found = match client.get_if_found::<Dependents>(&format!("{}/dependents", zone.path())).await {
        Ok(Some(found)) if found.total > 0 || found.incomplete => found,
        // Designate does not have the route.
        Ok(_) => return,
        Err(error) => {
            crate::cli::warn(format_args!("failed to look for records that depend on the zone: {error}"));
            return;
        }
    };
    let mut lines = vec![format!(
        "these records of other zones depend on names in {} and will fail unless another provider serves those names:",
        printable(&zone.name)
    )];
    for Dependent { name, kind, record } in &found.dependents {
        lines.push(printable(&format!("{name} {kind} {record}")));
    }
    let unlisted = found.total.saturating_sub(found.dependents.len());
    if unlisted > 0 {
        lines.push(format!("and {unlisted} more"));
    }
    if found.incomplete {
        lines.push("the search is incomplete, so there may be more [check_incomplete]".into());
    }
    crate::cli::warn(lines.join("\n  "));
}

/// Finds NS records of the parent's owner that lead to the deleted zone's servers. Ordain removes only those it added.
async fn lame_delegation(client: &Client, zone: &Zone) -> anyhow::Result<Option<String>> {
    let filters = [("name", Some(zone.name.as_str())), ("type", Some("NS"))];
    let sets = client.list::<NsRecordset>("/recordsets", &filters, "recordsets").await?;
    let Some(set) = sets.iter().find(|set| !set.zone_name.eq_ignore_ascii_case(&zone.name)) else {
        return Ok(None);
    };
    let filters = [("name", Some(set.zone_name.as_str())), ("type", Some("NS"))];
    let apex = client.list::<NsRecordset>("/recordsets", &filters, "recordsets").await?;
    let own =
        Vec::from_iter(apex.iter().filter(|one| one.zone_name == set.zone_name).flat_map(|one| &one.records));
    let command = suggest("ordain record delete {} {} NS", &[&set.zone_name, &zone.name]);
    let warning =
        format!("{} still delegates {} to its own name servers; run `{command}`", set.zone_name, zone.name);
    Ok(set.records.iter().any(|host| own.contains(&host)).then(|| printable(&warning)))
}

/// Asks before the deletion of a zone that has records or whose DS record was offered. It also asks if a reply does not
/// say whether that is so.
async fn confirm(client: &Client, zone: &Zone) -> anyhow::Result<()> {
    let (path, name) = (zone.path(), printable(&zone.name));
    let page = client.get::<CountedPage>(&format!("{path}/recordsets?limit=1")).await;
    let delegation = client.get::<Delegation>(&format!("{path}/dnssec")).await;
    // A refused request gives only a warning, because policy may allow the deletion but not these requests.
    let mut is_unknown = false;
    for error in [page.as_ref().err(), delegation.as_ref().err()].into_iter().flatten() {
        crate::cli::warn(format_args!("failed to inspect the zone: {error}"));
        is_unknown |= error.is::<UnexpectedReply>();
    }
    let sets = page.ok().map(|page| page.metadata.total_count);
    if delegation.is_ok_and(|delegation| delegation.ds_was_offered) {
        crate::cli::warn(format_args!(
            "{name} is signed, and its parent may have its DS record. Until that is removed, any other zone of this \
             name fails validation. `ordain zone undelete` brings back the keys only until the zone is purged."
        ));
    } else if let Some(sets) = sets.filter(|sets| *sets > APEX_RECORDSETS) {
        crate::cli::warn(format_args!(
            "{name} has {sets} recordsets. `ordain zone undelete` brings them back only until the zone is purged."
        ));
    } else if !is_unknown {
        return Ok(());
    }
    ensure!(is_confirmed("Delete the zone?")?, "the zone was not deleted");
    Ok(())
}

/// Undeletes a zone and returns it.
pub(in crate::cli::client) async fn undelete(
    client: &Client,
    zone: &str,
    force: bool,
    wait: bool,
) -> anyhow::Result<Reply<Zone>> {
    let path = match zone.parse::<ZoneId>() {
        Ok(id) => format!("/zones/{id}"),
        Err(_) => path("/zones", &last_deleted(client, &names::zone(zone)?).await?),
    };
    let query = if force { "?force=true" } else { "" };
    let zone = client.call(Method::POST, &format!("{path}/tasks/undelete{query}"), None).await?;
    // No list showed these keys meanwhile. The zone is back even if the caller may not list them.
    let keys = client.list::<Unread>(&format!("{path}/update_keys"), &[], "update_keys").await;
    let names = Vec::from_iter(keys.iter().flatten().map(|key| text(&key.json, "name")));
    if !names.is_empty() {
        note(format_args!("These update keys work again: {}", printable(&names.join(", "))));
    }
    if wait { client.until_propagated(&path).await } else { Ok(zone) }
}

/// The id of the zone of this name that is being deleted, or else of the one that was deleted last. Fails if the name
/// could mean the zones of several pools.
async fn last_deleted(client: &Client, name: &str) -> anyhow::Result<String> {
    let filters = [("name", Some(name))];
    // The live zones are read first. If a deletion completes between the two requests, the second one finds the zone.
    let live = client.list::<Zone>("/zones", &filters, "zones").await?;
    let deleted = client.list::<DeletedZone>(DELETED_ZONES, &filters, "zones").await?;
    let live = Vec::from_iter(live.iter().filter(|zone| zone.name.eq_ignore_ascii_case(name)));
    let (deleting, active): (Vec<_>, Vec<_>) =
        live.into_iter().partition(|zone| zone.action == Action::Delete);
    let named = Vec::from_iter(deleted.iter().filter(|zone| zone.name.eq_ignore_ascii_case(name)));
    let pool_of = |zone: &&Reply<Zone>| text(&zone.json, "pool_id");
    let mut pools = BTreeSet::from_iter(deleting.iter().map(pool_of));
    pools.extend(named.iter().filter_map(|zone| zone.pool_id.clone()));
    // A pool that has a live zone of the name cannot take a deleted one back.
    pools.retain(|pool| !active.iter().any(|zone| pool_of(zone) == *pool));
    ensure!(
        pools.len() < 2,
        "{} pools have a deleted zone {name}; use an id from `ordain zone list --deleted`",
        pools.len()
    );
    if let Some(zone) = deleting.first() {
        return Ok(zone.id.clone());
    }
    let has_room = |zone: &DeletedZone| zone.pool_id.as_ref().is_some_and(|pool| pools.contains(pool));
    let last = named.into_iter().max_by_key(|zone| (has_room(zone), zone.deleted_at.clone()));
    last.map(|zone| zone.id.clone()).with_context(|| format!("there is no deleted zone {name}"))
}

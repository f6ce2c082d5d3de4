//! What a restore tells the operator: the zones and the access that it takes away or brings back.

use ordain_domain::suggestion::printable;
use ordain_runtime::clock::Clock;
use ordain_store::contents::{Contents, StoredZone};
use ordain_store::repo::ledger::credentials;
use ordain_store::{Store, StoreError};

use crate::deployment::backups::Print;

const MAX_PRINTED_NAMES: usize = 50;

pub(in crate::deployment) async fn revoke_all(store: &Store, print: Print<'_>) -> Result<(), StoreError> {
    let ended = store.transact(|tx| Box::pin(credentials::end_all(tx))).await?;
    print(&format!("revoked {}", counted(&ended)));
    let kept = store.read(|tx| Box::pin(credentials::in_force(tx, Clock::system().now()))).await?;
    if !kept.is_empty() {
        print(&format!(
            "warning: zone transfers need these keys, so replace their secrets yourself {}",
            counted(&kept)
        ));
    }
    Ok(())
}

pub(in crate::deployment) async fn print_credentials(
    store: &Store,
    print: Print<'_>,
) -> Result<(), StoreError> {
    print(
        "warning: no ledger has survived, so revocations, transfers and new DNSSEC keys since the backup are unknown",
    );
    let found = store.read(|tx| Box::pin(credentials::in_force(tx, Clock::system().now()))).await?;
    if !found.is_empty() {
        print(&format!("warning: these credentials will work {}", counted(&found)));
        print("warning: to revoke them all, run `ordain db recover --revoke-credentials`");
    }
    Ok(())
}

/// Formats a list, such as "(2): a, b".
fn counted(names: &[String]) -> String {
    let list = first_names(names.iter().map(String::as_str).collect(), ", ");
    format!("({}): {}", names.len(), printable(&list))
}

pub(super) fn print_lines(prefix: &str, lines: &[String], print: Print<'_>) {
    for line in lines.iter().take(MAX_PRINTED_NAMES) {
        print(&format!("{prefix}{}", printable(line)));
    }
    if lines.len() > MAX_PRINTED_NAMES {
        print(&format!("{prefix}and {} more", lines.len() - MAX_PRINTED_NAMES));
    }
}

pub(super) fn print_losses(current: &Contents, backup: &Contents, print: Print<'_>) {
    let created = current.zones.iter().filter(|(id, _)| !backup.zones.contains_key(id));
    print_zones("are not in the backup, and will be lost", created.map(|(_, zone)| zone), print);
    let changed = in_both(current, backup).filter(|(now, restored)| now.generation != restored.generation);
    print_zones("will lose the changes since the backup", changed.map(|(zone, _)| zone), print);
    let deleted = backup.zones.iter().filter(|(id, _)| !current.zones.contains_key(id));
    print_zones("were deleted after the backup, and will come back", deleted.map(|(_, zone)| zone), print);
}

/// Compares who has access before and after the restore. Access returns if the database that is replaced is the older
/// one, or if it ended before that database had a ledger.
pub(super) fn print_access(current: &Contents, restored: &Contents, print: Print<'_>) {
    if let Some(lost) = only_in(current, restored) {
        print(&format!("in force now, and lost with the restore: {lost}"));
        print(
            "create again those that are needed; for the admin.token of a host, run there with the lost token's name \
             `ordain token create NAME --project admin --roles admin --config /etc/ordain/ordain.toml > \
             /etc/ordain/admin.token`",
        );
    }
    if let Some(revived) = only_in(restored, current) {
        print(&format!("back in force: {revived}"));
    }
}

fn in_both<'a>(
    one: &'a Contents,
    other: &'a Contents,
) -> impl Iterator<Item = (&'a StoredZone, &'a StoredZone)> {
    one.zones.iter().filter_map(|(id, zone)| Some((zone, other.zones.get(id)?)))
}

/// Lists the tokens, keys and shares that only `one` has, such as "TSIG keys: 2 (a, b), shares: 1 (example.org. with shop)".
pub(in crate::deployment::backups) fn only_in(one: &Contents, other: &Contents) -> Option<String> {
    let mut parts = Vec::new();
    for (kind, all) in &one.access {
        let theirs = other.access.get(kind);
        let own = all.iter().filter(|(id, _)| theirs.is_none_or(|theirs| !theirs.contains_key(*id)));
        let names: Vec<&str> = own.map(|(_, name)| name.as_str()).collect();
        if !names.is_empty() {
            let count = names.len();
            parts.push(format!("{kind}: {count} ({})", printable(&first_names(names, ", "))));
        }
    }
    (!parts.is_empty()).then(|| parts.join(", "))
}

fn print_zones<'a>(what: &str, zones: impl Iterator<Item = &'a StoredZone>, print: Print<'_>) {
    let names: Vec<&str> = zones.map(|zone| zone.name.as_str()).collect();
    let count = names.len();
    if count > 0 {
        print(&format!("zones that {what} ({count}): {}", first_names(names, " ")));
    }
}

/// Sorts and joins names. An ellipsis stands for those beyond the limit.
pub(in crate::deployment::backups) fn first_names(mut names: Vec<&str>, separator: &str) -> String {
    names.sort_unstable();
    if names.len() > MAX_PRINTED_NAMES {
        names.truncate(MAX_PRINTED_NAMES);
        names.push("…");
    }
    names.join(separator)
}

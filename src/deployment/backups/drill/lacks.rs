//! Compares a backup with this host's state folder, which is what a restore would be repaired from.
//!
//! Invariant: both are only read, and nothing that the backup lacks makes it unusable.

use std::collections::HashMap;
use std::path::Path;

use ordain_config::Settings;
use ordain_domain::service::ledger::{Kind, Stamp, Subject};
use ordain_domain::suggestion::printable;
use ordain_domain::zone::ZoneKind;
use ordain_store::repo::ledger::states::{Signing, StoredKey};
use ordain_store::repo::ledger::{self, Fact, credentials};
use ordain_store::repo::{recovery, zone_states};
use ordain_store::{Store, StoreError, Tx};

use super::BATCH_SIZE;
use crate::actors::mdns::local_copy::{self, Listing};
use crate::deployment::backups::Print;
use crate::deployment::ledger::LedgerFile;
use crate::deployment::served_database::{self, ServedDatabase};

const MAX_PRINTED_NAMES: usize = 10;

/// What a fact of the host's ledger has, and the backup lacks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Lack {
    DnssecKeys,
    TsigKey,
    Revocation,
}

pub(super) async fn report(config: &Settings, backup: &Store, print: Print<'_>) -> Result<(), StoreError> {
    let (host, found) = (ServedDatabase::load(config), served_database::read(backup).await?);
    let is_known = host.mark_of(&found).is_some() || host.id == found.deployment;
    let (Some(folder), Some(deployment), true) = (&host.folder, &found.deployment, is_known) else {
        if host.id.is_some() && found.deployment.is_some() {
            print("warning: this backup is of another deployment than the one that this host serves");
        }
        print(
            "no state folder of the backup's deployment can be read here, so what the backup lacks is unknown",
        );
        return Ok(());
    };
    match local_copy::listing(folder, deployment) {
        Ok(Some(zones)) => report_zones(backup, zones, print).await?,
        Ok(None) => {
            let mark = host.mark_of(&found).unwrap_or_default();
            if let Some((_, false)) = backup.read(|tx| Box::pin(recovery::compare(tx, mark))).await? {
                print(
                    "the backup lacks later changes; this host has no local copy, so those of zones can come \
                     back only from the name servers",
                );
            }
        }
        Err(error) => print(&format!("warning: cannot compare the backup with the local copy: {error}")),
    }
    report_ledger(backup, folder, deployment, print).await
}

async fn report_zones(backup: &Store, mut zones: Listing, print: Print<'_>) -> Result<(), StoreError> {
    let (mut newer, mut after) = (Vec::new(), None);
    loop {
        let page = backup.read(|tx| Box::pin(zone_states::page(tx, after, BATCH_SIZE))).await?;
        let Some(last) = page.last() else { break };
        after = Some(last.id);
        for stored in page.iter().filter(|zone| !zone.withheld) {
            // A new serial alone, as for new signatures, changes no record. A catalog zone is derived again.
            if let Some((name, generation)) = zones.remove(&stored.id)
                && generation > stored.generation
                && stored.kind != ZoneKind::Catalog
            {
                newer.push(name.to_string());
            }
        }
    }
    let missing = Vec::from_iter(zones.into_values().map(|(name, _)| name.to_string()));
    if missing.is_empty() && newer.is_empty() {
        print("the backup has every change in this host's local copy");
        return Ok(());
    }
    print_names("zones", missing, print);
    print_names("changes of zones", newer, print);
    print(
        "if the database is lost, this host brings those zones and changes back from its local copy; after \
         `ordain db restore`, it does not",
    );
    Ok(())
}

async fn report_ledger(
    backup: &Store,
    folder: &Path,
    deployment: &str,
    print: Print<'_>,
) -> Result<(), StoreError> {
    let facts = match LedgerFile::new(folder).facts(deployment).await {
        // Every ledger has a fact about a pool.
        Ok(facts) if facts.is_empty() => Err(String::from("this host has no ledger")),
        facts => facts.map_err(|error| error.to_string()),
    };
    let facts = match facts {
        Ok(facts) => facts,
        Err(reason) => {
            print(&format!("warning: keys and revocations since the backup are unknown: {reason}"));
            return Ok(());
        }
    };
    let stored = backup.read(|tx| Box::pin(ledger::stamps_after(tx, i64::MIN))).await?;
    let stored: HashMap<Subject, Stamp> = stored.into_iter().collect();
    let mut lacks = Vec::new();
    for fact in facts.iter().filter(|fact| fact.stamp.enters_database(stored.get(&fact.subject).copied())) {
        lacks.extend(backup.read(|tx| Box::pin(lack_of(tx, fact))).await?);
    }
    for (what, kind) in [
        ("DNSSEC keys of zones", Lack::DnssecKeys),
        ("TSIG keys", Lack::TsigKey),
        ("revocations", Lack::Revocation),
    ] {
        let names = lacks.iter().filter(|(lack, _)| *lack == kind).map(|(_, name)| name.clone());
        print_names(what, names.collect(), print);
    }
    print(match lacks.is_empty() {
        true => "the backup has every key and revocation in this host's ledger",
        false => "a restore brings those keys and revocations back from this host's ledger",
    });
    Ok(())
}

/// Names what the backup lacks of a newer fact. A credential that was made and revoked after the backup does not count.
async fn lack_of(tx: &mut dyn Tx, fact: &Fact) -> Result<Option<(Lack, String)>, StoreError> {
    Ok(match fact.subject.kind {
        Kind::Signing => {
            let Ok(Some(new)) = fact.state::<Signing>() else { return Ok(None) };
            let old = ledger::load(tx, &[fact.subject]).await?.pop();
            let old =
                old.and_then(|old| old.state::<Signing>().ok()?).map(|old| old.secrets).unwrap_or_default();
            let has_new_key = new.secrets.iter().any(|(id, _)| old.iter().all(|(known, _)| known != id));
            has_new_key.then(|| (Lack::DnssecKeys, new.name.to_string()))
        }
        Kind::TsigKey if fact.body.is_some() => {
            let stored = fact.state::<StoredKey>().ok().flatten();
            stored.map(|stored| (Lack::TsigKey, stored.key.name.as_str().to_owned()))
        }
        _ => credentials::named(tx, fact.subject).await?.map(|name| (Lack::Revocation, name)),
    })
}

fn print_names(what: &str, mut names: Vec<String>, print: Print<'_>) {
    let count = names.len();
    if count == 0 {
        return;
    }
    names.sort_unstable();
    names.truncate(MAX_PRINTED_NAMES);
    let more = if count > MAX_PRINTED_NAMES { ", …" } else { "" };
    print(&format!("the backup lacks {what} ({count}): {}{more}", printable(&names.join(", "))));
}

//! Applies saved versions on a person's word.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use ordain_config::Settings;
use ordain_domain::dns::name::Name;
use ordain_domain::dnssec::newer_copy::breaks_validation;
use ordain_domain::ids::ProjectId;
use ordain_domain::suggestion::{printable, suggest};
use ordain_domain::time::Timestamp;
use ordain_domain::zone::edit_id::EditId;
use ordain_domain::zone::recovery::{Outcome, Served};
use ordain_runtime::clock::Clock;
use ordain_store::repo::admin::trouble;
use ordain_store::repo::ledger::states::Signing;
use ordain_store::repo::recovered_zones::{self, Dismissed, Saved};
use ordain_store::repo::{key_holds, ledger, recovery};
use ordain_store::{Store, StoreError, Tx};

use super::recover_from_deposit;
use crate::actors::central::recovery::{Failure, Recovery};
use crate::actors::central::repair::saving::Saver;
use crate::actors::unconfirmed::Unconfirmed;
use crate::deployment::backups::Print;
use crate::deployment::{Dependencies, deposit};

/// The project of the token that `ordain init` makes.
pub(in crate::deployment) const ADMIN_PROJECT: &str = "admin";

/// Which saved versions are applied, and how.
#[derive(Debug, Clone, Default)]
pub struct Choice {
    /// `None` for all zones.
    pub zone: Option<Name>,
    /// The owner of a zone whose version names none. The default is the administrator's project, on a site without others.
    pub project: Option<ProjectId>,
    /// A signed version is applied even if the database lacks its keys.
    pub accepts_key_loss: bool,
}

/// The numbers of versions that were applied, and that stay saved.
#[derive(Debug, Clone, Copy, Default)]
pub(in crate::deployment) struct Counts {
    pub(in crate::deployment) applied: usize,
    pub(in crate::deployment) refused: usize,
}

/// Applies, as one edit, the last version of each chosen zone among those that were saved at `since` or later.
pub(in crate::deployment) async fn apply(
    store: &Store,
    choice: &Choice,
    since: Timestamp,
    print: Print<'_>,
) -> Result<Counts, StoreError> {
    let edit = EditId::random();
    let mut applied = Vec::new();
    let mut refused = 0;
    let admin = &ProjectId::new(ADMIN_PROJECT);
    let has_tenants = store.read(|tx| Box::pin(trouble::has_other_project(tx, admin))).await?;
    let default_owner = choice.project.as_ref().or_else(|| (!has_tenants).then_some(admin));
    for Saved { mut gap, host, mut served, .. } in versions(store, choice, since).await? {
        let (name, saved_id) = (served.name.clone(), served.id);
        gap.edit = edit;
        if let Some(Signing { zone, project, .. }) = store.read(|tx| Box::pin(signer_of(tx, &served))).await?
        {
            (served.id, served.project) = (zone, project);
        }
        let assumed = default_owner.filter(|_| served.project.is_none());
        served.project = served.project.or_else(|| assumed.cloned());
        served.is_signed &= !choice.accepts_key_loss;
        match (Recovery { store, clock: Clock::system(), gap, host: &host }).apply(&served).await {
            Ok(()) => {
                let owner = assumed
                    .map(|id| format!(", for the project {}", printable(id.as_str())))
                    .unwrap_or_default();
                print(&format!("recovered {name} from {}{owner}", printable(&host)));
                if let Some(hold) = store.read(|tx| Box::pin(key_holds::in_force(tx, served.id))).await? {
                    print(&format!("warning: {name} is not published yet: {}", hold.describe()));
                }
                applied.push((gap, [saved_id, served.id]));
            }
            Err(Failure::Store(error)) if error.may_pass() => return Err(error),
            Err(failure) => {
                let command = suggest("ordain db recover {} --apply", &[&name]);
                print(&format!("warning: {name} stays saved, for `{command}`: {failure}"));
                refused += 1;
            }
        }
    }
    for &(gap, ids) in &applied {
        Recovery { store, clock: Clock::system(), gap, host: "" }.publish().await?;
        for id in ids {
            store
                .transact(|tx| Box::pin(recovered_zones::dismiss(tx, Dismissed::One(gap.kept_mark, id))))
                .await?;
        }
    }
    if !applied.is_empty() {
        print(&format!(
            "recovered as one edit, which `ordain zone undo --edit {edit} --all-projects` reverses"
        ));
    }
    Ok(Counts { applied: applied.len(), refused })
}

/// Finds the lost zone whose keys have signed a version without an owner. A name server knows no zone's id, and only
/// under that id does the zone get its keys from the ledger.
async fn signer_of(tx: &mut dyn Tx, served: &Served) -> Result<Option<Signing>, StoreError> {
    if served.project.is_some() || !served.is_signed {
        return Ok(None);
    }
    let has_its_keys = |signing: &Signing| {
        let own = signing.state.as_ref().map(|state| state.lifecycle.dnskeys()).unwrap_or_default();
        signing.pool == served.pool_id && !breaks_validation(&served.dnskeys(), &own)
    };
    Ok(ledger::signings_without_zone(tx, &served.name).await?.into_iter().find(has_its_keys))
}

/// The last version of each chosen name in each pool. One that an applied version has superseded must be named.
async fn versions(store: &Store, choice: &Choice, since: Timestamp) -> Result<Vec<Saved>, StoreError> {
    let mut versions = Vec::new();
    for name in names(store, choice).await? {
        let mut saved = store.read(|tx| Box::pin(recovered_zones::saved(tx, &name, since))).await?;
        let mut pools = BTreeSet::new();
        saved.retain(|one| (choice.zone.is_some() || !one.is_superseded) && pools.insert(one.served.pool_id));
        versions.extend(saved);
    }
    Ok(versions)
}

/// Children come first, so that their parents find them, and are signed with their DS records.
async fn names(store: &Store, choice: &Choice) -> Result<Vec<Name>, StoreError> {
    if let Some(name) = &choice.zone {
        return Ok(vec![name.clone()]);
    }
    let mut names = BTreeSet::new();
    for outcome in Outcome::ALL.into_iter().filter(|outcome| outcome.has_version()) {
        let open = store.read(|tx| Box::pin(recovered_zones::open(tx, outcome, u32::MAX))).await?;
        names.extend(open.into_iter().map(|zone| zone.name));
    }
    let mut names = Vec::from_iter(names);
    names.sort_by_key(|name| Reverse(name.label_count()));
    Ok(names)
}

/// Makes a SQLite database the deployment's again, and gives it all that the second servers and the name servers have.
pub(in crate::deployment) async fn take_over(
    settings: &Settings,
    store: &Store,
    deposit: deposit::Deposit,
    print: Print<'_>,
) -> Result<(), StoreError> {
    let clock = Clock::system();
    let began_at = clock.now();
    let remembered = store.read(|tx| Box::pin(recovery::successor(tx, began_at))).await?;
    let successor =
        Timestamp::from_micros(deposit.head.incarnation.max(remembered.unwrap_or(0)).saturating_add(1));
    let saver = Saver::new(Dependencies::real().name_servers(settings, store, Unconfirmed::default()));
    recover_from_deposit(store, clock, &saver, deposit, None).await?;
    apply(store, &Choice::default(), began_at, print).await?;
    store.transact(|tx| Box::pin(recovery::accept(tx, clock.now().max(successor)))).await
}

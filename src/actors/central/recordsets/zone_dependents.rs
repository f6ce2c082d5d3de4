//! Lists the records of other zones that depend on a zone, for a user who is about to delete it.

use ordain_domain::auth::policy::Rule;
use ordain_domain::auth::policy::Target;
use ordain_domain::zone::Zone;
use ordain_domain::zone::check::changes::{MAX_WARNINGS, Reach};
use ordain_domain::zone::check::{Excerpt, Set, zone_dependents};
use ordain_store::repo::{Effort, ListError};
use ordain_store::{StoreError, Tx};

use super::dependents;
use super::warnings::with_names;
use crate::actors::central::CentralService;
use crate::actors::central::api::warnings::{FindZoneDependents, ZoneDependents};
use crate::transport::{Cx, Fault, Handle, Open};

impl Handle<FindZoneDependents> for CentralService {
    async fn handle(&self, cx: &Cx, m: FindZoneDependents) -> Result<Open<ZoneDependents>, Fault> {
        let zone = &self.visible_zone(cx, m.zone_id).await?;
        self.allow(cx, Rule::FindRecordsets, &Target::owned_by(cx.caller.project.as_ref()))?;
        // No index knows the names in record data, so this always counts as a search.
        let found = self.searches.list(&self.store, cx, |tx, effort| {
            Box::pin(async move {
                match effort {
                    Effort::Indexed => Err(ListError::NeedsSearch),
                    Effort::Search => Ok(find(tx, cx, zone).await?),
                }
            })
        });
        found.await.map(Open)
    }
}

async fn find(tx: &mut dyn Tx, cx: &Cx, zone: &Zone) -> Result<ZoneDependents, StoreError> {
    let sets = dependents::in_other_zones(tx, cx, zone, &Reach::of_zone(&zone.name)).await?;
    let judge = |set: &Set, excerpt: &Excerpt| zone_dependents::among(&zone.name, set, excerpt);
    let found = with_names(tx, zone.id, &sets, &mut Excerpt::default(), judge).await?;
    let mut records = Vec::from_iter(found.into_iter().flatten());
    let total = records.len();
    records.truncate(MAX_WARNINGS);
    Ok(ZoneDependents { records, total })
}

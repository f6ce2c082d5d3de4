//! Lists the records of other zones that depend on a zone, for a user who is about to delete it.

use ordain_domain::auth::policy::Rule;
use ordain_domain::auth::policy::Target;
use ordain_domain::zone::Zone;
use ordain_domain::zone::check::changes::{MAX_WARNINGS, Reach};
use ordain_domain::zone::check::dependents::Place;
use ordain_domain::zone::check::{Excerpt, Set, zone_dependents};
use ordain_store::repo::{Effort, ListError};
use ordain_store::{StoreError, Tx};

use super::dependents;
use super::excerpts::{self, Extent};
use crate::actors::central::CentralService;
use crate::actors::central::api::warnings::{FindZoneDependents, ZoneDependents};
use crate::transport::{Cx, Fault, Handle, Open};

impl Handle<FindZoneDependents> for CentralService {
    async fn handle(&self, cx: &Cx, m: FindZoneDependents) -> Result<Open<ZoneDependents>, Fault> {
        let zone = &self.visible_zone(cx, m.zone_id).await?;
        self.allow(cx, Rule::FindRecordsets, &Target::owned_by(cx.caller.project.as_ref()))?;
        // Many records may depend on a zone, so this always counts as a search.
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
    let mut gap = None;
    let mut sets = dependents::search(tx, cx, zone, &Reach::of_zone(&zone.name), &mut gap).await?;
    sets.retain(|(_, place)| *place == Place::OtherZone);
    let judge = |(set, _): &(Set, Place), excerpt: &Excerpt| zone_dependents::among(&zone.name, set, excerpt);
    let found = excerpts::judge(tx, zone.id, &sets, Extent::All(cx), &mut Excerpt::default(), judge).await?;
    let is_incomplete = gap.is_some() || found.iter().flatten().count() < sets.len();
    let mut records = Vec::from_iter(found.into_iter().flatten().flatten());
    let total = records.len();
    records.truncate(MAX_WARNINGS);
    Ok(ZoneDependents { records, total, is_incomplete })
}

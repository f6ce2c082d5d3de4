//! The handlers for [`crate::actors::central::api::activity`].

use ordain_domain::auth::policy::Rule;
use ordain_domain::auth::policy::Target;
use ordain_domain::zone::activity::{Changes, OriginFilter};
use ordain_store::repo::activity::Listing;

use crate::actors::central::CentralService;
use crate::actors::central::api::activity::{FindChanges, FindChangesByOrigin};
use crate::actors::central::policy::authorize::scope;
use crate::actors::central::policy::remote::combine_queries;
use crate::transport::{Cx, Fault, Handle, Open};

impl Handle<FindChanges> for CentralService {
    async fn handle(&self, cx: &Cx, m: FindChanges) -> Result<Open<Changes>, Fault> {
        self.list_changes(
            cx,
            &FindChangesByOrigin { selection: m.selection, origin: OriginFilter::default() },
        )
        .await
    }
}

impl Handle<FindChangesByOrigin> for CentralService {
    async fn handle(&self, cx: &Cx, m: FindChangesByOrigin) -> Result<Open<Changes>, Fault> {
        self.list_changes(cx, &m).await
    }
}

impl CentralService {
    async fn list_changes(&self, cx: &Cx, m: &FindChangesByOrigin) -> Result<Open<Changes>, Fault> {
        match m.selection.zone_id {
            Some(id) => self.allow_zone(cx, Rule::FindZoneChanges, &self.visible_zone(cx, id).await?)?,
            None => self.allow(cx, Rule::FindZones, &Target::owned_by(cx.caller.project.as_ref()))?,
        }
        let (scope, among) = (scope(cx), cx.caller.rule_zones());
        let listing =
            &Listing { scope: &scope, among: among.as_deref(), selection: &m.selection, origin: m.origin };
        let (mut page, zones) =
            self.searches.list(&self.store, cx, |tx, effort| Box::pin(listing.page(tx, effort))).await?;
        // A policy can close the history of single zones.
        let verdicts: Vec<_> =
            zones.iter().map(|zone| self.is_allowed_zone(cx, Rule::FindZoneChanges, zone)).collect();
        if let Some(queries) = combine_queries(verdicts.iter().filter_map(|verdict| verdict.as_ref().err())) {
            return Err(queries);
        }
        for (zone, is_allowed) in zones.iter().zip(verdicts) {
            if !is_allowed? {
                page.items.retain(|change| change.position.zone_id != zone.id);
            }
        }
        // Only an undo selects one zone, and a plan from a shortened change would be incomplete.
        if m.selection.zone_id.is_some() && page.items.iter().any(|change| change.is_shortened) {
            let message = "The change is too large to undo; roll the zone back instead";
            return Err(Fault::too_large("change_too_large", message));
        }
        Ok(Open(page))
    }
}

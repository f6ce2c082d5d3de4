//! Handler for [`GetAliasStatuses`].

use std::collections::BTreeMap;

use ordain_domain::dns::name::Name;
use ordain_domain::ids::{RecordsetId, ZoneId};
use ordain_domain::zone::alias::AliasError;
use ordain_domain::zone::alias::refresh::Status;
use ordain_domain::zone::occlusion::Cuts;
use ordain_store::repo::{aliases, occlusion};
use ordain_store::{StoreError, Tx};

use crate::actors::central::CentralService;
use crate::actors::central::api::aliases::GetAliasStatuses;
use crate::actors::central::policy::authorize::expect_worker;
use crate::transport::{Cx, Fault, Handle};

impl Handle<GetAliasStatuses> for CentralService {
    async fn handle(&self, cx: &Cx, m: GetAliasStatuses) -> Result<Vec<(RecordsetId, Status)>, Fault> {
        expect_worker(cx)?;
        Ok(self.store.read(|tx| Box::pin(self.alias_statuses(tx, &m.0))).await?)
    }
}

impl CentralService {
    async fn alias_statuses(
        &self,
        tx: &mut dyn Tx,
        ids: &[RecordsetId],
    ) -> Result<Vec<(RecordsetId, Status)>, StoreError> {
        let all = aliases::get_all(tx, ids).await?;
        // Nothing hides the apex.
        let mut below_apex: BTreeMap<ZoneId, (&Name, Vec<&Name>)> = BTreeMap::new();
        for stored in all.values().filter(|stored| stored.alias.name != stored.apex) {
            below_apex.entry(stored.zone_id).or_insert((&stored.apex, Vec::new())).1.push(&stored.alias.name);
        }
        let mut cuts: BTreeMap<ZoneId, Cuts> = BTreeMap::new();
        for (zone, (apex, names)) in below_apex {
            cuts.insert(zone, occlusion::cuts_above(tx, zone, apex, &names).await?);
        }
        let switched_off = (!self.alias.is_enabled()).then(|| AliasError::SwitchedOff.to_string());
        let (now, mut statuses) = (self.clock.now(), Vec::new());
        for (id, stored) in all {
            let name = &stored.alias.name;
            let cut = cuts.get(&stored.zone_id);
            let cut = cut.and_then(|cuts| cuts.delegation_over(name).or_else(|| cuts.dname_above(name)));
            let hidden =
                cut.map(|cut| format!("The addresses are hidden by the NS or DNAME records at {cut}"));
            statuses.push((id, stored.alias.status(hidden.or_else(|| switched_off.clone()), now)));
        }
        Ok(statuses)
    }
}

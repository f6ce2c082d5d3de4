//! Applies the limit of `[alias]` to writes.

use ordain_domain::dns::record_type::RecordType;
use ordain_domain::ids::{ProjectId, ZoneId};
use ordain_domain::zone::Zone;
use ordain_domain::zone::occlusion::Write;
use ordain_domain::zone::recordset::Recordset;
use ordain_store::Tx;
use ordain_store::repo::aliases;

use crate::actors::central::CentralService;
use crate::actors::central::error::CentralError;
use crate::transport::Fault;

impl CentralService {
    /// Refuses writes that add aliases beyond the limit of the zone's project.
    pub(crate) async fn check_added_aliases(
        &self,
        tx: &mut dyn Tx,
        zone: &Zone,
        writes: &[Write<'_>],
    ) -> Result<(), CentralError> {
        let count = |set: Option<&Recordset>| u64::from(set.is_some_and(|set| set.kind == RecordType::ALIAS));
        let before: u64 = writes.iter().map(|(before, _)| count(*before)).sum();
        let after: u64 = writes.iter().map(|(_, after)| count(*after)).sum();
        match &zone.project_id {
            Some(project) if after > before => self.admit_aliases(tx, project, zone.id, after - before).await,
            _ => Ok(()),
        }
    }

    /// Checks that `project` may have the aliases of `zone`, and `added` more.
    pub(crate) async fn admit_aliases(
        &self,
        tx: &mut dyn Tx,
        project: &ProjectId,
        zone: ZoneId,
        added: u64,
    ) -> Result<(), CentralError> {
        let own = aliases::count_in_zone(tx, zone).await? + added;
        if own == 0 {
            return Ok(());
        }
        let (total, limit) =
            (own + aliases::count_elsewhere(tx, project, zone).await?, self.alias.max_per_project);
        if total <= u64::from(limit) {
            return Ok(());
        }
        let message = format!(
            "Quota exceeded for aliases. The project would have {total}; [alias] max_per_project is {limit}."
        );
        Err(Fault::too_large("over_quota", message).into())
    }
}

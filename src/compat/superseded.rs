//! The handlers for the messages that Ordain no longer sends. A process of an earlier release sends them during a
//! rolling upgrade, so they stay in the services' tables.
//!
//! | Superseded message | Its successor |
//! |---|---|
//! | [`GetDnssec`] | [`GetSigning`] |
//! | [`ChangeDnssec`] | [`ChangeSigning`] |
//! | [`FindDnssecDue`] | [`FindDnssecChecks`] |
//! | [`AdvanceDnssec`] | [`ReportDnssecChecks`] |
//! | [`CreateImport`] | `StartImport` |
//! | [`TakeZone`] | [`PublishZone`] |

use crate::actors::central::CentralService;
use crate::actors::central::api::dnssec::{
    AdvanceDnssec, ChangeDnssec, Command, DnssecStatus, DueZone, FindDnssecDue, GetDnssec, Probe,
};
use crate::actors::central::api::signing::{
    ChangeSigning, Checked, DueCheck, FindDnssecChecks, GetSigning, ReportDnssecChecks, Request,
};
use crate::actors::central::api::tasks::CreateImport;
use crate::actors::worker::WorkerService;
use crate::actors::worker::api::PublishZone;
use crate::actors::worker::api::take_zone::TakeZone;
use crate::domain::dnssec::move_in::Choices;
use crate::domain::ids::ZoneId;
use crate::domain::zone::task::Task;
use crate::transport::{Cx, Fault, Handle};

impl Handle<GetDnssec> for CentralService {
    async fn handle(&self, cx: &Cx, GetDnssec(id): GetDnssec) -> Result<DnssecStatus, Fault> {
        Ok(self.handle(cx, GetSigning(id)).await?.status)
    }
}

impl Handle<ChangeDnssec> for CentralService {
    async fn handle(&self, cx: &Cx, m: ChangeDnssec) -> Result<DnssecStatus, Fault> {
        let request = match m.command {
            Command::Configure { enabled, denial, algorithm, scheme } => Request::Configure {
                enabled,
                choices: Choices { denial, algorithm, scheme, ..Choices::default() },
            },
            Command::RollOver(role) => Request::RollOver(role),
            Command::Confirm => Request::Confirm,
        };
        Ok(self.handle(cx, ChangeSigning { zone_id: m.zone_id, request }).await?.status)
    }
}

impl Handle<FindDnssecDue> for CentralService {
    async fn handle(
        &self,
        cx: &Cx,
        FindDnssecDue { leases, limit }: FindDnssecDue,
    ) -> Result<Vec<DueZone>, Fault> {
        let due = |DueCheck { id, revision, parent, .. }| DueZone {
            id,
            revision,
            probe: parent.map(|(name, resolvers)| Probe::Ds(name, resolvers)),
        };
        Ok(self.handle(cx, FindDnssecChecks { leases, limit }).await?.into_iter().map(due).collect())
    }
}

impl Handle<AdvanceDnssec> for CentralService {
    async fn handle(&self, cx: &Cx, m: AdvanceDnssec) -> Result<Vec<ZoneId>, Fault> {
        let checked = |(id, revision, parent)| Checked { id, revision, served: None, parent };
        self.handle(
            cx,
            ReportDnssecChecks { leases: m.leases, zones: m.zones.into_iter().map(checked).collect() },
        )
        .await
    }
}

impl Handle<CreateImport> for CentralService {
    async fn handle(&self, cx: &Cx, m: CreateImport) -> Result<Task, Fault> {
        self.accept_import::<CreateImport>(cx, m, None, None, None, false).await
    }
}

impl Handle<TakeZone> for WorkerService {
    async fn handle(&self, cx: &Cx, m: TakeZone) -> Result<bool, Fault> {
        self.handle(cx, PublishZone { zone: m.zone.id }).await.map(|()| false)
    }
}

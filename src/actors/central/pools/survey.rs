//! Handler for [`crate::actors::central::api::survey`].

use ordain_domain::pool::survey::PoolSurvey;
use ordain_store::repo::survey;

use crate::actors::central::CentralService;
use crate::actors::central::api::survey::SurveyPools;
use crate::actors::central::policy::authorize::expect_worker;
use crate::transport::{Cx, Fault, Handle};

impl Handle<SurveyPools> for CentralService {
    async fn handle(&self, cx: &Cx, _: SurveyPools) -> Result<Vec<PoolSurvey>, Fault> {
        expect_worker(cx)?;
        Ok(self.store.read(|tx| Box::pin(survey::all(tx))).await?)
    }
}

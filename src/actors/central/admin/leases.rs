//! Handler for [`crate::actors::central::api::leases`].

use ordain_store::repo::fences;

use crate::actors::central::CentralService;
use crate::actors::central::api::leases::FindGreatestToken;
use crate::transport::{Cx, Fault, Handle};

impl Handle<FindGreatestToken> for CentralService {
    async fn handle(&self, cx: &Cx, _: FindGreatestToken) -> Result<u64, Fault> {
        self.allow_housekeeping(cx)?;
        Ok(self.store.read(|tx| Box::pin(fences::greatest(tx))).await?)
    }
}

//! Handlers for [`crate::actors::central::api::deposits`]. Only an admin may use a deposit.

use ordain_domain::service::deposit::{BACKUP_PREFIX, Page};
use ordain_store::StoreError;
use ordain_store::repo::deposits;

use crate::actors::central::CentralService;
use crate::actors::central::api::deposits::{ReadDeposit, WriteDeposit};
use crate::transport::{Cx, Fault, Handle, Open};

const PAGE_SIZE: u32 = 200;

impl Handle<ReadDeposit> for CentralService {
    async fn handle(&self, cx: &Cx, m: ReadDeposit) -> Result<Open<Page>, Fault> {
        self.allow_housekeeping(cx)?;
        let ReadDeposit { id, after } = &m;
        let page = self.store.read(|tx| {
            Box::pin(async move {
                let entries = match after {
                    Some(after) => deposits::page(tx, id, after, PAGE_SIZE).await?,
                    None => Vec::new(),
                };
                Ok::<_, StoreError>(Page { head: deposits::head(tx, id).await?, entries })
            })
        });
        Ok(Open(page.await?))
    }
}

impl Handle<WriteDeposit> for CentralService {
    async fn handle(&self, cx: &Cx, m: WriteDeposit) -> Result<bool, Fault> {
        self.allow_housekeeping(cx)?;
        let WriteDeposit { id, mut change } = m;
        if id.starts_with(BACKUP_PREFIX) {
            self.store.read(|tx| Box::pin(deposits::expect_room(tx, &change.entries))).await?;
        }
        // One wrong clock must not expire a revocation.
        change.time = change.time.min(self.clock.now().micros());
        Ok(self.store.transact(|tx| Box::pin(deposits::write(tx, &id, &change))).await?)
    }
}

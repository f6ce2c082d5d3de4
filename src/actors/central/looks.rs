//! Zones and recordsets that are asked for by their ids at the same time are read together, where a look at several costs little
//! more than at one.
//!
//! Invariant: a look begins after all those it is for have asked.

use std::fmt::Debug;
use std::hash::Hash;
use std::marker::PhantomData;

use futures::future::BoxFuture;
use tokio::sync::oneshot;

use super::CentralService;
use super::error::CentralError;
use super::lines::{self, Line, Lines, Turn};
use crate::domain::ids::{RecordsetId, ZoneId};
use crate::domain::zone::Zone;
use crate::store::repo::recordsets::{self, Located};
use crate::store::repo::zones;
use crate::store::{StoreError, Tx};
use crate::transport::Fault;

/// The id of something that can be looked at.
pub(super) trait Key: Copy + Ord + Hash + Debug + Send + Sync + 'static {
    /// What is seen.
    type Seen: Clone + Debug + Send;

    /// The id of that.
    fn of(seen: &Self::Seen) -> Self;

    /// Where those stand who want to see one.
    fn lines(looks: &Looks) -> &Lines<Looking<Self>>;

    /// Those that are there, by one statement.
    fn read(
        tx: &mut dyn Tx,
        ids: &[Self],
    ) -> impl Future<Output = Result<Vec<Self::Seen>, StoreError>> + Send;
}

impl Key for ZoneId {
    type Seen = Zone;

    fn of(seen: &Zone) -> Self {
        seen.id
    }

    fn lines(looks: &Looks) -> &Lines<Looking<Self>> {
        &looks.zones
    }

    async fn read(tx: &mut dyn Tx, ids: &[Self]) -> Result<Vec<Zone>, StoreError> {
        zones::get_all(tx, ids).await
    }
}

impl Key for RecordsetId {
    type Seen = Located;

    fn of(seen: &Located) -> Self {
        seen.set.id
    }

    fn lines(looks: &Looks) -> &Lines<Looking<Self>> {
        &looks.recordsets
    }

    async fn read(tx: &mut dyn Tx, ids: &[Self]) -> Result<Vec<Located>, StoreError> {
        recordsets::locate(tx, ids).await
    }
}

/// All who want to see something.
#[derive(Debug, Default)]
pub(super) struct Looks {
    zones: Lines<Looking<ZoneId>>,
    recordsets: Lines<Looking<RecordsetId>>,
}

/// The line of those who ask by one kind of id.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) struct Looking<K>(PhantomData<K>);

impl<K: Key> Line for Looking<K> {
    type Waiting = (K, oneshot::Sender<Result<Option<K::Seen>, Fault>>);

    fn lines(central: &CentralService) -> &Lines<Self> {
        K::lines(&central.looks)
    }

    fn serve(
        self,
        central: &CentralService,
        waiting: Vec<Self::Waiting>,
        turn: Turn<Self>,
    ) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            let mut ids: Vec<K> = waiting.iter().map(|(id, _)| *id).collect();
            ids.sort_unstable();
            ids.dedup();
            let found = central.look_at_all(&ids).await;
            for (id, to) in waiting {
                let own = found.as_ref().map(|all| all.iter().find(|seen| K::of(seen) == id).cloned());
                // Whoever went away does not want it.
                drop(to.send(own.map_err(Fault::clone)));
            }
            drop(turn);
        })
    }
}

impl CentralService {
    /// What has this id, whoever owns it.
    pub(super) async fn look_at<K: Key>(&self, id: K) -> Result<Option<K::Seen>, Fault> {
        if !self.store.is_worth_sharing() {
            return Ok(self.look_at_all(&[id]).await?.pop());
        }
        let (to, outcome) = oneshot::channel();
        self.stand_in(Looking::<K>(PhantomData), (id, to)).await;
        lines::outcome(outcome).await
    }

    async fn look_at_all<K: Key>(&self, ids: &[K]) -> Result<Vec<K::Seen>, Fault> {
        let found = self.store.read(|tx| {
            Box::pin(async move {
                tx.expect_one();
                tx.expect_few();
                K::read(tx, ids).await.map_err(CentralError::Store)
            })
        });
        Ok(found.await?)
    }
}

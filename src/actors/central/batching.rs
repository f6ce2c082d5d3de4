//! Lines of those who want work done that is cheaper done together.
//!
//! Whoever finds nobody at work in a line takes the turn. Those that come meanwhile line up, and when the turn is over up to
//! [`MOST`] of them are served together, in the order in which they came.
//!
//! Invariants: a line that somebody stands in has somebody at work; whoever is served is answered, or learns that the work was
//! given up.

use std::collections::{HashMap, VecDeque};
use std::fmt;
use std::hash::Hash;

use futures::future::BoxFuture;
use parking_lot::Mutex;
use tokio::runtime::Handle;
use tokio::sync::oneshot;

use super::CentralService;
use super::error::CentralError;
use crate::store::StoreError;
use crate::transport::{Cx, Fault};

/// So many are served together at most: others want to write, too.
const MOST: usize = 32;

/// Names a line, and knows how those in it are served.
pub(super) trait Line: Clone + Eq + Hash + fmt::Debug + Send + Sync + 'static {
    /// Who stands in it, and where his outcome goes.
    type Waiting: fmt::Debug + Send + 'static;

    /// All lines of this kind.
    fn lines(central: &CentralService) -> &Lines<Self>;

    /// Serves them. The next are served when the turn is dropped, which may be as soon as they have nothing to wait for.
    fn serve(
        self,
        central: &CentralService,
        waiting: Vec<Self::Waiting>,
        turn: Turn<Self>,
    ) -> BoxFuture<'_, ()>;
}

/// The lines of one kind. There is one exactly while somebody is at work.
#[derive(Debug)]
pub(super) struct Lines<L: Line>(Mutex<HashMap<L, VecDeque<L::Waiting>>>);

impl<L: Line> Default for Lines<L> {
    fn default() -> Self {
        Self(Mutex::default())
    }
}

/// The turn of one line. Its end passes it on to a task of its own if somebody stands in the line, and ends the line if not.
#[derive(Debug)]
pub(super) struct Turn<L: Line> {
    central: CentralService,
    line: L,
}

impl<L: Line> Turn<L> {
    /// Those whose turn it is.
    fn next(&self) -> Vec<L::Waiting> {
        let mut lines = L::lines(&self.central).0.lock();
        lines.get_mut(&self.line).map_or_else(Vec::new, |line| line.drain(..line.len().min(MOST)).collect())
    }

    async fn work(self) {
        let (central, line, waiting) = (self.central.clone(), self.line.clone(), self.next());
        line.serve(&central, waiting, self).await;
    }
}

impl<L: Line> Drop for Turn<L> {
    fn drop(&mut self) {
        let mut lines = L::lines(&self.central).0.lock();
        let is_wanted = lines.get(&self.line).is_some_and(|line| !line.is_empty());
        match Handle::try_current() {
            Ok(runtime) if is_wanted => {
                drop(lines);
                // The turn is made there: a runtime that is closing drops the task at once, and with it a turn that would
                // want to be passed on again.
                let (central, line) = (self.central.clone(), self.line.clone());
                drop(runtime.spawn(async move { Self { central, line }.work().await }));
            }
            // Whoever stands in it without a runtime is answered as lost.
            _ => drop(lines.remove(&self.line)),
        }
    }
}

impl CentralService {
    /// Stands in a line, and serves it if nobody does.
    pub(super) async fn stand_in<L: Line>(&self, line: L, waiting: L::Waiting) {
        if let Some(turn) = self.line_up(line, waiting) {
            // Those that came with it are in the line after this.
            tokio::task::yield_now().await;
            turn.work().await;
        }
    }

    /// Stands in a line; a task of its own serves it if nobody does.
    pub(super) fn pass_on<L: Line>(&self, line: L, waiting: L::Waiting) {
        // The end of a turn gives it to a task of its own, since somebody stands in the line.
        drop(self.line_up(line, waiting));
    }

    /// Lines up; the turn, if nobody has it.
    fn line_up<L: Line>(&self, line: L, waiting: L::Waiting) -> Option<Turn<L>> {
        let mut lines = L::lines(self).0.lock();
        let nobody = !lines.contains_key(&line);
        lines.entry(line.clone()).or_default().push_back(waiting);
        nobody.then(|| Turn { central: self.clone(), line })
    }
}

/// What came of a place in a line.
pub(super) async fn outcome<T>(outcome: oneshot::Receiver<Result<T, Fault>>) -> Result<T, Fault> {
    let lost = || Fault::unavailable("instance_lost", "the work was given up").and_maybe_done();
    outcome.await.unwrap_or_else(|_| Err(lost()))
}

/// What became of each request whose work was tried in one transaction; `None` for those that are to be tried by themselves.
pub(super) fn settled<'a, T>(
    done: Result<Vec<Option<T>>, StoreError>,
    requests: impl ExactSizeIterator<Item = &'a Cx>,
) -> Vec<Option<Result<T, Fault>>> {
    match done {
        Ok(done) => done.into_iter().map(|done| done.map(Ok)).collect(),
        Err(error @ (StoreError::Unavailable { .. } | StoreError::Unsettled { .. })) => {
            let fault = Fault::from(CentralError::Store(error));
            // Under a key it is known afterwards what came of it.
            let is_known = |cx: &Cx| fault.maybe_done && cx.once.is_some();
            requests.map(|cx| (!is_known(cx)).then(|| Err(fault.clone()))).collect()
        }
        Err(error) => {
            tracing::debug!(%error, changes = requests.len(), "each is done by itself");
            Vec::new()
        }
    }
}

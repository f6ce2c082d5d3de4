//! The line of zones that are to be looked at. Whoever has a place looks at as many of them as is good, in one transaction.
//!
//! Invariants: rings for a zone are heeded before the look that is their answer; a zone that somebody else holds keeps none
//! waiting that is looked at with it; whoever stands in the line is answered, unless the worker stops: each asks for a place, and
//! who gets one looks at his own zone in any case.

use std::collections::{HashMap, VecDeque};
use std::sync::Arc;

use futures::future::join_all;
use parking_lot::Mutex;
use tokio::sync::{Mutex as Turn, oneshot};

use super::evaluate::{Finding, look, look_at_free};
use super::throttle::Place;
use crate::actors::worker::context::Core;
use crate::domain::ids::ZoneId;
use crate::store::StoreError;

/// What was found, or why nothing was.
pub(crate) type Looked = Result<Finding, StoreError>;

/// A zone, and where it is said what was found.
type Waiting = (ZoneId, oneshot::Sender<Looked>);

/// The line.
#[derive(Debug, Default)]
pub(crate) struct Looks {
    line: Mutex<VecDeque<Waiting>>,
    /// Held by whoever looks while zones go together: meanwhile the next ones come together.
    turn: Turn<()>,
}

impl Looks {
    /// The zone of who got a place, and the first in the line, `most` together at most; those who went away are left out.
    fn next(&self, own: ZoneId, most: usize) -> Vec<Waiting> {
        let mut line = self.line.lock();
        let place = line.iter().position(|(zone, _)| *zone == own);
        let own = place.and_then(|place| line.remove(place));
        let others = std::iter::from_fn(|| line.pop_front());
        own.into_iter().chain(others).filter(|(_, to)| !to.is_closed()).take(most).collect()
    }
}

/// Gets a zone looked at as soon as there is a place. `None` if the worker stops.
pub(crate) async fn stand_in_line(core: Arc<Core>, zone: ZoneId) -> Option<Looked> {
    let (to, mut found) = oneshot::channel();
    core.looks.line.lock().push_back((zone, to));
    tokio::select! {
        biased;
        found = &mut found => return found.ok(),
        place = core.pace.place() => {
            let tasks = core.tools.tasks.clone();
            tasks.spawn(serve(core, place, zone));
        }
    }
    found.await.ok()
}

/// Looks at a zone and at those who are first in line, then lets the place rest.
async fn serve(core: Arc<Core>, place: Place, own: ZoneId) {
    let together = core.pace.together();
    let turn = if together > 1 { Some(core.looks.turn.lock().await) } else { None };
    let waiting = core.looks.next(own, together);
    let mut found = HashMap::new();
    // Even at one: it is mostly the first of many, which would each be alone as well if it let them pass.
    if turn.is_some() && !waiting.is_empty() {
        let zones: Vec<ZoneId> = waiting.iter().map(|(zone, _)| *zone).collect();
        zones.iter().for_each(|zone| core.desk.heed(*zone));
        match look_at_free(&core, &zones).await {
            Ok(together) => found = together,
            Err(error) => tracing::debug!(%error, zones = zones.len(), "each is looked at by itself"),
        }
    }
    drop(turn);
    let (mut published, mut others) = (0, Vec::new());
    for (zone, to) in waiting {
        match found.remove(&zone) {
            Some(finding) => {
                published += u32::from(finding.is_change());
                // Whoever went away does not want it.
                drop(to.send(Ok(finding)));
            }
            None => others.push(look_at_one(&core, zone, to)),
        }
    }
    published += join_all(others).await.into_iter().map(u32::from).sum::<u32>();
    if published > 0 {
        // None means that the worker stops.
        let _: Option<()> = core.tools.stop.run_until_cancelled(core.pace.rest(place, published)).await;
    }
}

/// Looks at a zone however long somebody holds it. Says whether changes of it were published.
async fn look_at_one(core: &Core, zone: ZoneId, to: oneshot::Sender<Looked>) -> bool {
    core.desk.heed(zone);
    let found = look(core, zone, false).await;
    let is_change = found.as_ref().is_ok_and(Finding::is_change);
    drop(to.send(found));
    is_change
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Who came later may get a place earlier. Were the first in line looked at instead, nobody would be left to look at the last:
    /// the first asks for no place any more once it was answered.
    #[test]
    fn who_gets_a_place_looks_at_his_own_zone() {
        let looks = Looks::default();
        let zones: Vec<ZoneId> = (0..4).map(|_| ZoneId::random()).collect();
        let mut answers = Vec::new();
        for zone in &zones {
            let (to, answer) = oneshot::channel();
            looks.line.lock().push_back((*zone, to));
            answers.push(answer);
        }
        let next = |own, most| looks.next(own, most).into_iter().map(|(zone, _)| zone).collect::<Vec<_>>();
        assert_eq!(next(zones[3], 1), [zones[3]]);
        answers.remove(1);
        assert_eq!(next(zones[2], 2), [zones[2], zones[0]]);
        assert_eq!(next(zones[0], 2), [], "it was looked at with another, and who went away is left out");
    }
}

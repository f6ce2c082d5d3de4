//! Which masters of a target stand still: there, as far as anybody can tell, but without an answer.
//!
//! Name servers that lag because there is much to do are best left alone; those that wait for such a master are not.
//!
//! Invariants: a master counts as silent only if it left two questions in a row without an answer, and then until it answers;
//! whoever wants to know meanwhile waits for the same questions, but not for one that was silent before.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::Mutex as Turn;
use tokio::time::Instant;

use super::context::Tools;
use crate::dns::client::{ExchangeError, PollAnswer};
use crate::domain::dns::host_port::HostPort;
use crate::domain::dns::name::Name;
use crate::domain::ids::TsigKeyId;
use crate::domain::pool::Target;

/// How long a master is taken to answer that did.
const ANSWERS_FOR: Duration = Duration::from_secs(2);
/// How long one that was silent is not asked: whoever leaves it meanwhile is served as well by others.
const SILENT_FOR: Duration = Duration::from_secs(10);
/// Which share the time for an answer.
const QUESTIONS: u32 = 2;
/// Masters remembered; beyond it all are forgotten.
const MOST: usize = 10_000;

/// What is known of one.
#[derive(Debug, Default)]
struct Master {
    /// When it was asked last, and whether it was silent.
    seen: Mutex<Option<(Instant, bool)>>,
    /// For whoever asks it.
    asking: Turn<()>,
}

impl Master {
    fn was_silent(&self) -> bool {
        self.seen.lock().is_some_and(|(_, silent)| silent)
    }

    /// Whether it is silent, as far as it need not be asked.
    fn is_known_to_be(&self) -> Option<bool> {
        let lasts = |silent| if silent { SILENT_FOR } else { ANSWERS_FOR };
        self.seen.lock().filter(|(at, silent)| at.elapsed() < lasts(*silent)).map(|(_, silent)| silent)
    }
}

/// What is known of masters.
#[derive(Debug, Default)]
pub(crate) struct Masters {
    known: Mutex<HashMap<HostPort, Arc<Master>>>,
}

impl Masters {
    /// True if one of a target's masters did not answer when it was asked last.
    pub(crate) fn were_silent(&self, target: &Target) -> bool {
        let known = self.known.lock();
        target.masters.iter().any(|master| known.get(master).is_some_and(|master| master.was_silent()))
    }

    /// Those of a target that do not answer when they are asked about a zone.
    pub(crate) async fn silent(&self, tools: &Tools, target: &Target, zone: &Name) -> Vec<HostPort> {
        let masters = target.masters.iter();
        let found = masters.map(|master| self.is_silent(tools, master, target.tsigkey_id, zone));
        let found = futures::future::join_all(found).await;
        target
            .masters
            .iter()
            .zip(found)
            .filter(|(_, silent)| *silent)
            .map(|(master, _)| master.clone())
            .collect()
    }

    async fn is_silent(&self, tools: &Tools, master: &HostPort, key: Option<TsigKeyId>, zone: &Name) -> bool {
        let known = {
            let mut all = self.known.lock();
            if all.len() >= MOST {
                all.clear();
            }
            Arc::clone(all.entry(master.clone()).or_default())
        };
        if let Some(silent) = known.is_known_to_be() {
            return silent;
        }
        let _asking = match known.asking.try_lock() {
            Ok(asking) => asking,
            Err(_) if known.was_silent() => return true,
            Err(_) => known.asking.lock().await,
        };
        if let Some(silent) = known.is_known_to_be() {
            return silent;
        }
        let mut silent = true;
        for _ in 0..QUESTIONS {
            silent = silent && !answers(tools, master, key, zone).await;
        }
        *known.seen.lock() = Some((Instant::now(), silent));
        silent
    }
}

/// True if anything comes back, or if nothing can be asked.
async fn answers(tools: &Tools, master: &HostPort, key: Option<TsigKeyId>, zone: &Name) -> bool {
    let Ok(by) = tools.signers.get(key).await else { return true };
    let (tcp, limit) = (tools.config.all_tcp, tools.config.poll_timeout / QUESTIONS);
    let answer = tools.poll_by(master, by, zone, tcp, limit).await;
    !matches!(answer, PollAnswer::NoAnswer(ExchangeError::TimedOut { .. } | ExchangeError::Io { .. }))
}

#[cfg(test)]
mod tests;

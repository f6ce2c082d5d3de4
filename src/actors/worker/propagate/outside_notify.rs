//! Sends NOTIFY to an outside secondary, whose key the pool does not name.
//!
//! The order is the zone's keys, no key, and then the pool's keys. At most eight keys are tried.
//!
//! Each of the zone's transfer keys is tried, and no key, until the server accepts one.
//!
//! Every NOTIFY is tried from at most three of the host's own addresses, and from the one that the system chooses.
//!
//! Invariant: the key that a server has accepted is tried first, so a server that follows logs no refusals.

use std::time::Duration;

use ordain_domain::dns::host_port::HostPort;
use ordain_domain::dns::name::Name;
use ordain_domain::ids::{TsigKeyId, ZoneId};
use ordain_domain::pool::outside::Notified;
use ordain_runtime::sync::bounded::Bounded;
use parking_lot::Mutex;
use tokio::time::{Instant, sleep_until};

use super::context::PropagationContext;
use crate::actors::central::api::alarms::FindNotifyKeys;
use crate::dns::client::{ExchangeError, Notify, NotifyError, NotifyPolicy};
use crate::transport::Open;

const MAX_REMEMBERED: usize = 10_000;

/// The key with which each server has last accepted NOTIFY for a zone.
#[derive(Debug)]
pub(crate) struct AcceptedKeys(Mutex<Bounded<(HostPort, Name), Option<TsigKeyId>>>);

impl Default for AcceptedKeys {
    fn default() -> Self {
        Self(Mutex::new(Bounded::new(MAX_REMEMBERED)))
    }
}

impl AcceptedKeys {
    pub(crate) fn has(&self, server: &HostPort, zone: &Name) -> bool {
        self.0.lock().get(&(server.clone(), zone.clone())).is_some()
    }
}

impl PropagationContext {
    /// Tries each key up to `policy.attempts` times, and stops trying one that the server has refused.
    pub(crate) async fn notify_outside(
        &self,
        server: &HostPort,
        zone: ZoneId,
        message: &Notify,
        policy: NotifyPolicy,
    ) -> Notified {
        let subject = (server.clone(), message.zone.clone());
        let once = |first_timeout: Duration| NotifyPolicy { attempts: 1, first_timeout, ..policy };
        let accepted = self.accepted_keys.0.lock().get(&subject).copied();
        if let Some(key) = accepted {
            if self.notify(server, key, message, once(policy.first_timeout)).await.is_ok() {
                return Notified::Accepted;
            }
            self.accepted_keys.0.lock().remove(&subject);
        }
        // If central does not answer, the NOTIFY is sent unsigned.
        let mut keys = self.central.call(FindNotifyKeys(zone)).await.map_or(vec![None], |Open(keys)| keys);
        let mut outcome = Notified::Silent;
        let mut timeout = policy.first_timeout;
        for attempt in 1..=policy.attempts {
            let next_attempt = Instant::now() + timeout;
            for key in std::mem::take(&mut keys) {
                let Err(error) = self.notify(server, key, message, once(timeout)).await else {
                    self.accepted_keys.0.lock().put(subject, key);
                    return Notified::Accepted;
                };
                match refusal(&error) {
                    Some(response) if outcome == Notified::Silent => outcome = Notified::Refused(response),
                    Some(_) => {}
                    None => keys.push(key),
                }
            }
            if keys.is_empty() || attempt == policy.attempts {
                break;
            }
            sleep_until(next_attempt).await;
            timeout = timeout.saturating_mul(2);
        }
        outcome
    }
}

/// What the server has answered, if it has.
fn refusal(error: &NotifyError) -> Option<String> {
    match error {
        NotifyError::Rejected { code } => Some(code.to_string()),
        NotifyError::NoAnswer { source: ExchangeError::BadSignature { source }, .. } => {
            Some(source.to_string())
        }
        NotifyError::NoAnswer { .. } => None,
    }
}

//! Collects the reasons that a process's guards report, and applies what [`Permissions::decide`] makes of them.
//!
//! Invariants:
//! - A report has taken effect on DNS and on messages before the health check shows it.
//! - `ordain status` and `ordain doctor` read the health check, so all three show the same reasons.

use std::collections::BTreeMap;
use std::sync::Arc;

use ordain_domain::service::guards::fitness::{Activity, Permissions, Unfit};
use ordain_domain::service::instances::conditions::DATABASE;
use ordain_runtime::health::Health;
use parking_lot::Mutex;
use tokio::sync::watch;

use crate::dns::server::Responder;

/// A check that can find a process unfit. If several fail one health condition, that shows the message of the first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Guard {
    Database,
    Admission,
    Contents,
    Deposits,
    Copy,
    Centrals,
    Hosts,
    SecretKeys,
    OtherApis,
    FirstPool,
    Freshness,
    Clock,
    Membership,
}

/// The fitness of one process. Cheap to clone.
#[derive(Debug, Clone)]
pub(super) struct Fitness(Arc<Shared>);

#[derive(Debug)]
struct Shared {
    health: Health,
    has_broker: bool,
    permissions: watch::Sender<Permissions>,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    reports: BTreeMap<Guard, Unfit>,
    responder: Option<Arc<Responder>>,
}

impl Fitness {
    pub(super) fn new(health: Health, has_broker: bool) -> Self {
        let permissions = watch::Sender::default();
        Self(Arc::new(Shared { health, has_broker, permissions, state: Mutex::default() }))
    }

    pub(super) fn allows(&self, activity: Activity) -> bool {
        self.0.permissions.borrow().allows(activity)
    }

    /// Follows the permissions, for the parts of the process that ask before they act.
    pub(super) fn permissions(&self) -> watch::Receiver<Permissions> {
        self.0.permissions.subscribe()
    }

    pub(super) fn responder(&self) -> Option<Arc<Responder>> {
        self.0.state.lock().responder.clone()
    }

    /// Puts the name server under the permissions. Call this before it listens.
    pub(super) fn set_responder(&self, responder: Arc<Responder>) {
        let mut state = self.0.state.lock();
        state.responder = Some(responder);
        self.apply(&state);
    }

    /// Replaces the guard's report. `None` says that it finds nothing wrong.
    pub(super) fn report(&self, guard: Guard, unfit: Option<Unfit>) {
        let mut state = self.0.state.lock();
        let new = unfit.as_ref().and_then(|unfit| unfit.reason.condition());
        let old = match unfit {
            Some(unfit) => state.reports.insert(guard, unfit),
            None => state.reports.remove(&guard),
        };
        self.apply(&state);
        let old = old.and_then(|unfit| unfit.reason.condition()).filter(|old| Some(*old) != new);
        for name in new.into_iter().chain(old) {
            self.show(&state, name);
        }
    }

    fn apply(&self, state: &State) {
        let reasons = state.reports.values().map(|unfit| unfit.reason);
        let new = Permissions::decide(reasons, self.0.has_broker);
        if let Some(responder) = &state.responder {
            responder.suspend(!new.allows(Activity::Dns));
            self.0.health.set_dns_answers(new.allows(Activity::Dns));
        }
        self.0.permissions.send_if_modified(|old| std::mem::replace(old, new) != new);
    }

    fn show(&self, state: &State, name: &'static str) {
        let condition = self.0.health.condition(name);
        if let Some(unfit) = state.reports.values().find(|unfit| unfit.reason.condition() == Some(name)) {
            return condition.set_unhealthy(&unfit.message);
        }
        // This logs the recovery. The health report always lists the database, and the others only while they fail.
        condition.set_healthy();
        if name != DATABASE {
            condition.remove();
        }
    }
}

#[cfg(test)]
mod tests {
    use ordain_domain::service::guards::fitness::Reason;
    use ordain_domain::service::instances::conditions::DEPLOYMENT;

    use super::*;

    #[test]
    fn reason_lasts_until_every_guard_has_withdrawn_it() {
        let health = Health::new();
        let fitness = Fitness::new(health.clone(), false);
        let shown = |message: &str| vec![(DEPLOYMENT, Some(message.to_owned()))];
        fitness.report(Guard::Hosts, Some(Unfit::new(Reason::FormerDatabase, "hosts")));
        fitness.report(Guard::Copy, Some(Unfit::new(Reason::WrongDatabase, "copy")));
        assert_eq!(health.report().parts, shown("copy"));
        assert!(!fitness.allows(Activity::Dns));
        fitness.report(Guard::Copy, None);
        assert_eq!(health.report().parts, shown("hosts"));
        assert!(fitness.allows(Activity::Dns) && !fitness.allows(Activity::Writes));
        fitness.report(Guard::Hosts, None);
        assert_eq!(health.report().parts, []);
        assert!(fitness.allows(Activity::Writes));
    }
}

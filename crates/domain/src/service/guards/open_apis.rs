//! Finds an api that asks for no token in a deployment whose other apis do.

use std::collections::BTreeSet;

use crate::ids::ServiceStatusId;
use crate::service::instances::conditions::AUTHENTICATION;
use crate::service::instances::status::{Health, ServiceStatus};
use crate::service::problems::check::Check;
use crate::service::problems::finding::Finding;

pub(crate) const FIX: &str = "write the deployment's [auth] strategy into that api's configuration and restart it, or stop it if it was started by mistake";

/// Whom an api lets in.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Access {
    Authenticated,
    /// The strategy `none` is written out.
    Open,
    /// No strategy is written. Such an api serves only while no other demands authentication.
    OpenByDefault,
}

impl Access {
    pub const ALL: [Self; 3] = [Self::Authenticated, Self::Open, Self::OpenByDefault];

    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Authenticated => "authenticated",
            Self::Open => "open",
            Self::OpenByDefault => "open by default",
        }
    }

    fn is_of(self, api: &ServiceStatus) -> bool {
        api.reported().access == Some(self)
    }
}

/// Returns the host of an api that demands authentication, for an api on `own_host` that is open by default.
///
/// In a cluster, the api of another host counts until `none` is written out there. Otherwise a restart of the others,
/// or a faulty file on all hosts, would open the deployment. For a lone server, such an instance is only its own past.
pub fn authenticating_host<'a>(
    apis: &'a [ServiceStatus],
    own_host: &str,
    is_cluster: bool,
) -> Option<&'a str> {
    let counts = |api: &&ServiceStatus| {
        let mut successors = apis
            .iter()
            .filter(|other| other.hostname == api.hostname && other.created_at > api.heartbeated_at);
        if is_cluster && api.hostname != own_host {
            !successors.any(|other| Access::Open.is_of(other))
        } else {
            matches!(api.health, Health::Up | Health::Warning) && successors.next().is_none()
        }
    };
    let authenticating = apis.iter().filter(|api| Access::Authenticated.is_of(api));
    authenticating.filter(counts).map(|api| api.hostname.as_str()).min()
}

/// Returns the rows that every clean-up must leave, because an api refuses to serve on their word.
pub fn rows_to_keep(statuses: &[ServiceStatus]) -> Vec<ServiceStatusId> {
    if !statuses.iter().any(|api| Access::OpenByDefault.is_of(api)) {
        return Vec::new();
    }
    statuses.iter().filter(|api| Access::Authenticated.is_of(api)).map(|api| api.id).collect()
}

/// The problem of a deployment whose apis all refuse to serve. Their heartbeats show them as UP.
pub(crate) fn all_closed(running: &[&ServiceStatus]) -> Option<Finding> {
    let apis = Vec::from_iter(running.iter().filter(|one| one.service_name == "api"));
    if apis.is_empty() || !apis.iter().all(|api| api.reported().problems.contains_key(AUTHENTICATION)) {
        return None;
    }
    let fix = "write [auth] strategy into the configuration of each api, and restart it";
    Some(Finding::new(Check::Service, "no api serves, because none has an [auth] strategy", fix).about("api"))
}

/// The problem of apis that are open on purpose beside others that are not.
pub(crate) fn finding(running: &[&ServiceStatus]) -> Option<Finding> {
    let mut hosts = BTreeSet::new();
    for open in running.iter().filter(|api| Access::Open.is_of(api)) {
        if running.iter().any(|other| Access::Authenticated.is_of(other) && other.has_run_beside(open)) {
            hosts.insert(open.hostname.as_str());
        }
    }
    if hosts.is_empty() {
        return None;
    }
    let hosts = Vec::from_iter(hosts).join(", ");
    let problem = format!(
        "the api on {hosts} asks for no token, unlike the others: its [auth] strategy is none, so every client is an admin"
    );
    Some(Finding::new(Check::OpenApi, problem, FIX))
}

#[cfg(test)]
mod tests {
    use super::Access::{Authenticated, Open, OpenByDefault};
    use super::Health::{Down, Stopped, Up};
    use super::*;

    fn api(host: &str, access: Access, health: Health, times: (i64, i64)) -> ServiceStatus {
        ServiceStatus::example("api", host, health, times).with("access", access.as_str())
    }

    #[test]
    fn default_gives_way_to_other_apis_but_not_to_its_own_past() {
        for (apis, in_cluster, alone) in [
            (vec![], false, false),
            (vec![api("b", Open, Up, (0, 9))], false, false),
            (vec![api("b", Authenticated, Up, (0, 9))], true, true),
            (vec![api("b", Authenticated, Stopped, (0, 4))], true, false),
            (vec![api("b", Authenticated, Down, (0, 4))], true, false),
            (vec![api("b", Authenticated, Up, (0, 4)), api("b", Open, Up, (5, 9))], false, false),
            (
                vec![api("b", Authenticated, Stopped, (0, 4)), api("b", OpenByDefault, Up, (5, 9))],
                true,
                false,
            ),
            (vec![api("own", Authenticated, Stopped, (0, 4))], false, false),
            (vec![api("own", Authenticated, Up, (0, 9)), api("own", OpenByDefault, Up, (5, 9))], true, true),
        ] {
            let refuses =
                [true, false].map(|is_cluster| authenticating_host(&apis, "own", is_cluster).is_some());
            assert_eq!(refuses, [in_cluster, alone], "{apis:?}");
        }
    }

    #[test]
    fn open_api_is_a_problem_only_beside_one_that_authenticates() {
        for (other, is_problem) in [(Authenticated, true), (Open, false), (OpenByDefault, false)] {
            let found = finding(&[&api("a", Open, Up, (0, 9)), &api("b", other, Up, (0, 9))]);
            assert_eq!(found.is_some(), is_problem, "{other:?}");
        }
    }

    #[test]
    fn stopped_api_is_remembered_only_while_another_lacks_a_strategy() {
        for (successor, kept) in [(OpenByDefault, 1), (Open, 0), (Authenticated, 0)] {
            let apis = [api("a", Authenticated, Stopped, (0, 4)), api("a", successor, Up, (5, 9))];
            assert_eq!(rows_to_keep(&apis).len(), kept, "{successor:?}");
        }
    }
}

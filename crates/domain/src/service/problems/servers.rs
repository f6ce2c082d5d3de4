//! The problems of a pool's name servers and targets.

use crate::dns::host_port::HostPort;
use crate::pool::{Nameserver, Pool, ns_addresses};
use crate::service::problems::alarm::{Alarm, GRACE_HEARTBEATS};
use crate::service::problems::check::Check;
use crate::service::problems::finding::Finding;
use crate::suggestion::suggest;
use crate::time::Timestamp;
use crate::zone::problem::{Problem, Source};

pub(crate) const RELOAD: &str = "run `systemctl reload ordain` (or `ordain@central`) on each host of central; without a [pools] file, \
    edit one from `ordain pool generate --file FILE`, and run `ordain pool update --file FILE`";
/// How a stored [`ProbeFailure`] says that it is about the key.
const BAD_KEY: &str = "cannot be queried with its TSIG key";

/// Why the probe of a name server has failed. It is sent and stored as one text.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ProbeFailure {
    /// What is wrong, as a predicate.
    pub summary: String,
    pub error: Option<String>,
}

impl ProbeFailure {
    pub fn bad_key(error: String) -> Self {
        Self { summary: BAD_KEY.to_owned(), error: Some(error) }
    }

    pub fn check(&self) -> Check {
        if self.summary == BAD_KEY { Check::TsigKey } else { Check::NameServer }
    }

    pub fn to_stored(&self) -> String {
        format!("{}{}", self.summary, after_colon(self.error.as_deref()))
    }

    pub fn from_stored(text: &str) -> Self {
        let (summary, error) = text.split_once(": ").map_or((text, None), |(start, end)| (start, Some(end)));
        Self { summary: summary.to_owned(), error: error.map(str::to_owned) }
    }
}

pub const KEY_FIX: &str = "give the server the name, algorithm and secret of the key that its `tsigkey_id` names \
    (`GET /v2/tsigkeys`), or correct `tsigkey_id` in the pool file";

/// The problems that a name server or target has with any zone.
#[derive(Debug)]
pub struct Failing {
    /// The oldest of them, with its zone.
    pub problem: Problem,
    pub zone: String,
    pub since: Timestamp,
    pub zones: u64,
    pub is_zone_in_error: bool,
}

impl Failing {
    /// The heartbeat intervals for which the problem must last to become a finding.
    pub const fn grace(&self) -> u32 {
        match (self.is_zone_in_error, self.problem.source) {
            (false, _) => GRACE_HEARTBEATS,
            // Beside a failing server, a healthy one lacks each change for a moment.
            (true, Source::Nameserver(_)) => 1,
            (true, _) => 0,
        }
    }
}

/// What can keep a zone from a name server. Its targets come first, because their problem is the cause of the server's.
pub fn sources(pool: &Pool, server: &Nameserver) -> impl Iterator<Item = Source> {
    let targets = pool.targets.iter().filter(|target| target.notify_at() == server.at);
    targets.map(|target| Source::Target(target.id)).chain([Source::Nameserver(server.id)])
}

/// Returns a pool's findings, and the sources whose problems with single zones they account for. `failing` must have
/// only the problems that have lasted.
pub fn findings<'a>(
    pool: &Pool,
    alarm_of: impl Fn(&Nameserver) -> Option<&'a Alarm>,
    failing: &[Failing],
) -> (Vec<Finding>, Vec<Source>) {
    let (mut found, mut reported) = (Vec::new(), Vec::new());
    let problem_of = |source| failing.iter().find(|one| one.problem.source == source);
    for server in &pool.nameservers {
        if let Some(alarm) = alarm_of(server) {
            found.push(alarm_finding(pool, server, alarm));
            reported.extend(sources(pool, server));
        }
    }
    for target in &pool.targets {
        let source = Source::Target(target.id);
        if let Some(failing) = problem_of(source).filter(|_| !reported.contains(&source)) {
            let place =
                format!("the {} target {} of the pool {}", target.driver, target.notify_at(), pool.name);
            let fix = format!(
                "repair it (`ordain doctor` tests it from each worker's host), or correct its options in the pool file and {RELOAD}"
            );
            found.push(propagation_finding(place, failing, remedy(pool, &target.notify_at(), &fix)));
            reported.push(source);
        }
    }
    // A propagation that fails for another reason can end before the healthy servers have confirmed it.
    if found.is_empty() {
        for server in &pool.nameservers {
            if let Some(failing) = problem_of(Source::Nameserver(server.id)) {
                let fix = match failing.problem.summary.as_str() {
                    BAD_KEY => &format!("{KEY_FIX} and {RELOAD}"),
                    _ => &format!(
                        "make sure that it runs and can transfer zones (see its log, and `ordain doctor`); if it is no \
                         target of the pool, add each zone to its own configuration{}",
                        advice_for_bind(pool)
                    ),
                };
                found.push(propagation_finding(
                    describe(pool, server),
                    failing,
                    remedy(pool, &server.at, fix),
                ));
                reported.push(failing.problem.source);
            }
        }
    }
    (found, reported)
}

/// Only a restart empties BIND's list of unreachable masters. A server that follows a catalog zone may be BIND too.
fn advice_for_bind(pool: &Pool) -> &'static str {
    if pool.targets.iter().any(|target| matches!(target.driver.as_str(), "bind9" | "catalog")) {
        "; if BIND logs \"unreachable (cached)\", restart BIND"
    } else {
        ""
    }
}

fn alarm_finding(pool: &Pool, server: &Nameserver, alarm: &Alarm) -> Finding {
    let (place, failure) = (describe(pool, server), ProbeFailure::from_stored(&alarm.reason));
    let error = after_colon(failure.error.as_deref());
    let fix = match failure.check() {
        Check::TsigKey => KEY_FIX,
        _ => {
            "start or repair it (`ordain doctor` tests it), or run `ordain pool remove-server NAME` for a \
              joined server, or remove it from the pool file (its entry in `nameservers`, its target, its NS record \
              and its addresses)"
        }
    };
    let problem = format!("{place} {}, since {}{error}", failure.summary, alarm.since.to_text());
    Finding::new(failure.check(), problem, remedy(pool, &server.at, &format!("{fix} and {RELOAD}")))
        .about(place)
}

fn propagation_finding(place: String, failing: &Failing, fix: String) -> Finding {
    let Failing { problem: Problem { summary, detail, .. }, zone, since, zones, .. } = failing;
    let problem = format!(
        "{place} has lacked changes since {} (zones: {zones}); for {zone} it {summary}{}",
        since.to_text(),
        after_colon(detail.as_deref())
    );
    Finding::new(Check::Propagation, problem, fix).about(place)
}

pub fn describe(pool: &Pool, server: &Nameserver) -> String {
    let name = ns_addresses::name_of(pool, &server.at).map(|name| format!(" ({name})"));
    format!("the name server {}{} of the pool {}", server.at, name.unwrap_or_default(), pool.name)
}

/// Completes the fix for the server `at`. The recheck retries the pool's zones without waiting for their backoff.
fn remedy(pool: &Pool, at: &HostPort, fix: &str) -> String {
    let command = if pool.name == "default" {
        String::from("ordain pool recheck")
    } else {
        suggest("ordain pool recheck --pool-id {}", &[&pool.id])
    };
    format!("{fix}; then run `{command}`{}", advice_if_joined(pool, at))
}

/// Two more sentences for the end of a fix, if the server `at` is another Ordain that has joined the built-in one.
pub fn advice_if_joined(pool: &Pool, at: &HostPort) -> &'static str {
    let is_joined = pool.targets.iter().any(|target| target.driver == "native")
        && pool.targets.iter().any(|target| target.driver == "designate" && target.notify_at() == *at);
    match is_joined {
        true => {
            ". `ordain status` on that server shows its own problems. If it was set up again, or its token or \
             certificate is lost, join it with a new code and `ordain pool add-server --replace`"
        }
        false => "",
    }
}

fn after_colon(text: Option<&str>) -> String {
    text.map(|text| format!(": {text}")).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::pool::ns_addresses::tests::pool;

    #[test]
    fn fix_for_missing_changes_fits_their_cause() {
        let pool = pool("bind9", &["192.0.2.1"]);
        let source = Source::Nameserver(pool.nameservers[0].id);
        for (summary, fix) in [
            ("does not answer", "make sure that it runs"),
            ("does not have the zone (REFUSED)", "its own configuration"),
            ("has an old serial", "restart BIND"),
            (BAD_KEY, "correct `tsigkey_id`"),
        ] {
            let failing = Failing {
                problem: Problem { source, summary: summary.into(), detail: None },
                zone: "example.org.".into(),
                since: Timestamp::default(),
                zones: 1,
                is_zone_in_error: true,
            };
            let (found, _) = findings(&pool, |_| None, &[failing]);
            assert!(matches!(&found[..], [one] if one.fix.contains(fix)), "{found:?}");
        }
    }
}

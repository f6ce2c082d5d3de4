//! Keeps a driver from changing or removing a zone that is not Ordain's. [`ownership`] has the rule.

use std::fmt::Display;
use std::net::SocketAddr;
use std::slice;

use ordain_domain::dns::host_port::HostPort;
use ordain_domain::pool::Target;
use ordain_domain::pool::ownership::{self, ADOPT_OPTION, ANY_SOURCE, Adoption, Evidence, Owner};

use super::options::addresses;
use super::{BackendError, Call, ZoneSpec};

/// The option by which [`super::Backends::build_guarded`] switches the guard on. A driver that a program builds and
/// calls by itself takes over every secondary zone, as it always has.
pub(crate) const GUARD_OPTION: &str = "guards_other_zones";

#[derive(Debug)]
pub struct Guard {
    pub is_on: bool,
    own: Vec<String>,
    former: Vec<String>,
    adopted: Vec<String>,
}

impl Guard {
    pub fn new(target: &Target) -> Self {
        Self {
            is_on: target.options.contains_key(GUARD_OPTION) || super::is_called_by_worker(),
            own: ownership::sources(target),
            former: ownership::former_sources(target).map(str::to_owned).collect(),
            adopted: ownership::adopted_sources(target).map(str::to_owned).collect(),
        }
    }

    /// The sources whose zones the call may change. `None` stands for all.
    fn known(&self, call: Call<'_>) -> Option<Vec<String>> {
        let further = if call.adoption == Adoption::OwnOnly { &self.former } else { &self.adopted };
        let is_any = call.adoption == Adoption::Any || further.iter().any(|source| source == ANY_SOURCE);
        (self.is_on && !is_any).then(|| [self.own.as_slice(), further].concat())
    }

    /// True if each of a zone's sources is or was one of the target's own. Those of [`ADOPT_OPTION`] do not count: the
    /// zones of an old primary that have not moved yet would be offered for removal.
    pub(super) fn had_all(&self, found: &[String]) -> bool {
        let had = |source: &String| self.own.iter().chain(&self.former).any(|known| is_same(known, source));
        !found.is_empty() && found.iter().all(had)
    }

    /// Checks a zone whose sources the server shows as the target has them, such as the name of a pattern.
    pub fn check_sources(
        &self,
        zone: &ZoneSpec,
        call: Call<'_>,
        found: &[String],
    ) -> Result<(), BackendError> {
        let is_found = |known: &String| found.iter().any(|source| is_same(known, source));
        let has_known_source = self.known(call).is_none_or(|known| known.iter().any(is_found));
        verdict(zone, Evidence { has_known_source, ..Evidence::default() }, found)
    }

    /// Checks a zone whose masters the server shows by address. `evidence` is what else the driver has seen.
    pub(super) async fn check_masters(
        &self,
        zone: &ZoneSpec,
        call: Call<'_>,
        found: &[SocketAddr],
        evidence: Evidence,
    ) -> Result<(), BackendError> {
        let has_known_source = match self.known(call) {
            Some(known) => !evidence.is_marked && self.has_one_of(found, &known).await?,
            None => true,
        };
        let may_be_configured = evidence.may_be_configured && !self.has_one_of(found, &self.own).await?;
        verdict(zone, Evidence { may_be_configured, has_known_source, ..evidence }, found)
    }

    async fn has_one_of(&self, found: &[SocketAddr], sources: &[String]) -> Result<bool, BackendError> {
        for source in sources {
            let Ok(master) = source.parse::<HostPort>() else { continue };
            match addresses(slice::from_ref(&master)).await {
                Ok(known) if known.iter().any(|address| found.contains(address)) => return Ok(true),
                Err(error) if self.own.contains(source) => return Err(error),
                // A failed lookup of any other source is ignored, because the name of a former master may no longer
                // exist.
                _ => {}
            }
        }
        Ok(false)
    }
}

fn verdict(zone: &ZoneSpec, evidence: Evidence, sources: &[impl Display]) -> Result<(), BackendError> {
    let reason = match evidence.owner() {
        Owner::Ordain => return Ok(()),
        Owner::ServerConfiguration => String::from("the server's own configuration defines it"),
        Owner::Unknown => String::from(
            "the server has not loaded it, and so does not say whether its own configuration defines it; remove it there",
        ),
        Owner::OtherMasters => {
            let listed: Vec<String> = sources.iter().map(ToString::to_string).collect();
            let (named, value) = match listed.first() {
                Some(first) => (listed.join(", "), first.as_str()),
                None => (String::from("other masters"), ANY_SOURCE),
            };
            format!(
                "it is transferred from {named}; to take such zones over, give the target the option {ADOPT_OPTION}: \
                 \"{value}\""
            )
        }
    };
    Err(BackendError::Conflict { name: zone.name.clone(), reason })
}

fn is_same(known: &str, source: &str) -> bool {
    known == source || known.parse::<HostPort>().is_ok_and(|known| source.parse().ok() == Some(known))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::actors::worker::backends::{Backend, Effect, target};

    /// A built-in driver behind a wrapper that forwards only the two required methods.
    #[derive(Debug)]
    struct Wrapped(Guard, [String; 1]);

    #[async_trait::async_trait]
    impl Backend for Wrapped {
        async fn ensure_zone(&self, zone: &ZoneSpec) -> Result<Effect, BackendError> {
            self.0.check_sources(zone, Call::default(), &self.1).map(|()| Effect::Changed)
        }

        async fn ensure_absent(&self, zone: &ZoneSpec, _: bool) -> Result<Effect, BackendError> {
            self.ensure_zone(zone).await
        }
    }

    #[tokio::test]
    async fn call_decides_whose_zones_may_be_changed() {
        let name = ordain_domain::dns::name::Name::parse("example.org.").unwrap();
        let zone = ZoneSpec { id: ordain_domain::ids::ZoneId::random(), name };
        for (listed, source, expected) in [
            ("former", "slave", [true, true, true]),
            ("former", "former", [true, true, true]),
            ("former,old", "old", [false, true, true]),
            ("former,any", "other", [false, true, true]),
            ("former,old", "other", [false, false, true]),
        ] {
            let options =
                [(GUARD_OPTION, "true"), (ownership::FORMER_OPTION, "former"), (ADOPT_OPTION, listed)];
            let target = target("nsd4", &options);
            let wrapped = Wrapped(Guard::new(&target), [source.to_owned()]);
            for (adoption, expected) in
                [Adoption::OwnOnly, Adoption::Listed, Adoption::Any].into_iter().zip(expected)
            {
                let call = Call { adoption, ..Call::default() };
                let rebuilt = Guard::new(&ownership::with_adoption(&target, adoption));
                let allowed = [
                    rebuilt.check_sources(&zone, Call::default(), &wrapped.1).is_ok(),
                    wrapped.0.check_sources(&zone, call, &wrapped.1).is_ok(),
                    wrapped.add_with(&zone, call).await.is_ok(),
                    wrapped.remove_with(&zone, call).await.is_ok(),
                ];
                assert_eq!(allowed, [expected; 4], "{source} with {listed}, {adoption:?}");
            }
        }
    }

    #[test]
    fn zone_with_any_other_master_is_not_known() {
        let options = [(ownership::FORMER_OPTION, "192.0.2.9"), (ADOPT_OPTION, "192.0.2.9,192.0.2.8,any")];
        let guard = Guard::new(&target("designate", &options));
        for (masters, expected) in [
            ("192.0.2.1:5354 [2001:db8::1]:53", true),
            ("192.0.2.9:53", true),
            ("192.0.2.9:53 198.51.100.1:53", false),
            ("198.51.100.1:53", false),
            ("192.0.2.8:53", false),
            ("", false),
        ] {
            let found: Vec<String> = masters.split_whitespace().map(String::from).collect();
            assert_eq!(guard.had_all(&found), expected, "{masters}");
        }
    }
}

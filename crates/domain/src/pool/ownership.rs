//! Decides whether a secondary zone on a name server is Ordain's to change or remove.
//!
//! Any one of three signs is enough. The zone has one of the pool's present or earlier masters, for which NSD has a
//! pattern and Infoblox a name server group. Or the server has the zone's id, in BIND's file name, PowerDNS's
//! `account` or Akamai's comment. Or the zone was migrated from Designate.
//!
//! Invariant: without evidence, a zone belongs to someone else. Its name is no evidence, because any project can
//! create a zone of any name.

use super::Target;

/// The option of a target that lists further [`sources`], whose zones may be taken over.
pub const ADOPT_OPTION: &str = "adopt_from";
/// The option in which a driver gets the sources that its pool had earlier. It is never stored.
pub const FORMER_OPTION: &str = "former_sources";
/// The value of [`ADOPT_OPTION`] that stands for every source.
pub const ANY_SOURCE: &str = "any";
/// The pattern of an NSD target without that option.
pub const DEFAULT_NSD_PATTERN: &str = "slave";

/// Whose zones a call to a driver may change, besides those of the pool's present and former sources.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash)]
pub enum Adoption {
    OwnOnly,
    /// Those of the sources in [`ADOPT_OPTION`].
    #[default]
    Listed,
    Any,
}

/// What a server shows of a secondary zone.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Evidence {
    /// The server's own configuration file defines it.
    pub is_configured: bool,
    /// The server does not say whether that is so, and the zone has none of the target's present masters.
    pub may_be_configured: bool,
    /// Its settings on the server contain the id of Ordain's zone, as BIND's file name does.
    pub is_marked: bool,
    /// It has a source that the target has now, had earlier, or may adopt from.
    pub has_known_source: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Owner {
    Ordain,
    ServerConfiguration,
    OtherMasters,
    Unknown,
}

impl Evidence {
    pub const fn owner(self) -> Owner {
        if self.is_configured {
            Owner::ServerConfiguration
        } else if self.is_marked {
            Owner::Ordain
        } else if !self.has_known_source {
            Owner::OtherMasters
        } else if self.may_be_configured {
            Owner::Unknown
        } else {
            Owner::Ordain
        }
    }
}

/// What the target's driver tells a server to transfer a zone from.
pub fn sources(target: &Target) -> Vec<String> {
    let option = |name: &str| target.options.get(name).filter(|text| !text.is_empty()).cloned();
    match target.driver.as_str() {
        "nsd4" => vec![option("pattern").unwrap_or_else(|| DEFAULT_NSD_PATTERN.to_owned())],
        "infoblox" => option("ns_group").into_iter().collect(),
        _ => target.masters.iter().map(ToString::to_string).collect(),
    }
}

/// The sources in the target's [`ADOPT_OPTION`].
pub fn adopted_sources(target: &Target) -> impl Iterator<Item = &str> {
    listed_in(target, ADOPT_OPTION)
}

/// The sources in the target's [`FORMER_OPTION`].
pub fn former_sources(target: &Target) -> impl Iterator<Item = &str> {
    listed_in(target, FORMER_OPTION)
}

fn listed_in<'t>(target: &'t Target, option: &'static str) -> impl Iterator<Item = &'t str> {
    let listed = target.options.get(option).into_iter().flat_map(|text| text.split(','));
    listed.map(str::trim).filter(|source| !source.is_empty())
}

/// Adds sources to the target's [`ADOPT_OPTION`], except those that it has anyway.
pub fn adopt<'s>(target: &mut Target, more: impl IntoIterator<Item = &'s str>) {
    let own = sources(target);
    let mut listed: Vec<String> = adopted_sources(target).map(str::to_owned).collect();
    listed.extend(more.into_iter().map(str::to_owned).filter(|source| !own.contains(source)));
    if !listed.is_empty() {
        target.options.insert(ADOPT_OPTION.to_owned(), listed.join(","));
    }
}

/// Returns the target with an [`ADOPT_OPTION`] that allows exactly what `adoption` does.
pub fn with_adoption(target: &Target, adoption: Adoption) -> Target {
    let mut changed = target.clone();
    match adoption {
        Adoption::OwnOnly => {
            changed.options.remove(ADOPT_OPTION);
            adopt(&mut changed, former_sources(target));
        }
        Adoption::Listed => {}
        Adoption::Any => adopt(&mut changed, [ANY_SOURCE]),
    }
    changed
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn zone_is_ours_only_with_evidence_and_never_from_the_servers_configuration() {
        for (is_configured, is_marked, has_known_source, expected) in [
            (false, false, false, Owner::OtherMasters),
            (false, true, false, Owner::Ordain),
            (false, false, true, Owner::Ordain),
            (true, false, false, Owner::ServerConfiguration),
            (true, true, true, Owner::ServerConfiguration),
        ] {
            let evidence = Evidence { is_configured, is_marked, has_known_source, ..Evidence::default() };
            assert_eq!(evidence.owner(), expected, "{evidence:?}");
        }
        let unsure = Evidence { may_be_configured: true, has_known_source: true, ..Evidence::default() };
        assert_eq!(unsure.owner(), Owner::Unknown);
    }
}

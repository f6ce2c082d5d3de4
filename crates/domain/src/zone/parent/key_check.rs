//! Decides whether a change would publish a zone without the key that its parent's DS records name.
//!
//! Each function returns its objection as a text for the zone's owner, which ends with what lifts it.
//!
//! Invariants:
//! - Without an answer from the parent, no key that a DS record may name leaves a zone.
//! - Without an answer, an import without keys is refused. An empty zone is refused only if something shows that the name
//!   is signed, so an outage of the resolvers does not stop the creation of other zones.

#[cfg(test)]
mod tests;

use super::{Child, Parent, State, compare, ds_objection, list};
use crate::dns::name::Name;
use crate::dns::record_type::RecordType;
use crate::dns::zonefile::read_stored;
use crate::dnssec::key::Key;
use crate::dnssec::lifecycle::{Cohort, Lifecycle};
use crate::dnssec::start::Start;
use crate::dnssec::{ds_names_key, usable_ds};
use crate::pool::{Pool, ns_addresses, ownership};
use crate::time::Timestamp;

pub const HOW_TO_FORCE: &str = "To go on anyway, add --force, or force=true in the API";
/// `zone apply` also imports, but its `--force` has another meaning.
pub const HOW_TO_FORCE_IMPORT: &str =
    "To go on anyway, use `ordain zone import --force`, or force=true in the API";
const BRING_KEYS: &str = "Bring the keys with `ordain zone import --key-dir DIR` or `--key FILE`, or remove the DS \
                          record and wait for its TTL";
const BRING_MASTERS_KEYS: &str = "Give the master's keys with `ordain zone make-primary --key FILE`, or remove the DS \
                                  record and wait for its TTL";
const UNDELETE: &str = "The deleted zone of this name still has its keys, so run `ordain zone undelete ZONE`. Or \
                        remove the DS record and wait for its TTL";
const EXCHANGE: &str = "The pool's name servers would answer for this zone at once, with a new key that no DS record \
                        names, so validation would fail. Import the zone with its private keys, or remove the DS \
                        records and wait for their TTL";

/// What is known of the parent's records for a zone.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Answer {
    /// The caller overrides the check.
    Forced,
    /// No resolvers are configured and the system's give no answer, or no registry delegates such a name.
    NotAsked,
    /// Why the lookup failed.
    Unknown(String),
    Found(Parent),
}

/// Where the contents of a new primary zone come from.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Origin {
    Empty,
    File {
        has_signatures: bool,
    },
    /// The pool already serves the zone, as a secondary.
    Secondary {
        has_signatures: bool,
    },
}

/// A primary zone that is about to be published for the first time.
#[derive(Debug, Clone, Copy)]
pub struct Arrival<'a> {
    pub zone: &'a Name,
    pub pool: &'a Pool,
    /// The keys that were given for it.
    pub start: Option<&'a Start>,
    pub origin: Origin,
    pub now: Timestamp,
}

/// What the database knows of the name of an [`Arrival`].
#[derive(Debug, Default)]
pub struct Stored {
    /// The DS records that an owner has put into the parent, if that is hosted in the same pool.
    pub hosted_ds: Option<Vec<String>>,
    /// The keys of the project's last deleted zone of this name. Another project's must not affect the result.
    pub deleted: Option<Lifecycle>,
}

/// True for a name that is reserved for examples (RFC 2606, 3849, 5737), which no user can have delegated on the
/// internet.
pub fn is_reserved(zone: &Name) -> bool {
    let key = zone.key();
    let labels = Vec::from_iter(key.rsplit_terminator('.'));
    matches!(
        labels.as_slice(),
        ["example", ..]
            | ["com" | "net" | "org", "example", ..]
            | ["arpa", "in-addr", "192", "0", "2", ..]
            | ["arpa", "in-addr", "198", "51", "100", ..]
            | ["arpa", "in-addr", "203", "0", "113", ..]
            | ["arpa", "ip6", "2", "0", "0", "1", "0", "d", "b", "8", ..]
    )
}

impl Arrival<'_> {
    pub fn objection(&self, answer: &Answer, stored: &Stored) -> Option<String> {
        let cause = if stored.hosted_ds.as_ref().is_some_and(|records| self.lacks_key_for(records)) {
            // The parent may be another project's, so neither its name nor its records are given.
            const HOSTED: &str = "The parent zone is hosted here and has DS records for this zone";
            if self.is_key_exchange() {
                // The only purpose of an exchange is to keep the zone valid, so it cannot be forced.
                return Some(format!("{HOSTED}. {EXCHANGE}"));
            }
            format!(
                "{HOSTED}, which name none of its keys, so it would fail validation. {}",
                self.how_to_bring_keys()
            )
        } else {
            match answer {
                Answer::Found(parent) => self.against(parent, stored)?,
                Answer::Unknown(reason) => self.without_answer(Some(reason), stored)?,
                Answer::NotAsked | Answer::Forced => self.without_answer(None, stored)?,
            }
        };
        let lift =
            if matches!(self.origin, Origin::File { .. }) { HOW_TO_FORCE_IMPORT } else { HOW_TO_FORCE };
        (*answer != Answer::Forced).then(|| format!("{cause}. {lift}"))
    }

    fn against(&self, parent: &Parent, stored: &Stored) -> Option<String> {
        if !self.lacks_key_for(&parent.ds) || self.is_manuals_example(parent) {
            return None;
        }
        let found = has_ds_for(parent, usable_ds(&parent.ds));
        if self.is_key_exchange() {
            return (self.takes_over() || self.is_delegated_here(parent))
                .then(|| format!("{found}. {EXCHANGE}"));
        }
        let is_undeletable = stored
            .deleted
            .as_ref()
            .is_some_and(|old| !naming(self.zone, parent, &entry_keys(old)).is_empty());
        let remedy = if is_undeletable { UNDELETE } else { self.how_to_bring_keys() };
        Some(format!("{found}, which the zone would lack, so validating resolvers would reject it. {remedy}"))
    }

    /// Some reserved names are signed on the internet, and people try Ordain with them.
    fn is_manuals_example(&self, parent: &Parent) -> bool {
        ["example.com.", "example.net.", "example.org."].contains(&self.zone.key().as_str())
            && self.origin == Origin::Empty
            && !self.is_delegated_here(parent)
    }

    /// `failure` is `None` if there was no lookup.
    fn without_answer(&self, failure: Option<&str>, stored: &Stored) -> Option<String> {
        if self.start.is_some_and(Start::has_imported_keys) {
            return None;
        }
        let unknown = failure.map_or_else(|| String::from("The parent zone was not asked"), no_answer);
        if self.is_key_exchange() {
            return match (self.takes_over(), failure) {
                (true, _) => Some(format!("{unknown}. {EXCHANGE}")),
                (false, Some(_)) => {
                    Some(format!("{unknown}, so resolvers may already use the pool's name servers"))
                }
                (false, None) => None,
            };
        }
        // Without lookups, a DS record that was only offered does not count, because a pool may sign all its zones.
        let had_ds = |old: &Lifecycle| {
            old.may_have_ds() && (failure.is_some() || old.is_delegated || old.has_moved_in)
        };
        if stored.hosted_ds.is_none() && stored.deleted.as_ref().is_some_and(had_ds) {
            return Some(format!("{unknown}, and may still have a DS record for this name. {UNDELETE}"));
        }
        match self.origin {
            Origin::File { has_signatures: true } | Origin::Secondary { has_signatures: true } => {
                let remedy = self.how_to_bring_keys();
                Some(format!("{unknown}, and the zone is signed with keys that were not given. {remedy}"))
            }
            Origin::File { .. } if failure.is_some() && self.takes_over() => Some(format!(
                "{unknown}, and a target with adopt_from may replace a signed copy of the zone at once"
            )),
            // The source file of a zone that a server signs shows nothing of that.
            Origin::File { .. } if failure.is_some() && !is_reserved(self.zone) => Some(format!(
                "{unknown}, so a DS record may name a key that this zone lacks. If the parent is moving here too, \
                 import it first. Otherwise correct [delegation] resolvers, or remove that line on a network without \
                 access to the internet"
            )),
            _ => None,
        }
    }

    const fn how_to_bring_keys(&self) -> &'static str {
        if matches!(self.origin, Origin::Secondary { .. }) { BRING_MASTERS_KEYS } else { BRING_KEYS }
    }

    fn is_key_exchange(&self) -> bool {
        self.start.is_some_and(Start::is_key_exchange)
    }

    /// True if the pool's name servers may already answer for the zone.
    fn takes_over(&self) -> bool {
        matches!(self.origin, Origin::Secondary { .. })
            || self.pool.targets.iter().any(|target| ownership::adopted_sources(target).next().is_some())
    }

    fn is_delegated_here(&self, parent: &Parent) -> bool {
        let mut listed = ns_addresses::listed(self.pool);
        let names = self.pool.ns_records.iter().map(|ns| &ns.hostname);
        let servers = names.map(|name| (name.clone(), listed.remove(&name.key()).unwrap_or_default()));
        let child = Child { servers: servers.collect(), ..Child::default() };
        matches!(compare(self.zone, &child, parent.clone()).state, State::Here | State::PartlyHere)
    }

    /// True if validators use some of these DS records, and none of those names a key that will sign the zone.
    fn lacks_key_for<'r>(&self, records: impl IntoIterator<Item = &'r String>) -> bool {
        let names_a_key = |text: &&String| {
            let ds = read_stored(RecordType::DS, text).ok();
            self.start
                .zip(ds)
                .is_some_and(|(start, ds)| start.has_key_for(&ds.to_wire(), self.zone, self.now))
        };
        let usable = usable_ds(records);
        !usable.is_empty() && !usable.iter().any(names_a_key)
    }
}

/// Objects to a confirmation of the change of the DS records that the zone waits for.
pub fn confirmation(zone: &Name, waiting: &Lifecycle, answer: &Answer) -> Option<String> {
    let cause = match answer {
        Answer::Found(parent) => ds_objection(zone, waiting, parent)?,
        // The wait for caches counts from the confirmation, so a later answer could not make up for this one.
        Answer::Unknown(reason) if !waiting.is_stable() => {
            format!("{}, and this confirmation would remove a key.", no_answer(reason))
        }
        _ => return None,
    };
    Some(format!("{cause} {HOW_TO_FORCE}"))
}

/// Objects to the step that is due by the clock and removes keys.
pub fn timed_removal(zone: &Name, due: &Lifecycle, answer: &Answer) -> Option<String> {
    match answer {
        Answer::Found(parent) => {
            let leaving = due.keys.iter().filter(|(_, cohort)| !due.enabled || *cohort == Cohort::Outgoing);
            let named = naming(zone, parent, &Vec::from_iter(leaving.map(|(key, _)| key.dnskey_text())));
            (!named.is_empty()).then(|| format!("{}, so that key stays", has_ds_for(parent, named)))
        }
        Answer::Unknown(reason) => Some(format!("{}, so the keys stay", no_answer(reason))),
        Answer::NotAsked | Answer::Forced => None,
    }
}

/// Objects to a change that removes keys without a wait: extra keys, or keys whose DS record was never offered.
pub fn immediate_removal(
    zone: &Name,
    (before, after): (&Lifecycle, &Lifecycle),
    answer: &Answer,
) -> Option<String> {
    let (mut leaving, remaining) = (all_keys(before), all_keys(after));
    leaving.retain(|key| !remaining.contains(key));
    let cause = match answer {
        Answer::Found(parent) if naming(zone, parent, &entry_keys(after)).is_empty() => {
            let named = Some(naming(zone, parent, &leaving)).filter(|named| !named.is_empty())?;
            format!(
                "{}, which this change would remove. Remove or replace the DS record first, and wait for its TTL",
                has_ds_for(parent, named)
            )
        }
        Answer::Unknown(reason) if !leaving.is_empty() && before.may_have_ds() && !before.is_delegated => {
            format!("{}, and may name a key that this change would remove", no_answer(reason))
        }
        _ => return None,
    };
    Some(format!("{cause}. {HOW_TO_FORCE}"))
}

/// Objects to giving up keys that only the name servers have. `own` are the keys that remain.
pub fn key_loss(zone: &Name, own: Option<&Lifecycle>, answer: &Answer) -> Option<String> {
    let cause = match answer {
        Answer::Found(parent) => {
            let (usable, keys) = (usable_ds(&parent.ds), own.map(entry_keys).unwrap_or_default());
            if usable.is_empty() || !naming(zone, parent, &keys).is_empty() {
                return None;
            }
            format!(
                "{}, which the zone would lack. Remove or replace the DS record first, and wait for its TTL",
                has_ds_for(parent, usable)
            )
        }
        Answer::Unknown(reason) => format!("{}, and may name a lost key", no_answer(reason)),
        Answer::NotAsked | Answer::Forced => return None,
    };
    Some(format!("{cause}. {HOW_TO_FORCE}"))
}

/// Objects to undeleting a primary zone whose keys are `own`. `hosted_ds` is as in [`Stored`]. An undeletion often ends
/// an outage, so it needs no answer.
pub fn undeletion(
    zone: &Name,
    own: Option<&Lifecycle>,
    hosted_ds: &[String],
    answer: &Answer,
) -> Option<String> {
    let keys = own.map(entry_keys).unwrap_or_default();
    let lacks_key_for = |usable: Vec<&String>| {
        !usable.is_empty() && !usable.iter().any(|ds| keys.iter().any(|key| ds_names_key(zone, ds, key)))
    };
    let found = match answer {
        Answer::Forced => return None,
        _ if lacks_key_for(usable_ds(hosted_ds)) => {
            String::from("The parent zone is hosted here and has a DS record for a key")
        }
        Answer::Found(parent) if lacks_key_for(usable_ds(&parent.ds)) => {
            has_ds_for(parent, usable_ds(&parent.ds))
        }
        _ => return None,
    };
    Some(format!(
        "{found}, which the deleted zone lacks, so validating resolvers would reject it. Remove the DS record and \
         wait for its TTL. {HOW_TO_FORCE}"
    ))
}

/// True while a zone that moves in by an exchange of public keys has no confirmed DS record of its own.
pub fn is_exchanging(keys: &Lifecycle) -> bool {
    !keys.extra.is_empty() && !keys.is_delegated && !keys.keys.iter().any(|(key, _)| key.is_imported())
}

/// Objects to replacing an old primary's copy of a zone that [`is_exchanging`].
pub fn takeover(zone: &Name, keys: &Lifecycle, answer: &Answer) -> Option<String> {
    if let Answer::Found(parent) = answer
        && (usable_ds(&parent.ds).is_empty() || !naming(zone, parent, &entry_keys(keys)).is_empty())
    {
        return None;
    }
    Some(String::from(
        "it is not taken over, because the parent's DS records are not known to name the new key; delete the zone \
         and import it with its private keys, or remove the DS records, wait for their TTL, and run `ordain zone \
         dnssec enable ZONE --no-extra-dnskeys`",
    ))
}

/// The data of the zone's own keys that sign its DNSKEY set.
fn entry_keys(keys: &Lifecycle) -> Vec<String> {
    keys.signing_keys().filter(|key| key.role.signs_keys()).map(Key::dnskey_text).collect()
}

fn all_keys(keys: &Lifecycle) -> Vec<String> {
    let own = keys.keys.iter().map(|(key, _)| key.dnskey_text());
    own.chain(keys.extra.iter().map(ToString::to_string)).collect()
}

/// The parent's DS records that validators use, and that name one of `keys`.
fn naming<'p>(zone: &Name, parent: &'p Parent, keys: &[String]) -> Vec<&'p String> {
    let mut records = usable_ds(&parent.ds);
    records.retain(|ds| keys.iter().any(|key| ds_names_key(zone, ds, key)));
    records
}

fn has_ds_for(parent: &Parent, records: Vec<&String>) -> String {
    let tags = list(records.into_iter().filter_map(|ds| ds.split(' ').next()));
    format!("The parent {} has a DS record for key {tags}", parent.name)
}

fn no_answer(reason: &str) -> String {
    format!("The parent zone could not be asked ({reason})")
}

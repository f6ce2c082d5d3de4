//! Compares the NS, glue and DS records of a zone's parent with the zone, and says what to enter at the registrar.
//!
//! Like validators, the comparison ignores DS records with an unsupported algorithm or digest, and SHA-1 beside a
//! stronger digest.
//!
//! Invariants:
//! - A verdict is advice. It changes no zone.
//! - Only a zone that is wholly delegated here is advised to add a DS record, because other servers lack its keys.
//!   The exception is a record beside that of another signer, whose keys the zone publishes.

pub mod key_check;
mod last;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use serde::{Deserialize, Serialize};

pub use self::last::{LastVerdict, Problem};
use crate::dns::name::Name;
use crate::dns::record_type::RecordType;
use crate::dns::zonefile::read_stored;
use crate::dnssec::lifecycle::Lifecycle;
use crate::dnssec::{ds_names_key, usable_ds};

/// Name servers, each with the addresses that are known for it.
pub type Servers = BTreeMap<Name, BTreeSet<IpAddr>>;

/// What the servers of the parent zone publish, taken together.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Parent {
    pub name: Name,
    /// The NS records with their glue.
    pub servers: Servers,
    /// The data of the DS records.
    pub ds: BTreeSet<String>,
    /// Their greatest TTL. A worker of 0.7.0 does not report it.
    #[serde(default)]
    pub ds_ttl: Option<u32>,
    /// Every server that answered also hosts the zone. `servers` are then the zone's own NS records, without glue.
    pub hides_referral: bool,
    pub servers_disagree: bool,
}

/// What the zone expects of its parent.
#[derive(Debug, Default)]
pub struct Child {
    pub servers: Servers,
    /// The data of the DNSKEY records that a DS record may name. Empty if the zone is unsigned.
    pub keys: Vec<String>,
    /// The keys that the parent should name now: the data of the DNSKEY record, and of its DS record.
    pub offered: Vec<(String, String)>,
    /// The zone also publishes keys of another signer, which may still need its DS record.
    pub has_extra_keys: bool,
    /// The zone is outside the default pool, so it may be the internal view of a public name.
    pub may_be_internal: bool,
    /// A rollover no longer waits for the parent, so only the keys in `offered` will remain.
    pub is_about_to_remove_old_key: bool,
    /// The zone's keys, while their next step waits for a change of the DS records.
    pub waiting: Option<Lifecycle>,
}

impl Child {
    fn addresses(&self) -> BTreeSet<IpAddr> {
        self.servers.values().flatten().copied().collect()
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum State {
    Here,
    PartlyHere,
    Elsewhere,
    NotDelegated,
    /// No registry delegates such a name.
    Private,
    Unknown,
    /// No resolvers are configured.
    Off,
}

impl State {
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Here => "here",
            Self::PartlyHere => "partly_here",
            Self::Elsewhere => "elsewhere",
            Self::NotDelegated => "not_delegated",
            Self::Private => "private",
            Self::Unknown => "unknown",
            Self::Off => "off",
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Verdict {
    pub state: State,
    pub summary: String,
    /// Each with its correction, in the order in which to make them.
    pub faults: Vec<String>,
    /// What does no harm.
    pub notes: Vec<String>,
    /// The first fault of the DS records or the glue, if resolvers come here for the zone.
    pub alarm: Option<String>,
    pub parent: Option<Parent>,
    /// Validating resolvers reject the answers from here, or will at the end of a rollover.
    #[serde(default)]
    pub(crate) has_wrong_ds: bool,
    /// Why it would be false to confirm the change of the DS records that the zone waits for.
    #[serde(default)]
    pub ds_objection: Option<String>,
}

impl Verdict {
    fn new(state: State, summary: impl Into<String>) -> Self {
        Self {
            state,
            summary: summary.into(),
            faults: Vec::new(),
            notes: Vec::new(),
            alarm: None,
            parent: None,
            has_wrong_ds: false,
            ds_objection: None,
        }
    }

    pub fn off() -> Self {
        Self::new(State::Off, "The parent zone was not asked, because [delegation] resolvers is not set.")
    }

    pub fn private() -> Self {
        Self::new(State::Private, "The name is for private use, so no registrar delegates it.")
    }

    pub fn unknown(reason: &str) -> Self {
        Self::new(State::Unknown, format!("The delegation could not be checked: {reason}."))
    }
}

/// True for the names that resolvers answer locally (RFC 6303, 6761, 7793, 8375), and for zones such as `lan`.
pub fn is_private(zone: &Name) -> bool {
    let key = zone.key();
    match key.rsplit_terminator('.').collect::<Vec<_>>().as_slice() {
        [_]
        | ["internal" | "invalid" | "local" | "localhost" | "test", ..]
        | ["arpa", "home", ..]
        | ["arpa", "ip6", "f", "d", ..]
        | ["arpa", "in-addr", "10" | "127", ..]
        | ["arpa", "in-addr", "169", "254", ..]
        | ["arpa", "in-addr", "192", "168", ..] => true,
        ["arpa", "in-addr", "100", second, ..] => matches!(second.parse::<u8>(), Ok(64..=127)),
        ["arpa", "in-addr", "172", second, ..] => matches!(second.parse::<u8>(), Ok(16..=31)),
        _ => false,
    }
}

pub fn compare(zone: &Name, child: &Child, parent: Parent) -> Verdict {
    if parent.servers.is_empty() && parent.name.is_root() {
        return Verdict::private();
    }
    let own_addresses = child.addresses();
    // After a move on the same hosts, the parent may still know the servers under their old names.
    let leads_here = |(name, glue): &(&Name, &BTreeSet<IpAddr>)| {
        child.servers.contains_key(*name) || !glue.is_disjoint(&own_addresses)
    };
    let (state, summary) = match parent.servers.iter().filter(leads_here).count() {
        _ if parent.servers.is_empty() => (State::NotDelegated, "does not delegate the zone"),
        0 => (State::Elsewhere, "delegates the zone to other name servers"),
        count if count < parent.servers.len() => {
            (State::PartlyHere, "also delegates the zone to other name servers")
        }
        _ => (State::Here, "delegates the zone to its name servers"),
    };
    let mut verdict = Verdict::new(state, format!("The parent {} {summary}.", parent.name));
    if state == State::Elsewhere && child.may_be_internal {
        let note = "The zone is outside the default pool. If it is an internal view, change nothing at the registrar.";
        return Verdict { notes: vec![note.into()], parent: Some(parent), ..verdict };
    }
    verdict.ds_objection = child.waiting.as_ref().and_then(|waiting| ds_objection(zone, waiting, &parent));
    verdict.check_ds(zone, child, &parent);
    verdict.check_glue(zone, child, &parent);
    verdict.alarm =
        verdict.faults.first().filter(|_| matches!(state, State::Here | State::PartlyHere)).cloned();
    verdict.check_servers(zone, child, &parent);
    if parent.servers_disagree {
        verdict.notes.push(
            "The parent's servers differ, as they do for a while after a change. Check again later.".into(),
        );
    }
    Verdict { parent: Some(parent), ..verdict }
}

fn ds_objection(zone: &Name, waiting: &Lifecycle, parent: &Parent) -> Option<String> {
    let records = parent.ds.iter().filter_map(|ds| Some(read_stored(RecordType::DS, ds).ok()?.to_wire()));
    if waiting.accepts(&Vec::from_iter(records), zone) {
        return None;
    }
    let found = if parent.ds.is_empty() {
        String::from("no DS record")
    } else {
        format!("the DS record with key tag {}", list(parent.ds.iter().filter_map(|ds| ds.split(' ').next())))
    };
    Some(format!(
        "The parent {} has {found}, so this step is not done: {}.",
        parent.name,
        waiting.next_action()
    ))
}

impl Verdict {
    /// One usable DS record that names a key is enough (RFC 6840, section 5.11).
    fn check_ds(&mut self, zone: &Name, child: &Child, parent: &Parent) {
        let usable = usable_ds(&parent.ds);
        let (mut matching, others): (Vec<_>, Vec<_>) =
            parent.ds.iter().partition(|ds| child.keys.iter().any(|key| ds_names_key(zone, ds, key)));
        matching.retain(|ds| usable.contains(ds));
        let tags = list(others.iter().filter_map(|ds| ds.split(' ').next()));
        let is_missing =
            |(key, _): &&(String, String)| !matching.iter().any(|ds| ds_names_key(zone, ds, key));
        let missing = list(child.offered.iter().filter(is_missing).map(|(_, ds)| labelled(ds)));
        // Wrong glue may lead to the old servers, which lack the zone's keys.
        let has_wrong_glue = parent.servers.iter().any(|(name, glue)| {
            child.servers.get(name).is_some_and(|own| !own.is_empty() && !glue.is_subset(own))
        });
        let may_add = self.state == State::Here && !has_wrong_glue && !missing.is_empty();
        if matching.is_empty() && !usable.is_empty() {
            self.has_wrong_ds = true;
            let correction = if child.has_extra_keys {
                String::from(
                    "Keep it while the other signer serves the zone. At the registrar, add beside it the DS record \
                     that `ordain zone dnssec show ZONE` prints",
                )
            } else if may_add {
                format!("At the registrar, replace it by: {missing}")
            } else if child.keys.is_empty() {
                String::from(
                    "Bring the old signer's keys with `ordain zone dnssec enable ZONE --key FILE`, or remove the DS \
                     record at the registrar and wait for its TTL",
                )
            } else {
                String::from(
                    "If it is mistyped, correct it. Otherwise remove it at the registrar, and wait for its TTL",
                )
            };
            self.faults.push(format!(
                "The DS record with key tag {tags} names no key of the zone, so validating resolvers reject the \
                 answers from here. {correction}."
            ));
            return;
        }
        let lacks_new_key = !child.offered.is_empty() && child.offered.iter().all(|key| is_missing(&key));
        if child.is_about_to_remove_old_key && lacks_new_key && !matching.is_empty() {
            self.has_wrong_ds = true;
            let correction = if may_add {
                format!("At the registrar, add the DS record now: {missing}")
            } else {
                String::from(
                    "Correct the delegation, and then add the DS record that `ordain zone dnssec show ZONE` prints",
                )
            };
            self.faults.push(format!(
                "The rollover was confirmed, but the DS record names only the old key. Validating resolvers will reject \
                 the answers from here once that key is removed. {correction}."
            ));
        } else if may_add {
            self.notes.push(format!("At the registrar, add the DS record: {missing}."));
        }
        if !others.is_empty() {
            self.notes.push(format!(
                "The DS record with key tag {tags} names no key of the zone. Remove it once no other signer needs it."
            ));
        }
    }

    fn check_glue(&mut self, zone: &Name, child: &Child, parent: &Parent) {
        if parent.hides_referral {
            let note =
                "The parent's servers also host the zone, so they show its own NS records and no glue.";
            self.notes.push(note.into());
            return;
        }
        for (name, glue) in &parent.servers {
            let Some(own) = child.servers.get(name).filter(|own| !own.is_empty()) else { continue };
            let correction = format!("At the registrar of that name, set its addresses to {}.", list(own));
            if !glue.is_subset(own) {
                self.faults.push(format!(
                    "The glue of {name} has the wrong address {}. {correction}",
                    list(glue - own)
                ));
            } else if name.is_within(zone) && glue.is_empty() {
                self.faults.push(format!("The glue of {name} is missing. {correction}"));
            } else if name.is_within(zone) && glue != own {
                self.notes.push(format!("The glue of {name} lacks {}. {correction}", list(own - glue)));
            }
        }
    }

    fn check_servers(&mut self, zone: &Name, child: &Child, parent: &Parent) {
        if parent.servers.keys().eq(child.servers.keys()) {
            return;
        }
        let with_glue = |(name, addresses): (&Name, &BTreeSet<IpAddr>)| match name.is_within(zone)
            && !addresses.is_empty()
        {
            true => format!("{} (with the glue {})", host(name), list(addresses)),
            false => host(name).to_owned(),
        };
        let listed = match parent.servers.is_empty() {
            true => String::from("no name servers"),
            false => list(parent.servers.keys().map(host)),
        };
        let glue: BTreeSet<IpAddr> = parent.servers.values().flatten().copied().collect();
        let is_reached = |(name, own): (&Name, &BTreeSet<IpAddr>)| {
            parent.servers.contains_key(name) || !own.is_disjoint(&glue)
        };
        let is_own = |(name, glue): (&Name, &BTreeSet<IpAddr>)| {
            child.servers.contains_key(name) || glue.is_subset(&child.addresses())
        };
        if self.state == State::Here
            && parent.servers.iter().all(is_own)
            && child.servers.iter().all(is_reached)
        {
            self.notes.push(format!(
                "The parent lists {listed}, which are the same servers. Keep the addresses of those names."
            ));
            return;
        }
        let wanted = list(child.servers.iter().map(with_glue));
        let mut fault =
            format!("The parent lists {listed}. At the registrar, set the name servers to {wanted}.");
        if parent.servers.is_empty() {
            fault += " If they are set, the domain may have expired or be on hold.";
        }
        let has_further_name = parent.servers.keys().any(|name| !child.servers.contains_key(name));
        if has_further_name && self.state != State::Elsewhere {
            fault += " Or keep a server, with `ordain zone ns ZONE --add HOST`; an outside one must also transfer the zone.";
        }
        self.faults.push(fault);
    }
}

/// A name as registrars take it.
fn host(name: &Name) -> &str {
    name.as_str().trim_end_matches('.')
}

/// The data of a DS record, with the labels of a registrar's form.
fn labelled(ds: &str) -> String {
    let fields = ["key tag", "algorithm", "digest type", "digest"].into_iter().zip(ds.split(' '));
    list(fields.map(|(label, value)| format!("{label} {value}")))
}

fn list(items: impl IntoIterator<Item: ToString>) -> String {
    Vec::from_iter(items.into_iter().map(|item| item.to_string())).join(", ")
}

//! Who manages a recordset. The flag `managed` and the type say so for all recordsets but A and AAAA, which have several
//! sources. Their [`Source`] is stored, and only this file interprets it.
//!
//! Invariant: the addresses of an ALIAS and of a name server keep the service's description through every write. The
//! message layout of a recordset has no field for the source, so a receiver and a central of release 0.7.0 read it there.

use std::collections::BTreeSet;

use crate::dns::record_type::RecordType;
use crate::zone::alias;
use crate::zone::recordset::Recordset;

const ALIAS_ADDRESSES: &str = "Addresses of the ALIAS record";
const ALIAS_PLACEHOLDER: &str = "Keeps the name of the ALIAS record in existence";
const NAME_SERVER_ADDRESS: &str = "Address of a name server of the pool";
/// That of the API, through which the owner may write a description back.
const MAX_DESCRIPTION_LENGTH: usize = 160;

/// What has written an A or AAAA recordset. The default is that of all other recordsets.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Source(Kind);

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum Kind {
    /// A user, or the sink if the recordset is managed.
    #[default]
    Other,
    Alias,
    NameServer,
}

impl Source {
    /// The stored form.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self.0 {
            Kind::Other => "other",
            Kind::Alias => "alias",
            Kind::NameServer => "name_server",
        }
    }

    /// Reads the stored form. An unknown text is a source of a later release, and counts as the default.
    pub fn from_text(text: &str) -> Self {
        let known = [Kind::Alias, Kind::NameServer].map(Self);
        known.into_iter().find(|source| source.as_str() == text).unwrap_or_default()
    }

    /// The source of a recordset that was decoded from a message. Central decides about writes by the stored one.
    pub(crate) fn of_decoded(set: &Recordset) -> Self {
        match set.description.as_deref().filter(|_| set.managed && alias::ADDRESS_TYPES.contains(&set.kind)) {
            Some(ALIAS_ADDRESSES) => Self(Kind::Alias),
            Some(NAME_SERVER_ADDRESS) => Self(Kind::NameServer),
            _ => Self::default(),
        }
    }
}

/// Who keeps a recordset current. It does not depend on the caller.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Manager {
    User,
    /// The ALIAS at its name, for its addresses and its placeholder.
    Alias,
    /// The pool, for the addresses of its name servers.
    Pool,
    /// Another part of the service, such as the sink or the signer.
    Other,
}

impl Manager {
    pub fn of(set: &Recordset) -> Self {
        match set.source.0 {
            _ if !set.managed => Self::User,
            _ if alias::is_placeholder(set.kind, &set.records) => Self::Alias,
            Kind::Alias => Self::Alias,
            Kind::NameServer => Self::Pool,
            Kind::Other => Self::Other,
        }
    }
}

/// Gives a recordset to the ALIAS at its name.
pub fn give_to_alias(set: Recordset) -> Recordset {
    match set.kind {
        RecordType::Ptr => managed_by(Kind::Other, ALIAS_PLACEHOLDER, set),
        _ => managed_by(Kind::Alias, ALIAS_ADDRESSES, set),
    }
}

/// Gives the addresses of a name server to the pool.
pub(crate) fn give_to_pool(set: Recordset) -> Recordset {
    managed_by(Kind::NameServer, NAME_SERVER_ADDRESS, set)
}

/// Gives the addresses of a former name server to the zone's owner, with a description that lists them.
pub(crate) fn release_from_pool(set: Recordset) -> Recordset {
    Recordset { managed: false, source: Source::default(), description: former_description(&set), ..set }
}

/// Whether the pool manages the recordset, or may take it back because it is as the pool has released it. The content
/// decides that, because an undo or a rollback restores only the content.
pub(crate) fn is_open_to_pool(set: &Recordset) -> bool {
    match Manager::of(set) {
        Manager::Pool => true,
        Manager::User => set.description.is_some() && set.description == former_description(set),
        Manager::Alias | Manager::Other => false,
    }
}

fn former_description(set: &Recordset) -> Option<String> {
    let addresses = Vec::from_iter(BTreeSet::from_iter(set.records.iter().map(String::as_str)));
    let text = format!("A former name server of the pool had {}", addresses.join(" "));
    Some(text).filter(|text| text.len() <= MAX_DESCRIPTION_LENGTH)
}

/// Returns a recordset with the source and the description that it has after a write.
pub(crate) fn with_source_after_write(set: Recordset) -> Recordset {
    match (set.source.0, set.managed) {
        (Kind::Alias, true) => give_to_alias(set),
        (Kind::NameServer, true) => give_to_pool(set),
        _ => Recordset { source: Source::default(), ..set },
    }
}

fn managed_by(kind: Kind, description: &str, set: Recordset) -> Recordset {
    Recordset { managed: true, source: Source(kind), description: Some(description.to_owned()), ..set }
}

//! The subjects of the ledger, and which of two facts about a subject counts.

use uuid::Uuid;

/// What a fact is about. Facts are enforced in this order, so that a pool finds its keys.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum Kind {
    ApiToken,
    StaticToken,
    UpdateKey,
    Share,
    /// An open request to transfer a zone, whose key gives the zone to its holder.
    TransferOffer,
    TsigKey,
    Pool,
    /// The project that a zone was transferred to.
    Owner,
    /// A zone's DNSSEC keys and their step.
    Signing,
}

impl Kind {
    const ALL: [Self; 9] = [
        Self::ApiToken,
        Self::StaticToken,
        Self::UpdateKey,
        Self::Share,
        Self::TransferOffer,
        Self::TsigKey,
        Self::Pool,
        Self::Owner,
        Self::Signing,
    ];

    /// The stored name. Except for an owner, it is that of the subject's table.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::ApiToken => "api_tokens",
            Self::StaticToken => "static_tokens",
            Self::UpdateKey => "update_keys",
            Self::Share => "shares",
            Self::TransferOffer => "zone_transfer_requests",
            Self::TsigKey => "tsig_keys",
            Self::Pool => "pools",
            Self::Owner => "zone_owners",
            Self::Signing => "dnssec_zones",
        }
    }

    pub fn from_text(text: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|kind| kind.as_str() == text)
    }
}

/// A subject is known by its id, so a name that was revoked and made again is another subject.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct Subject {
    pub kind: Kind,
    pub id: Uuid,
}

/// The version of a fact.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Stamp {
    /// When the fact was made, on the scale of the database's mark.
    pub position: i64,
    /// When its row was last written. A merge keeps the position, and gives a new revision.
    pub revision: i64,
}

impl Stamp {
    /// True if this fact of a host's file replaces the one in the database.
    pub fn enters_database(self, stored: Option<Self>) -> bool {
        stored.is_none_or(|stored| self.position > stored.position)
    }

    /// True if this fact of the database replaces the one in a host's file. At one position the database decides,
    /// because it may have encrypted the fact with a new key, or an operator may have overruled it.
    pub fn enters_file(self, stored: Option<Self>) -> bool {
        stored.is_none_or(|stored| self.position >= stored.position && self != stored)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn greater_position_wins_and_the_database_breaks_a_tie() {
        let stamp = |(position, revision)| Stamp { position, revision };
        for (stored, enters_database, enters_file) in [
            (None, true, true),
            (Some((4, 9)), true, true),
            (Some((5, 7)), false, false),
            (Some((5, 5)), false, true),
            (Some((5, 9)), false, true),
            (Some((6, 6)), false, false),
        ] {
            let (fact, stored) = (stamp((5, 7)), stored.map(stamp));
            assert_eq!(fact.enters_database(stored), enters_database, "{stored:?}");
            assert_eq!(fact.enters_file(stored), enters_file, "{stored:?}");
        }
    }

    #[test]
    fn kinds_are_read_from_their_names() {
        assert!(Kind::ALL.into_iter().all(|kind| Kind::from_text(kind.as_str()) == Some(kind)));
        assert_eq!(Kind::from_text("zones"), None);
    }
}

//! Parses UPDATE messages (RFC 2136, section 2).
//!
//! Invariants: every name of a parsed update is within its zone, and all record data is valid for its type.

use ordain_domain::dns::name::Name;
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::dns::ttl::Ttl;
use ordain_domain::zone::changeset::MAX_SMALL_ITEMS;
use ordain_domain::zone::update::{Operation, Prerequisite, Update, UpdateError};
use thiserror::Error;

use super::client::{Incoming, RecordHead, TransferError};
use super::wire::options::InfoCode;
use super::wire::{Rcode, class, kind};

const CLASS_NONE: u16 = 254;
const CLASS_ANY: u16 = 255;

/// Why an update failed.
#[derive(Debug, Error)]
pub(crate) enum Failure {
    #[error("malformed update: {0}")]
    Malformed(&'static str),
    #[error("{0} is outside the zone")]
    OutsideZone(Name),
    #[error("the key belongs to another zone")]
    OtherZone,
    #[error("not signed with an update key")]
    NoUpdateKey,
    #[error(transparent)]
    Rejected(UpdateError),
    /// Maintenance mode. Nothing was applied.
    #[error("{0}")]
    Paused(String),
    /// A limit of the project. Nothing was applied.
    #[error("{0}")]
    RateLimited(String),
    /// The update may or may not have been applied.
    #[error("{0}")]
    Unavailable(String),
}

impl Failure {
    /// True if only a prerequisite stopped the update.
    pub(crate) const fn is_prerequisite(&self) -> bool {
        matches!(self, Self::Rejected(error) if !matches!(error, UpdateError::UnknownKey | UpdateError::Refused(_)))
    }

    /// The Extended DNS Error for the signer. A failed prerequisite needs none, and an internal cause stays in the log.
    pub(crate) fn reason(&self) -> Option<(InfoCode, String)> {
        let code = match self {
            Self::Unavailable(_) => {
                let text = "the server could not confirm the update; it may have been applied";
                return Some((InfoCode::NotReady, text.to_owned()));
            }
            Self::Rejected(_) if self.is_prerequisite() => return None,
            Self::Paused(_) | Self::RateLimited(_) => InfoCode::NotReady,
            Self::Malformed(_) | Self::OutsideZone(_) => InfoCode::Other,
            Self::OtherZone | Self::NoUpdateKey | Self::Rejected(_) => InfoCode::Prohibited,
        };
        Some((code, self.to_string()))
    }

    /// The response code (RFC 2136, section 2.2).
    pub(crate) const fn rcode(&self) -> u16 {
        // `Rcode` lacks these, which only updates use.
        const YXRRSET: u16 = 7;
        const NXRRSET: u16 = 8;
        const NOTZONE: u16 = 10;
        match self {
            Self::Malformed(_) => Rcode::FormErr.number(),
            // Clients take REFUSED as final, and retry after SERVFAIL (RFC 2136, section 4.6).
            Self::Paused(_) | Self::RateLimited(_) | Self::Unavailable(_) => Rcode::ServFail.number(),
            Self::Rejected(UpdateError::NameUnused) => Rcode::NxDomain.number(),
            Self::NoUpdateKey | Self::Rejected(UpdateError::Refused(_)) => Rcode::Refused.number(),
            Self::Rejected(UpdateError::NameInUse) => Rcode::YxDomain.number(),
            Self::Rejected(UpdateError::SetExists) => YXRRSET,
            Self::Rejected(UpdateError::SetDiffers) => NXRRSET,
            Self::OtherZone | Self::Rejected(UpdateError::UnknownKey) => Rcode::NotAuth.number(),
            Self::OutsideZone(_) => NOTZONE,
        }
    }
}

impl From<TransferError> for Failure {
    fn from(error: TransferError) -> Self {
        match error {
            TransferError::Malformed { reason } => Self::Malformed(reason),
            _ => Self::Malformed("it is unreadable"),
        }
    }
}

/// True if the header announces many records. With compressed names, 64 KiB of them take several MiB once parsed.
pub(crate) fn is_large(message: &[u8]) -> bool {
    let (counts, _) = message.get(6..10).unwrap_or_default().as_chunks::<2>();
    counts.iter().map(|count| usize::from(u16::from_be_bytes(*count))).sum::<usize>() > MAX_SMALL_ITEMS
}

/// Parses an update that must be for `zone`.
pub(crate) fn parse(message: &[u8], zone: &Name) -> Result<Update, Failure> {
    let mut incoming = Incoming::read(message)?;
    match incoming.questions.as_slice() {
        [(name, kind::SOA, class::IN)] if name == zone => {}
        [(_, kind::SOA, _)] => return Err(Failure::OtherZone),
        _ => return Err(Failure::Malformed("the zone section must have one entry of type SOA")),
    }
    let next = |incoming: &mut Incoming<'_>| match incoming.head()? {
        head if head.name.is_within(zone) => Ok(head),
        head => Err(Failure::OutsideZone(head.name)),
    };
    let mut update = Update::default();
    for _ in 0..incoming.answers {
        let head = next(&mut incoming)?;
        let prerequisite = prerequisite(&mut incoming, &head)?;
        update.prerequisites.push((head.name, prerequisite));
    }
    for _ in 0..incoming.authorities {
        let head = next(&mut incoming)?;
        let operation = operation(&mut incoming, &head)?;
        update.operations.push((head.name, operation));
    }
    Ok(update)
}

/// RFC 2136, section 3.2.4.
fn prerequisite(incoming: &mut Incoming<'_>, head: &RecordHead) -> Result<Prerequisite, Failure> {
    Ok(match (head.class, head.kind, head.ttl, head.length) {
        (CLASS_ANY, kind::ANY, 0, 0) => Prerequisite::NameInUse,
        (CLASS_NONE, kind::ANY, 0, 0) => Prerequisite::NameUnused,
        (CLASS_ANY, kind, 0, 0) => Prerequisite::SetExists(data_type(kind)?),
        (CLASS_NONE, kind, 0, 0) => Prerequisite::SetAbsent(data_type(kind)?),
        (class::IN, _, 0, _) => Prerequisite::SetHolds(incoming.data(head)?),
        _ => return Err(Failure::Malformed("a prerequisite has an invalid class, TTL or data length")),
    })
}

/// RFC 2136, section 3.4.2.6.
fn operation(incoming: &mut Incoming<'_>, head: &RecordHead) -> Result<Operation, Failure> {
    Ok(match (head.class, head.kind, head.ttl, head.length) {
        (CLASS_ANY, kind::ANY, 0, 0) => Operation::DeleteName,
        (CLASS_ANY, kind, 0, 0) => Operation::DeleteSet(data_type(kind)?),
        (CLASS_NONE, _, 0, _) => Operation::DeleteRecord(incoming.data(head)?),
        (class::IN, _, ttl, _) => Operation::Add(Ttl::from_wire(ttl), incoming.data(head)?),
        _ => return Err(Failure::Malformed("an operation has an invalid class, TTL or data length")),
    })
}

fn data_type(number: u16) -> Result<RecordType, Failure> {
    let kind = Some(RecordType::from_number(number)).filter(|kind| kind.is_data());
    kind.ok_or(Failure::Malformed("a record has a meta-type"))
}

/// Parses any octets as an update of `example.org.`, and evaluates it against an empty zone.
///
/// # Panics
/// If an accepted update breaks an invariant of the parser or of the evaluation.
#[cfg(any(test, feature = "fuzzing"))]
#[cfg_attr(not(feature = "fuzzing"), expect(unreachable_pub, reason = "exported only for the fuzzer"))]
pub fn fuzz(message: &[u8]) {
    use ordain_domain::dns::zonefile::read_stored;
    use ordain_domain::zone::changeset::{Step, Subject};
    use ordain_domain::zone::update::Rules;
    use ordain_domain::zone::update::key::Grant;

    drop(super::wire::Request::read_update(message));
    let Ok(zone) = Name::parse("example.org.") else { return };
    let Ok(update) = parse(message, &zone) else { return };
    assert!(update.names().all(|name| name.is_within(&zone)));
    let supported: Vec<_> = RecordType::common().chain([RecordType::UNCOMMON]).collect();
    let grant = Grant { names: Some(vec!["*.example.org.".to_owned()]), types: None };
    let rules = Rules {
        zone: &zone,
        default_ttl: Ttl::from_wire(60),
        grant: &grant,
        min_ttl: 0,
        supported: &supported,
    };
    for item in update.evaluate(&rules, []).unwrap_or_default() {
        let Subject::Named(name, kind) = &item.subject else { continue };
        assert!(item.step == Step::Create && name.is_below(&zone) && !item.records.is_empty());
        for text in &item.records {
            let stored = read_stored(*kind, text).ok();
            let is_source = |(owner, operation): &(Name, Operation)| {
                owner == name && matches!(operation, Operation::Add(_, data) if Some(data) == stored.as_ref())
            };
            assert!(update.operations.iter().any(is_source), "{text} is not a record of the update");
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const ZONE: &[u8] = b"\x07example\x03org\x00";
    /// `www`, then a pointer to the zone's name.
    const WWW: &[u8] = b"\x03www\xc0\x0c";

    fn record(owner: &[u8], kind: u16, class: u16, ttl: u16, data: &[u8]) -> Vec<u8> {
        let fields = [kind, class, 0, ttl, u16::try_from(data.len()).unwrap()].map(u16::to_be_bytes);
        [owner, fields.as_flattened(), data].concat()
    }

    fn message(prerequisites: &[Vec<u8>], operations: &[Vec<u8>]) -> Vec<u8> {
        let count = |records: &[Vec<u8>]| u16::try_from(records.len()).unwrap();
        let header = [7, 0x2800, 1, count(prerequisites), count(operations), 0].map(u16::to_be_bytes);
        [header.as_flattened(), ZONE, &[0, 6, 0, 1], &prerequisites.concat(), &operations.concat()].concat()
    }

    fn rcode(message: &[u8]) -> u16 {
        parse(message, &Name::parse("example.org.").unwrap()).map_or_else(|failure| failure.rcode(), |_| 0)
    }

    #[test]
    fn names_in_record_data_are_decompressed() {
        let message = message(&[], &[record(WWW, kind::MX, class::IN, 60, b"\x00\x0a\x04mail\xc0\x0c")]);
        let update = parse(&message, &Name::parse("Example.org.").unwrap()).unwrap();
        let [(name, Operation::Add(ttl, data))] = update.operations.as_slice() else { panic!("{update:?}") };
        assert_eq!(format!("{name} {} {data}", ttl.seconds()), "www.example.org. 60 10 mail.example.org.");
    }

    #[test]
    fn invalid_records_get_formerr_or_notzone() {
        let address = [192, 0, 2, 1];
        for (expected, record) in [
            (1, record(WWW, kind::A, CLASS_ANY, 1, &[])),
            (1, record(WWW, kind::A, CLASS_ANY, 0, &address)),
            (1, record(WWW, kind::A, CLASS_NONE, 1, &address)),
            (1, record(WWW, kind::AXFR, CLASS_ANY, 0, &[])),
            (1, record(WWW, kind::ANY, class::IN, 0, &[])),
            (1, record(WWW, kind::A, class::IN, 0, &[192])),
            (1, record(WWW, kind::A, 3, 0, &address)),
            (10, record(b"\x03org\x00", kind::A, class::IN, 0, &address)),
            (0, record(WWW, kind::A, class::IN, 0, &address)),
        ] {
            let records = [record];
            assert_eq!(rcode(&message(&records, &[])), expected, "prerequisite {records:?}");
            assert_eq!(rcode(&message(&[], &records)), expected, "operation {records:?}");
        }
    }

    proptest! {
        #[test]
        fn damaged_updates_keep_the_invariants(damage in prop::collection::vec((0_usize..90, any::<u8>()), 0..4)) {
            let operations = [record(WWW, 16, class::IN, 60, b"\x04text"), record(WWW, kind::MX, class::IN, 60, b"\0\0\xc0\x0c")];
            let mut message = message(&[record(WWW, kind::ANY, CLASS_NONE, 0, &[])], &operations);
            for (at, octet) in damage {
                let at = at % message.len();
                message[at] = octet;
            }
            fuzz(&message);
        }
    }
}

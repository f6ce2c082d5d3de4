//! Recordset validation: owner names per type, placement in the zone and CNAME rules.
//!
//! There are three groups of checks (owner syntax, creatable types, placement), because callers check policy, state and
//! quotas between them. The order within a group determines which error clients see.
//!
//! Invariants: the checks are pure, with stored data passed in by the caller; names compare case-insensitively. The rules
//! for DNAME are in `occlusion`. Data below a delegation, CNAME chains and missing glue only get warnings, from `check`.

use std::collections::HashSet;

use serde::{Deserialize, Serialize};
use thiserror::Error;

use crate::dns::name::Name;
use crate::dns::rdata::{Flaw, MAX_RDATA, RData, RDataError, SvcKey};
use crate::dns::record_type::RecordType;
use crate::dns::zonefile::read_stored;

/// A violation of the recordset rules.
#[derive(Debug, Clone, PartialEq, Eq, Error, Serialize, Deserialize)]
pub enum PlacementError {
    /// The owner is invalid for the type: a wildcard for NS, or missing service labels for SRV.
    #[error(
        "name is invalid: an NS name cannot be a wildcard, and an SRV name starts with _service._protocol., \
         instance._service._protocol. or *._protocol."
    )]
    OwnerInvalid,
    #[error("SOA recordsets are managed by the service")]
    SoaReserved,
    #[error("TLSA name {name} does not start with _<port>._<protocol>.")]
    TlsaOwner { name: Name },
    /// The owner name exceeds the configured maximum length.
    #[error("Name too long: it exceeds max_recordset_name_length of /v2/limits")]
    NameTooLong,
    #[error("RecordSet is not contained within its zone {zone}")]
    OutsideZone { zone: Name },
    #[error("CNAME recordsets may not be created at the zone apex: DNS forbids it; use ALIAS, or A and AAAA")]
    CnameAtApex,
    #[error("CNAME recordsets may not share a name with any other recordset, including an existing CNAME")]
    CnameNotAlone,
    #[error(
        "RecordSet belongs in the child zone {child}; its parent can only hold NS and DS at that name, and the \
         addresses of hosts that this NS recordset names"
    )]
    InChildZone { child: Name },
    #[error("CNAME recordsets may not have more than one record")]
    CnameNotSingle,
    #[error("the records do not fit in one DNS message: the limit is 65000 octets")]
    TooLarge,
}

impl PlacementError {
    /// The error's `type` string in the API.
    #[must_use]
    pub const fn kind(&self) -> &'static str {
        match self {
            Self::OwnerInvalid | Self::TooLarge => "invalid_object",
            Self::SoaReserved | Self::TlsaOwner { .. } | Self::CnameNotSingle => "bad_request",
            Self::NameTooLong => "invalid_recordset_name",
            Self::OutsideZone { .. } | Self::CnameAtApex | Self::CnameNotAlone | Self::InChildZone { .. } => {
                "invalid_recordset_location"
            }
        }
    }
}

/// Checks the owner name of NS and SRV recordsets, as part of request body validation.
///
/// # Errors
/// [`PlacementError::OwnerInvalid`].
pub fn check_owner(rtype: RecordType, name: &Name) -> Result<(), PlacementError> {
    let is_valid = match rtype {
        RecordType::Ns => !name.is_wildcard(),
        RecordType::Srv => is_service_name(name),
        _ => true,
    };
    if is_valid { Ok(()) } else { Err(PlacementError::OwnerInvalid) }
}

/// Checks that clients may write this recordset: SOA is reserved, and TLSA requires a `_port._protocol` owner.
///
/// # Errors
/// [`PlacementError::SoaReserved`], [`PlacementError::TlsaOwner`].
pub fn check_creatable(rtype: RecordType, name: &Name) -> Result<(), PlacementError> {
    match rtype {
        RecordType::Soa => Err(PlacementError::SoaReserved),
        RecordType::Tlsa if !is_port_name(name) => Err(PlacementError::TlsaOwner { name: name.clone() }),
        _ => Ok(()),
    }
}

/// The wire size of an RRset, which must fit in one response (RFC 2181 section 5).
#[derive(Debug, Clone, Copy, Default)]
pub struct Volume(u32);

impl Volume {
    /// Octets per record before its RDATA: compressed owner, type, class, TTL and length.
    const RECORD_HEADER_LEN: usize = 12;

    /// More records never fit, however short they are.
    pub(crate) const MAX_RECORDS: usize = 1 + MAX_RDATA / Self::RECORD_HEADER_LEN;

    pub fn add(&mut self, data: &RData) {
        let octets = u32::try_from(Self::RECORD_HEADER_LEN + data.to_wire().len()).unwrap_or(u32::MAX);
        self.0 = self.0.saturating_add(octets);
    }

    /// Checks that the RRset fits in a DNS message.
    ///
    /// # Errors
    /// [`PlacementError::TooLarge`].
    pub fn check(self) -> Result<(), PlacementError> {
        let has_room =
            usize::try_from(self.0).is_ok_and(|octets| octets <= Self::RECORD_HEADER_LEN + MAX_RDATA);
        if has_room { Ok(()) } else { Err(PlacementError::TooLarge) }
    }
}

/// A recordset and the zone context needed to validate its placement.
#[derive(Debug, Clone, Copy)]
pub struct Placement<'a> {
    pub zone: &'a Name,
    pub name: &'a Name,
    pub rtype: RecordType,
    pub record_count: usize,
    /// The types of the zone's other recordsets with the same owner name.
    pub neighbours: &'a [RecordType],
    /// The direct child zones of any project. Must include all that contain the owner name.
    pub child_zones: &'a [Name],
    /// Maximum length of an owner name, in characters.
    pub max_name_len: usize,
}

impl Placement<'_> {
    /// Checks in order: name length, zone containment, CNAME at the apex, CNAME conflicts, child zones, CNAME record
    /// count.
    ///
    /// # Errors
    /// Returns the first violation.
    pub fn check(&self) -> Result<(), PlacementError> {
        if self.name.length() > self.max_name_len {
            return Err(PlacementError::NameTooLong);
        }
        if !self.name.is_within(self.zone) {
            return Err(PlacementError::OutsideZone { zone: self.zone.clone() });
        }
        let is_cname = self.rtype == RecordType::Cname;
        if is_cname && self.name == self.zone {
            return Err(PlacementError::CnameAtApex);
        }
        if !self.rivals().is_empty() {
            return Err(PlacementError::CnameNotAlone);
        }
        if self.name != self.zone
            && let Some(child) = self.child_zones.iter().find(|child| self.name.is_within(child))
            && !is_delegation(self.name, self.rtype, child)
        {
            return Err(PlacementError::InChildZone { child: child.clone() });
        }
        if is_cname && self.record_count > 1 {
            return Err(PlacementError::CnameNotSingle);
        }
        Ok(())
    }

    /// The neighbours that cause [`PlacementError::CnameNotAlone`].
    pub fn rivals(&self) -> Vec<RecordType> {
        let conflicts = |kind: &RecordType| self.rtype == RecordType::Cname || *kind == RecordType::Cname;
        self.neighbours.iter().copied().filter(conflicts).collect()
    }
}

/// Returns true for the NS and DS recordsets at the name of a child zone, which belong to its parent.
#[must_use]
pub fn is_delegation(name: &Name, rtype: RecordType, child: &Name) -> bool {
    name == child && matches!(rtype, RecordType::Ns | RecordType::DS)
}

/// The servers that stored NS records name.
pub fn name_servers(delegation: &[String]) -> HashSet<Name> {
    let server = |text: &String| match read_stored(RecordType::Ns, text) {
        Ok(RData::Ns(server)) => Some(server),
        _ => None,
    };
    delegation.iter().filter_map(server).collect()
}

/// Checks owner-dependent rules for record data. A service-mode SVCB record under a `_dns` label needs `alpn`, and
/// `dohpath` if it offers h2 or h3 (RFC 9461 section 5).
///
/// # Errors
/// [`Flaw::MissingParameter`].
pub(crate) fn check_data(name: &Name, data: &RData) -> Result<(), RDataError> {
    let RData::Svcb(svcb) = data else { return Ok(()) };
    let needs_path = svcb.offers("h2") || svcb.offers("h3");
    let is_complete =
        svcb.priority == 0 || svcb.has(SvcKey::ALPN) && (!needs_path || svcb.has(SvcKey::DOHPATH));
    if is_complete || !name.labels().any(|label| label.eq_ignore_ascii_case("_dns")) {
        return Ok(());
    }
    Err(RDataError { rtype: RecordType::Svcb, flaw: Flaw::MissingParameter })
}

/// Checks for `_service._protocol.` or `*._protocol.` (RFC 2782), or `instance._service._protocol.` (RFC 6763),
/// followed by at least one label.
fn is_service_name(name: &Name) -> bool {
    let is_tag = |label: &str| label.strip_prefix('_').is_some_and(crate::dns::hostname::is_label);
    let labels: Vec<&str> = name.labels().take(4).collect();
    matches!(labels.as_slice(), [service, protocol, rest, ..]
        if (is_tag(service) || *service == "*") && is_tag(protocol) && *rest != "*")
        || matches!(labels.as_slice(), [_, service, protocol, _] if is_tag(service) && is_tag(protocol))
}

/// Checks for a `_port._protocol.` prefix with a port of one to five digits, at most 65535, and an alphabetic protocol
/// (RFC 6698 section 3). The port may be a wildcard.
fn is_port_name(name: &Name) -> bool {
    let mut labels = name.labels();
    let mut word = || labels.next().and_then(|label| label.strip_prefix('_')).unwrap_or_default();
    let (port, protocol) = (word(), word());
    let is_port = (1..=5).contains(&port.len())
        && port.bytes().all(|b| b.is_ascii_digit())
        && port.parse::<u16>().is_ok();
    (is_port || name.is_wildcard())
        && !protocol.is_empty()
        && protocol.bytes().all(|b| b.is_ascii_alphabetic())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn name(text: &str) -> Name {
        Name::parse(text).unwrap()
    }

    fn check_placement(
        text: &str,
        rtype: RecordType,
        neighbours: &[RecordType],
        children: &[&str],
    ) -> Result<(), PlacementError> {
        let child_zones: Vec<Name> = children.iter().map(|child| name(child)).collect();
        Placement {
            zone: &name("example.org."),
            name: &name(text),
            rtype,
            record_count: 1,
            neighbours,
            child_zones: &child_zones,
            max_name_len: 30,
        }
        .check()
    }

    #[test]
    fn ns_has_no_wildcard_owner() {
        assert_eq!(check_owner(RecordType::Ns, &name("*.a.")), Err(PlacementError::OwnerInvalid));
        assert_eq!(check_owner(RecordType::Ns, &name("a.b.")), Ok(()));
        assert_eq!(check_owner(RecordType::A, &name("*.a.")), Ok(()));
    }

    #[test]
    fn srv_owners_start_with_two_service_labels() {
        for text in ["_sip._tcp.a.", "_a-b._C1.a.b.", "*._tcp.a.", "Hall\\0322._ipp._tcp.a."] {
            assert_eq!(check_owner(RecordType::Srv, &name(text)), Ok(()), "{text}");
        }
        for text in
            ["_sip._tcp.", "_sip.tcp.a.", "sip._tcp.a.", "_._tcp.a.", "_-a._tcp.a.", "*.tcp.a.", "a.", "."]
        {
            let error = check_owner(RecordType::Srv, &name(text)).unwrap_err();
            assert_eq!((error.kind(), error), ("invalid_object", PlacementError::OwnerInvalid), "{text}");
        }
    }

    #[test]
    fn tlsa_owners_start_with_port_and_protocol() {
        for text in ["_443._tcp.a.", "_65535._sctp.a.", "_00025._TCP.a.", "_1._x.", "*._tcp.a."] {
            assert_eq!(check_creatable(RecordType::Tlsa, &name(text)), Ok(()), "{text}");
        }
        for text in [
            "_65536._tcp.a.",
            "_000443._tcp.a.",
            "443._tcp.a.",
            "_443.tcp.a.",
            "_443._t1.a.",
            "*.tcp.a.",
            "a.",
        ] {
            assert_eq!(
                check_creatable(RecordType::Tlsa, &name(text)).unwrap_err().kind(),
                "bad_request",
                "{text}"
            );
        }
        assert_eq!(check_creatable(RecordType::A, &name("a.")), Ok(()));
    }

    #[test]
    fn clients_cannot_create_soa() {
        assert_eq!(check_creatable(RecordType::Soa, &name("a.")), Err(PlacementError::SoaReserved));
        assert_eq!(PlacementError::SoaReserved.kind(), "bad_request");
    }

    #[test]
    fn owner_must_be_in_zone_ignoring_case() {
        for text in ["example.org.", "A.EXAMPLE.org.", "*.example.org."] {
            assert_eq!(check_placement(text, RecordType::A, &[], &[]), Ok(()), "{text}");
        }
        for text in ["org.", "badexample.org.", "example.com."] {
            let error = check_placement(text, RecordType::A, &[], &[]).unwrap_err();
            assert_eq!(error, PlacementError::OutsideZone { zone: name("example.org.") });
            assert_eq!(error.kind(), "invalid_recordset_location");
        }
        let long = check_placement("a2345678901234567890.example.com.", RecordType::A, &[], &[]).unwrap_err();
        assert_eq!((long.kind(), long), ("invalid_recordset_name", PlacementError::NameTooLong));
    }

    #[test]
    fn cname_cannot_share_name_or_be_at_apex() {
        use RecordType::{A, Aaaa, Cname, Txt};
        let www = "www.example.org.";
        assert_eq!(check_placement("Example.ORG.", Cname, &[A], &[]), Err(PlacementError::CnameAtApex));
        assert_eq!(check_placement(www, Cname, &[], &[]), Ok(()));
        assert_eq!(check_placement(www, A, &[Aaaa, Txt], &[]), Ok(()));
        for (rtype, neighbour) in [(Cname, A), (A, Cname), (Cname, Cname)] {
            assert_eq!(check_placement(www, rtype, &[neighbour], &[]), Err(PlacementError::CnameNotAlone));
        }
        assert_eq!(PlacementError::CnameAtApex.kind(), "invalid_recordset_location");
        assert!(PlacementError::CnameAtApex.to_string().contains("use ALIAS"));
        let duplicate = check_placement(www, Cname, &[Cname], &[]).unwrap_err();
        assert!(duplicate.to_string().contains("existing CNAME"), "{duplicate}");
        assert_eq!(PlacementError::CnameNotAlone.kind(), "invalid_recordset_location");
    }

    #[test]
    fn cname_has_one_record() {
        let (zone, owner) = (name("example.org."), name("www.example.org."));
        let cname = Placement {
            zone: &zone,
            name: &owner,
            rtype: RecordType::Cname,
            record_count: 2,
            neighbours: &[],
            child_zones: &[],
            max_name_len: 255,
        };
        assert_eq!(cname.check(), Err(PlacementError::CnameNotSingle));
        assert_eq!(PlacementError::CnameNotSingle.kind(), "bad_request");
        assert_eq!(Placement { record_count: 0, ..cname }.check(), Ok(()));
        assert_eq!(Placement { rtype: RecordType::A, ..cname }.check(), Ok(()));
    }

    #[test]
    fn rejects_names_in_child_zones() {
        let children = ["sub.example.org."];
        for (text, rtype) in [
            ("Sub.example.org.", RecordType::Mx),
            ("a.sub.example.org.", RecordType::Ns),
            ("a.b.sub.example.org.", RecordType::A),
            ("*.sub.example.org.", RecordType::A),
        ] {
            let error = check_placement(text, rtype, &[], &children).unwrap_err();
            assert_eq!(error, PlacementError::InChildZone { child: name("sub.example.org.") });
            assert_eq!(error.kind(), "invalid_recordset_location");
        }
        for rtype in [RecordType::Ns, RecordType::DS] {
            assert_eq!(check_placement("SUB.example.org.", rtype, &[], &children), Ok(()));
        }
        assert_eq!(check_placement("xsub.example.org.", RecordType::A, &[], &children), Ok(()));
        assert_eq!(check_placement("example.org.", RecordType::A, &[], &["example.org."]), Ok(()));
    }

    #[test]
    fn rrset_must_fit_in_a_message() {
        let mut volume = Volume::default();
        let record = RData::parse(RecordType::Txt, &format!("\"{}\"", "x".repeat(253))).unwrap();
        // Each record takes 12 octets of header and 254 of RDATA.
        for _ in 0..244 {
            volume.add(&record);
            assert_eq!(volume.check(), Ok(()));
        }
        volume.add(&record);
        assert_eq!(volume.check().unwrap_err().kind(), "invalid_object");
    }

    #[test]
    fn dns_svcb_requires_alpn_and_dohpath() {
        let check = |owner: &str, text: &str| {
            check_data(&name(owner), &RData::parse(RecordType::Svcb, text).unwrap())
        };
        for text in ["1 a.", "1 a. alpn=h2", "1 a. alpn=http/1.1,h3", "1 a. dohpath=/q{?dns}"] {
            assert_eq!(check("_DNS.example.org.", text).unwrap_err().flaw, Flaw::MissingParameter, "{text}");
            assert_eq!(check("x.example.org.", text), Ok(()), "{text}");
        }
        for text in ["0 a.", "1 a. alpn=http/1.1", "1 a. alpn=dot", "1 a. alpn=h2 dohpath=/q{?dns}"] {
            assert_eq!(check("_853._dns.example.org.", text), Ok(()), "{text}");
        }
    }
}

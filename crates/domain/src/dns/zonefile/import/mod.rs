//! Validates a zone file for import by the rules of DNS, and streams its recordsets.
//!
//! [`Apex::find`] reads up to the SOA record to name the zone. [`Import::check`] then reads the whole file into an
//! index of positions, and sorts it by owner to validate each recordset. [`Import::next_sets`] follows the same index.
//!
//! Invariants:
//! - Memory use is the text plus 24 bytes per record, however the records of a recordset are scattered.
//! - Reading stops soon after a quota or a size limit is passed. Otherwise every error is reported.
//! - Whatever is dropped, changed or not served has a warning. So have the mistakes that the zone checker knows.
//! - Recordsets come in the order of their last records, which depends only on the text.

mod aliases;
mod apex;
mod descriptions;
mod file_name;
mod hidden;
mod index;
mod located;
mod mistakes;
mod providers;
mod scan;
mod sets;

use std::collections::BTreeSet;
use std::sync::atomic::AtomicBool;

pub(crate) use self::aliases::Aliases;
pub use self::apex::Apex;
use self::index::Index;
use self::located::ApexLines;
pub(crate) use self::located::LocatedSet;
pub(crate) use self::providers::AutomaticTtl;
use self::scan::Checked;
use super::report::Report;
use crate::dns::name::Name;
use crate::dns::rdata::Soa;
use crate::dns::record_type::RecordType;
use crate::dns::ttl::Ttl;
use crate::tenancy::quota::{QuotaRules, Quotas};
pub use crate::zone::check::CODES as WARNING_CODES;
pub use crate::zone::check::across::{CrossReference, cross_references};

/// The limits of the deployment and the project that an import must respect.
#[derive(Debug, Clone)]
pub struct Rules {
    /// See [`RecordType::is_supported`].
    pub supported: Vec<RecordType>,
    pub quotas: Quotas,
    /// 0 if the caller may use any TTL.
    pub min_ttl: u32,
    /// Maximum length of an owner name.
    pub max_name_len: usize,
    /// The hosted zones directly below the new one.
    pub children: Vec<Name>,
    /// The name servers that replace the file's own, the primary first. Empty if they are not known.
    pub servers: Vec<Name>,
    /// The report lists all its findings, and not only the first `MAX_FINDINGS`.
    pub lists_all: bool,
    /// The zone has records that the file lacks, so a target that is not in the file is no mistake.
    pub is_partial: bool,
    /// The zone will be signed.
    pub is_signed: bool,
    /// The file is compared with an existing zone, whose signing it does not affect.
    pub zone_exists: bool,
    /// What that zone holds. The file may exceed the zone's quotas by as much, since it can repeat records that do not
    /// count, or that were stored under a higher quota.
    pub held: Size,
}

/// No limits beyond those of DNS.
impl Default for Rules {
    fn default() -> Self {
        Self {
            supported: RecordType::common().chain([RecordType::UNCOMMON]).collect(),
            quotas: QuotaRules::UNLIMITED.defaults,
            min_ttl: 0,
            max_name_len: 255,
            children: Vec::new(),
            servers: Vec::new(),
            lists_all: false,
            is_partial: false,
            is_signed: false,
            zone_exists: false,
            held: Size::default(),
        }
    }
}

/// What an import adds to a zone, besides the SOA and apex NS recordsets.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Size {
    pub sets: u64,
    pub records: u64,
    /// The record count of the largest recordset.
    pub largest_set: u64,
}

/// One recordset of a file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ImportedSet {
    pub name: Name,
    pub kind: RecordType,
    /// `None` if the file gives none, in which case the zone's applies.
    pub ttl: Option<Ttl>,
    /// In the stored format, deduplicated, in file order.
    pub records: Vec<String>,
}

/// What a file shows of the way in which its zone is signed.
#[derive(Debug, Default)]
pub struct SigningData {
    /// The line and the fields of each DNSKEY record at the apex, if [`Rules::is_signed`] is set.
    pub dnskeys: Vec<(u32, Vec<String>)>,
    /// The tags of the keys that made its RRSIG records.
    pub signers: BTreeSet<u16>,
    pub(crate) has_nsec3: bool,
}

/// A zone file without errors.
#[derive(Debug)]
pub struct Import {
    index: Index,
    size: Size,
    soa: Soa,
    ttl: Option<Ttl>,
    apex: ApexLines,
    aliases: Aliases,
    signing: SigningData,
    /// The number of index entries that [`Self::next_sets`] has passed.
    position: usize,
}

impl Import {
    /// Validates a whole file. Returns the import only if the report has no errors. May block for seconds; setting
    /// `cancel` ends it with an error.
    #[must_use]
    pub fn check(text: String, apex: &Apex, rules: &Rules, cancel: &AtomicBool) -> (Option<Self>, Report) {
        let (checked, mut report) = scan::check(text, apex, rules, cancel);
        report.warnings.sort_if_listing_all();
        report.errors.sort_if_listing_all();
        let import = checked.filter(|_| report.errors.total() == 0).map(
            |Checked { mut index, size, soa, ttl, apex, aliases, signing }| {
                index.sort_for_writing();
                Self { index, size, soa, ttl, apex, aliases, signing, position: 0 }
            },
        );
        (import, report)
    }

    #[must_use]
    pub const fn size(&self) -> Size {
        self.size
    }

    /// The SOA record and its TTL, which becomes the zone's.
    #[must_use]
    pub const fn soa(&self) -> (&Soa, Option<Ttl>) {
        (&self.soa, self.ttl)
    }

    /// The data of the DNSKEY records at the apex. Empty unless [`Rules::is_signed`] was set.
    #[must_use]
    pub fn dnskeys(&self) -> Vec<String> {
        self.signing.dnskeys.iter().map(|(_, fields)| fields.join(" ")).collect()
    }

    pub const fn signing_data(&self) -> &SigningData {
        &self.signing
    }

    pub const fn aliases(&self) -> &Aliases {
        &self.aliases
    }

    /// Returns the next recordsets: `max_sets`, or fewer if their text reaches `max_bytes`. Empty at the end.
    /// The addresses of aliases are left out.
    pub fn next_sets(&mut self, max_sets: usize, max_bytes: usize) -> Vec<ImportedSet> {
        self.read_sets(max_sets, max_bytes, false).into_iter().map(|(set, _)| set).collect()
    }

    /// Like [`Self::next_sets`], with their descriptions, and with the managed recordsets of aliases if `with_addresses` is set.
    pub fn read_sets(
        &mut self,
        max_sets: usize,
        max_bytes: usize,
        with_addresses: bool,
    ) -> Vec<(ImportedSet, Option<String>)> {
        let (mut sets, mut bytes) = (Vec::new(), 0);
        while sets.len() < max_sets
            && bytes < max_bytes
            && let Some(slots) = self.index.group_at(self.position)
        {
            self.position += slots.len();
            let set = sets::read(&self.index, slots)
                .filter(|set| with_addresses || self.aliases.ttl_for(set).is_none());
            bytes += set.iter().flat_map(|set| &set.records).map(String::len).sum::<usize>();
            let placeholder = set.as_ref().and_then(|set| self.aliases.placeholder_for(set));
            sets.extend(set.map(|set| (set, descriptions::read(&self.index, slots))));
            sets.extend(placeholder.filter(|_| with_addresses).map(|set| (set, None)));
        }
        sets
    }
}

#[cfg(test)]
mod tests;

//! Reads the records of a secondary zone, and checks that a primary zone may have them.
//!
//! A transfer is subject to neither the quotas nor the rules of a primary zone. So the records are written as a zone
//! file, and pass the checks of an import.
//!
//! Invariant: the quotas limit the memory. The master's signatures count for no quota, and are only summarized.

use std::fmt::Write as _;
use std::sync::atomic::AtomicBool;

use ordain_domain::dns::record_type::RecordType;
use ordain_domain::dns::ttl::Ttl;
use ordain_domain::dns::zonefile::import::{Apex, Import, Rules};
use ordain_domain::dns::zonefile::{Finding, read_stored, to_text, to_zone_file};
use ordain_domain::dnssec::masters_keys::MastersKeys;
use ordain_domain::tenancy::quota::{Quotas, Resource};
use ordain_domain::tenancy::record_bytes;
use ordain_domain::zone::Zone;
use ordain_domain::zone::edit::Counts;
use ordain_domain::zone::recordset::Recordset;
use ordain_store::Tx;
use ordain_store::repo::recordsets::{self, RecordsetKey};

use crate::actors::central::error::CentralError;
use crate::actors::central::refusals;
use crate::transport::Fault;

/// Recordsets per query.
const PAGE_SIZE: u32 = 1000;

/// The newest generation of a secondary zone.
#[derive(Debug)]
pub(super) struct Contents {
    /// The recordsets that stay, the SOA first.
    kept: Vec<Recordset>,
    pub(super) keys: MastersKeys,
    /// The number of the master's signatures, keys and denial records.
    pub(super) signing_data: Counts,
    /// The greatest TTL among those.
    pub(super) signing_ttl: Option<Ttl>,
}

impl Contents {
    pub(super) async fn read(tx: &mut dyn Tx, zone: &Zone, quotas: &Quotas) -> Result<Self, CentralError> {
        let signing_data = Counts { recordsets: 0, records: 0 };
        let mut found =
            Self { kept: Vec::new(), keys: MastersKeys::default(), signing_data, signing_ttl: None };
        let (mut after, mut records, mut bytes) = (None, 0, 0);
        loop {
            let page = recordsets::page_after(tx, zone, after.as_ref(), PAGE_SIZE).await?;
            let Some(last) = page.last() else { break };
            after = Some(RecordsetKey::from(last));
            for set in page {
                if set.kind.is_signing_data() {
                    found.keys.add(&set, &zone.name);
                    found.signing_data = found.signing_data.with(None, Some(&set));
                    found.signing_ttl = found.signing_ttl.max(set.ttl);
                    continue;
                }
                let will_be_managed =
                    set.name == zone.name && matches!(set.kind, RecordType::Soa | RecordType::Ns);
                if !will_be_managed {
                    records += set.records.len() as u64;
                    bytes += record_bytes::of(&set.records);
                }
                found.kept.push(set);
            }
            let sets = found.kept.len() as u64;
            refusals::check_quotas(
                quotas,
                &[(Resource::ZoneRecordsets, sets), (Resource::ZoneRecords, records)],
            )?;
            if let Some(limit) = record_bytes::limit(quotas).filter(|limit| bytes > *limit) {
                return Err(refusals::too_many_record_bytes(limit).into());
            }
        }
        found.kept.sort_by_key(|set| set.kind != RecordType::Soa);
        Ok(found)
    }

    /// Returns the warnings of an import, or its first error. May block for seconds.
    pub(super) fn check(&self, zone: &Zone, rules: &Rules) -> Result<Vec<String>, Fault> {
        let lines = || self.kept.iter().flat_map(|set| set.records.iter().map(move |data| (set, data)));
        let mut text = String::new();
        for (Recordset { name, ttl, kind, .. }, data) in lines() {
            let ttl = ttl.unwrap_or(zone.ttl);
            let _never_fails = writeln!(text, "{name} {ttl} IN {kind} {}", to_zone_file(*kind, data));
        }
        // The owner never sees the file, so its recordset replaces a line's number.
        let describe = |Finding { line, message }: &Finding| match line
            .and_then(|line| lines().nth(usize::try_from(line).ok()?.checked_sub(1)?))
        {
            Some((set, _)) => format!("{} {}: {message}", set.name, set.kind),
            None => message.clone(),
        };
        let refusal = |error: &Finding| {
            let cause = describe(error);
            refusals::bad_request(&format!(
                "A primary zone cannot have these records; correct them at the master. {cause}"
            ))
        };
        let apex = Apex::find_allowing(&text, Some(&zone.name), |_| true).map_err(|error| refusal(&error))?;
        let (_, report) = Import::check(text, &apex, rules, &AtomicBool::new(false));
        match report.errors.listed().first() {
            Some(error) => Err(refusal(error)),
            None => Ok(report.warnings.listed().iter().map(describe).collect()),
        }
    }

    /// The recordsets that a transfer has stored in the generic form of RFC 3597, in the form that an import gives
    /// them, which their owner can edit. Their data stays the same.
    pub(super) fn in_presentation_format(&self) -> Vec<Recordset> {
        let rewritten = |set: &Recordset| {
            let present = |text: &String| {
                read_stored(set.kind, text).map_or_else(|_| text.clone(), |data| to_text(&data))
            };
            let records: Vec<String> = set.records.iter().map(present).collect();
            (records != set.records).then(|| Recordset { records, ..set.clone() })
        };
        let is_generic =
            |set: &&Recordset| set.ttl.is_some() && set.records.iter().any(|text| text.starts_with("\\#"));
        self.kept.iter().filter(is_generic).filter_map(rewritten).collect()
    }
}

//! Warns where a file's SOA and apex NS records differ from the zone's, which a change set cannot change.

use std::collections::BTreeSet;

use crate::dns::record_type::RecordType;
use crate::dns::soa::email_of;
use crate::dns::zonefile::Findings;
use crate::dns::zonefile::import::Import;
use crate::zone::recordset::Recordset;
use crate::zone::{SoaTimers, Zone};

pub(super) fn warn(file: &Import, zone: &Zone, stored: &[Recordset], warnings: &mut Findings) {
    let ((soa, ttl), apex) = (file.soa(), file.apex_lines());
    let mut differs = |line: u32, what: &str, in_file: String, in_zone: String| {
        if !in_file.eq_ignore_ascii_case(&in_zone) {
            let message = format!("the zone keeps its {what} ({in_zone}); the file has {in_file}");
            warnings.add(Some(line), message);
        }
    };
    let at_apex = |kind| stored.iter().find(|set| set.kind == kind && set.name == zone.name);

    // One mailbox has several spellings as an address, so the names in the records decide.
    let served = at_apex(RecordType::Soa).and_then(|set| set.records.first()?.split(' ').nth(1));
    if !served.is_some_and(|mailbox| mailbox.eq_ignore_ascii_case(soa.rname.as_str())) {
        differs(apex.soa_line, "SOA mailbox", email_of(soa), zone.email.clone());
    }
    differs(apex.soa_line, "SOA TTL", ttl.unwrap_or(zone.ttl).to_string(), zone.ttl.to_string());
    let SoaTimers { refresh, retry, expire, minimum } = zone.timers;
    differs(
        apex.soa_line,
        "SOA timers",
        format!("{} {} {} {}", soa.refresh, soa.retry, soa.expire, soa.minimum),
        format!("{refresh} {retry} {expire} {minimum}"),
    );

    if let Some((.., line)) = apex.servers.first() {
        let list = |names: BTreeSet<String>| Vec::from_iter(names).join(" ");
        let in_zone = at_apex(RecordType::Ns).into_iter().flat_map(|set| &set.records);
        differs(
            *line,
            "NS records",
            list(apex.servers.iter().map(|(name, ..)| name.key()).collect()),
            list(in_zone.map(|name| name.to_ascii_lowercase()).collect()),
        );
    }
}

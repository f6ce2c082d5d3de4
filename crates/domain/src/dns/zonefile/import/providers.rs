//! Warns where a DNS provider has served something else than what its export says as a zone file.
//!
//! Invariant: a feature of a provider gets one warning for the whole file, at its first line.

use super::super::ZoneRecord;
use super::super::report::{Findings, excerpt};
use crate::dns::name::Name;
use crate::dns::record_type::RecordType;
use crate::dns::ttl::Ttl;

/// Follows the user's own text in a comment of Cloudflare.
pub(super) const CLOUDFLARE_TAGS: &str = "cf_tags=";

/// The records that use a feature: the line and the owner of the first, and their number.
#[derive(Debug, Default)]
struct Uses(Option<(u32, Name, u64)>);

impl Uses {
    fn add(&mut self, record: &ZoneRecord) {
        self.0.get_or_insert_with(|| (record.line, record.name.clone(), 0)).2 += 1;
    }

    fn warn(&self, what: &str, consequence: &str, warnings: &mut Findings) {
        if let Some((line, name, count)) = &self.0 {
            warnings.add(Some(*line), format!("{what} ({count}, such as {name}) {consequence}"));
        }
    }
}

/// The first line with a TTL of 1, in a file or in pasted records.
#[derive(Debug, Default)]
pub(crate) struct AutomaticTtl(Option<u32>);

impl AutomaticTtl {
    pub(crate) fn note(&mut self, record: &ZoneRecord) {
        if record.ttl.is_some_and(|ttl| ttl.seconds() == 1)
            && !record.name.key().starts_with("_acme-challenge.")
        {
            self.0 = Some(self.0.map_or(record.line, |first| first.min(record.line)));
        }
    }

    pub(crate) fn warn(&self, zone_ttl: Option<Ttl>, warnings: &mut Findings) {
        // A zone whose own TTL is as low has that on purpose.
        if self.0.is_some() && zone_ttl.is_none_or(|ttl| ttl.seconds() > 1) {
            let message = "each TTL of 1 is served as one second; in an export of Cloudflare it means automatic, so \
                           replace it by 300 [low_ttl]";
            warnings.add(self.0, message);
        }
    }
}

#[derive(Debug, Default)]
pub(super) struct ProviderFeatures {
    automatic_ttl: AutomaticTtl,
    proxied: Uses,
    routed: Uses,
}

impl ProviderFeatures {
    /// `comment` is the position of the record's trailing comment in `text`.
    pub(super) fn note(
        &mut self,
        record: &ZoneRecord,
        text: &str,
        comment: Option<(usize, usize)>,
        warnings: &mut Findings,
    ) {
        self.automatic_ttl.note(record);
        let Some((before, comment)) =
            comment.and_then(|(start, end)| text.get(..start).zip(text.get(start..end)))
        else {
            return;
        };
        if comment.contains("cf-proxied:true") {
            self.proxied.add(record);
        } else if comment.contains("AWS routing=") {
            self.routed.add(record);
        } else if matches!(record.data.record_type(), RecordType::Txt | RecordType::Spf)
            && cuts_text(before, comment)
        {
            let message = format!(
                "the text of {} is not in quotes, so '{}' is a comment and is not served; put the whole text in quotes",
                record.name,
                excerpt(comment.trim_end())
            );
            warnings.add(Some(record.line), message);
        }
    }

    pub(super) fn warn(&self, zone_ttl: Option<Ttl>, warnings: &mut Findings) {
        self.automatic_ttl.warn(zone_ttl, warnings);
        self.proxied.warn(
            "the records that Cloudflare proxies",
            "are served as they are, which publishes the origin's address and breaks tunnels and Workers; review each \
             line with cf-proxied:true",
            warnings,
        );
        self.routed.warn(
            "the records with a routing policy of Route 53",
            "are all served together, also a standby or one of weight 0; review each line with AWS routing=",
            warnings,
        );
    }
}

/// True if a comment goes on with the list of `tag=value` that an unquoted word before it has begun.
fn cuts_text(before: &str, comment: &str) -> bool {
    let last = before.split_whitespace().next_back().unwrap_or_default();
    let tag = comment.trim_start_matches([';', ' ', '\t']).split_once('=').map_or("", |(tag, _)| tag);
    let is_tag = !tag.is_empty() && tag.bytes().all(|octet| octet.is_ascii_alphanumeric());
    is_tag && !last.ends_with(['"', ')']) && (last.contains('=') || before.ends_with(last))
}

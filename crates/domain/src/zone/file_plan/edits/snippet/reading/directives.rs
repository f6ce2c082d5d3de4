//! Reads the directives of a zone file: `$ORIGIN`, `$TTL` and `$GENERATE`.

use super::super::row::Row;
use super::Reading;
use crate::dns::name::Name;
use crate::dns::rdata::{complete_name, parse_seconds};
use crate::dns::ttl::Ttl;
use crate::dns::zonefile::{Reader, to_text};
use crate::zone::typed;

impl Reading<'_> {
    pub(super) fn directive(&mut self, text: &str, number: u32) -> Result<(), String> {
        self.context.is_zone_file = true;
        let mut words = text.split_whitespace();
        let name = words.next().unwrap_or_default().to_ascii_uppercase();
        match (name.as_str(), words.next(), words.next()) {
            ("$ORIGIN", Some(origin), None) => return self.set_origin(origin),
            ("$TTL", Some(ttl), None) => {
                let ttl = parse_seconds(ttl).and_then(|seconds| Ttl::try_from(seconds).ok());
                self.context.default_ttl = Some(ttl.ok_or("$TTL takes seconds, or units as in 1h")?);
            }
            _ => return self.generate(text, number),
        }
        Ok(())
    }

    /// Refuses a relative origin that ends in the zone's name, because it would put every record below that name twice.
    fn set_origin(&mut self, text: &str) -> Result<(), String> {
        let previous = self.context.origin();
        let origin = complete_name(text, Some(previous)).map_err(|error| error.to_string())?;
        let with_dot = typed::name(text).ok().and_then(|name| Name::parse(&format!("{name}.")).ok());
        let zone = self.context.zone;
        let meant = with_dot.filter(|name| name.is_within(zone) && previous.is_within(zone));
        self.context.last_written_owner = None;
        let Some(meant) = meant else {
            self.context.origin = Some(origin);
            return Ok(());
        };
        let message = format!(
            "$ORIGIN lacks its final dot, and so doubles the zone's name; write {meant} or, if you mean it, {origin}"
        );
        // The errors of the later lines should be those that remain after the likely correction.
        self.context.origin = Some(meant);
        Err(message)
    }

    /// The reader of zone files expands `$GENERATE`, and refuses `$INCLUDE` and what is malformed.
    fn generate(&mut self, text: &str, number: u32) -> Result<(), String> {
        let mut reader = Reader::new(Some(self.context.origin()));
        while !self.is_too_large()
            && let Some(record) = reader.next(text).map_err(|error| error.problem.to_string())?
        {
            let row = Row {
                owner: record.name.to_string(),
                ttl: record.ttl,
                kind: record.data.record_type(),
                value: to_text(&record.data),
                is_from_table: false,
            };
            self.bytes += text.len().max(row.owner.len() + row.value.len());
            let record = row.complete_expanded(&self.context)?;
            self.context.last_ttl = record.ttl;
            self.records.push((number, record));
        }
        Ok(())
    }
}

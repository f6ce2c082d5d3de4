//! Reads the directives of a zone file: `$ORIGIN`, `$TTL` and `$GENERATE`.

use super::super::row::Row;
use super::Reading;
use crate::dns::rdata::{complete_name, parse_seconds};
use crate::dns::ttl::Ttl;
use crate::dns::zonefile::{Reader, to_text};

impl Reading<'_> {
    pub(super) fn directive(&mut self, text: &str, number: u32) -> Result<(), String> {
        self.context.is_zone_file = true;
        let mut words = text.split_whitespace();
        let name = words.next().unwrap_or_default().to_ascii_uppercase();
        match (name.as_str(), words.next(), words.next()) {
            ("$ORIGIN", Some(origin), None) => {
                let origin = complete_name(origin, Some(self.context.origin()));
                self.context.origin = Some(origin.map_err(|error| error.to_string())?);
                self.context.last_written_owner = None;
            }
            ("$TTL", Some(ttl), None) => {
                let ttl = parse_seconds(ttl).and_then(|seconds| Ttl::try_from(seconds).ok());
                self.context.default_ttl = Some(ttl.ok_or("$TTL takes seconds, or units as in 1h")?);
            }
            _ => return self.generate(text, number),
        }
        Ok(())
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

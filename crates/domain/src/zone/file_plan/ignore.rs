//! Patterns for the recordsets that a plan leaves alone.

use crate::dns::idna::from_typed;
use crate::dns::name::Name;
use crate::dns::name_pattern::{Candidate, Pattern};
use crate::dns::record_type::RecordType;

/// `PATTERN[:TYPE,…]`.
#[derive(Debug, Clone)]
pub struct Ignore {
    pattern: String,
    /// Empty for all types.
    types: Vec<RecordType>,
}

impl Ignore {
    pub fn parse(text: &str) -> Result<Self, String> {
        let invalid = |why: &dyn std::fmt::Display| format!("cannot ignore {text}: {why}");
        let (pattern, types) = text.split_once(':').map_or((text, None), |(name, types)| (name, Some(types)));
        if pattern.is_empty() || pattern.contains(',') {
            return Err(invalid(&"give one name pattern before the colon, such as * or _acme-challenge.*"));
        }
        let kind =
            |word: &str| word.parse().map_err(|_| invalid(&format_args!("'{word}' is not a record type")));
        let types =
            types.into_iter().flat_map(|types| types.split(',')).map(kind).collect::<Result<_, _>>()?;
        Ok(Self { pattern: from_typed(pattern).map_err(|error| invalid(&error))?, types })
    }

    /// Completes a pattern that ends neither with a dot nor with `*` as a name in the zone.
    pub(super) fn within(&self, zone: &Name) -> Ignored {
        let (given, dotted) = (self.pattern.as_str(), format!("{}.", self.pattern));
        let is_open = given.ends_with('*') && !given.ends_with("\\*");
        let pattern = if given == "@" {
            zone.to_string()
        } else if is_open || given.ends_with('.') {
            given.to_owned()
        } else if format!(".{dotted}").to_ascii_lowercase().ends_with(&format!(".{}", zone.key())) {
            dotted
        } else {
            format!("{dotted}{zone}")
        };
        Ignored { pattern: Pattern::new(&pattern), types: self.types.clone() }
    }
}

/// An [`Ignore`] for one zone.
pub(super) struct Ignored {
    pattern: Pattern,
    types: Vec<RecordType>,
}

impl Ignored {
    pub(super) fn matches(&self, name: &Candidate, kind: RecordType) -> bool {
        (self.types.is_empty() || self.types.contains(&kind)) && self.pattern.matches(name)
    }
}

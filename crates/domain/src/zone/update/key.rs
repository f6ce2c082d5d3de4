//! Update keys: TSIG keys that may change the records of one zone.

use serde::{Deserialize, Serialize};

use crate::dns::name::Name;
use crate::dns::name_pattern::{Candidate, Pattern, may_match_in};
use crate::dns::record_type::RecordType;
use crate::dns::tsig_key::TsigAlgorithm;
use crate::ids::{ProjectId, UpdateKeyId, ZoneId};
use crate::time::Timestamp;

/// An update key, without its secret.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct UpdateKey {
    pub id: UpdateKeyId,
    pub zone_id: ZoneId,
    /// The zone's owner. The key is void under any other.
    pub project_id: ProjectId,
    /// The name in TSIG records, as given. It is unique within the zone.
    pub name: String,
    pub algorithm: TsigAlgorithm,
    pub grant: Grant,
    pub created_at: Timestamp,
}

/// The RRsets that a key may change.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Grant {
    /// Patterns for owner names, or `None` for all.
    pub names: Option<Vec<String>>,
    /// `None` stands for all types.
    pub types: Option<Vec<RecordType>>,
}

/// The names of a [`Grant`], prepared for matching.
#[derive(Debug)]
pub struct Patterns(Option<Vec<Pattern>>);

impl Patterns {
    pub(crate) fn cover(&self, name: &Candidate) -> bool {
        self.0.as_ref().is_none_or(|all| all.iter().any(|pattern| pattern.matches(name)))
    }
}

impl Grant {
    /// Whether a grant for `zone` may have this pattern: false if its end rules out every name of the zone.
    #[must_use]
    pub fn pattern_fits(pattern: &str, zone: &Name) -> bool {
        may_match_in(pattern, zone)
    }

    pub fn patterns(&self) -> Patterns {
        Patterns(self.names.as_ref().map(|all| all.iter().map(|text| Pattern::new(text)).collect()))
    }

    /// The types as the API shows them.
    pub fn type_names(&self) -> Option<Vec<String>> {
        self.types.as_ref().map(|types| types.iter().map(ToString::to_string).collect())
    }

    pub(crate) fn covers_type(&self, kind: RecordType) -> bool {
        self.types.as_ref().is_none_or(|all| all.contains(&kind))
    }
}

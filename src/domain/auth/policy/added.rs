//! Policy rules added since release 0.1.0, whose [`Rule`] is exhaustive and cannot gain variants.
//!
//! Invariant: in a policy they follow the rules of [`Rule::ALL`], in the order of [`AddedRule::ALL`].

use std::str::FromStr;

use super::Rule;

macro_rules! added_rules {
    ($($variant:ident $name:literal = $text:expr;)+) => {
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub(crate) enum AddedRule { $($variant,)+ }

        impl AddedRule {
            pub(super) const ALL: &'static [Self] = &[$(Self::$variant,)+];

            pub(super) const fn name(self) -> &'static str {
                match self { $(Self::$variant => $name,)+ }
            }

            pub(super) const fn default_text(self) -> &'static str {
                match self { $(Self::$variant => $text,)+ }
            }
        }
    };
}

// The defaults refer to older rules, so that a policy file written before a rule existed restricts it too.
added_rules! {
    CreateUpdateKey "create_update_key" =
        "rule:update_zone and rule:create_recordset and rule:update_recordset and rule:delete_recordset";
    FindUpdateKeys "find_update_keys" = "rule:find_zones";
    GetUpdateKey "get_update_key" = "rule:find_zones";
    DeleteUpdateKey "delete_update_key" = "rule:update_zone";
    GetZoneDnssec "get_zone_dnssec" = "rule:get_zone";
    UpdateZoneDnssec "update_zone_dnssec" = "rule:update_zone";
}

/// The number of rules that precede the operator's own.
pub(super) const BUILT_IN: usize = Rule::ALL.len() + AddedRule::ALL.len();

/// A built-in rule of either kind.
#[derive(Debug, Clone, Copy)]
pub struct AnyRule {
    /// Its position in a policy.
    pub(super) index: usize,
    pub(super) name: &'static str,
    pub(super) wants_project_scope: bool,
}

impl From<Rule> for AnyRule {
    fn from(rule: Rule) -> Self {
        Self { index: rule as usize, name: rule.name(), wants_project_scope: rule.wants_project_scope() }
    }
}

impl From<AddedRule> for AnyRule {
    fn from(rule: AddedRule) -> Self {
        Self { index: Rule::ALL.len() + rule as usize, name: rule.name(), wants_project_scope: true }
    }
}

impl FromStr for AnyRule {
    type Err = <Rule as FromStr>::Err;

    fn from_str(name: &str) -> Result<Self, Self::Err> {
        match AddedRule::ALL.iter().find(|rule| rule.name() == name) {
            Some(rule) => Ok((*rule).into()),
            None => name.parse::<Rule>().map(Self::from),
        }
    }
}

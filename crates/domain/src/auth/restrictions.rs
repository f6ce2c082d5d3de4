//! The restrictions of a caller whose token was made through the API.
//!
//! `Identity` and `Cx` have fixed layouts on the wire, so restrictions are entries of `Identity::roles` that begin with
//! a control character. Whatever copies an identity therefore copies them too. Only this module reads or writes the
//! entries:
//!
//! ```text
//! token ID            every token made through the API
//! expires             it has an expiry
//! network CIDR        one for each network that it may be used from
//! rules               it has rules
//! rule ZONE GRANT     one for each rule, with the grant in JSON
//! ```
//!
//! A request that creates a key also has the entry `presented ID`, for any of Ordain's own tokens. It restricts nothing,
//! so 0.7.0 may ignore it.
//!
//! Invariants:
//! - An entry only takes permissions away, except that policy rules can name a token's id. No client can forge one: a
//!   header cannot hold a control character, and a new token gets only its creator's role names.
//! - An unreadable rule grants nothing.
//! - The format is part of header schema 3. A new kind of entry needs a new schema, or earlier releases would ignore it.

use std::borrow::Cow;
use std::collections::HashMap;

use super::api_token::{ApiToken, TokenRule, USER_PREFIX};
use super::identity::Identity;
use super::policy::Rule;
use crate::dns::name::Name;
use crate::dns::name_pattern::Candidate;
use crate::dns::record_type::RecordType;
use crate::ids::{StaticTokenId, ZoneId};
use crate::zone::update::key::{Grant, Patterns};

/// Begins each entry.
const MARK: char = '\u{1f}';

/// The policy rules that can allow something to a token with rules.
const WITHIN_RULES: &[Rule] = &[
    Rule::FindZones,
    Rule::GetZone,
    Rule::GetZoneNsRecords,
    Rule::FindZoneChanges,
    Rule::FindRecordsets,
    Rule::GetRecordset,
    Rule::CreateRecordset,
    Rule::UpdateRecordset,
    Rule::DeleteRecordset,
    Rule::CreateChangeset,
    Rule::UseLowTtl,
];

/// Why a token with rules is refused an operation.
pub const BEYOND_RULES: &str =
    "A token with rules can only read the zones that they name and change matching recordsets";

/// The entries for a token that was made through the API.
pub(super) fn entries(token: &ApiToken) -> Vec<String> {
    let mut entries = vec![format!("{MARK}token {}", token.id)];
    entries.extend(token.expires_at.map(|_| format!("{MARK}expires")));
    entries.extend(token.networks.iter().flatten().map(|network| format!("{MARK}network {network}")));
    entries.extend(token.rules.as_ref().map(|_| format!("{MARK}rules")));
    entries.extend(token.rules.iter().flatten().map(|TokenRule { zone_id, grant }| {
        format!("{MARK}rule {zone_id} {}", serde_json::to_string(grant).unwrap_or_default())
    }));
    entries
}

impl Identity {
    /// The caller's roles, without the entries for its restrictions.
    pub fn role_names(&self) -> Vec<String> {
        self.roles.iter().filter(|role| !role.starts_with(MARK)).cloned().collect()
    }

    /// Whether the caller's token was made through the API.
    pub fn is_restricted(&self) -> bool {
        self.entries("").next().is_some()
    }

    /// The id of the caller's token, if it was made through the API.
    pub fn token_id(&self) -> Option<&str> {
        self.entries("token ").next()
    }

    /// This caller as the creator of a key, which is to end with the token `id`. Use it for no other request, because
    /// the caller then counts as restricted.
    pub fn presenting(&self, id: StaticTokenId) -> Self {
        let mut caller = self.clone();
        caller.roles.push(format!("{MARK}presented {id}"));
        caller
    }

    /// The id of the token with which the caller creates a key, if that is one of Ordain's own.
    pub fn presented_token(&self) -> Option<&str> {
        self.token_id().or_else(|| self.entries("presented ").next())
    }

    /// The user id that policy rules see. `user` has the name of an API token, which any project can choose too.
    pub(crate) fn policy_user(&self) -> Option<Cow<'_, str>> {
        match self.token_id() {
            Some(id) => Some(format!("{USER_PREFIX}{id}").into()),
            None => self.user.as_deref().map(Cow::Borrowed),
        }
    }

    /// The CIDR blocks that the caller's token may be used from. Empty if there is no such restriction.
    pub fn networks(&self) -> impl Iterator<Item = &str> {
        self.entries("network ")
    }

    pub fn has_rules(&self) -> bool {
        self.entries("rule").next().is_some()
    }

    /// The rules of the caller's token, or `None` if it has none.
    pub fn rules(&self) -> Option<Vec<TokenRule>> {
        let rule = |(zone, grant): (&str, &str)| {
            Some(TokenRule { zone_id: zone.parse().ok()?, grant: serde_json::from_str(grant).ok()? })
        };
        self.has_rules().then(|| self.rule_texts().filter_map(rule).collect())
    }

    /// The distinct zones that the caller's rules name, or `None` if it has no rules.
    pub fn rule_zones(&self) -> Option<Vec<ZoneId>> {
        self.has_rules().then(|| {
            let mut zones: Vec<ZoneId> =
                self.rule_texts().filter_map(|(zone, _)| zone.parse().ok()).collect();
            zones.sort_unstable();
            zones.dedup();
            zones
        })
    }

    /// False if the caller has rules and none names the zone.
    pub fn rules_allow_reading(&self, zone: ZoneId) -> bool {
        !self.has_rules() || self.grant_texts(zone).next().is_some()
    }

    /// What the caller may change in a zone, as far as its rules decide.
    pub fn write_access(&self, zone: ZoneId) -> WriteAccess {
        let read = |text| serde_json::from_str::<Grant>(text).ok().map(|grant| (grant.patterns(), grant));
        let grants = self.has_rules().then(|| self.grant_texts(zone).filter_map(read).collect());
        WriteAccess { grants, decided: HashMap::new() }
    }

    /// Why the caller is denied what a policy rule governs, whatever the policy says.
    pub fn restriction_on(&self, rule: Rule) -> Option<&'static str> {
        let is_bounded = || self.entries("expires").chain(self.networks()).next().is_some();
        match rule {
            _ if !self.is_restricted() => None,
            _ if self.has_rules() && !WITHIN_RULES.contains(&rule) => Some(BEYOND_RULES),
            Rule::CreateToken => Some("A token that was made through the API cannot make tokens"),
            Rule::CreateUpdateKey | Rule::CreateTsigkey if is_bounded() => {
                Some("A token with an expiry or networks cannot create a key, which would have neither")
            }
            _ => None,
        }
    }

    /// The rest of each entry that begins with `kind`.
    fn entries(&self, kind: &'static str) -> impl Iterator<Item = &str> {
        self.roles.iter().filter_map(move |role| role.strip_prefix(MARK)?.strip_prefix(kind))
    }

    /// The zone and grant of each rule.
    fn rule_texts(&self) -> impl Iterator<Item = (&str, &str)> {
        self.entries("rule ").filter_map(|rule| rule.split_once(' '))
    }

    /// The grants for a zone. It runs for every read, and so parses nothing.
    fn grant_texts(&self, zone: ZoneId) -> impl Iterator<Item = &str> {
        let wanted = zone.to_string();
        self.rule_texts().filter(move |(zone, _)| *zone == wanted).map(|(_, grant)| grant)
    }
}

/// What a caller's rules let it change in one zone.
#[derive(Debug)]
pub struct WriteAccess {
    /// `None` for a caller without rules.
    grants: Option<Vec<(Patterns, Grant)>>,
    decided: HashMap<(Name, RecordType), bool>,
}

impl WriteAccess {
    /// Whether one rule covers both the name and the type.
    pub fn covers(&self, name: &Name, kind: RecordType) -> bool {
        let Some(grants) = &self.grants else { return true };
        self.decided.get(&(name.clone(), kind)).copied().unwrap_or_else(|| {
            let name = Candidate::of(name);
            grants.iter().any(|(patterns, grant)| grant.covers_type(kind) && patterns.cover(&name))
        })
    }

    /// Matches a recordset now, so that [`Self::covers`] need not.
    pub fn decide(&mut self, name: &Name, kind: RecordType) {
        self.decided.insert((name.clone(), kind), self.covers(name, kind));
    }

    /// The length of all patterns, with which the cost of matching one name grows.
    pub fn pattern_bytes(&self) -> usize {
        let grants = self.grants.iter().flatten();
        grants.flat_map(|(_, grant)| grant.names.iter().flatten()).map(String::len).sum()
    }

    /// False if the rules give read access at most.
    pub fn covers_anything(&self) -> bool {
        let writes = |grant: &Grant| grant.types.as_ref().is_none_or(|types| !types.is_empty());
        self.grants.as_ref().is_none_or(|grants| grants.iter().any(|(_, grant)| writes(grant)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ids::ProjectId;
    use crate::time::Timestamp;

    fn token(rules: Option<Vec<TokenRule>>) -> ApiToken {
        ApiToken {
            id: StaticTokenId::random(),
            is_sign_in: false,
            project_id: ProjectId::new("p"),
            name: "ci".into(),
            roles: vec!["member".into()],
            rules,
            networks: None,
            created_by: None,
            created_at: Timestamp::default(),
            expires_at: None,
            last_used_at: None,
        }
    }

    fn rule(zone_id: ZoneId, name: &str, kind: RecordType) -> TokenRule {
        TokenRule { zone_id, grant: Grant { names: Some(vec![name.into()]), types: Some(vec![kind]) } }
    }

    #[test]
    fn one_rule_must_match_zone_name_and_type() {
        let (zone, other) = (ZoneId::random(), ZoneId::random());
        let rules = vec![
            rule(zone, "a.example.", RecordType::A),
            rule(zone, "b.example.", RecordType::Txt),
            rule(other, "*", RecordType::Mx),
        ];
        let caller = token(Some(rules.clone())).identity();
        assert_eq!((caller.rules(), caller.role_names()), (Some(rules), vec!["member".to_owned()]));
        assert_eq!(caller.rule_zones().unwrap().len(), 2);
        assert!(caller.rules_allow_reading(zone) && !caller.rules_allow_reading(ZoneId::random()));
        let covers = |name, kind| caller.write_access(zone).covers(&Name::parse(name).unwrap(), kind);
        assert!(covers("A.example.", RecordType::A) && covers("b.example.", RecordType::Txt));
        assert!(!covers("a.example.", RecordType::Txt) && !covers("a.example.", RecordType::Mx));

        let (mut access, name) = (caller.write_access(zone), Name::parse("a.example.").unwrap());
        access.decide(&name, RecordType::A);
        assert!(access.covers(&name, RecordType::A) && !access.covers(&name, RecordType::Txt));
    }

    #[test]
    fn empty_or_unreadable_rules_grant_nothing() {
        let zone = ZoneId::random();
        let mut caller = token(Some(Vec::new())).identity();
        assert_eq!(caller.rule_zones(), Some(Vec::new()));
        assert!(!caller.rules_allow_reading(zone));
        caller.roles.push(format!("{MARK}rule {zone} {{"));
        assert!(!caller.write_access(zone).covers_anything());
    }

    #[test]
    fn bounded_token_makes_no_lasting_credential() {
        let denied = |token: ApiToken| {
            [Rule::CreateToken, Rule::CreateUpdateKey, Rule::CreateZone]
                .map(|rule| token.identity().restriction_on(rule).is_some())
        };
        let expiring = ApiToken { expires_at: Some(Timestamp::default()), ..token(None) };
        assert_eq!(denied(token(None)), [true, false, false]);
        assert_eq!(denied(expiring.clone()), [true, true, false]);
        assert_eq!(
            denied(ApiToken { networks: Some(vec!["::1/128".into()]), ..token(None) }),
            [true, true, false]
        );
        assert_eq!(denied(ApiToken { is_sign_in: true, ..expiring }), [false; 3]);
        assert_eq!(denied(token(Some(Vec::new()))), [true; 3]);
    }
}

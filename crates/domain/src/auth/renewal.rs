//! What a token inherits from the one that it renews.
//!
//! Invariant: a renewed token allows nothing that the old one did not. Only its lifetime can grow, and only on request.

use std::time::Duration;

use ipnet::IpNet;

use super::api_token::{ApiToken, TokenRule};
use super::roles;
use super::static_token::StaticToken;
use super::token_expiry::is_renewable;
use crate::dns::name::Name;
use crate::dns::name_pattern::Candidate;
use crate::time::Timestamp;
use crate::zone::update::key::Grant;

/// The refusal of a renewal that allows more than the old token. It holds what was asked for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error(
    "This renews a token of the same name, so it cannot have {0}. Leave the limits out to inherit them. For more \
     access, choose another name, or first revoke the old token with `--keep-keys`"
)]
pub struct Widening(&'static str);

const MORE_ROLES: Widening = Widening("more roles");

/// Completes `new` from the token among `stored` that it renews, if there is one. `has_own_roles` is false if its roles
/// are only the default.
///
/// # Errors
/// If it has a role that the old token lacks, or another user, whom a policy may allow more.
pub fn of_static(
    stored: &[StaticToken],
    new: StaticToken,
    has_own_roles: bool,
) -> Result<StaticToken, Widening> {
    let is_renewed = |old: &&StaticToken| {
        (&old.name, &old.project) == (&new.name, &new.project)
            && is_renewable(old.created_at, old.expires_at, new.created_at)
    };
    let Some(old) = stored.iter().find(is_renewed) else { return Ok(new) };
    if new.user.as_deref().is_some_and(|user| user != old.user.as_deref().unwrap_or(&old.name)) {
        return Err(Widening("another user"));
    }
    if has_own_roles && !roles::are_within(&new.roles, &old.roles) {
        return Err(MORE_ROLES);
    }
    let inherited_end = lifetime(old.created_at, old.expires_at).map(|time| new.created_at.plus(time));
    Ok(StaticToken {
        user: old.user.clone(),
        roles: if has_own_roles { new.roles } else { old.roles.clone() },
        expires_at: new.expires_at.or(inherited_end),
        ..new
    })
}

pub fn lifetime(created_at: Timestamp, expires_at: Option<Timestamp>) -> Option<Duration> {
    expires_at.map(|end| end.since(created_at))
}

/// Gives `new` the rules and the networks of `old`, where it has none.
///
/// # Errors
/// If its own roles, rules or networks allow more.
pub fn of_api(old: &ApiToken, new: ApiToken) -> Result<ApiToken, Widening> {
    let rules = new.rules.or_else(|| old.rules.clone());
    let networks = new.networks.or_else(|| old.networks.clone());
    if !roles::are_within(&new.roles, &old.roles) {
        return Err(MORE_ROLES);
    }
    if !are_within(networks.as_deref(), old.networks.as_deref(), |new, old| is_subnet(new, old)) {
        return Err(Widening("more networks"));
    }
    if !are_within(rules.as_deref(), old.rules.as_deref(), is_within_rule) {
        return Err(Widening("more zones, names or types"));
    }
    Ok(ApiToken { rules, networks, ..new })
}

/// Whether each entry of `new` lies within one of `old`. `None` stands for no limit.
fn are_within<T>(new: Option<&[T]>, old: Option<&[T]>, is_within: impl Fn(&T, &T) -> bool) -> bool {
    let Some(old) = old else { return true };
    new.is_some_and(|new| new.iter().all(|entry| old.iter().any(|limit| is_within(entry, limit))))
}

fn is_subnet(new: &str, old: &str) -> bool {
    let blocks = new.parse::<IpNet>().ok().zip(old.parse::<IpNet>().ok());
    blocks.is_some_and(|(new, old)| old.contains(&new))
}

fn is_within_rule(new: &TokenRule, old: &TokenRule) -> bool {
    let (wanted, limit) = (&new.grant, &old.grant);
    let is_read_only = wanted.types.as_ref().is_some_and(Vec::is_empty);
    let changes_no_more = || {
        are_within(wanted.types.as_deref(), limit.types.as_deref(), PartialEq::eq)
            && has_names_within(wanted, limit)
    };
    new.zone_id == old.zone_id && (is_read_only || changes_no_more())
}

/// A pattern with a wildcard must be one of the old patterns, because this does not compare what two patterns match.
fn has_names_within(new: &Grant, old: &Grant) -> bool {
    let Some(known) = &old.names else { return true };
    let patterns = old.patterns();
    let is_within = |name: &String| {
        known.iter().any(|pattern| pattern.eq_ignore_ascii_case(name))
            || !name.contains('*')
                && Name::parse(name).is_ok_and(|name| patterns.cover(&Candidate::of(&name)))
    };
    new.names.as_ref().is_some_and(|names| names.iter().all(is_within))
}

//! Requests to an external policy server: the `http:` and `https:` checks of oslo.policy.
//!
//! Invariants: two requests are equal exactly if the server cannot distinguish them; a request never contains a token.

use std::borrow::Cow;

use serde::{Deserialize, Serialize};

use super::parse::{ParseError, ParseErrorKind, error};
use super::target::{Attribute, Target, bool_literal};
use crate::auth::identity::{Identity, TokenScope};
use crate::ids::ProjectId;
use crate::url;

/// A URL template with placeholders for target attributes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Template(Vec<Part>);

#[derive(Debug, Clone, PartialEq, Eq)]
enum Part {
    Text(String),
    Attribute(Attribute),
}

/// An authorization request to a policy server.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Question {
    pub url: String,
    /// The name of the rule being checked.
    pub rule: String,
    /// The target's attributes, as JSON.
    pub target: String,
    /// The caller's credentials, as JSON.
    pub credentials: String,
}

/// A policy server's response. `None` if it is neither true nor false, so that its negation grants nothing either.
pub type RemoteResult = Option<bool>;

#[derive(Serialize)]
struct Facts<'a> {
    project_id: Option<&'a str>,
    tenant_id: Option<&'a str>,
    zone_id: Option<&'a str>,
    zone_name: Option<Cow<'a, str>>,
    zone_type: Option<&'a str>,
    zone_shared: bool,
    recordset_id: Option<&'a str>,
    recordset_name: Option<Cow<'a, str>>,
    recordset_project_id: Option<&'a str>,
    target_project_id: Option<&'a str>,
    target_tenant_id: Option<&'a str>,
    all_tenants: bool,
}

#[derive(Serialize)]
struct Credentials<'a> {
    user_id: Option<&'a str>,
    project_id: Option<&'a str>,
    roles: &'a [String],
    is_admin: bool,
    system_scope: Option<&'static str>,
}

impl Template {
    /// Parses the part after `scheme:`, in which `%(key)s` is an attribute and `%%` is a literal `%`.
    pub(super) fn parse(scheme: &str, rest: &str) -> Result<Self, ParseError> {
        if rest.strip_prefix("//").is_none_or(|host| host.is_empty() || host.starts_with('/')) {
            return Err(error(ParseErrorKind::NotACheck, rest));
        }
        let mut parts = vec![Part::Text(format!("{scheme}:"))];
        let mut rest = rest;
        while let Some((text, more)) = rest.split_once('%') {
            parts.push(Part::Text(text.to_owned()));
            rest = match more.strip_prefix('%') {
                Some(after) => {
                    parts.push(Part::Text("%".to_owned()));
                    after
                }
                None => {
                    let key = more.strip_prefix('(').and_then(|key| key.split_once(")s"));
                    let (key, after) = key.ok_or_else(|| error(ParseErrorKind::NotACheck, more))?;
                    let attribute = Attribute::from_name(key);
                    let unknown = || error(ParseErrorKind::UnknownAttribute, key);
                    parts.push(Part::Attribute(attribute.ok_or_else(unknown)?));
                    after
                }
            };
        }
        parts.push(Part::Text(rest.to_owned()));
        Ok(Self(parts))
    }

    /// Builds the request that checks `rule` for `caller` and `target`.
    pub(super) fn question(&self, rule: &str, caller: &Identity, target: &Target<'_>) -> Question {
        let part = |part: &Part| match part {
            Part::Text(text) => Cow::Owned(text.clone()),
            Part::Attribute(Attribute::AllTenants) => Cow::Borrowed(bool_literal(caller.flags.all_projects)),
            Part::Attribute(attribute) => {
                let value = attribute.normalized(target);
                Cow::Owned(url::encode(value.as_deref().unwrap_or("None")).to_string())
            }
        };
        let facts = Facts {
            project_id: target.project_id,
            tenant_id: target.project_id,
            zone_id: target.zone_id,
            zone_name: Attribute::ZoneName.normalized(target),
            zone_type: target.zone_type,
            zone_shared: target.zone_shared,
            recordset_id: target.recordset_id,
            recordset_name: Attribute::RecordsetName.normalized(target),
            recordset_project_id: target.recordset_project_id,
            target_project_id: target.target_project_id,
            target_tenant_id: target.target_project_id,
            all_tenants: caller.flags.all_projects,
        };
        let (user, roles) = (caller.policy_user(), caller.role_names());
        let credentials = Credentials {
            user_id: user.as_deref(),
            project_id: caller.project.as_ref().map(ProjectId::as_str),
            roles: &roles,
            is_admin: caller.has_role("admin"),
            system_scope: (caller.scope == TokenScope::System).then_some("all"),
        };
        Question {
            url: self.0.iter().map(part).collect(),
            rule: rule.to_owned(),
            target: json(&facts),
            credentials: json(&credentials),
        }
    }
}

fn json(value: &impl Serialize) -> String {
    // Serializing strings, booleans and string lists cannot fail.
    serde_json::to_string(value).unwrap_or_default()
}

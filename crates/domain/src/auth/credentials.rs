//! Token validation results, service catalogs and revocation events.
//!
//! Invariants: none of these types contains the token itself, so they cannot leak it. A result was valid when it was
//! created and carries the token's expiry.

use std::sync::Arc;

use super::access_rule::AccessRule;
use super::identity::Identity;
use crate::time::Timestamp;

/// A successfully validated token.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Verified {
    /// The token's owner, without request flags.
    pub identity: Identity,
    /// `None` if the token does not expire.
    pub expires_at: Option<Timestamp>,
    pub issued_at: Timestamp,
    /// The token's own audit id, followed by that of the first token in its chain.
    pub audit_ids: Vec<String>,
    /// The token's service catalog.
    pub catalogue: Arc<Catalogue>,
    /// The only requests the token may make, or `None` if it is unrestricted.
    pub access_rules: Option<Vec<AccessRule>>,
}

impl Verified {
    /// Returns true if the access rules permit the request. A restricted token needs the service in its catalog and a
    /// matching rule. The rule check is skipped if another service forwarded the token (`passed_on`), because the
    /// request is then not the user's own.
    #[must_use]
    pub fn covers(&self, service: &str, method: &str, path: &str, passed_on: bool) -> bool {
        self.access_rules.as_ref().is_none_or(|rules| {
            self.catalogue.endpoints.iter().any(|endpoint| endpoint.service == service)
                && (passed_on || rules.iter().any(|rule| rule.covers(service, method, path)))
        })
    }

    /// Returns true if the token has expired.
    #[must_use]
    pub fn is_over(&self, now: Timestamp) -> bool {
        self.expires_at.is_some_and(|end| end <= now)
    }
}

/// A Keystone service catalog.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Catalogue {
    pub endpoints: Vec<Endpoint>,
}

/// A service endpoint in the catalog.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Endpoint {
    /// The service type, such as `network` or `dns`.
    pub service: String,
    /// `public`, `internal` or `admin`.
    pub interface: String,
    pub region: String,
    pub url: String,
}

impl Catalogue {
    /// Returns the endpoints with the given service type and interface in all regions.
    pub fn find<'a>(&'a self, service: &'a str, interface: &'a str) -> impl Iterator<Item = &'a Endpoint> {
        self.endpoints
            .iter()
            .filter(move |endpoint| endpoint.service == service && endpoint.interface == interface)
    }
}

/// A revocation event. It applies to tokens that match all of its set fields.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Revocation {
    /// Matches the token with this audit id.
    pub audit_id: Option<String>,
    /// Matches all tokens derived from the one with this audit id.
    pub audit_chain_id: Option<String>,
    pub user: Option<String>,
    pub project: Option<String>,
    /// Matches tokens issued at or before this time.
    pub issued_before: Option<Timestamp>,
}

impl Revocation {
    /// Returns true if the event may revoke the token. Unset fields match, since a needless revalidation is cheap.
    #[must_use]
    pub fn concerns(&self, token: &Verified) -> bool {
        let same =
            |wanted: &Option<String>, is: Option<&str>| wanted.as_deref().is_none_or(|id| is == Some(id));
        self.issued_before.is_none_or(|end| token.issued_at <= end)
            && same(&self.audit_id, token.audit_ids.first().map(String::as_str))
            && same(&self.audit_chain_id, token.audit_ids.last().map(String::as_str))
            && same(&self.user, token.identity.user.as_deref())
            && same(&self.project, token.identity.project.as_ref().map(crate::ids::ProjectId::as_str))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ids::ProjectId;

    #[test]
    fn revocation_matches_set_fields_and_older_tokens() {
        let token = Verified {
            identity: Identity {
                user: Some("u".into()),
                project: Some(ProjectId::new("p")),
                ..Identity::default()
            },
            expires_at: None,
            issued_at: Timestamp::from_micros(10),
            audit_ids: vec!["own".into(), "chain".into()],
            catalogue: Arc::default(),
            access_rules: None,
        };
        let id = |text: &str| Some(text.to_owned());
        let none = Revocation::default();
        for (revocation, expected) in [
            (none.clone(), true),
            (Revocation { audit_id: id("own"), ..none.clone() }, true),
            (Revocation { audit_id: id("chain"), ..none.clone() }, false),
            (Revocation { audit_chain_id: id("chain"), ..none.clone() }, true),
            (Revocation { user: id("u"), project: id("p"), ..none.clone() }, true),
            (Revocation { user: id("u"), project: id("q"), ..none.clone() }, false),
            (Revocation { issued_before: Some(Timestamp::from_micros(10)), ..none.clone() }, true),
            (Revocation { issued_before: Some(Timestamp::from_micros(9)), ..none }, false),
        ] {
            assert_eq!(revocation.concerns(&token), expected, "{revocation:?}");
        }
    }
}

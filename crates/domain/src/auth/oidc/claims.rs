//! Checks the claims of an ID token (OpenID Connect Core 1.0, section 3.1.3.7), and reads the user from them.
//!
//! A token with a second audience must name this client as its authorized party.
//!
//! Invariant: signatures are not checked, so claims must come straight from the provider over a trusted connection,
//! never from the browser.

use std::collections::BTreeSet;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde::Deserialize;
use serde_json::{Map, Value};

use crate::time::Timestamp;

/// How far the provider's clock may be behind.
const CLOCK_TOLERANCE_SECONDS: f64 = 60.0;
/// From section 2 of the specification.
const MAX_SUBJECT_BYTES: usize = 255;
const MAX_NAME_CHARS: usize = 48;
/// In order of preference.
const NAME_CLAIMS: [&str; 4] = ["preferred_username", "email", "name", "sub"];

/// The payload of an ID token, or a userinfo response.
#[derive(Debug, Deserialize)]
pub struct Claims(Map<String, Value>);

/// What an ID token must say.
#[derive(Debug)]
pub struct Expected<'a> {
    pub issuer: &'a str,
    pub client_id: &'a str,
    pub nonce: &'a str,
    pub now: Timestamp,
}

/// Why claims do not identify a user. The texts are for the person who signs in.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum ClaimError {
    #[error("The ID token has the issuer {0}, which differs from [auth.oidc] issuer")]
    Issuer(Value),
    #[error("The ID token has the audience {0}, which does not include [auth.oidc] client_id")]
    Audience(Value),
    #[error("The ID token has the audience {0}, and no claim azp that says for which of these clients it is")]
    SharedAudience(Value),
    #[error("The ID token was issued to the client {0} (azp), which differs from [auth.oidc] client_id")]
    AuthorizedParty(Value),
    #[error("The ID token has expired, or the clocks of the API and the identity provider differ")]
    Expired,
    #[error("The nonce of the ID token does not belong to this sign-in")]
    Nonce,
    #[error("The ID token has no valid subject (sub)")]
    Subject,
    #[error("The userinfo response is about another user than the ID token")]
    OtherSubject,
    #[error("The claim {0:?} is neither a list of strings nor a string; check [auth.oidc] groups_claim")]
    GroupsType(String),
    #[error(
        "The identity provider left out your groups because there are too many; have it send only those that \
         are assigned to this application"
    )]
    TooManyGroups,
}

/// A user whom the provider has authenticated.
#[derive(Debug, PartialEq, Eq)]
pub struct User {
    /// `ISSUER#SUBJECT`. A subject is unique only for its issuer.
    pub id: String,
    /// For display only: names and e-mail addresses change, and may be unverified.
    pub name: String,
    /// `None` if the provider did not send the claim.
    pub groups: Option<BTreeSet<String>>,
}

impl Claims {
    /// Reads the payload of an unencrypted JWT.
    pub fn from_jwt(jwt: &[u8]) -> Option<Self> {
        let [_header, payload, _signature] = jwt.split(|byte| *byte == b'.').collect::<Vec<_>>()[..] else {
            return None;
        };
        serde_json::from_slice(&URL_SAFE_NO_PAD.decode(payload).ok()?).ok()
    }

    /// Checks that this ID token is current, and was issued for this client and this sign-in.
    pub fn check(&self, expected: &Expected<'_>) -> Result<(), ClaimError> {
        let (issuer, audience, party) = (self.get("iss"), self.get("aud"), self.get("azp"));
        if issuer != expected.issuer {
            return Err(ClaimError::Issuer(issuer.clone()));
        }
        if !strings(audience).is_some_and(|clients| clients.contains(&expected.client_id)) {
            return Err(ClaimError::Audience(audience.clone()));
        }
        if !party.is_null() && party != expected.client_id {
            return Err(ClaimError::AuthorizedParty(party.clone()));
        }
        if party.is_null()
            && strings(audience).into_iter().flatten().any(|client| client != expected.client_id)
        {
            return Err(ClaimError::SharedAudience(audience.clone()));
        }
        let now = expected.now.seconds() as f64;
        if self.get("exp").as_f64().is_none_or(|end| end + CLOCK_TOLERANCE_SECONDS <= now) {
            return Err(ClaimError::Expired);
        }
        if self.get("nonce") != expected.nonce {
            return Err(ClaimError::Nonce);
        }
        Ok(())
    }

    pub fn has(&self, path: &str) -> bool {
        find(&self.0, path).is_some()
    }

    /// Reads the user from this checked ID token. Providers put the groups there, in `userinfo`, or in both.
    pub fn user(&self, userinfo: Option<&Self>, groups_claim: &str) -> Result<User, ClaimError> {
        let subject = self.get("sub").as_str().unwrap_or_default();
        if !(1..=MAX_SUBJECT_BYTES).contains(&subject.len()) || subject.contains(char::is_control) {
            return Err(ClaimError::Subject);
        }
        if userinfo.is_some_and(|userinfo| userinfo.get("sub") != subject) {
            return Err(ClaimError::OtherSubject);
        }
        let sources = || std::iter::once(self).chain(userinfo);
        let mut groups: Option<BTreeSet<String>> = None;
        for claim in sources().filter_map(|claims| find(&claims.0, groups_claim)) {
            let names = strings(claim).ok_or_else(|| ClaimError::GroupsType(groups_claim.to_owned()))?;
            groups.get_or_insert_default().extend(names.into_iter().map(str::to_owned));
        }
        if groups.is_none() && self.is_left_out(groups_claim) {
            return Err(ClaimError::TooManyGroups);
        }
        let mut names =
            NAME_CLAIMS.iter().flat_map(|key| sources().filter_map(move |claims| claims.get(key).as_str()));
        let name = names.find(|name| !name.trim().is_empty()).unwrap_or_default();
        Ok(User {
            id: format!("{}#{subject}", self.get("iss").as_str().unwrap_or_default()),
            name: name.trim().chars().filter(|c| !c.is_control()).take(MAX_NAME_CHARS).collect(),
            groups,
        })
    }

    /// Whether the token only points to the claim, as Microsoft Entra ID does for more than 200 groups.
    fn is_left_out(&self, claim: &str) -> bool {
        self.get("_claim_names").get(claim).is_some() || (claim == "groups" && self.has("hasgroups"))
    }

    fn get(&self, name: &str) -> &Value {
        self.0.get(name).unwrap_or(&Value::Null)
    }
}

/// Follows a path such as `realm_access.roles`. A name may itself contain dots, as a URL does.
fn find<'a>(object: &'a Map<String, Value>, path: &str) -> Option<&'a Value> {
    object.get(path).filter(|value| !value.is_null()).or_else(|| {
        object.iter().find_map(|(name, value)| {
            find(value.as_object()?, path.strip_prefix(name.as_str())?.strip_prefix('.')?)
        })
    })
}

/// Reads a list of strings, or a single one.
fn strings(value: &Value) -> Option<Vec<&str>> {
    match value {
        Value::Array(items) => items.iter().map(Value::as_str).collect(),
        other => other.as_str().map(|only| vec![only]),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// A valid ID token, with `changes`.
    fn token(changes: &Value) -> Claims {
        let valid = json!({"iss": "https://id.example", "aud": "dns", "sub": "7", "exp": 1300, "nonce": "n"});
        let mut claims: Claims = serde_json::from_value(valid).unwrap();
        claims.0.extend(changes.as_object().unwrap().clone());
        claims
    }

    fn check(changes: &Value) -> Result<(), ClaimError> {
        let now = Timestamp::from_micros(1_000_000_000);
        token(changes).check(&Expected { issuer: "https://id.example", client_id: "dns", nonce: "n", now })
    }

    #[test]
    fn id_token_must_be_current_and_for_this_sign_in() {
        for valid in [json!({}), json!({"aud": ["api", "dns"], "azp": "dns"}), json!({"exp": 940.5})] {
            assert_eq!(check(&valid), Ok(()), "{valid}");
        }
        for (changes, error) in [
            (json!({"iss": "https://id.example/"}), ClaimError::Issuer(json!("https://id.example/"))),
            (json!({"iss": null}), ClaimError::Issuer(Value::Null)),
            (json!({"aud": "dns2"}), ClaimError::Audience(json!("dns2"))),
            (json!({"aud": []}), ClaimError::Audience(json!([]))),
            (json!({"aud": ["api", "dns"], "azp": "api"}), ClaimError::AuthorizedParty(json!("api"))),
            (json!({"aud": ["dns", "api"]}), ClaimError::SharedAudience(json!(["dns", "api"]))),
            (json!({"exp": 940}), ClaimError::Expired),
            (json!({"exp": null}), ClaimError::Expired),
            (json!({"nonce": "m"}), ClaimError::Nonce),
            (json!({"nonce": null}), ClaimError::Nonce),
        ] {
            assert_eq!(check(&changes), Err(error), "{changes}");
        }
    }

    #[test]
    fn only_unencrypted_jwts_are_read() {
        assert!(Claims::from_jwt(b"h.eyJhIjoxfQ.s").unwrap().has("a"));
        for jwt in ["", "h.eyJhIjoxfQ", "h.eyJhIjoxfQ.i.c.t", "h.%.s", "h.W10.s"] {
            assert!(Claims::from_jwt(jwt.as_bytes()).is_none(), "{jwt}");
        }
    }

    #[test]
    fn groups_come_from_both_sources_and_any_path() {
        let groups = |id: Value, userinfo: Value, path: &str| {
            let user = token(&id).user(Some(&token(&userinfo)), path)?;
            Ok(user.groups.map(|groups| Vec::from_iter(groups).join(",")))
        };
        let found = |text: &str| Ok::<_, ClaimError>(Some(text.to_owned()));
        assert_eq!(
            groups(json!({"groups": ["b", "a"]}), json!({"groups": "c d"}), "groups"),
            found("a,b,c d")
        );
        assert_eq!(groups(json!({}), json!({"groups": null}), "groups"), Ok(None));
        assert_eq!(groups(json!({"a": {"b.c": {"roles": ["r"]}}}), json!({}), "a.b.c.roles"), found("r"));
        assert_eq!(groups(json!({}), json!({"https://a.example/g": []}), "https://a.example/g"), found(""));
        assert_eq!(groups(json!({"g": [1]}), json!({}), "g"), Err(ClaimError::GroupsType("g".into())));
        let overage = json!({"_claim_names": {"groups": "src1"}, "roles": ["r"]});
        assert_eq!(groups(overage.clone(), json!({}), "groups"), Err(ClaimError::TooManyGroups));
        assert_eq!(groups(json!({"hasgroups": true}), json!({}), "groups"), Err(ClaimError::TooManyGroups));
        assert_eq!(groups(overage, json!({}), "roles"), found("r"));
    }

    #[test]
    fn user_is_issuer_and_subject_whatever_the_name() {
        let userinfo = token(&json!({"preferred_username": " ada\nl "}));
        let user = token(&json!({"email": "a@example.org"})).user(Some(&userinfo), "groups").unwrap();
        assert_eq!((user.id.as_str(), user.name.as_str()), ("https://id.example#7", "adal"));
        let other = token(&json!({"sub": "8"}));
        assert_eq!(token(&json!({})).user(Some(&other), "groups"), Err(ClaimError::OtherSubject));
        for subject in [json!(""), json!(7), json!("a\0"), json!("a".repeat(256))] {
            assert_eq!(token(&json!({"sub": subject})).user(None, "groups"), Err(ClaimError::Subject));
        }
    }
}

//! Tokens of the web console's users: issued for a password, and revoked at sign-out.

use hyper::{Method, StatusCode};
use serde_json::json;

use super::{Keystone, KeystoneError, SUBJECT_TOKEN};
use ordain_net::http::{HttpRequest, Token};

/// A user's credentials and project, all by name. Not `Debug`, so that it cannot be logged.
#[expect(missing_debug_implementations, reason = "it holds a password")]
pub struct UserLogin<'a> {
    pub user: &'a str,
    pub user_domain: &'a str,
    pub password: &'a str,
    pub project: &'a str,
    pub project_domain: &'a str,
}

impl Keystone {
    /// Returns a project-scoped token, or `None` if Keystone refuses the credentials or the project.
    pub async fn issue_token(&self, login: &UserLogin<'_>) -> Result<Option<String>, KeystoneError> {
        const OPERATION: &str = "user login";
        let user = json!({ "name": login.user, "domain": { "name": login.user_domain }, "password": login.password });
        let body = json!({ "auth": {
            "identity": { "methods": ["password"], "password": { "user": user } },
            "scope": { "project": { "name": login.project, "domain": { "name": login.project_domain } } },
        }});
        let (url, body) = (format!("{}/auth/tokens?nocatalog", self.base), Some(body.to_string().into()));
        let response =
            self.http.send(HttpRequest { method: Method::POST, url, headers: Vec::new(), body }).await?;
        match response.status {
            StatusCode::CREATED => {
                let token = response.headers.get(SUBJECT_TOKEN).and_then(|token| token.to_str().ok());
                token
                    .map(|token| Some(token.to_owned()))
                    .ok_or(KeystoneError::Unreadable { asked: OPERATION })
            }
            StatusCode::BAD_REQUEST | StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN => Ok(None),
            status => Err(KeystoneError::Unexpected { status: status.as_u16(), asked: OPERATION }),
        }
    }

    /// Revokes a token by its own authority. A token that is invalid already counts as revoked.
    pub async fn revoke(&self, token: &Token) -> Result<(), KeystoneError> {
        let (url, headers) =
            (format!("{}/auth/tokens", self.base), vec![token.header(), (SUBJECT_TOKEN, token.header().1)]);
        match self.http.send(HttpRequest { method: Method::DELETE, url, headers, body: None }).await?.status {
            StatusCode::NO_CONTENT | StatusCode::UNAUTHORIZED | StatusCode::NOT_FOUND => Ok(()),
            status => Err(KeystoneError::Unexpected { status: status.as_u16(), asked: "token revocation" }),
        }
    }
}

//! The secret and the scope of a sign-in. User names, credential ids and domains are ignored.

use ordain_domain::ids::ProjectId;
use serde_json::Value;

use crate::http::error::ApiError;

/// Where a secret can be. Only the first one counts, so that a request costs at most one lookup.
const SECRETS: [&str; 3] = [
    "/auth/identity/application_credential/secret",
    "/auth/identity/password/user/password",
    "/auth/identity/token/id",
];
const MALFORMED: &str =
    "Expected JSON whose auth.identity has application_credential.secret, password.user.password or token.id";

pub(super) struct SignIn {
    pub(super) secret: String,
    scope: Value,
}

impl SignIn {
    pub(super) fn unscoped(secret: &str) -> Self {
        Self { secret: secret.trim().to_owned(), scope: Value::Null }
    }

    /// The parser's message is dropped, because it could quote the secret.
    pub(super) fn parse(body: &[u8]) -> Result<Self, ApiError> {
        let body: Value = serde_json::from_slice(body).unwrap_or_default();
        let secret = SECRETS.iter().find_map(|path| body.pointer(path)?.as_str());
        let secret = secret.ok_or_else(|| ApiError::bad_request(MALFORMED))?;
        let scope = body.pointer("/auth/scope").cloned().unwrap_or_default();
        Ok(Self { scope, ..Self::unscoped(secret) })
    }

    /// Accepts no scope, or the token's project as id or name. Clients do not compare the response with their request,
    /// so with any other scope they would write into the wrong project.
    pub(super) fn check_scope(&self, project: Option<&ProjectId>) -> Result<(), String> {
        let project = project.map(ProjectId::as_str);
        let is_own = |(kind, wanted): (&String, &Value)| {
            let names = Vec::from_iter(["id", "name"].iter().filter_map(|key| wanted.get(key)?.as_str()));
            kind == "project" && !names.is_empty() && names.iter().all(|name| Some(*name) == project)
        };
        let fits = match &self.scope {
            Value::Object(scopes) => scopes.iter().all(is_own),
            other => other.is_null() || other == "unscoped",
        };
        if fits {
            return Ok(());
        }
        Err(match project {
            Some(project) => {
                format!("This token belongs to the project {project}; ask for that or for no scope")
            }
            None => String::from("This token has no project; ask for no scope"),
        })
    }
}

//! An API client for tests, with helpers for common zone and recordset operations.

use actix_web::http::Method;
use bytes::Bytes;
use ordain_domain::auth::static_token::SecretToken;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use super::{Failure, WorldError, conformance};
use crate::http::{LocalApi, Reply};

/// Sends requests to a world's API as one caller. Cheap to clone.
///
/// ```
/// use ordain::testing::{ApiError, Spec, World, run};
///
/// run(async {
///     let world = World::start(Spec::all_in_one()).await?;
///     let zone = world.member_of("shop").create_zone("example.org.").await?;
///     let failure = world.member_of("other").zone(&zone.id).await.unwrap_err();
///     assert_eq!(ApiError::of(&failure).unwrap().status, 404);
///     Ok(())
/// });
/// ```
#[derive(Debug, Clone)]
pub struct ApiClient {
    api: LocalApi,
    headers: Vec<(String, String)>,
    /// The project that [`Self::caller`] has named.
    caller: Option<String>,
    /// The project of the world's own token, if this client sends it.
    signed_in: Option<String>,
}

/// The token of the world's own client.
#[derive(Debug, Clone)]
pub(super) struct SignIn {
    pub(super) project: String,
    pub(super) token: SecretToken,
}

/// A zone as returned by the API.
#[derive(Debug, Clone, Deserialize)]
pub struct ZoneView {
    /// The id.
    pub id: String,
    /// The zone name.
    pub name: String,
    /// ACTIVE, PENDING or ERROR.
    pub status: String,
    /// CREATE, UPDATE, DELETE or NONE.
    pub action: String,
    /// The SOA serial served in DNS.
    pub serial: u32,
    /// All other fields.
    #[serde(flatten)]
    pub rest: serde_json::Map<String, Value>,
}

/// A recordset as returned by the API.
#[derive(Debug, Clone, Deserialize)]
pub struct RecordsetView {
    /// The id.
    pub id: String,
    /// The owner name.
    pub name: String,
    /// The record type.
    #[serde(rename = "type")]
    pub kind: String,
    /// The record data.
    pub records: Vec<String>,
    /// ACTIVE, PENDING or ERROR.
    pub status: String,
    /// CREATE, UPDATE, DELETE or NONE.
    pub action: String,
    /// All other fields.
    #[serde(flatten)]
    pub rest: serde_json::Map<String, Value>,
}

/// An error response to one of the helpers of [`ApiClient`].
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{summary}")]
#[non_exhaustive]
pub struct ApiError {
    /// The HTTP status code.
    pub status: u16,
    /// The error's `type`, such as `duplicate_zone`.
    pub kind: String,
    /// The error's `message`, which may be empty.
    pub message: String,
    summary: String,
}

impl ApiError {
    /// Returns the API's refusal, if the failure is one.
    #[must_use]
    pub fn of(failure: &Failure) -> Option<&Self> {
        failure.downcast_ref().or_else(|| failure.downcast_ref::<WorldError>()?.api_error())
    }
}

/// Parses a successful response, or returns an [`ApiError`].
pub(super) fn parse<T: DeserializeOwned>(method: &Method, target: &str, reply: &Reply) -> Result<T, Failure> {
    if reply.status.is_success() {
        return Ok(serde_json::from_slice(&reply.body)?);
    }
    let body: Value = serde_json::from_slice(&reply.body).unwrap_or_default();
    let text = |field: &str| body.get(field).and_then(Value::as_str).unwrap_or_default().to_owned();
    let summary = format!("{method} {target}: {} {}", reply.status, String::from_utf8_lossy(&reply.body));
    Err(ApiError { status: reply.status.as_u16(), kind: text("type"), message: text("message"), summary }
        .into())
}

impl ApiClient {
    #[doc(hidden)]
    pub const fn new(api: LocalApi) -> Self {
        Self { api, headers: Vec::new(), caller: None, signed_in: None }
    }

    /// A client whose only header is the world's own token.
    pub(super) fn signed_in(&self, own: &SignIn) -> Self {
        let client = Self { signed_in: Some(own.project.clone()), ..Self::new(self.api.clone()) };
        client.with("X-Auth-Token", own.token.reveal())
    }

    /// Adds a header to every request, such as `X-Auth-Project-ID` or `X-Roles`.
    #[must_use]
    pub fn with(mut self, name: &str, value: &str) -> Self {
        self.headers.push((name.to_owned(), value.to_owned()));
        self
    }

    /// Acts as a member of `project`.
    #[must_use]
    pub fn member_of(self, project: &str) -> Self {
        self.caller(project, "member,reader")
    }

    /// Acts as a caller with this project and these comma-separated roles. Either may be empty.
    ///
    /// In a world with tokens, the token alone identifies the caller. So after [`sign_in`](super::World::sign_in),
    /// the requests of another project fail, because they would act as the one that has signed in.
    #[must_use]
    pub fn caller(self, project: &str, roles: &str) -> Self {
        let caller = Some(project.to_owned()).filter(|project| !project.is_empty());
        Self { caller, ..self }.with("X-Auth-Project-ID", project).with("X-Roles", roles)
    }

    /// Returns the OpenAPI document served at `/openapi.json`, without `servers`.
    #[must_use]
    pub fn document(&self) -> &Value {
        self.api.document()
    }

    /// Sends a raw body with only the client's headers, followed by `headers`.
    ///
    /// # Errors
    /// If there is no response, or it does not conform to the OpenAPI document.
    pub async fn raw(
        &self,
        method: Method,
        target: &str,
        headers: &[(&str, &str)],
        body: impl Into<Bytes>,
    ) -> Result<Reply, Failure> {
        if let (Some(caller), Some(own)) = (&self.caller, &self.signed_in)
            && caller != own
        {
            let cause = format!("in a world with tokens, a caller of {caller} would act as {own}");
            return Err(format!("{cause}; use sign_in or create_token").into());
        }
        let defaults = self.headers.iter().map(|(name, value)| (name.as_str(), value.as_str()));
        let headers: Vec<(&str, &str)> = defaults.chain(headers.iter().copied()).collect();
        let sent = self.api.send(method.clone(), target, &headers, body).await;
        let reply = sent.map_err(|error| Failure::from(error.to_string()))?;
        conformance::check(self.api.document(), method.as_str(), target, &reply)?;
        Ok(reply)
    }

    /// Sends a request with an optional JSON body.
    ///
    /// # Errors
    /// As for [`Self::raw`].
    pub async fn send(&self, method: Method, target: &str, body: Option<&Value>) -> Result<Reply, Failure> {
        let body = body.map_or_else(Bytes::new, |body| Bytes::from(body.to_string()));
        self.raw(method, target, &[("Content-Type", "application/json")], body).await
    }

    /// Like [`Self::send`], but returns the status and the parsed body (null if empty).
    ///
    /// # Errors
    /// If the request fails or the body is not JSON.
    pub async fn json(
        &self,
        method: Method,
        target: &str,
        body: Option<&Value>,
    ) -> Result<(u16, Value), Failure> {
        let reply = self.send(method, target, body).await?;
        let json = if reply.body.is_empty() { Value::Null } else { serde_json::from_slice(&reply.body)? };
        Ok((reply.status.as_u16(), json))
    }

    /// Creates a primary zone.
    ///
    /// # Errors
    /// If the API returns an error.
    pub async fn create_zone(&self, name: &str) -> Result<ZoneView, Failure> {
        let body = json!({ "name": name, "email": "admin@example.org" });
        self.expect(Method::POST, "/v2/zones", Some(&body)).await
    }

    /// Fetches a zone.
    ///
    /// # Errors
    /// If the zone does not exist.
    pub async fn zone(&self, id: &str) -> Result<ZoneView, Failure> {
        self.expect(Method::GET, &format!("/v2/zones/{id}"), None).await
    }

    /// Updates a zone.
    ///
    /// # Errors
    /// If the API returns an error.
    pub async fn update_zone(&self, id: &str, changes: &Value) -> Result<ZoneView, Failure> {
        self.expect(Method::PATCH, &format!("/v2/zones/{id}"), Some(changes)).await
    }

    /// Deletes a zone.
    ///
    /// # Errors
    /// If the API returns an error.
    pub async fn delete_zone(&self, id: &str) -> Result<ZoneView, Failure> {
        self.expect(Method::DELETE, &format!("/v2/zones/{id}"), None).await
    }

    /// Creates a recordset.
    ///
    /// # Errors
    /// If the API returns an error.
    pub async fn create_recordset(
        &self,
        zone: &str,
        name: &str,
        kind: &str,
        records: &[&str],
    ) -> Result<RecordsetView, Failure> {
        let body = json!({ "name": name, "type": kind, "records": records });
        self.expect(Method::POST, &format!("/v2/zones/{zone}/recordsets"), Some(&body)).await
    }

    /// Fetches a recordset.
    ///
    /// # Errors
    /// If the recordset does not exist.
    pub async fn recordset(&self, zone: &str, id: &str) -> Result<RecordsetView, Failure> {
        self.expect(Method::GET, &format!("/v2/zones/{zone}/recordsets/{id}"), None).await
    }

    /// Updates a recordset.
    ///
    /// # Errors
    /// If the API returns an error.
    pub async fn update_recordset(
        &self,
        zone: &str,
        id: &str,
        changes: &Value,
    ) -> Result<RecordsetView, Failure> {
        self.expect(Method::PUT, &format!("/v2/zones/{zone}/recordsets/{id}"), Some(changes)).await
    }

    /// Deletes a recordset.
    ///
    /// # Errors
    /// If the API returns an error.
    pub async fn delete_recordset(&self, zone: &str, id: &str) -> Result<RecordsetView, Failure> {
        self.expect(Method::DELETE, &format!("/v2/zones/{zone}/recordsets/{id}"), None).await
    }

    pub(super) async fn expect<T: DeserializeOwned>(
        &self,
        method: Method,
        target: &str,
        body: Option<&Value>,
    ) -> Result<T, Failure> {
        let reply = self.send(method.clone(), target, body).await?;
        parse(&method, target, &reply)
    }
}

//! Errors in the form of PowerDNS: `{"error": "text"}`, with 422 for invalid data.
//!
//! Invariants: the text is never empty, since lego takes a 422 without one for success. An internal error reveals only
//! the request id.

use actix_web::HttpResponse;
use actix_web::http::StatusCode;
use actix_web::http::header::{RETRY_AFTER, WWW_AUTHENTICATE};
use ordain_domain::auth::policy::Rule;
use ordain_domain::ids::RequestId;
use ordain_runtime::sync::fair_limit::Permit;
use serde::de::DeserializeOwned;
use serde_json::json;

use crate::actors::central::api::parent::DS_CONFLICT;
use crate::http::context::Ctx;
use crate::http::error::{ApiError, json};
use crate::http::error_text;
use crate::http::extract::body::Streamed;
use crate::http::v2::plans::blocking;
use crate::transport::Fault;

/// The only kind of error that PowerDNS answers with 400.
const MALFORMED: &str = "invalid_json";

pub(super) fn respond(error: &ApiError, request: Option<RequestId>) -> HttpResponse {
    // This also logs a server error.
    let native = error.respond(request);
    let status = match native.status() {
        StatusCode::BAD_REQUEST if !error.is(MALFORMED) => StatusCode::UNPROCESSABLE_ENTITY,
        // Tools take 409 to mean that the zone exists.
        _ if error.is(DS_CONFLICT) => StatusCode::UNPROCESSABLE_ENTITY,
        status => status,
    };
    let text = match (error, request) {
        (_, Some(request)) if status == StatusCode::INTERNAL_SERVER_ERROR => {
            format!("Internal error; the logs have its cause under {request}")
        }
        (ApiError::Fault(fault), _) => error_text::of(fault),
        (ApiError::Unauthorized(_), _) => "Unauthorized: X-API-Key must hold a valid token".to_owned(),
        (other, _) => other.to_string(),
    };
    let mut response = HttpResponse::build(status);
    for name in [RETRY_AFTER, WWW_AUTHENTICATE] {
        if let Some(value) = native.headers().get(&name) {
            response.insert_header((name, value.clone()));
        }
    }
    json(&mut response, &json!({"error": text}))
}

/// Reads a JSON body whatever its declared media type, as PowerDNS does. A large one comes with the permit to hold it,
/// and `T` must take little more memory than its text.
pub(super) async fn read_json<T: DeserializeOwned + Send + 'static>(
    ctx: &Ctx,
    mut body: Streamed,
) -> Result<(T, Option<Permit>), ApiError> {
    let (text, permit) = body.large_json(ctx, Rule::FindRecordsets).await?;
    let (parsed, permit) = match permit {
        None => (serde_json::from_slice(&text), None),
        // The task owns the permit, because it goes on if the client leaves.
        permit => blocking(move || (serde_json::from_slice(&text), permit)).await?,
    };
    let parsed = parsed.map_err(|error| {
        let kind = if error.is_data() { "invalid_object" } else { MALFORMED };
        Fault::invalid(kind, format!("Invalid request body: {error}"))
    })?;
    Ok((parsed, permit))
}

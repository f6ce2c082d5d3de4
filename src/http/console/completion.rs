//! `/console/complete`: completes what is typed into the console, by the rules that the client and a merge use.
//!
//! These routes belong to the console's files. They are no part of the API, and any release may change them.
//!
//! Invariant: a response depends only on the request's body, so no token is needed, and the body is kept small.

use actix_web::{HttpResponse, web};
use ordain_domain::dns::name::Name;
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::zone::typed;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::login::{require_console, respond};
use crate::http::Api;
use crate::http::error::{ApiError, json};
use crate::http::extract::body::Streamed;

/// Twice the data that a recordset can have.
const MAX_BODY_BYTES: usize = 128 * 1024;
const MAX_ITEMS: usize = 1000;

#[derive(Deserialize)]
struct TypedZone {
    name: String,
}

#[derive(Serialize)]
struct CompletedZone {
    name: String,
    /// The default contact.
    email: String,
}

#[derive(Deserialize)]
struct TypedRecords {
    zone: String,
    #[serde(rename = "type")]
    kind: Option<String>,
    #[serde(default)]
    names: Vec<String>,
    #[serde(default)]
    records: Vec<String>,
}

#[derive(Serialize)]
struct CompletedRecords {
    names: Vec<String>,
    records: Vec<String>,
}

pub(super) fn configure(config: &mut web::ServiceConfig) {
    config.service(web::resource("/console/complete/zone").route(web::post().to(post_zone)));
    config.service(web::resource("/console/complete/records").route(web::post().to(post_records)));
}

async fn post_zone(api: web::Data<Api>, body: Result<Streamed, ApiError>) -> HttpResponse {
    respond(answer(&api, body, complete_zone).await)
}

async fn post_records(api: web::Data<Api>, body: Result<Streamed, ApiError>) -> HttpResponse {
    respond(answer(&api, body, complete_records).await)
}

async fn answer<Typed: DeserializeOwned, Completed: Serialize>(
    api: &Api,
    body: Result<Streamed, ApiError>,
    complete: fn(&Typed) -> Result<Completed, String>,
) -> Result<HttpResponse, ApiError> {
    require_console(api)?;
    let bytes = body?.all().await?;
    if bytes.len() > MAX_BODY_BYTES {
        return Err(ApiError::BodyTooLarge);
    }
    let given = serde_json::from_slice(&bytes).map_err(|error| ApiError::bad_request(error.to_string()))?;
    let completed = complete(&given).map_err(ApiError::bad_request)?;
    Ok(json(&mut HttpResponse::Ok(), &completed))
}

fn complete_zone(given: &TypedZone) -> Result<CompletedZone, String> {
    let name = typed::new_zone(&given.name)?;
    Ok(CompletedZone { name: name.as_str().to_owned(), email: typed::hostmaster(&name) })
}

/// Records of an unknown type stay as they are, for the API to refuse.
fn complete_records(given: &TypedRecords) -> Result<CompletedRecords, String> {
    if given.names.len() + given.records.len() > MAX_ITEMS {
        return Err(format!("Enter at most {MAX_ITEMS} values at a time"));
    }
    let zone = Name::parse(&given.zone).map_err(|_| format!("{} is not the name of a zone", given.zone))?;
    let kind: Option<RecordType> = given.kind.as_deref().and_then(|text| text.parse().ok());
    let names = given.names.iter().map(|text| typed::owner(text, kind, zone.as_str()));
    let records = given.records.iter().map(|text| match kind {
        Some(kind) => typed::record(kind, text, zone.as_str())
            .map_err(|error| format!("{text} has no valid international name: {error}")),
        None => Ok(text.clone()),
    });
    Ok(CompletedRecords {
        names: names.collect::<Result<_, _>>()?,
        records: records.collect::<Result<_, _>>()?,
    })
}

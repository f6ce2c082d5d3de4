//! The handlers for a zone's `cryptokeys`, with which tools turn signing on and off.
//!
//! Invariant: Ordain makes and replaces the keys itself. A zone that is to be unsigned lists none, although it keeps
//! them until that is safe.

use actix_web::{HttpRequest, HttpResponse};
use ordain_domain::dnssec::move_in::Choices;
use serde::{Deserialize, Serialize};

use super::error::read_json;
use super::zone_id::ZoneName;
use super::zones::{find, find_for_change};
use crate::actors::central::api::dnssec::{DnssecStatus, KeyStatus};
use crate::actors::central::api::powerdns::ZoneSummary;
use crate::actors::central::api::signing::{ChangeSigning, GetSigning, Request};
use crate::http::context::Ctx;
use crate::http::error::{ApiError, json};
use crate::http::extract::body::Streamed;
use crate::http::v2::HandlerResult;
use crate::transport::Fault;

const MANAGED_KEYS: &str = "Ordain chooses and replaces a zone's keys; see /v2/zones/{zone_id}/dnssec";

#[derive(Deserialize)]
struct NewKey {
    active: Option<bool>,
    published: Option<bool>,
    algorithm: Option<String>,
    bits: Option<u32>,
    content: Option<String>,
    privatekey: Option<String>,
}

#[derive(Serialize)]
struct KeyView {
    #[serde(rename = "type")]
    kind: &'static str,
    /// The key's tag.
    id: u16,
    keytype: &'static str,
    active: bool,
    published: bool,
    dnskey: String,
    /// Only those that the parent should have by now.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    ds: Vec<String>,
}

fn views(status: &DnssecStatus) -> Vec<KeyView> {
    let view = |key: &KeyStatus| {
        let tag = format!("{} ", key.tag);
        let ds = status.ds.iter().filter_map(|line| Some(line.split_once(" DS ")?.1));
        KeyView {
            kind: "Cryptokey",
            id: key.tag,
            keytype: key.role.as_str(),
            active: key.state == "active",
            published: true,
            dnskey: key.dnskey.clone(),
            ds: ds.filter(|data| data.starts_with(&tag)).map(str::to_owned).collect(),
        }
    };
    status.keys.iter().filter(|_| status.enabled).map(view).collect()
}

async fn keys_of(ctx: &Ctx, zone: &ZoneSummary) -> Result<Vec<KeyView>, ApiError> {
    if zone.dnssec { Ok(views(&ctx.central(GetSigning(zone.id)).await?.status)) } else { Ok(Vec::new()) }
}

/// The key that the request's path names.
async fn named_key(ctx: &Ctx, zone: &ZoneSummary, request: &HttpRequest) -> Result<KeyView, ApiError> {
    let id: Option<u16> = request.match_info().get("key_id").and_then(|text| text.parse().ok());
    let key = keys_of(ctx, zone).await?.into_iter().find(|key| Some(key.id) == id);
    Ok(key.ok_or_else(|| Fault::not_found("not_found", format!("The zone {} has no such key", zone.name)))?)
}

async fn set_signing(ctx: &Ctx, zone: &ZoneSummary, enabled: bool) -> Result<DnssecStatus, ApiError> {
    let request = Request::Configure { enabled, choices: Choices::default() };
    Ok(ctx.central(ChangeSigning { zone_id: zone.id, request }).await?.status)
}

pub(super) async fn list(ctx: Ctx, ZoneName(name): ZoneName) -> HandlerResult {
    let zone = find(&ctx, name).await?;
    Ok(json(&mut HttpResponse::Ok(), &keys_of(&ctx, &zone).await?))
}

pub(super) async fn show(ctx: Ctx, ZoneName(name): ZoneName, request: HttpRequest) -> HandlerResult {
    let zone = find(&ctx, name).await?;
    Ok(json(&mut HttpResponse::Ok(), &named_key(&ctx, &zone, &request).await?))
}

pub(super) async fn create(ctx: Ctx, ZoneName(name): ZoneName, body: Streamed) -> HandlerResult {
    let zone = find_for_change(&ctx, name).await?;
    let NewKey { active, published, algorithm, bits, content, privatekey } = read_json(&ctx, body).await?.0;
    let is_chosen = [algorithm, content, privatekey].iter().flatten().any(|text| !text.is_empty())
        || bits.is_some_and(|bits| bits > 0);
    if is_chosen || active != Some(true) || published == Some(false) {
        let rule = "A new key must be active and published, without algorithm, bits or private key";
        return Err(ApiError::bad_request(format!("{rule}. {MANAGED_KEYS}")));
    }
    // A tool that adds a key to replace another would then delete that one, and so stop the signing.
    if zone.dnssec {
        return Err(ApiError::bad_request(format!("The zone is signed already. {MANAGED_KEYS}")));
    }
    let keys = views(&set_signing(&ctx, &zone, true).await?);
    Ok(json(&mut HttpResponse::Created(), &keys.iter().find(|key| key.active)))
}

pub(super) async fn delete(ctx: Ctx, ZoneName(name): ZoneName, request: HttpRequest) -> HandlerResult {
    let zone = find_for_change(&ctx, name).await?;
    if !named_key(&ctx, &zone, &request).await?.active {
        return Err(ApiError::bad_request(format!("The key is a part of a rollover. {MANAGED_KEYS}")));
    }
    set_signing(&ctx, &zone, false).await?;
    Ok(HttpResponse::NoContent().finish())
}

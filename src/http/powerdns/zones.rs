//! The handlers for `zones`.
//!
//! The zone is looked up before the body is read: octoDNS creates a zone when its PATCH gets 404.

use std::time::Duration;

use actix_web::HttpResponse;
use actix_web::http::StatusCode;
use ordain_domain::dns::name::Name;
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::zone::ZoneChanges;
use serde::Deserialize;
use serde_json::json;
use tokio::time::{Instant, sleep};

use super::error::read_json;
use super::rrsets::{self, RrsetBody};
use super::view::ZoneView;
use super::zone_body::ZoneBody;
use super::zone_id::ZoneName;
use crate::actors::central::api::parent::ForceCreatePowerdnsZone;
use crate::actors::central::api::powerdns::{
    ChoosePowerdnsZone, DELETION_PENDING, FindPowerdnsZones, GetPowerdnsZone, PatchRrsets, Selection,
    SetEchoedFields, ZoneContent, ZoneSummary,
};
use crate::actors::central::api::zones::{DeleteZone, UpdateZone};
use crate::http::context::Ctx;
use crate::http::error::{ApiError, json};
use crate::http::extract::body::Streamed;
use crate::http::v2::{HandlerResult, is_forced};

/// How long a POST waits for the deletion of a zone of the same name. Terraform replaces a zone without a pause.
const DELETION_TIMEOUT: Duration = Duration::from_secs(30);
const DELETION_POLL_INTERVAL: Duration = Duration::from_millis(500);

#[derive(Deserialize)]
struct PatchBody {
    rrsets: Vec<RrsetBody>,
}

pub(super) async fn list(ctx: Ctx) -> HandlerResult {
    let found = ctx.search(FindPowerdnsZones { name: name_parameter(&ctx, "zone")? }).await?;
    let views: Vec<_> = found.iter().map(ZoneView::listed).collect();
    Ok(json(&mut HttpResponse::Ok(), &views))
}

pub(super) async fn show(ctx: Ctx, ZoneName(name): ZoneName) -> HandlerResult {
    let filter = Filter::of(&ctx)?;
    filter.respond(&ctx, name, StatusCode::OK).await
}

pub(super) async fn create(ctx: Ctx, body: Streamed) -> HandlerResult {
    let filter = Filter::of(&ctx)?;
    let (body, _permit) = read_json::<ZoneBody>(&ctx, body).await?;
    let message = body.creation(&ctx.api.settings.supported_types)?;
    let deadline = Instant::now() + DELETION_TIMEOUT.min(ctx.cx.remaining() / 2);
    let force = is_forced(&ctx)?;
    let send = async || match force {
        true => ctx.central(ForceCreatePowerdnsZone(message.clone())).await,
        false => ctx.central(message.clone()).await,
    };
    while let Err(error) = send().await {
        if !error.is(DELETION_PENDING) || Instant::now() >= deadline {
            return Err(rrsets::locate(error, body.rrsets()));
        }
        sleep(DELETION_POLL_INTERVAL).await;
    }
    filter.respond(&ctx, message.zone.name, StatusCode::CREATED).await
}

pub(super) async fn patch(ctx: Ctx, ZoneName(name): ZoneName, body: Streamed) -> HandlerResult {
    let zone = find_for_change(&ctx, name).await?;
    let (body, _permit) = read_json::<PatchBody>(&ctx, body).await?;
    let changes = rrsets::changes(&body.rrsets, &zone.name, &ctx.api.settings.supported_types, None)?;
    let patched = ctx.write_unless_abandoned(PatchRrsets { zone_id: zone.id, changes }).await;
    patched.map_err(|error| rrsets::locate(error, &body.rrsets))?;
    Ok(HttpResponse::NoContent().finish())
}

pub(super) async fn update(ctx: Ctx, ZoneName(name): ZoneName, body: Streamed) -> HandlerResult {
    let zone = find_for_change(&ctx, name).await?;
    let (changes, masters) = read_json::<ZoneBody>(&ctx, body).await?.0.update(&zone)?;
    // The masters go first, because only they can be refused to a caller who may update the zone.
    if masters.is_some() {
        ctx.central(UpdateZone { id: zone.id, changes: ZoneChanges { masters, ..ZoneChanges::default() } })
            .await?;
    }
    ctx.central(SetEchoedFields { zone_id: zone.id, changes }).await?;
    Ok(HttpResponse::NoContent().finish())
}

pub(super) async fn delete(ctx: Ctx, ZoneName(name): ZoneName) -> HandlerResult {
    let zone = ctx.central(ChoosePowerdnsZone { name, is_deletion: true }).await?.into_inner();
    ctx.central(DeleteZone { id: zone.id }).await?;
    Ok(HttpResponse::NoContent().finish())
}

pub(super) async fn notify(ctx: Ctx, ZoneName(name): ZoneName) -> HandlerResult {
    find(&ctx, name).await?;
    Ok(json(&mut HttpResponse::Ok(), &json!({"result": "The name servers are notified of every change"})))
}

pub(super) async fn find(ctx: &Ctx, name: Name) -> Result<ZoneSummary, ApiError> {
    Ok(ctx.central(GetPowerdnsZone { name, rrsets: Selection::Nothing }).await?.zone)
}

pub(super) async fn find_for_change(ctx: &Ctx, name: Name) -> Result<ZoneSummary, ApiError> {
    Ok(ctx.central(ChoosePowerdnsZone { name, is_deletion: false }).await?.into_inner())
}

fn name_parameter(ctx: &Ctx, parameter: &str) -> Result<Option<Name>, ApiError> {
    let name = ctx.query.get(parameter).map(Name::parse).transpose();
    name.map_err(|error| ApiError::bad_request(format!("{parameter} is not a domain name: {error}")))
}

/// The recordsets that the query asks for.
struct Filter {
    selection: Selection,
    kind: Option<RecordType>,
}

impl Filter {
    fn of(ctx: &Ctx) -> Result<Self, ApiError> {
        let selection = match ctx.query.get("rrsets") {
            Some("false") => Selection::Nothing,
            None | Some("true") => name_parameter(ctx, "rrset_name")?.map_or(Selection::All, Selection::At),
            Some(_) => return Err(ApiError::bad_request("rrsets must be true or false")),
        };
        let kind = ctx.query.get("rrset_type").map(str::parse::<RecordType>).transpose();
        Ok(Self {
            selection,
            kind: kind.map_err(|_| ApiError::bad_request("rrset_type is not a record type"))?,
        })
    }

    async fn respond(self, ctx: &Ctx, name: Name, status: StatusCode) -> HandlerResult {
        let has_rrsets = self.selection != Selection::Nothing;
        let ZoneContent { zone, mut rrsets } =
            ctx.search(GetPowerdnsZone { name, rrsets: self.selection }).await?;
        rrsets.retain(|set| self.kind.is_none_or(|kind| set.kind == kind));
        Ok(json(
            &mut HttpResponse::build(status),
            &ZoneView::of(&zone, has_rrsets.then_some(rrsets.as_slice())),
        ))
    }
}

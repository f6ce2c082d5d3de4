//! `/v2/zones/tasks/transfer_accepts`: accepted zone ownership transfers. Only the create response shows the key.

use std::collections::HashMap;

use actix_web::HttpResponse;
use actix_web::http::Method;
use ordain_domain::ids::{ProjectId, TransferAcceptId, TransferRequestId, ZoneId};
use ordain_domain::page::PlainSortKey;
use ordain_domain::tenancy::inherited::Inherited;
use ordain_domain::tenancy::ownership_transfer::{TransferAccept, TransferKey};
use schemars::JsonSchema;
use serde::Serialize;
use uuid::Uuid;

use super::collection::{Collection, PLAIN, filter, page_request};
use super::inherited::InheritedView;
use super::{HandlerResult, get_not_found, method_not_allowed, no_such_path};
use crate::actors::central::api::details::FindAcceptedAccess;
use crate::actors::central::api::transfers::{AcceptTransfer, FindTransferAccepts, GetTransferAccept};
use crate::http::context::Ctx;
use crate::http::error::{ApiError, json};
use crate::http::extract::body::Object;
use crate::http::extract::fields::{FieldSet, field, put};
use crate::http::extract::path_id::TransferAcceptPath;
use crate::http::extract::value::uuid;
use crate::http::link::{Link, Links};
use crate::http::openapi::{Body, Count, Operation, TransferStatusSchema, link_properties};
use crate::http::routes::Routes;
use crate::http::timestamp::ApiTime;

const PATH: &str = "/v2/zones/tasks/transfer_accepts";
const FIELDS: FieldSet<(Option<String>, Option<Uuid>)> = FieldSet {
    resource: "transfer_accept",
    read_only: &["id", "project_id", "status", "zone_id", "created_at", "updated_at"],
    fields: &[
        field("key")
            .required()
            .max(160)
            .typed::<String>("The key of the transfer request.")
            .example("9Z2R50Y0")
            .set(|(to, _), input| put(to, input.string())),
        field("zone_transfer_request_id")
            .required()
            .typed::<TransferRequestId>("")
            .set(|(_, to), input| put(to, uuid(input.value, input.spec.name))),
    ],
};

const FILTERS: [&str; 1] = ["status"];

pub(super) fn routes(routes: &mut Routes) {
    routes
        .at("/zones/tasks/transfer_accepts", method_not_allowed)
        .get(find, || {
            Operation::new("listTransferAccepts", "Lists accepted zone transfer requests")
                .lists::<View<'_>>("transfer_accepts", Count::Always)
                .sorted(&PLAIN)
                .filtered(&FILTERS)
        })
        .post(create, || {
            Operation::new("acceptTransfer", "Accepts a zone transfer request")
                .takes(Body::named(
                    "NewTransferAccept",
                    "A request to accept a zone ownership transfer.",
                    FIELDS.specs(),
                ))
                .answers::<View<'_>>(201)
                .located()
                .fails(&[404, 409])
        });
    routes.at("/zones/tasks/transfer_accepts/{transfer_accept_id}", method_not_allowed).get(show, || {
        Operation::new("getTransferAccept", "Shows an accepted zone transfer request")
            .answers::<View<'_>>(200)
    });
    routes.at("/zones/{zone_id}/tasks/transfer_accepts", get_not_found).refuse(Method::POST, no_such_path);
}

async fn create(ctx: Ctx, object: Object) -> HandlerResult {
    let (Some(key), Some(request)) = FIELDS.read(&object)? else { return Err(FIELDS.missing(&object)) };
    let accept =
        ctx.central(AcceptTransfer { request_id: request.into(), key: TransferKey::new(&key) }).await?;
    let link = Link::new(&ctx.base, PATH, accept.id.uuid());
    let accepted = accepted(&ctx, std::slice::from_ref(&accept)).await?;
    Ok(json(link.locate(&mut HttpResponse::Created()), &View::of(&accept, &accepted, Some(&key), &ctx.base)))
}

async fn find(ctx: Ctx) -> HandlerResult {
    let page = page_request(&ctx, &PLAIN, PlainSortKey::CreatedAt, &FILTERS)?;
    let limit = page.limit;
    let found = ctx.central(FindTransferAccepts { status: filter(&ctx, "status"), page }).await?;
    let list = Collection { collection: "transfer_accepts", path: &PATH, counted: true };
    // A project can have any number of accepts, each with up to 1000 shares, so the list leaves those out.
    let accepted = Accepted::new();
    Ok(list.page(
        &ctx,
        limit,
        &found,
        |accept| accept.id.uuid(),
        |accept| View::of(accept, &accepted, None, &ctx.base),
    ))
}

type Accepted = HashMap<TransferAcceptId, Inherited>;

async fn accepted(ctx: &Ctx, accepts: &[TransferAccept]) -> Result<Accepted, ApiError> {
    let ids = accepts.iter().map(|accept| accept.id).collect();
    Ok(ctx.central(FindAcceptedAccess { ids }).await?.into_inner().into_iter().collect())
}

async fn show(ctx: Ctx, path: TransferAcceptPath) -> HandlerResult {
    let accept = ctx.central(GetTransferAccept { id: path.transfer_accept_id }).await?;
    let accepted = accepted(&ctx, std::slice::from_ref(&accept)).await?;
    Ok(json(&mut HttpResponse::Ok(), &View::of(&accept, &accepted, None, &ctx.base)))
}

#[derive(Serialize, JsonSchema)]
#[schemars(rename = "TransferAccept")]
struct View<'a> {
    id: TransferAcceptId,
    zone_transfer_request_id: TransferRequestId,
    project_id: &'a ProjectId,
    /// The submitted key. Null except in the create response.
    key: Option<&'a str>,
    #[schemars(with = "TransferStatusSchema")]
    status: &'static str,
    zone_id: ZoneId,
    created_at: ApiTime,
    updated_at: Option<ApiTime>,
    #[serde(flatten)]
    inherited: InheritedView<'a>,
    #[schemars(extend("properties" = link_properties(&["self", "zone"]), "required" = ["self", "zone"]))]
    links: Links<'a>,
}

impl<'a> View<'a> {
    fn of(accept: &'a TransferAccept, accepted: &'a Accepted, key: Option<&'a str>, base: &'a str) -> Self {
        let own = Link::new(base, PATH, accept.id.uuid());
        Self {
            id: accept.id,
            zone_transfer_request_id: accept.request_id,
            project_id: &accept.project_id,
            key,
            status: accept.status.as_str(),
            zone_id: accept.zone_id,
            created_at: ApiTime(accept.created_at),
            updated_at: accept.updated_at.map(ApiTime),
            inherited: InheritedView::of(accepted.get(&accept.id)),
            links: Links::with(own, "zone", Some(Link::zone(base, accept.zone_id))),
        }
    }
}

//! `/v2/zones/tasks/transfer_requests`: requests to transfer a zone's ownership to another project.
//!
//! Callers without access to the detailed view see neither the key nor the owning project.

use std::collections::HashMap;

use actix_web::HttpResponse;
use actix_web::http::Method;
use ordain_domain::ids::{ProjectId, TransferRequestId, ZoneId};
use ordain_domain::page::PlainSortKey;
use ordain_domain::tenancy::inherited::Inherited;
use schemars::JsonSchema;
use serde::Serialize;

use super::collection::{Collection, PLAIN, filter, page_request};
use super::inherited::InheritedView;
use super::{HandlerResult, get_not_found, id_is_missing, method_not_allowed};
use crate::actors::central::api::details::FindOfferedAccess;
use crate::actors::central::api::transfers::{
    CreateTransferRequest, DeleteTransferRequest, FindTransferRequests, GetTransferRequest, ShownRequest,
    UpdateTransferRequest,
};
use crate::http::context::Ctx;
use crate::http::error::{ApiError, json};
use crate::http::extract::body::{MaybeObject, Object};
use crate::http::extract::fields::{Field, FieldSet, field, put};
use crate::http::extract::path_id::{TransferRequestPath, ZonePath};
use crate::http::extract::value::{MAX_DESCRIPTION, MAX_PROJECT};
use crate::http::link::{Link, Links};
use crate::http::openapi::{Body, Count, Operation, TransferStatusSchema};
use crate::http::routes::Routes;
use crate::http::timestamp::ApiTime;
use crate::transport::Fault;

pub(super) const PATH: &str = "/v2/zones/tasks/transfer_requests";

/// The fields present in a body.
#[derive(Default)]
struct Given {
    target: Option<String>,
    description: Option<Option<String>>,
}

const READ_ONLY: &[&str] = &[
    "id",
    "zone_id",
    "project_id",
    "target_project_id",
    "key",
    "status",
    "zone_name",
    "shares",
    "extra_dnskeys",
    "foreign_zones",
    "masters",
    "created_at",
    "updated_at",
];
const DESCRIPTION: Field<Given> = field("description")
    .max(MAX_DESCRIPTION)
    .typed::<Option<String>>("")
    .set(|to, input| put(&mut to.description, input.optional_string()));
const CREATE_FIELDS: FieldSet<Given> = FieldSet {
    resource: "transfer_request",
    read_only: READ_ONLY,
    fields: &[
        field("target_project_id")
            .max(MAX_PROJECT)
            .typed::<Option<String>>(
                "The project allowed to accept. If omitted, any project with the key can accept.",
            )
            .example("4335d1f0f2a44d5c8dd6bcb3e1e0d3bb")
            .set(|to, input| input.optional_string().map(|id| to.target = id)),
        DESCRIPTION,
    ],
};
const UPDATE_FIELDS: FieldSet<Given> = FieldSet {
    fields: &[
        DESCRIPTION,
        field("zone_id").set(|_, _| {
            Err(Fault::invalid("invalid_operation", "The zone of a transfer request cannot be changed")
                .into())
        }),
    ],
    ..CREATE_FIELDS
};

const FILTERS: [&str; 1] = ["status"];

pub(super) fn routes(routes: &mut Routes) {
    routes
        .at("/zones/tasks/transfer_requests", method_not_allowed)
        .get(find, || {
            Operation::new("listTransferRequests", "Lists zone transfer requests")
                .lists::<View<'_>>("transfer_requests", Count::Never)
                .sorted(&PLAIN)
                .filtered(&FILTERS)
        })
        .refuse(Method::POST, id_is_missing);
    routes
        .at("/zones/tasks/transfer_requests/{zone_transfer_request_id}", method_not_allowed)
        .get(show, || {
            Operation::new("getTransferRequest", "Shows a zone transfer request").answers::<View<'_>>(200)
        })
        .patch(update, || {
            Operation::new("updateTransferRequest", "Updates a transfer request's description")
                .takes(Body::named(
                    "TransferRequestChanges",
                    "The updatable fields of a transfer request.",
                    UPDATE_FIELDS.specs(),
                ))
                .answers::<View<'_>>(200)
        })
        .delete(delete, || Operation::new("deleteTransferRequest", "Deletes a transfer request").done(204));
    routes.at("/zones/{zone_id}/tasks/transfer_requests", get_not_found).post(create, || {
        Operation::new("createTransferRequest", "Creates a request to transfer a zone to another project")
            .takes(
                Body::named("NewTransferRequest", "A new zone transfer request.", CREATE_FIELDS.specs())
                    .optional(),
            )
            .answers::<View<'_>>(201)
            .located()
            .fails(&[409])
    });
}

async fn create(mut ctx: Ctx, path: ZonePath, object: MaybeObject) -> HandlerResult {
    ctx.present_token();
    let given = CREATE_FIELDS.read(&object.0)?;
    let target = given.target.map(ProjectId::new);
    let description = given.description.flatten();
    let created = ctx.central(CreateTransferRequest { zone_id: path.zone_id, target, description }).await?;
    let link = Link::new(&ctx.base, PATH, created.request.id.uuid());
    let offered = offered(&ctx, std::slice::from_ref(&created)).await?;
    Ok(json(link.locate(&mut HttpResponse::Created()), &View::of(&created, &offered, &ctx.base)))
}

async fn find(ctx: Ctx) -> HandlerResult {
    let page = page_request(&ctx, &PLAIN, PlainSortKey::CreatedAt, &FILTERS)?;
    let limit = page.limit;
    let found = ctx.central(FindTransferRequests { status: filter(&ctx, "status"), page }).await?;
    let list = Collection { collection: "transfer_requests", path: &PATH, counted: false };
    let offered = offered(&ctx, &found.items).await?;
    Ok(list.page(
        &ctx,
        limit,
        &found,
        |shown| shown.request.id.uuid(),
        |shown| View::of(shown, &offered, &ctx.base),
    ))
}

type Offered = HashMap<TransferRequestId, Inherited>;

async fn offered(ctx: &Ctx, requests: &[ShownRequest]) -> Result<Offered, ApiError> {
    let ids = requests.iter().map(|shown| shown.request.id).collect();
    Ok(ctx.central(FindOfferedAccess { ids }).await?.into_inner().into_iter().collect())
}

async fn show(ctx: Ctx, path: TransferRequestPath) -> HandlerResult {
    let shown = ctx.central(GetTransferRequest { id: path.zone_transfer_request_id }).await?;
    let offered = offered(&ctx, std::slice::from_ref(&shown)).await?;
    Ok(json(&mut HttpResponse::Ok(), &View::of(&shown, &offered, &ctx.base)))
}

async fn update(ctx: Ctx, path: TransferRequestPath, object: Object) -> HandlerResult {
    let shown = ctx.central(GetTransferRequest { id: path.zone_transfer_request_id }).await?;
    let offered = offered(&ctx, std::slice::from_ref(&shown)).await?;
    let Given { description, .. } =
        UPDATE_FIELDS.read_into(Given::default(), &object, &View::of(&shown, &offered, ""))?;
    let shown = ctx.central(UpdateTransferRequest { id: shown.request.id, description }).await?;
    Ok(json(&mut HttpResponse::Ok(), &View::of(&shown, &offered, &ctx.base)))
}

async fn delete(ctx: Ctx, path: TransferRequestPath) -> HandlerResult {
    ctx.central(DeleteTransferRequest { id: path.zone_transfer_request_id }).await?;
    Ok(HttpResponse::NoContent().finish())
}

#[derive(Serialize, JsonSchema)]
#[serde(untagged)]
#[schemars(rename = "TransferRequest")]
enum View<'a> {
    /// The detailed view, for callers that policy allows to see it.
    #[schemars(title = "TransferRequestDetails")]
    Whole {
        id: TransferRequestId,
        zone_id: ZoneId,
        project_id: Option<&'a ProjectId>,
        target_project_id: Option<&'a ProjectId>,
        description: Option<&'a str>,
        key: &'a str,
        #[schemars(with = "TransferStatusSchema")]
        status: &'static str,
        zone_name: &'a str,
        created_at: ApiTime,
        updated_at: Option<ApiTime>,
        #[serde(flatten)]
        inherited: InheritedView<'a>,
        /// The link to this resource.
        links: Links<'a>,
    },
    /// The summary view, for all other callers.
    #[schemars(title = "TransferRequestSummary")]
    Short {
        id: TransferRequestId,
        zone_id: ZoneId,
        description: Option<&'a str>,
        #[schemars(with = "TransferStatusSchema")]
        status: &'static str,
        zone_name: &'a str,
        #[serde(flatten)]
        inherited: InheritedView<'a>,
        /// The link to this resource.
        links: Links<'a>,
    },
}

impl<'a> View<'a> {
    fn of(shown: &'a ShownRequest, offered: &'a Offered, base: &'a str) -> Self {
        let request = &shown.request;
        let description = request.description.as_deref();
        let status = request.status.as_str();
        let zone_name = request.zone_name.as_str();
        let links = Links::own(Link::new(base, PATH, request.id.uuid()));
        let inherited = InheritedView::of(offered.get(&request.id));
        if !shown.detailed {
            return Self::Short {
                id: request.id,
                zone_id: request.zone_id,
                description,
                status,
                zone_name,
                inherited,
                links,
            };
        }
        Self::Whole {
            id: request.id,
            zone_id: request.zone_id,
            project_id: request.project_id.as_ref(),
            target_project_id: request.target_project_id.as_ref(),
            description,
            key: request.key.reveal(),
            status,
            zone_name,
            created_at: ApiTime(request.created_at),
            updated_at: request.updated_at.map(ApiTime),
            inherited,
            links,
        }
    }
}

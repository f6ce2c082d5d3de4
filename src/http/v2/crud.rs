//! The routes and handlers that TLDs, blacklist entries, TSIG keys and pools share.
//!
//! An update is checked in this order: lookup, body, policy.

use std::future::{Ready, ready};
use std::marker::PhantomData;

use actix_web::dev::Payload;
use actix_web::http::StatusCode;
use actix_web::{FromRequest, HttpRequest, HttpResponse};
use ordain_domain::page::{NamedSortKey, Page, PageRequest};
use schemars::JsonSchema;
use serde::Serialize;
use uuid::Uuid;

use super::collection::{BY_NAME, Collection, page_request};
use super::plans::flag;
use super::{HandlerResult, method_not_allowed};
use crate::actors::central::api::Central;
use crate::http::context::Ctx;
use crate::http::error::{ApiError, json};
use crate::http::extract::body::Object;
use crate::http::extract::fields::FieldSet;
use crate::http::extract::path_id;
use crate::http::link::{Link, Links};
use crate::http::openapi::{Body, Count, Operation, Parameter};
use crate::http::routes::Routes;
use crate::transport::Message;

/// A message to central with the reply `R`.
pub(super) trait Call<R>: Message<To = Central, Reply = R> {}

impl<M: Message<To = Central>> Call<M::Reply> for M {}

/// A top-level resource that can be created, listed, shown, updated and deleted.
pub(super) trait Resource: Sized + 'static {
    /// The parsed body of a create or update request.
    type Changes: Default + 'static;
    /// The response. Its schema's name is part of the operation ids.
    type View<'a>: Serialize + JsonSchema;

    /// The path of the collection, whose last segment is also the key of a list.
    const PATH: &'static str;
    /// The singular and plural for the summaries of the operations.
    const NOUNS: [&'static str; 2];
    const FIELDS: FieldSet<Self::Changes>;
    /// The statuses with which only this resource's deletion can be refused.
    const DELETE_FAILURES: &'static [u16] = &[];
    const FILTERS: &'static [&'static str];
    const SORT_KEYS: [(&'static str, NamedSortKey); 4] = BY_NAME;
    /// The status of a successful update.
    const UPDATED: StatusCode = StatusCode::OK;
    /// Whether the resource gives access that outlasts its creator's token.
    const IS_CREDENTIAL: bool = false;
    /// Describes the parameter `existing`, if creation has it.
    const EXISTING: Option<&'static str> = None;

    fn id(&self) -> Uuid;
    fn view<'a>(&'a self, links: Links<'a>) -> Self::View<'a>;

    /// Applies the rules that depend on the configuration.
    fn check(_: &Ctx, _: &Self::Changes) -> Result<(), ApiError> {
        Ok(())
    }

    /// Returns `None` if a required field is missing.
    fn create(given: Self::Changes) -> Option<impl Call<Self>>;
    /// Like [`Self::create`], for a request with `existing`.
    fn select(given: Self::Changes) -> Option<impl Call<Self>> {
        Self::create(given)
    }
    fn find(ctx: &Ctx, page: PageRequest<NamedSortKey>) -> impl Call<Page<Self>>;
    fn get(id: Uuid) -> impl Call<Self>;
    fn update(id: Uuid, changes: Self::Changes) -> impl Call<Self>;
    fn delete(id: Uuid) -> impl Call<()>;
}

pub(super) fn routes<R: Resource>(routes: &mut Routes) {
    let collection = collection::<R>();
    routes
        .at(format!("/{collection}"), method_not_allowed)
        .get(find::<R>, || {
            let [_, plural] = R::NOUNS;
            Operation::new(&format!("list{}s", R::View::schema_name()), &format!("Lists {plural}"))
                .lists::<R::View<'_>>(self::collection::<R>(), Count::Never)
                .sorted(&R::SORT_KEYS)
                .filtered(R::FILTERS)
        })
        .post(create::<R>, || {
            let creation = operation::<R>("create", "Creates")
                .takes(Body::create::<R::View<'_>>(R::FIELDS.specs()))
                .answers::<R::View<'_>>(201)
                .located()
                .fails(&[409]);
            match R::EXISTING {
                Some(text) => creation.with(Parameter::Condition("existing", text)).fails(&[404]),
                None => creation,
            }
        });
    routes
        .at(format!("/{collection}/{{{}_id}}", R::FIELDS.resource), method_not_allowed)
        .get(show::<R>, || operation::<R>("get", "Shows").answers::<R::View<'_>>(200))
        .patch(update::<R>, || {
            operation::<R>("update", "Updates")
                .takes(Body::changes::<R::View<'_>>(R::FIELDS.specs()))
                .answers::<R::View<'_>>(R::UPDATED.as_u16())
                .fails(&[409])
        })
        .delete(delete::<R>, || operation::<R>("delete", "Deletes").done(204).fails(R::DELETE_FAILURES));
}

fn collection<R: Resource>() -> &'static str {
    R::PATH.trim_start_matches("/v2/")
}

fn operation<R: Resource>(action: &str, verb: &str) -> Operation {
    let [singular, _] = R::NOUNS;
    Operation::new(&format!("{action}{}", R::View::schema_name()), &format!("{verb} a {singular}"))
}

/// The id in the path. As an extractor, it reports a malformed id before the body is read.
struct Id<R>(Uuid, PhantomData<R>);

impl<R: Resource> FromRequest for Id<R> {
    type Error = ApiError;
    type Future = Ready<Result<Self, ApiError>>;

    fn from_request(request: &HttpRequest, _: &mut Payload) -> Self::Future {
        ready(path_id::id(request, &format!("{}_id", R::FIELDS.resource)).map(|id| Self(id, PhantomData)))
    }
}

fn view<'a, R: Resource>(resource: &'a R, base: &'a str) -> R::View<'a> {
    resource.view(Links::own(Link::new(base, R::PATH, resource.id())))
}

async fn create<R: Resource>(mut ctx: Ctx, object: Object) -> HandlerResult {
    let given = R::FIELDS.read(&object)?;
    R::check(&ctx, &given)?;
    if R::IS_CREDENTIAL {
        ctx.check_delegation().await?;
        ctx.present_token();
    }
    let created = if R::EXISTING.is_some() && flag(&ctx.query, "existing", false)? {
        ctx.central(R::select(given).ok_or_else(|| R::FIELDS.missing(&object))?).await?
    } else {
        ctx.central(R::create(given).ok_or_else(|| R::FIELDS.missing(&object))?).await?
    };
    let link = Link::new(&ctx.base, R::PATH, created.id());
    Ok(json(link.locate(&mut HttpResponse::Created()), &view(&created, &ctx.base)))
}

async fn find<R: Resource>(ctx: Ctx) -> HandlerResult {
    let page = page_request(&ctx, &R::SORT_KEYS, NamedSortKey::CreatedAt, R::FILTERS)?;
    let limit = page.limit;
    let found = ctx.central(R::find(&ctx, page)).await?;
    let list = Collection { collection: collection::<R>(), path: &R::PATH, counted: false };
    Ok(list.page(&ctx, limit, &found, R::id, |item| view(item, &ctx.base)))
}

async fn show<R: Resource>(ctx: Ctx, Id(id, _): Id<R>) -> HandlerResult {
    let found = ctx.central(R::get(id)).await?;
    Ok(json(&mut HttpResponse::Ok(), &view(&found, &ctx.base)))
}

async fn update<R: Resource>(ctx: Ctx, Id(id, _): Id<R>, object: Object) -> HandlerResult {
    let found = ctx.central(R::get(id)).await?;
    let changes = R::FIELDS.read_into(R::Changes::default(), &object, &view(&found, ""))?;
    R::check(&ctx, &changes)?;
    if R::IS_CREDENTIAL {
        ctx.check_delegation().await?;
    }
    let updated = ctx.central(R::update(id, changes)).await?;
    Ok(json(&mut HttpResponse::build(R::UPDATED), &view(&updated, &ctx.base)))
}

async fn delete<R: Resource>(ctx: Ctx, Id(id, _): Id<R>) -> HandlerResult {
    ctx.central(R::delete(id)).await?;
    Ok(HttpResponse::NoContent().finish())
}

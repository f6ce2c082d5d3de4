//! `/v2/tsigkeys`: TSIG keys. Any caller allowed to read a key sees its secret, but errors never contain it.

use actix_web::HttpResponse;
use ordain_domain::dns::tsig_key::{TsigAlgorithm, TsigKey, TsigKeyChanges, TsigScope, TsigSecret};
use ordain_domain::ids::{TsigKeyId, ZoneId};
use ordain_domain::page::{NamedSortKey, Page, PageRequest};
use ordain_domain::violation::Violation;
use schemars::JsonSchema;
use serde::Serialize;
use uuid::Uuid;

use super::collection::filter;
use super::crud::{self, Call, Resource};
use super::{HandlerResult, method_not_allowed};
use crate::actors::central::api::tsig_keys::{
    CreateTsigKey, DeleteTsigKey, FindTsigKeys, GetTsigKey, UpdateTsigKey,
};
use crate::actors::central::api::update_keys::{FindTsigKeyZones, SelectTsigKey};
use crate::http::context::Ctx;
use crate::http::error::{ApiError, json};
use crate::http::extract::fields::{FieldSet, field, list, name_at, put};
use crate::http::extract::path_id::{self, TsigKeyPath};
use crate::http::extract::value::{one_of, uuid};
use crate::http::link::Links;
use crate::http::openapi::{AnyId, Operation, Parameter, TsigAlgorithmSchema, TsigScopeSchema};
use crate::http::routes::Routes;
use crate::http::timestamp::ApiTime;
use crate::transport::Fault;

/// Maximum length of a name or secret, in characters.
const MAX_LENGTH: usize = 160;

pub(super) fn routes(routes: &mut Routes) {
    crud::routes::<TsigKey>(routes);
    routes.at("/tsigkeys/{tsigkey_id}/secondary_zones", method_not_allowed).get(list_zones, || {
        Operation::new(
            "listTsigKeyZones",
            "Lists the secondary zones that use a TSIG key towards their masters",
        )
        .with(Parameter::Condition("marker", "The marker of the previous page."))
        .answers::<ZonesView>(200)
    });
}

/// Secondary zones that sign the requests to their masters with one key. Deleting the key takes it from all of them.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "TsigKeyZones")]
struct ZonesView {
    /// The zones can be those of any project.
    zone_ids: Vec<ZoneId>,
    /// Requests the next page. Null on the last one.
    marker: Option<String>,
}

async fn list_zones(ctx: Ctx, path: TsigKeyPath) -> HandlerResult {
    let read_marker = |text: &str| {
        let id = path_id::uuid(text).map(ZoneId::from);
        id.ok_or_else(|| ApiError::bad_request("marker must be that of a previous page"))
    };
    let after = ctx.query.get("marker").map(read_marker).transpose()?;
    let page = ctx.central(FindTsigKeyZones { id: path.tsigkey_id, after }).await?.into_inner();
    let view = ZonesView { zone_ids: page.zone_ids, marker: page.next.map(|id| id.to_string()) };
    Ok(json(&mut HttpResponse::Ok(), &view))
}

fn creation(given: TsigKeyChanges) -> Option<CreateTsigKey> {
    Some(CreateTsigKey {
        name: given.name?,
        algorithm: given.algorithm?,
        secret: given.secret?,
        scope: given.scope?,
        resource_id: given.resource_id?,
    })
}

impl Resource for TsigKey {
    type Changes = TsigKeyChanges;
    type View<'a> = View<'a>;

    const PATH: &'static str = "/v2/tsigkeys";
    const NOUNS: [&'static str; 2] = ["TSIG key", "TSIG keys"];
    const FIELDS: FieldSet<TsigKeyChanges> = FieldSet {
        resource: "tsigkey",
        read_only: &["id", "created_at", "updated_at"],
        fields: &[
            field("name").required().max(MAX_LENGTH).set(|to, input| put(&mut to.name, input.string())),
            field("algorithm")
                .required()
                .set(|to, input| put(&mut to.algorithm, one_of(input.value, TsigAlgorithm::from_text))),
            field("secret")
                .required()
                .max(MAX_LENGTH)
                .set(|to, input| put(&mut to.secret, input.text().map(TsigSecret::new))),
            field("scope")
                .required()
                .set(|to, input| put(&mut to.scope, one_of(input.value, TsigScope::from_text))),
            field("resource_id")
                .required()
                .set(|to, input| put(&mut to.resource_id, uuid(input.value, "resource_id"))),
        ],
    };
    const FILTERS: &'static [&'static str] = &["name", "algorithm", "scope"];
    const DELETE_FAILURES: &'static [u16] = &[409];
    const IS_CREDENTIAL: bool = true;
    const EXISTING: Option<&'static str> = Some(
        "With `true`, selects the equal stored key for a secondary zone in place of its present one, and creates none. If the present one has this name, it gets this secret.",
    );

    fn check(ctx: &Ctx, given: &TsigKeyChanges) -> Result<(), ApiError> {
        let is_empty = given.secret.as_ref().is_some_and(|secret| secret.reveal().is_empty());
        if !is_empty || ctx.api.settings.empty_tsig_secrets {
            return Ok(());
        }
        Err(Fault::violations(vec![Violation {
            path: vec![name_at("type")],
            message: "The secret should not be empty".to_owned(),
            validator: "value".to_owned(),
            validator_value: list("secret"),
        }])
        .into())
    }

    fn id(&self) -> Uuid {
        self.id.uuid()
    }

    fn view<'a>(&'a self, links: Links<'a>) -> View<'a> {
        View {
            id: self.id,
            name: &self.name,
            algorithm: self.algorithm.as_str(),
            secret: self.secret.reveal(),
            scope: self.scope.as_str(),
            resource_id: self.resource_id,
            created_at: ApiTime(self.created_at),
            updated_at: self.updated_at.map(ApiTime),
            links,
        }
    }

    fn create(given: TsigKeyChanges) -> Option<impl Call<Self>> {
        creation(given)
    }

    fn select(given: TsigKeyChanges) -> Option<impl Call<Self>> {
        creation(given).map(SelectTsigKey)
    }

    fn find(ctx: &Ctx, page: PageRequest<NamedSortKey>) -> impl Call<Page<Self>> {
        FindTsigKeys {
            name: filter(ctx, "name"),
            algorithm: filter(ctx, "algorithm"),
            scope: filter(ctx, "scope"),
            page,
        }
    }

    fn get(id: Uuid) -> impl Call<Self> {
        GetTsigKey { id: id.into() }
    }

    fn update(id: Uuid, changes: TsigKeyChanges) -> impl Call<Self> {
        UpdateTsigKey { id: id.into(), changes }
    }

    fn delete(id: Uuid) -> impl Call<()> {
        DeleteTsigKey { id: id.into() }
    }
}

#[derive(Serialize, JsonSchema)]
#[schemars(rename = "TsigKey")]
pub(super) struct View<'a> {
    id: TsigKeyId,
    #[schemars(example = "transfer-key")]
    name: &'a str,
    #[schemars(with = "TsigAlgorithmSchema")]
    algorithm: &'static str,
    #[schemars(example = "c2VjcmV0IG9mIHNpeHRlZW4=")]
    secret: &'a str,
    #[schemars(with = "TsigScopeSchema")]
    scope: &'static str,
    /// The ID of the pool or zone that the key applies to.
    #[schemars(with = "AnyId")]
    resource_id: Uuid,
    created_at: ApiTime,
    updated_at: Option<ApiTime>,
    /// The link to this resource.
    links: Links<'a>,
}

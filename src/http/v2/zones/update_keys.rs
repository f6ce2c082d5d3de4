//! `/v2/zones/{zone_id}/update_keys` and `/v2/update_keys`: keys for RFC 2136 updates. Only the response to a key's
//! creation has its secret.

use std::collections::HashMap;

use actix_web::HttpResponse;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use ordain_domain::auth::creator::Creator;
use ordain_domain::dns::hostname::is_label;
use ordain_domain::dns::tsig_key::{TsigAlgorithm, TsigSecret};
use ordain_domain::ids::{ProjectId, UpdateKeyId, ZoneId};
use ordain_domain::page::NamedSortKey;
use ordain_domain::zone::update::key::{Grant, UpdateKey};
use schemars::JsonSchema;
use serde::Serialize;
use serde_json::Value;

use crate::actors::central::api::creators::{
    CreateUpdateKeyBy, FindAllUpdateKeys, FindKeptUpdateKeys, FindUpdateKeyCreators, NewUpdateKey,
};
use crate::actors::central::api::update_keys::ImportUpdateKey;
use crate::actors::central::api::updates::{DeleteUpdateKey, FindUpdateKeys, GetUpdateKey};
use crate::http::context::Ctx;
use crate::http::error::{ApiError, json};
use crate::http::extract::body::Object;
use crate::http::extract::fields::{FieldSet, Input, field, put};
use crate::http::extract::path_id::{UpdateKeyPath, ZonePath};
use crate::http::extract::value::{bad_value, one_of, plain, uuid};
use crate::http::link::{Link, Links};
use crate::http::openapi::{Body, Count, Operation, Parameter, TsigAlgorithmSchema, link_properties};
use crate::http::routes::Routes;
use crate::http::timestamp::ApiTime;
use crate::http::v2::collection::{Collection, filter, page_request};
use crate::http::v2::grant::{self, MAX_ENTRIES};
use crate::http::v2::plans::flag;
use crate::http::v2::{HandlerResult, method_not_allowed};

/// In characters, as for TSIG keys.
const MAX_NAME: usize = 160;
/// The sizes of a given secret. A shorter one could be guessed from a signed request.
const SECRET_OCTETS: std::ops::RangeInclusive<usize> = 16..=512;
const FIELDS: FieldSet<Given> = FieldSet {
    resource: "update_key",
    read_only: &[],
    fields: &[
        field("name").required().max(MAX_NAME).set(|to, input| put(&mut to.name, key_name(input))),
        field("names").set(|to, input| grant::names(input).map(|all| to.grant.names = all)),
        field("types").set(|to, input| grant::types(input).map(|all| to.grant.types = all)),
        field("same_as")
            .typed::<Option<String>>(
                "The id of a key with this name in another zone of the same project. The new key gets its secret, \
                 which the response leaves out.",
            )
            .set(|to, input| match input.value {
                Value::Null => Ok(()),
                id => put(&mut to.same_as, uuid(id, "same_as").map(UpdateKeyId::from)),
            }),
        field("secret")
            .typed::<Option<String>>("An existing secret in base64, which the response leaves out. It needs `algorithm`.")
            .set(|to, input| match input.value {
                Value::Null => Ok(()),
                given => put(&mut to.secret, secret(given)),
            }),
        field("algorithm").example("hmac-sha256").set(|to, input| match input.value {
            Value::Null => Ok(()),
            given => put(&mut to.algorithm, one_of(given, TsigAlgorithm::from_text)),
        }),
    ],
};
const FILTERS: [&str; 1] = ["name"];
const SORT_KEYS: [(&str, NamedSortKey); 3] =
    [("created_at", NamedSortKey::CreatedAt), ("id", NamedSortKey::Id), ("name", NamedSortKey::Name)];

#[derive(Default)]
struct Given {
    name: Option<String>,
    grant: Grant,
    same_as: Option<UpdateKeyId>,
    secret: Option<TsigSecret>,
    algorithm: Option<TsigAlgorithm>,
}

pub(in crate::http::v2) fn routes(routes: &mut Routes) {
    routes.at("/update_keys", method_not_allowed).get(find_all, || {
        Operation::new("listAllUpdateKeys", "Lists the update keys of all zones of the caller's project")
            .lists::<View<'_>>("update_keys", Count::Never)
            .sorted(&SORT_KEYS)
            .with(Parameter::Condition("deleted_zones", "With true, adds the keys of deleted zones."))
    });
    routes
        .at("/zones/{zone_id}/update_keys", method_not_allowed)
        .get(find, || {
            Operation::new("listUpdateKeys", "Lists a zone's keys for dynamic updates")
                .lists::<View<'_>>("update_keys", Count::Never)
                .sorted(&SORT_KEYS)
                .filtered(&FILTERS)
        })
        .post(create, || {
            Operation::new("createUpdateKey", "Creates a key for dynamic updates (RFC 2136)")
                .takes(Body::create::<View<'_>>(FIELDS.specs()))
                .answers::<View<'_>>(201)
                .located()
                .fails(&[409, 413])
        });
    routes
        .at("/zones/{zone_id}/update_keys/{update_key_id}", method_not_allowed)
        .get(show, || Operation::new("getUpdateKey", "Shows an update key").answers::<View<'_>>(200))
        .delete(delete, || Operation::new("deleteUpdateKey", "Deletes an update key").done(204));
}

async fn create(mut ctx: Ctx, path: ZonePath, object: Object) -> HandlerResult {
    let Given { name: Some(name), grant, same_as, secret, algorithm } =
        FIELDS.read(&object).map_err(plain)?
    else {
        return Err(FIELDS.missing(&object));
    };
    let user_name = ctx.check_delegation().await?;
    ctx.present_token();
    let zone_id = path.zone_id;
    let NewUpdateKey { key, secret, creator } = match (secret, algorithm) {
        (None, None | Some(TsigAlgorithm::HmacSha256)) => {
            ctx.central(CreateUpdateKeyBy { zone_id, name, grant, same_as, user_name }).await?.into_inner()
        }
        (Some(secret), Some(algorithm)) if same_as.is_none() => ctx
            .central(ImportUpdateKey { zone_id, name, grant, algorithm, secret, user_name })
            .await?
            .into_inner(),
        _ => {
            return Err(plain(bad_value("secret and algorithm must be given together, and without same_as")));
        }
    };
    let view =
        View { secret: secret.as_ref().map(TsigSecret::reveal), ..View::of(&key, Some(&creator), &ctx.base) };
    let mut response = HttpResponse::Created();
    link(&key, &ctx.base).locate(&mut response);
    response.insert_header(("Cache-Control", "no-store"));
    Ok(json(&mut response, &view))
}

fn link<'a>(key: &UpdateKey, base: &'a str) -> Link<'a> {
    Link::in_zone(base, key.zone_id, "/update_keys", key.id.uuid())
}

/// Secrets are compared as text, so this encodes them in one way. The error does not quote the value.
fn secret(given: &Value) -> Result<TsigSecret, ApiError> {
    let octets =
        given.as_str().and_then(|text| STANDARD.decode(text.split_whitespace().collect::<String>()).ok());
    let octets = octets.filter(|octets| SECRET_OCTETS.contains(&octets.len()));
    let octets = octets.ok_or_else(|| bad_value("secret must be 16 to 512 octets in base64"))?;
    Ok(TsigSecret::new(STANDARD.encode(octets)))
}

fn key_name(input: Input<'_>) -> Result<String, ApiError> {
    let name = input.text()?;
    match name.strip_suffix('.').unwrap_or(&name).split('.').all(is_label) {
        true => Ok(name.into_owned()),
        false => {
            Err(bad_value("name must consist of labels of 1 to 63 letters, digits, _ and inner hyphens"))
        }
    }
}

async fn find(ctx: Ctx, path: ZonePath) -> HandlerResult {
    let page = page_request(&ctx, &SORT_KEYS, NamedSortKey::CreatedAt, &FILTERS)?;
    let (limit, name) = (page.limit, filter(&ctx, "name"));
    let found = ctx.central(FindUpdateKeys { zone_id: path.zone_id, name, page }).await?;
    let creators = creators(&ctx, path.zone_id, &found.items).await?;
    let path = format!("/v2/zones/{}/update_keys", path.zone_id);
    let list = Collection { collection: "update_keys", path: &path, counted: false };
    Ok(list.page(
        &ctx,
        limit,
        &found,
        |key| key.id.uuid(),
        |key| View::of(key, creators.get(&key.id), &ctx.base),
    ))
}

async fn find_all(ctx: Ctx) -> HandlerResult {
    let page = page_request(&ctx, &SORT_KEYS, NamedSortKey::CreatedAt, &["deleted_zones"])?;
    let limit = page.limit;
    let reply = if flag(&ctx.query, "deleted_zones", false)? {
        ctx.central(FindKeptUpdateKeys { page }).await
    } else {
        ctx.central(FindAllUpdateKeys { page }).await
    };
    let found = reply?.into_inner();
    let list = Collection { collection: "update_keys", path: &"/v2/update_keys", counted: false };
    Ok(list.page(
        &ctx,
        limit,
        &found,
        |listed| listed.key.id.uuid(),
        |listed| View {
            zone_name: Some(listed.zone_name.as_str()),
            ..View::of(&listed.key, Some(&listed.creator), &ctx.base)
        },
    ))
}

async fn creators(
    ctx: &Ctx,
    zone_id: ZoneId,
    keys: &[UpdateKey],
) -> Result<HashMap<UpdateKeyId, Creator>, ApiError> {
    let ids = keys.iter().map(|key| key.id).collect();
    Ok(ctx.central(FindUpdateKeyCreators { zone_id, ids }).await?.into_inner().into_iter().collect())
}

async fn show(ctx: Ctx, path: UpdateKeyPath) -> HandlerResult {
    let key = ctx.central(GetUpdateKey { zone_id: path.zone_id, id: path.update_key_id }).await?;
    let creators = creators(&ctx, key.zone_id, std::slice::from_ref(&key)).await?;
    Ok(json(&mut HttpResponse::Ok(), &View::of(&key, creators.get(&key.id), &ctx.base)))
}

async fn delete(ctx: Ctx, path: UpdateKeyPath) -> HandlerResult {
    ctx.central(DeleteUpdateKey { zone_id: path.zone_id, id: path.update_key_id }).await?;
    Ok(HttpResponse::NoContent().finish())
}

#[derive(Serialize, JsonSchema)]
#[schemars(rename = "UpdateKey")]
struct View<'a> {
    id: UpdateKeyId,
    zone_id: ZoneId,
    /// Only `/v2/update_keys` has it.
    #[serde(skip_serializing_if = "Option::is_none")]
    zone_name: Option<&'a str>,
    project_id: &'a ProjectId,
    /// The key's name in TSIG records. It is unique within the zone.
    #[schemars(example = "certbot-key")]
    name: &'a str,
    #[schemars(with = "TsigAlgorithmSchema")]
    algorithm: &'static str,
    /// In base64. Only the response to the key's creation has it, unless that has `same_as` or `secret`.
    #[serde(skip_serializing_if = "Option::is_none")]
    secret: Option<&'a str>,
    /// Patterns for the names that the key may change, in which `*` matches any characters. Null allows all.
    #[schemars(length(min = 1, max = MAX_ENTRIES), example = ["_acme-challenge.*"])]
    names: Option<&'a [String]>,
    /// The record types that the key may change. Null allows all.
    #[schemars(length(min = 1, max = MAX_ENTRIES), example = ["TXT"])]
    types: Option<Vec<String>>,
    /// The id of the user who made the key, or `token:NAME`. Null for a key of a release up to 0.3.0.
    created_by: Option<&'a str>,
    /// The name of that user, or of that token's creator. It is not unique, and the user may have chosen it.
    created_by_name: Option<&'a str>,
    /// The id of the user who made that token.
    token_created_by: Option<&'a str>,
    created_at: ApiTime,
    #[schemars(extend("properties" = link_properties(&["self", "zone"]), "required" = ["self", "zone"]))]
    links: Links<'a>,
}

impl<'a> View<'a> {
    fn of(key: &'a UpdateKey, creator: Option<&'a Creator>, base: &'a str) -> Self {
        Self {
            id: key.id,
            zone_id: key.zone_id,
            zone_name: None,
            project_id: &key.project_id,
            name: &key.name,
            algorithm: key.algorithm.as_str(),
            secret: None,
            names: key.grant.names.as_deref(),
            types: key.grant.type_names(),
            created_by: creator.and_then(|creator| creator.id.as_deref()),
            created_by_name: creator.and_then(|creator| creator.name.as_deref()),
            token_created_by: creator.and_then(|creator| creator.token_created_by.as_deref()),
            created_at: ApiTime(key.created_at),
            links: Links::with(link(key, base), "zone", Some(Link::zone(base, key.zone_id))),
        }
    }
}

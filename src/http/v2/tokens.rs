//! `/v2/tokens`: the tokens of the caller's project. Only the response to a token's creation has its secret.

use std::collections::HashMap;

use actix_web::HttpResponse;
use ordain_config::Network;
use ordain_domain::auth::api_token::{ApiToken, TokenFilter, TokenRule};
use ordain_domain::auth::made_key::{KeyKind, MadeKey};
use ordain_domain::auth::static_token::{SecretToken, TokenHash};
use ordain_domain::auth::token_expiry::notice_at;
use ordain_domain::ids::{ProjectId, StaticTokenId, ZoneId};
use ordain_domain::page::NamedSortKey;
use ordain_domain::time::Timestamp;
use ordain_domain::zone::update::key::Grant;
use schemars::JsonSchema;
use serde::Serialize;
use serde_json::Value;
use uuid::Uuid;

use super::collection::{Collection, filter, page_request};
use super::grant::{self, MAX_ENTRIES};
use super::plans::flag;
use super::{HandlerResult, method_not_allowed};
use crate::actors::central::api::creators::{CreateTokenBy, FindTokenCreators, NewToken};
use crate::actors::central::api::tokens::{
    CreateToken, DeleteToken, DeleteTokenKeepingKeys, FindTokenKeys, FindTokens, GetToken, TokenKeys,
};
use crate::http::context::Ctx;
use crate::http::error::{ApiError, json};
use crate::http::extract::body::Object;
use crate::http::extract::fields::{FieldSet, Input, field, put};
use crate::http::extract::path_id::TokenPath;
use crate::http::extract::value::{bad_value, plain, uuid};
use crate::http::link::{Link, Links};
use crate::http::openapi::{Body, Count, Operation, Parameter};
use crate::http::routes::Routes;
use crate::http::timestamp::ApiTime;
use crate::transport::Fault;

const PATH: &str = "/v2/tokens";
/// In characters.
const MAX_NAME: usize = 160;
const FIELDS: FieldSet<Given> = FieldSet {
    resource: "token",
    read_only: &[],
    fields: &[
        field("name")
            .required()
            .max(MAX_NAME)
            .typed::<String>("Unique within the project. It renews a token of this name that has less than a third of its lifetime left. A renewal inherits the roles, rules, networks and lifetime that it leaves out, and cannot allow more than the old token.")
            .example("certbot")
            .set(|to, input| put(&mut to.name, name(input))),
        field("roles")
            .typed::<Option<Vec<String>>>("Roles that the caller has. The default is all of them but admin.")
            .set(|to, input| roles(input).map(|all| to.roles = all)),
        field("expires_at")
            .typed::<Option<String>>("A time such as 2027-06-30T00:00:00, in UTC unless it has an offset.")
            .set(|to, input| expiry(input).map(|at| to.expires_at = at)),
        field("networks")
            .typed::<Option<Vec<String>>>(
                "The CIDR blocks that the token may be used from. The default is all.",
            )
            .set(|to, input| grant::restriction(input, network).map(|all| to.networks = all)),
        field("rules")
            .typed::<Option<Vec<RuleView>>>("What the token may access. The default is the whole project.")
            .set(|to, input| rules(input).map(|all| to.rules = all)),
    ],
};
const RULE_FIELDS: FieldSet<GivenRule> = FieldSet {
    resource: "a rule",
    read_only: &[],
    fields: &[
        field("zone_id")
            .set(|to, input| put(&mut to.zone_id, uuid(input.value, "zone_id").map(ZoneId::from))),
        field("names").set(|to, input| grant::names(input).map(|all| to.grant.names = all)),
        field("types").set(|to, input| match input.value {
            Value::Array(none) if none.is_empty() => put(&mut to.grant.types, Ok(Vec::new())),
            _ => grant::types(input).map(|all| to.grant.types = all),
        }),
    ],
};
const SORT_KEYS: [(&str, NamedSortKey); 3] =
    [("created_at", NamedSortKey::CreatedAt), ("id", NamedSortKey::Id), ("name", NamedSortKey::Name)];
const API: &str = "api";
const SIGN_IN: &str = "sign_in";

#[derive(Default)]
struct Given {
    name: Option<String>,
    roles: Option<Vec<String>>,
    expires_at: Option<Timestamp>,
    networks: Option<Vec<String>>,
    rules: Option<Vec<TokenRule>>,
}

#[derive(Default)]
struct GivenRule {
    zone_id: Option<ZoneId>,
    grant: Grant,
}

pub(super) fn routes(routes: &mut Routes) {
    routes
        .at("/tokens", method_not_allowed)
        .get(find, || {
            Operation::new("listTokens", "Lists the tokens of the caller's project")
                .lists::<View<'_>>("tokens", Count::Always)
                .sorted(&SORT_KEYS)
                .filtered(&["name", "created_by"])
                .with(Parameter::Condition(
                    "kind",
                    "Returns the tokens of this kind: api (default) or sign_in.",
                ))
        })
        .post(create, || {
            Operation::new("createToken", "Creates a token for the caller's project")
                .takes(Body::named("NewToken", "A token to create.", FIELDS.specs()))
                .answers::<View<'_>>(201)
                .located()
                .fails(&[404, 409])
        });
    routes
        .at("/tokens/{token_id}", method_not_allowed)
        .get(show, || {
            Operation::new("getToken", "Shows a token, without its secret").answers::<View<'_>>(200)
        })
        .delete(delete, || {
            Operation::new("deleteToken", "Revokes a token, and deletes the keys that were made with it")
                .with(Parameter::Condition("keep_keys", "With true, the keys go on working."))
                .done(204)
        });
    routes.at("/tokens/{token_id}/keys", method_not_allowed).get(keys, || {
        Operation::new("listTokenKeys", "Lists the keys that the revocation of a token covers")
            .answers::<KeysView<'_>>(200)
    });
}

async fn create(ctx: Ctx, object: Object) -> HandlerResult {
    // The token would be refused or, without authentication, be ignored together with its rules.
    if !ctx.api.auth.accepts_api_tokens() {
        let message = "This API does not accept its own tokens. That needs [auth] strategy = \"token\", or \
                       \"keystone\" with [auth.tokens] accept_with_keystone = true";
        return Err(Fault::conflict("tokens_disabled", message).into());
    }
    let Given { name: Some(name), roles, expires_at, networks, rules } =
        FIELDS.read(&object).map_err(plain)?
    else {
        return Err(FIELDS.missing(&object));
    };
    let user_name = ctx.check_delegation().await?;
    let warnings = ctx.api.policy.role_warnings(roles.as_deref().unwrap_or_default());
    let secret = SecretToken::for_api(rand::random());
    let hash = TokenHash::of(secret.reveal());
    let token = CreateToken { hash, name, roles, expires_at, networks, rules };
    let NewToken { token, creator_name } =
        ctx.central(CreateTokenBy { token, user_name }).await?.into_inner();
    let view = View {
        token: Some(secret.reveal()),
        warnings: Some(warnings).filter(|all| !all.is_empty()),
        ..View::of(&token, creator_name.as_ref(), &ctx.base)
    };
    let mut response = HttpResponse::Created();
    Link::new(&ctx.base, PATH, token.id.uuid()).locate(&mut response);
    response.insert_header(("Cache-Control", "no-store"));
    Ok(json(&mut response, &view))
}

fn name(input: Input<'_>) -> Result<String, ApiError> {
    let name = input.string()?;
    match name.is_empty() || name.trim() != name || name.contains(char::is_control) {
        true => {
            Err(bad_value("name must not be empty, begin or end with a space, or contain control characters"))
        }
        false => Ok(name),
    }
}

fn roles(input: Input<'_>) -> Result<Option<Vec<String>>, ApiError> {
    grant::names(input).map_err(|_| {
        bad_value(format_args!(
            "roles must be a list of 1 to {MAX_ENTRIES} names; omit it for the caller's roles without admin"
        ))
    })
}

fn expiry(input: Input<'_>) -> Result<Option<Timestamp>, ApiError> {
    let invalid = || bad_value("expires_at must be a time such as 2027-06-30T00:00:00");
    input.optional_string()?.map(|text| ApiTime::parse(&text).ok_or_else(invalid)).transpose()
}

fn network(text: &str) -> Result<String, ApiError> {
    let invalid =
        |_| bad_value(format_args!("'{text}' in networks is not a CIDR block such as 192.0.2.0/24"));
    text.parse::<Network>().map(|network| network.to_string()).map_err(invalid)
}

/// An empty list is refused, so that a client's empty result never opens the whole project.
fn rules(input: Input<'_>) -> Result<Option<Vec<TokenRule>>, ApiError> {
    let rule = |(at, item): (usize, &Value)| {
        let given = item.as_object().map(|members| RULE_FIELDS.read(&Object::of(members))).transpose()?;
        match given {
            Some(GivenRule { zone_id: Some(zone_id), grant }) => Ok(TokenRule { zone_id, grant }),
            _ => Err(bad_value(format_args!("rules[{at}] must be an object with a zone_id"))),
        }
    };
    match input.value {
        Value::Null => Ok(None),
        Value::Array(items) if !items.is_empty() => {
            items.iter().enumerate().map(rule).collect::<Result<_, _>>().map(Some)
        }
        _ => Err(bad_value("rules must be a list of at least one rule; omit it to open the whole project")),
    }
}

async fn find(ctx: Ctx) -> HandlerResult {
    let page = page_request(&ctx, &SORT_KEYS, NamedSortKey::CreatedAt, &["name", "created_by", "kind"])?;
    let is_sign_in = match ctx.query.get("kind") {
        None | Some(API) => false,
        Some(SIGN_IN) => true,
        Some(_) => return Err(ApiError::bad_request(format!("kind must be {API} or {SIGN_IN}"))),
    };
    let filter =
        TokenFilter { is_sign_in, name: filter(&ctx, "name"), created_by: filter(&ctx, "created_by") };
    let limit = page.limit;
    let found = ctx.central(FindTokens { filter, page }).await?;
    let list = Collection { collection: "tokens", path: &PATH, counted: true };
    let names = creator_names(&ctx, &found.items).await?;
    Ok(list.page(
        &ctx,
        limit,
        &found,
        |token| token.id.uuid(),
        |token| View::of(token, names.get(&token.id), &ctx.base),
    ))
}

async fn show(ctx: Ctx, path: TokenPath) -> HandlerResult {
    let token = ctx.central(GetToken { id: path.token_id }).await?;
    let names = creator_names(&ctx, std::slice::from_ref(&token)).await?;
    Ok(json(&mut HttpResponse::Ok(), &View::of(&token, names.get(&token.id), &ctx.base)))
}

async fn creator_names(ctx: &Ctx, tokens: &[ApiToken]) -> Result<HashMap<StaticTokenId, String>, ApiError> {
    let ids = tokens.iter().map(|token| token.id).collect();
    let creators = ctx.central(FindTokenCreators { ids }).await?.into_inner();
    Ok(creators.into_iter().map(|creator| (creator.token_id, creator.name)).collect())
}

async fn delete(ctx: Ctx, path: TokenPath) -> HandlerResult {
    match flag(&ctx.query, "keep_keys", false)? {
        true => ctx.central(DeleteTokenKeepingKeys { id: path.token_id }).await?,
        false => ctx.central(DeleteToken { id: path.token_id }).await?,
    }
    ctx.api.auth.forget(path.token_id);
    Ok(HttpResponse::NoContent().finish())
}

async fn keys(ctx: Ctx, path: TokenPath) -> HandlerResult {
    let TokenKeys { keys, unlisted } = ctx.central(FindTokenKeys { id: path.token_id }).await?.into_inner();
    Ok(json(&mut HttpResponse::Ok(), &KeysView { keys: keys.iter().map(KeyView::of).collect(), unlisted }))
}

/// The keys that were made with a token, in all projects and in deleted zones.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "TokenKeys")]
struct KeysView<'a> {
    /// At most 1000.
    keys: Vec<KeyView<'a>>,
    /// The number of further keys, such as those that the caller may not see.
    unlisted: u64,
}

/// A key that was made with a token, or an update key that has got its secret from such a key.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "TokenKey")]
struct KeyView<'a> {
    /// `update` or `tsig`.
    #[schemars(example = &"update")]
    kind: &'static str,
    /// The id of the update key or the TSIG key.
    #[schemars(with = "String")]
    id: Uuid,
    #[schemars(example = &"certbot")]
    name: &'a str,
    /// Null for the key of a pool.
    zone_id: Option<ZoneId>,
    /// The name of that zone.
    zone_name: Option<&'a str>,
    /// Whether that zone is deleted. An undeletion would bring the key back.
    zone_deleted: bool,
    /// The project of that zone.
    project_id: Option<&'a ProjectId>,
    /// Whether a pool or a secondary zone needs this TSIG key. A revocation then leaves it.
    in_use: bool,
}

impl<'a> KeyView<'a> {
    fn of(key: &'a MadeKey) -> Self {
        Self {
            kind: if key.kind == KeyKind::Update { "update" } else { "tsig" },
            id: key.id,
            name: &key.name,
            zone_id: key.zone_id,
            zone_name: key.zone_name.as_deref(),
            zone_deleted: key.zone_deleted,
            project_id: key.project_id.as_ref(),
            in_use: key.in_use,
        }
    }
}

#[derive(Serialize, JsonSchema)]
#[schemars(rename = "Token")]
struct View<'a> {
    id: StaticTokenId,
    /// `api`, or `sign_in` for the token of a user who has signed in to the console.
    #[schemars(example = &API)]
    kind: &'static str,
    #[schemars(example = &"certbot")]
    name: &'a str,
    project_id: &'a ProjectId,
    /// The value for X-Auth-Token. Only the response to the token's creation has it.
    #[serde(skip_serializing_if = "Option::is_none")]
    token: Option<&'a str>,
    /// Includes the implied roles.
    #[schemars(example = ["member", "reader"])]
    roles: &'a [String],
    /// Null opens the whole project.
    rules: Option<Vec<RuleView>>,
    /// The CIDR blocks that the token may be used from. Null allows all.
    networks: Option<&'a [String]>,
    /// The id of the user who made the token.
    created_by: Option<&'a str>,
    /// That user's name in Keystone or at single sign-on. It is not unique, and the user may have chosen it.
    created_by_name: Option<&'a str>,
    created_at: ApiTime,
    /// Null if the token does not expire.
    expires_at: Option<ApiTime>,
    /// From when the token should be renewed. Present only if it lasts more than a week, and expires.
    #[serde(skip_serializing_if = "Option::is_none")]
    renew_at: Option<ApiTime>,
    /// When the token was last presented, to within five minutes.
    last_used_at: Option<ApiTime>,
    /// Names the given roles that no policy rule mentions. Present only if a new token has any.
    #[serde(skip_serializing_if = "Option::is_none")]
    warnings: Option<Vec<String>>,
    links: Links<'a>,
}

impl<'a> View<'a> {
    fn of(token: &'a ApiToken, creator_name: Option<&'a String>, base: &'a str) -> Self {
        Self {
            id: token.id,
            kind: if token.is_sign_in { SIGN_IN } else { API },
            name: &token.name,
            project_id: &token.project_id,
            token: None,
            roles: &token.roles,
            rules: token.rules.as_deref().map(RuleView::list),
            networks: token.networks.as_deref(),
            created_by: token.created_by.as_deref(),
            created_by_name: creator_name.map(String::as_str),
            created_at: ApiTime(token.created_at),
            expires_at: token.expires_at.map(ApiTime),
            renew_at: token.expires_at.and_then(|end| notice_at(token.created_at, end)).map(ApiTime),
            last_used_at: token.last_used_at.map(ApiTime),
            warnings: None,
            links: Links::own(Link::new(base, PATH, token.id.uuid())),
        }
    }
}

/// Lets a token read one zone, and change the recordsets that match both `names` and `types`.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "TokenRule", extend("required" = ["zone_id"]))]
pub(in crate::http) struct RuleView {
    zone_id: ZoneId,
    /// Patterns for the names that the token may change, in which `*` matches any characters. Null allows all.
    #[schemars(length(min = 1, max = MAX_ENTRIES), example = ["_acme-challenge.*"])]
    names: Option<Vec<String>>,
    /// The record types that the token may change. Null allows all, and an empty list none.
    #[schemars(length(max = MAX_ENTRIES), example = ["TXT"])]
    types: Option<Vec<String>>,
}

impl RuleView {
    pub(in crate::http) fn list(rules: &[TokenRule]) -> Vec<Self> {
        let view = |TokenRule { zone_id, grant }: &TokenRule| Self {
            zone_id: *zone_id,
            names: grant.names.clone(),
            types: grant.type_names(),
        };
        rules.iter().map(view).collect()
    }
}

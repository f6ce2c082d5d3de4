//! `/v2/reverse/floatingips`: PTR records for floating IPs.
//!
//! Neutron, queried with the caller's token, decides which floating IPs exist. If it fails, nothing is shown or
//! changed.

use actix_web::{HttpRequest, HttpResponse};
use ordain_domain::dns::hostname::parse_domain;
use ordain_domain::dns::name::Name;
use ordain_domain::dns::ttl::Ttl;
use ordain_domain::ids::FloatingIpId;
use ordain_domain::zone::floating_ip::{Address, FloatingIp, Ptr};
use ordain_remote::neutron::{Asker, NeutronError};
use schemars::JsonSchema;
use serde::Serialize;
use serde_json::Value;
use tokio::time::Instant;

use super::{HandlerResult, method_not_allowed};
use crate::actors::central::api::floating_ips::{FindPtrs, Gone, SetPtr, UnsetPtr};
use crate::actors::central::api::neutron_ptrs::ReplaceNeutronPtr;
use crate::http::context::Ctx;
use crate::http::error::{ApiError, Printed, json};
use crate::http::extract::body::Object;
use crate::http::extract::fields::{FieldSet, field, put};
use crate::http::extract::value::{MAX_DESCRIPTION, bad_value, optional_ttl};
use crate::http::link::{Link, Links};
use crate::http::openapi::{Body, Operation};
use crate::http::routes::Routes;
use crate::transport::{Fault, FaultCode};

const PATH: &str = "/v2/reverse/floatingips";
const MAX_REGION: usize = 100;
const MAX_NAME: usize = 255;
const FIELDS: FieldSet<PtrFields> = FieldSet {
    resource: "floatingip",
    read_only: &["id", "address", "action", "status"],
    fields: &[
        field("description")
            .max(MAX_DESCRIPTION)
            .set(|to, input| input.optional_string().map(|text| to.description = text)),
        field("ptrdname").max(MAX_NAME).set(|to, input| {
            let name = input.optional_string()?.map(|name| parse_domain(&name, "ptrdname")).transpose();
            put(&mut to.ptrdname, name.map_err(|error| bad_value(error.explain())))
        }),
        field("ttl").set(|to, input| optional_ttl(input.value).map(|ttl| to.ttl = ttl)),
    ],
};

pub(super) fn routes(routes: &mut Routes) {
    routes.at("/reverse", method_not_allowed);
    routes.at("/reverse/floatingips", method_not_allowed).get(find, || {
        Operation::new("listFloatingIps", "Lists the project's floating IPs with their PTR records")
            .answers::<List<'_>>(200)
            .fails(&[504])
    });
    routes
        .at("/reverse/floatingips/{floatingip_id}", method_not_allowed)
        .get(show, || {
            Operation::new("getFloatingIp", "Shows a floating IP with its PTR record")
                .answers::<View<'_>>(200)
                .fails(&[504])
        })
        .patch(update, || {
            Operation::new("setFloatingIp", "Sets or removes a floating IP's PTR record")
                .takes(Body::changes::<View<'_>>(FIELDS.specs()))
                .answers::<Option<View<'_>>>(202)
                .fails(&[504])
        });
}

async fn find(ctx: Ctx) -> HandlerResult {
    let started = Instant::now();
    let (seen, regions) =
        ctx.api.neutron.floating_ips(neutron_caller(&ctx)?).await.map_err(|error| neutron_error(&error))?;
    let ptrs = ctx
        .central(FindPtrs { seen: seen.clone(), gone: Gone::OthersIn(regions), age: elapsed_ms(started) })
        .await?;
    let floatingips = seen.iter().zip(&ptrs).map(|(ip, ptr)| View::of(ip, ptr.as_ref(), &ctx.base)).collect();
    let links = Links::own(Link::text(format!("{}{PATH}", ctx.base)));
    Ok(json(&mut HttpResponse::Ok(), &List { floatingips, links }))
}

async fn show(ctx: Ctx, request: HttpRequest) -> HandlerResult {
    let started = Instant::now();
    let ip = fetch_ip(&ctx, id(&request)?).await?;
    let lookup = FindPtrs { seen: vec![ip.clone()], gone: Gone::Unknown, age: elapsed_ms(started) };
    let ptrs = ctx.central(lookup).await?;
    let ptr = ptrs.first().and_then(Option::as_ref);
    Ok(json(&mut HttpResponse::Ok(), &View::of(&ip, ptr, &ctx.base)))
}

async fn update(ctx: Ctx, request: HttpRequest, object: Object) -> HandlerResult {
    let id = id(&request)?;
    let PtrFields { ptrdname, ttl, description } = FIELDS.read(&object)?;
    let started = Instant::now();
    let ip = fetch_ip(&ctx, id).await?;
    match ptrdname {
        Some(Some(ptrdname)) => {
            let message = SetPtr { ip: ip.clone(), ptrdname, ttl, description, age: elapsed_ms(started) };
            let ptr = set_ptr(&ctx, message, started).await?;
            Ok(json(&mut HttpResponse::Accepted(), &View::of(&ip, Some(&ptr), &ctx.base)))
        }
        Some(None) => {
            ctx.central(UnsetPtr { ip }).await?;
            Ok(json(&mut HttpResponse::Accepted(), &Value::Null))
        }
        // A body without `ptrdname` changes nothing.
        None => Ok(json(&mut HttpResponse::Accepted(), &Value::Null)),
    }
}

/// Sets the record. If another project's record or zone is in the way, tries again with the service project, in which
/// Neutron keeps its own. So only a conflict needs Keystone and a central that knows the second message.
async fn set_ptr(ctx: &Ctx, message: SetPtr, started: Instant) -> Result<Ptr, ApiError> {
    let conflict = match ctx.central(message.clone()).await {
        Err(error)
            if error.is("duplicate_recordset") || error.is("illegal_child") || error.is("illegal_parent") =>
        {
            error
        }
        result => return result,
    };
    let Some(service_project) = ctx.api.auth.service_project().await? else { return Err(conflict) };
    let ptr = SetPtr { age: elapsed_ms(started), ..message };
    Ok(ctx.central(ReplaceNeutronPtr { ptr, service_project }).await?.into_inner())
}

fn elapsed_ms(then: Instant) -> u64 {
    u64::try_from(then.elapsed().as_millis()).unwrap_or(u64::MAX)
}

/// The fields of a PTR update. An omitted TTL or description is reset.
#[derive(Default)]
struct PtrFields {
    ptrdname: Option<Option<Name>>,
    ttl: Option<Ttl>,
    description: Option<String>,
}

/// Parses the `region:uuid` path parameter.
fn id(request: &HttpRequest) -> Result<(String, FloatingIpId), ApiError> {
    let text = request.match_info().query("floatingip_id");
    let malformed = || ApiError::bad_request("A floating IP ID must have the form region:UUID");
    let (region, id) = text.rsplit_once(':').ok_or_else(malformed)?;
    let is_region = (1..=MAX_REGION).contains(&region.len())
        && region.bytes().all(|byte| byte.is_ascii_alphanumeric() || b".-_".contains(&byte));
    let is_hyphenated = id.len() == 36 && !id.starts_with("urn:");
    match id.parse::<FloatingIpId>() {
        Ok(id) if is_region && is_hyphenated => Ok((region.to_owned(), id)),
        _ => Err(malformed()),
    }
}

/// Fetches the project's floating IP. If Neutron does not have it, has central drop its PTR record and returns 404.
async fn fetch_ip(ctx: &Ctx, (region, id): (String, FloatingIpId)) -> Result<FloatingIp, ApiError> {
    match ctx.api.neutron.floating_ip(neutron_caller(ctx)?, &region, id).await {
        Ok(Some(ip)) => return Ok(ip),
        Ok(None) => {
            ctx.central(FindPtrs { seen: Vec::new(), gone: Gone::One(region, id), age: 0 }).await?;
        }
        // Neutron was not queried, so the PTR record must be left alone.
        Err(NeutronError::NoRegion) => {}
        Err(error) => return Err(neutron_error(&error)),
    }
    Err(Fault::not_found("not_found", "The project has no such floating IP").into())
}

fn neutron_caller(ctx: &Ctx) -> Result<Asker, ApiError> {
    let project = ctx.cx.caller.project.clone();
    let project =
        project.ok_or_else(|| Fault::unauthorized("missing_project_id", "A project ID is required"))?;
    Ok(Asker { token: ctx.token.clone(), catalogue: ctx.catalogue.clone(), project })
}

fn neutron_error(error: &NeutronError) -> ApiError {
    let text = match error {
        NeutronError::NoEndpoint | NeutronError::NoRegion => {
            return Fault::forbidden("no_endpoint", "There is no network service").into();
        }
        NeutronError::Busy => return Fault::unavailable("overloaded", error.to_string()).into(),
        NeutronError::Silent { .. } | NeutronError::NoClient => "The network service is unreachable",
        NeutronError::Unexpected { .. } | NeutronError::Unreadable { .. } => {
            "The network service returned an unexpected response"
        }
    };
    tracing::warn!(%error, "failed to fetch floating IPs from neutron");
    Fault::new(FaultCode::Timeout, "neutron_communication_failure").with_message(text).into()
}

#[derive(Serialize, JsonSchema)]
#[schemars(rename = "FloatingIps")]
struct List<'a> {
    floatingips: Vec<View<'a>>,
    links: Links<'a>,
}

#[derive(Serialize, JsonSchema)]
#[schemars(rename = "FloatingIp")]
struct View<'a> {
    #[schemars(example = "RegionOne:a86dba58-0043-4cc6-a1bb-69d5e86f3ca3")]
    id: String,
    description: Option<&'a str>,
    #[schemars(with = "String", example = "192.0.2.7")]
    address: Printed<Address>,
    #[schemars(example = "www.example.com.")]
    ptrdname: Option<&'a str>,
    #[schemars(range(max = 2147483647))]
    ttl: Option<u32>,
    action: &'static str,
    status: &'static str,
    links: Links<'a>,
}

impl<'a> View<'a> {
    fn of(ip: &'a FloatingIp, ptr: Option<&'a Ptr>, base: &'a str) -> Self {
        let id = format!("{}:{}", ip.region, ip.id);
        Self {
            links: Links::own(Link::text(format!("{base}{PATH}/{id}"))),
            id,
            description: ptr.and_then(|ptr| ptr.description.as_deref()),
            address: Printed(ip.address),
            ptrdname: ptr.map(|ptr| ptr.ptrdname.as_str()),
            ttl: ptr.map(|ptr| ptr.ttl.seconds()),
            action: ptr.map_or("NONE", |ptr| ptr.action.as_str()),
            status: ptr.map_or("INACTIVE", |ptr| ptr.status.as_str()),
        }
    }
}

//! `/v2/zones/{zone_id}/soa` and `/v2/zones/{zone_id}/ns`: what an owner sets at a zone's apex.

use actix_web::http::StatusCode;
use actix_web::{HttpResponse, HttpResponseBuilder};
use ordain_domain::dns::hostname::{MAX_TEXT, parse_domain};
use ordain_domain::dns::name::Name;
use ordain_domain::ids::ZoneId;
use ordain_domain::zone::SoaTimers;
use ordain_domain::zone::extra_ns::MAX_EXTRA_NS;
use ordain_domain::zone::timers::{Bounds, TimerChanges, TimerLimits};
use schemars::JsonSchema;
use serde::Serialize;
use serde_json::Value;

use crate::actors::central::api::apex::{
    GetZoneNs, GetZoneSoa, UpdateZoneNs, UpdateZoneSoa, ZoneNs, ZoneSoa,
};
use crate::http::context::Ctx;
use crate::http::error::{ApiError, json};
use crate::http::extract::body::Object;
use crate::http::extract::fields::{FieldSet, Input, field, put};
use crate::http::extract::path_id::ZonePath;
use crate::http::extract::value::{plain, text};
use crate::http::openapi::{Body, Operation};
use crate::http::routes::Routes;
use crate::http::v2::{HandlerResult, method_not_allowed};

const MAX_SECONDS: i64 = u32::MAX as i64;

const SOA_FIELDS: FieldSet<TimerChanges> = FieldSet {
    resource: "soa",
    read_only: &[],
    fields: &[
        field("refresh").range(0, MAX_SECONDS).set(|to, input| put(&mut to.refresh, seconds(input))),
        field("retry").range(0, MAX_SECONDS).set(|to, input| put(&mut to.retry, seconds(input))),
        field("expire").range(0, MAX_SECONDS).set(|to, input| put(&mut to.expire, seconds(input))),
        field("minimum").range(0, MAX_SECONDS).set(|to, input| put(&mut to.minimum, seconds(input))),
    ],
};

const NS_FIELDS: FieldSet<Option<Vec<Name>>> = FieldSet {
    resource: "ns",
    read_only: &[],
    fields: &[field("extra").required().set(|to, input| put(to, hosts(input.value)))],
};

pub(super) fn routes(routes: &mut Routes) {
    routes
        .at("/zones/{zone_id}/soa", method_not_allowed)
        .get(show_soa, || {
            Operation::new("getZoneSoa", "Shows a zone's SOA timers").within_rules().answers::<SoaView>(200)
        })
        .patch(update_soa, || {
            Operation::new("updateZoneSoa", "Changes a zone's SOA timers")
                .takes(Body::changes::<SoaView>(SOA_FIELDS.specs()))
                .answers::<SoaView>(200)
                .answers::<SoaView>(202)
        });
    routes
        .at("/zones/{zone_id}/ns", method_not_allowed)
        .get(show_ns, || {
            Operation::new("getZoneNs", "Shows the NS records for a zone's registrar")
                .within_rules()
                .answers::<NsView<'_>>(200)
        })
        .put(update_ns, || {
            Operation::new("setZoneNs", "Replaces the name servers that a zone adds to its pool's")
                .takes(Body::create::<NsView<'_>>(NS_FIELDS.specs()))
                .answers::<NsView<'_>>(200)
                .answers::<NsView<'_>>(202)
        });
}

async fn show_soa(ctx: Ctx, ZonePath { zone_id }: ZonePath) -> HandlerResult {
    let soa = ctx.central(GetZoneSoa { zone_id }).await?;
    Ok(json(&mut HttpResponse::Ok(), &SoaView::of(zone_id, &soa)))
}

async fn update_soa(ctx: Ctx, ZonePath { zone_id }: ZonePath, object: Object) -> HandlerResult {
    let changes = SOA_FIELDS.read(&object)?;
    let soa = ctx.central(UpdateZoneSoa { zone_id, changes }).await?;
    Ok(json(&mut accepted_if(soa.is_pending), &SoaView::of(zone_id, &soa)))
}

async fn show_ns(ctx: Ctx, ZonePath { zone_id }: ZonePath) -> HandlerResult {
    let ns = ctx.central(GetZoneNs { zone_id }).await?;
    Ok(json(&mut HttpResponse::Ok(), &NsView::of(zone_id, &ns)))
}

async fn update_ns(ctx: Ctx, ZonePath { zone_id }: ZonePath, object: Object) -> HandlerResult {
    let extra = NS_FIELDS.read(&object).map_err(plain)?.ok_or_else(|| NS_FIELDS.missing(&object))?;
    let ns = ctx.central(UpdateZoneNs { zone_id, extra }).await?;
    Ok(json(&mut accepted_if(ns.is_pending), &NsView::of(zone_id, &ns)))
}

fn accepted_if(is_pending: bool) -> HttpResponseBuilder {
    HttpResponse::build(if is_pending { StatusCode::ACCEPTED } else { StatusCode::OK })
}

fn seconds(input: Input<'_>) -> Result<u32, ApiError> {
    let seconds = input.value.as_u64().and_then(|number| u32::try_from(number).ok());
    let name = input.spec.name;
    seconds.ok_or_else(|| ApiError::invalid_object(format!("{name} must be a whole number of seconds")))
}

fn hosts(value: &Value) -> Result<Vec<Name>, ApiError> {
    let items = value.as_array().filter(|items| items.len() <= MAX_EXTRA_NS).ok_or_else(|| {
        ApiError::invalid_object(format!("extra must be a list of at most {MAX_EXTRA_NS} host names"))
    })?;
    let host = |item: &Value| {
        let given = text(item, "extra", MAX_TEXT)?;
        if given.trim_end_matches('.').parse::<std::net::IpAddr>().is_ok() {
            return Err(ApiError::invalid_object(format!(
                "extra: {given} is an address; NS records need a name"
            )));
        }
        parse_domain(&given, "extra")
            .map_err(|error| ApiError::invalid_object(format!("extra: {}", error.explain())))
    };
    items.iter().map(host).collect()
}

/// The timers of a zone's SOA record, in seconds.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "ZoneSoa")]
struct SoaView {
    zone_id: ZoneId,
    /// The interval at which secondaries check the serial.
    #[schemars(example = 3600)]
    refresh: u32,
    /// The delay before a failed check is repeated.
    #[schemars(example = 600)]
    retry: u32,
    /// How long secondaries serve the zone without a successful check.
    #[schemars(example = 1_209_600)]
    expire: u32,
    /// The longest time that a negative answer is cached.
    #[schemars(example = 300)]
    minimum: u32,
    /// The TTL of negative answers: the lower of `minimum` and the zone's TTL.
    negative_ttl: u32,
    limits: LimitsView,
}

/// The values that the caller may set.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "SoaLimits")]
struct LimitsView {
    refresh: BoundsView,
    retry: BoundsView,
    expire: BoundsView,
    minimum: BoundsView,
}

/// Inclusive bounds, in seconds.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "SoaBounds")]
struct BoundsView {
    min: u32,
    max: u32,
}

impl SoaView {
    fn of(zone_id: ZoneId, soa: &ZoneSoa) -> Self {
        let bounds = |Bounds { min, max }| BoundsView { min, max };
        let TimerLimits { refresh, retry, expire, minimum } = soa.limits;
        let limits = LimitsView {
            refresh: bounds(refresh),
            retry: bounds(retry),
            expire: bounds(expire),
            minimum: bounds(minimum),
        };
        let SoaTimers { refresh, retry, expire, minimum } = soa.timers;
        Self { zone_id, refresh, retry, expire, minimum, negative_ttl: soa.negative_ttl, limits }
    }
}

/// The NS records at a zone's apex.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "ZoneNs")]
struct NsView<'a> {
    zone_id: ZoneId,
    /// The zone's NS recordset, which its registrar should have too.
    records: &'a [String],
    /// The name servers of the zone's pool.
    pool: &'a [String],
    /// The name servers that the zone adds to them, as absolute names.
    #[schemars(example = ["ns.example.net."])]
    extra: Vec<&'a str>,
    /// The addresses of the name servers inside the zone.
    glue: Vec<GlueView<'a>>,
    /// Whether policy lets the caller add name servers.
    may_add: bool,
    /// What the owner should correct.
    warnings: &'a [String],
}

/// A name server inside its own zone, whose addresses the registrar needs.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "Glue")]
struct GlueView<'a> {
    name: &'a str,
    addresses: &'a [String],
}

impl<'a> NsView<'a> {
    fn of(zone_id: ZoneId, ns: &'a ZoneNs) -> Self {
        Self {
            zone_id,
            records: &ns.records,
            pool: &ns.pool,
            extra: ns.extra.iter().map(Name::as_str).collect(),
            glue: ns
                .glue
                .iter()
                .map(|(name, addresses)| GlueView { name: name.as_str(), addresses })
                .collect(),
            may_add: ns.may_add,
            warnings: &ns.warnings,
        }
    }
}

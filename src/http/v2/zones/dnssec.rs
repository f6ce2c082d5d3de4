//! `/v2/zones/{zone_id}/dnssec`: signing, key rollovers and the DS records for the parent zone.

use actix_web::HttpResponse;
use ordain_domain::dns::name::Name;
use ordain_domain::dnssec::{Algorithm, Denial, Role, Scheme};
use ordain_domain::ids::ZoneId;
use schemars::JsonSchema;
use serde::Serialize;
use uuid::Uuid;

use super::dnssec_body::{FIELDS, Given, choice};
use crate::actors::central::api::details::SigningState;
use crate::actors::central::api::dnssec::{Awaited, KeyStatus};
use crate::actors::central::api::parent::{ChangeSigningAtStep, ForceKeyLoss, NamedStep};
use crate::actors::central::api::signing::{ChangeSigning, ConfirmKeyLoss, GetSigning, Request, Signing};
use crate::http::context::Ctx;
use crate::http::error::{ApiError, json};
use crate::http::extract::body::{MaybeObject, Object};
use crate::http::extract::fields::{FieldSet, field, put};
use crate::http::extract::path_id::ZonePath;
use crate::http::extract::value::plain;
use crate::http::openapi::{AnyId, Body, Operation, Parameter};
use crate::http::routes::Routes;
use crate::http::timestamp::ApiTime;
use crate::http::v2::{HandlerResult, is_forced, method_not_allowed};

const ROLLOVER_FIELDS: FieldSet<Option<Role>> = FieldSet {
    resource: "rollover",
    read_only: &[],
    fields: &[field("role").set(|to, input| put(to, choice(input, Role::NAMES, Role::from_text)))],
};

pub(super) fn routes(routes: &mut Routes) {
    routes
        .at("/zones/{zone_id}/dnssec", method_not_allowed)
        .get(show, || Operation::new("getZoneDnssec", "Shows a zone's DNSSEC state").answers::<View<'_>>(200))
        .put(configure, || {
            Operation::new("setZoneDnssec", "Switches DNSSEC on or off")
                .takes(Body::create::<View<'_>>(FIELDS.specs()))
                .with(Parameter::Force)
                .answers::<View<'_>>(200)
                .fails(&[409, 413])
        });
    routes.at("/zones/{zone_id}/dnssec/rollover", method_not_allowed).post(roll_over, || {
        Operation::new("rollZoneKey", "Starts replacing a key, by default the one that the DS record names")
            .takes(Body::create::<KeyView<'_>>(ROLLOVER_FIELDS.specs()).optional())
            .answers::<View<'_>>(200)
            .fails(&[409, 413])
    });
    routes.at("/zones/{zone_id}/dnssec/confirm", method_not_allowed).post(confirm, || {
        Operation::new("confirmZoneDs", "States that the parent zone has exactly the DS records on offer")
            .with(Parameter::Condition(
                "step",
                "`ds_added` or `ds_removed`. Fails if the zone waits for the other.",
            ))
            .with(Parameter::Condition("key_tag", "Fails unless a DS record on offer has this key tag."))
            .with(Parameter::Force)
            .answers::<View<'_>>(200)
            .fails(&[400, 409])
    });
    routes.at("/zones/{zone_id}/dnssec/confirm_key_loss", method_not_allowed).post(confirm_key_loss, || {
        Operation::new("confirmZoneKeyLoss", "Publishes a zone although a restore has lost its keys")
            .with(Parameter::Force)
            .answers::<View<'_>>(200)
            .fails(&[409])
    });
}

async fn show(ctx: Ctx, path: ZonePath) -> HandlerResult {
    let status = ctx.central(GetSigning(path.zone_id)).await?;
    Ok(json(&mut HttpResponse::Ok(), &View::of(path.zone_id, &status)))
}

async fn change(ctx: &Ctx, zone_id: ZoneId, request: Request, step: NamedStep) -> HandlerResult {
    let force = is_forced(ctx)?;
    // A central of 0.7.0 knows only the plain message.
    let status = match force || step != NamedStep::default() {
        true => ctx.central(ChangeSigningAtStep { zone_id, request, step, force }).await?.into_inner(),
        false => ctx.central(ChangeSigning { zone_id, request }).await?,
    };
    Ok(json(&mut HttpResponse::Ok(), &View::of(zone_id, &status)))
}

async fn configure(ctx: Ctx, path: ZonePath, object: Object) -> HandlerResult {
    let Given { enabled: Some(enabled), choices } = FIELDS.read(&object).map_err(plain)? else {
        return Err(FIELDS.missing(&object));
    };
    change(&ctx, path.zone_id, Request::Configure { enabled, choices }, NamedStep::default()).await
}

async fn roll_over(ctx: Ctx, path: ZonePath, MaybeObject(object): MaybeObject) -> HandlerResult {
    let role = ROLLOVER_FIELDS.read(&object).map_err(plain)?;
    change(&ctx, path.zone_id, Request::RollOver(role), NamedStep::default()).await
}

async fn confirm(ctx: Ctx, path: ZonePath) -> HandlerResult {
    let adds_ds = match ctx.query.get("step") {
        None => None,
        Some("ds_added") => Some(true),
        Some("ds_removed") => Some(false),
        Some(_) => return Err(ApiError::bad_request("step must be ds_added or ds_removed")),
    };
    let key_tag = ctx.query.get("key_tag").map(str::parse).transpose();
    let key_tag = key_tag.map_err(|_| ApiError::bad_request("key_tag must be a number from 0 to 65535"))?;
    change(&ctx, path.zone_id, Request::Confirm, NamedStep { adds_ds, key_tag }).await
}

async fn confirm_key_loss(ctx: Ctx, ZonePath { zone_id }: ZonePath) -> HandlerResult {
    let status = match is_forced(&ctx)? {
        true => ctx.central(ForceKeyLoss { zone_id }).await?.into_inner(),
        false => ctx.central(ConfirmKeyLoss { zone_id }).await?.into_inner(),
    };
    Ok(json(&mut HttpResponse::Ok(), &View::of(zone_id, &status)))
}

/// The DNSSEC state of a zone.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "ZoneDnssec")]
struct View<'a> {
    zone_id: ZoneId,
    /// Whether the zone is to be signed.
    enabled: bool,
    state: State,
    /// How the zone proves that a name does not exist.
    denial: Denial,
    /// Changing it replaces all keys.
    algorithm: Algorithm,
    /// One combined key, or a key-signing and a zone-signing key. Changing it replaces all keys.
    key_scheme: Scheme,
    keys: Vec<KeyView<'a>>,
    /// The data of another signer's DNSKEY records, which are published with the zone's own.
    extra_dnskeys: &'a [String],
    /// The DS records that the parent zone should have. Empty until it is safe to add one.
    ds: &'a [String],
    /// The parent zone may have a DS record of these keys, even if `ds` is empty now.
    ds_was_offered: bool,
    next_step: Option<StepView<'a>>,
    /// No signature expires earlier.
    signatures_expire_at: Option<ApiTime>,
    /// Why signing fails, or why validators reject the answers of a name server.
    error: Option<&'a str>,
    /// Up to 100 hosted child zones that fail validation until this zone has NS records for them.
    undelegated_children: Vec<&'a str>,
    /// What an owner must correct in the zone's parent, if that is hosted here.
    warnings: &'a [String],
}

#[derive(Serialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
#[schemars(rename = "DnssecState")]
enum State {
    Unsigned,
    Signing,
    Signed,
    Unsigning,
}

impl State {
    const fn of(enabled: bool, is_signed: bool, is_introducing: bool) -> Self {
        match (enabled, is_signed) {
            (true, true) if !is_introducing => Self::Signed,
            (true, _) => Self::Signing,
            (false, true) => Self::Unsigning,
            (false, false) => Self::Unsigned,
        }
    }
}

/// The DNSSEC state of a zone in a list.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "DnssecSummary")]
pub(super) struct Summary {
    state: State,
    /// Whether the zone's DNSSEC resource has an `error`.
    has_error: bool,
}

impl Summary {
    pub(super) const fn of(
        SigningState { enabled, is_signed, is_introducing, has_error }: SigningState,
    ) -> Self {
        Self { state: State::of(enabled, is_signed, is_introducing), has_error }
    }
}

#[derive(Serialize, JsonSchema)]
#[schemars(rename = "DnssecKey")]
struct KeyView<'a> {
    #[schemars(with = "AnyId")]
    id: Uuid,
    role: Role,
    algorithm: Algorithm,
    key_tag: u16,
    /// `active`, or during a rollover `incoming` or `retiring`.
    state: &'a str,
    /// The data of its DNSKEY record.
    dnskey: &'a str,
    created_at: ApiTime,
}

#[derive(Serialize, JsonSchema)]
#[schemars(rename = "DnssecStep")]
struct StepView<'a> {
    action: &'a str,
    /// Null unless the step waits for a time.
    at: Option<ApiTime>,
    waits_for: WaitsFor,
}

#[derive(Serialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[schemars(inline)]
enum WaitsFor {
    Nameservers,
    Time,
    DsAdded,
    DsRemoved,
    Owner,
}

impl<'a> View<'a> {
    fn of(zone_id: ZoneId, signing: &'a Signing) -> Self {
        let status = &signing.status;
        let key = |key: &'a KeyStatus| KeyView {
            id: key.id,
            role: key.role,
            algorithm: key.algorithm,
            key_tag: key.tag,
            state: &key.state,
            dnskey: &key.dnskey,
            created_at: ApiTime(key.created_at),
        };
        let step = |(action, awaited): &'a (String, Awaited)| {
            let (waits_for, at) = match awaited {
                Awaited::Nameservers => (WaitsFor::Nameservers, None),
                Awaited::Time(at) => (WaitsFor::Time, Some(ApiTime(*at))),
                Awaited::Parent if status.enabled => (WaitsFor::DsAdded, None),
                Awaited::Parent => (WaitsFor::DsRemoved, None),
            };
            StepView { action, at, waits_for }
        };
        let pause =
            signing.pause.as_deref().map(|action| StepView { action, at: None, waits_for: WaitsFor::Owner });
        Self {
            zone_id,
            enabled: status.enabled,
            state: State::of(status.enabled, status.is_signed, status.is_introducing),
            denial: status.denial,
            algorithm: status.algorithm,
            key_scheme: status.scheme,
            keys: status.keys.iter().map(key).collect(),
            extra_dnskeys: &signing.extra,
            ds: &status.ds,
            ds_was_offered: signing.may_have_ds,
            next_step: status.next_step.as_ref().map(step).or(pause),
            signatures_expire_at: status.expires_at.map(ApiTime),
            error: status.error.as_deref(),
            undelegated_children: status.undelegated.iter().map(Name::as_str).collect(),
            warnings: &signing.warnings,
        }
    }
}

//! `/v2/zones/{zone_id}/delegation` and `/v2/delegation`: what the parent zone publishes.

use actix_web::HttpResponse;
use ordain_domain::dnssec::usable_ds;
use ordain_domain::zone::parent::{Parent, State, Verdict};
use schemars::JsonSchema;
use serde::Serialize;

use crate::actors::central::api::parent::CheckDelegation;
use crate::http::context::Ctx;
use crate::http::error::{ApiError, json};
use crate::http::extract::path_id::ZonePath;
use crate::http::openapi::{Operation, Parameter};
use crate::http::routes::Routes;
use crate::http::v2::imports::zone_name;
use crate::http::v2::{HandlerResult, method_not_allowed};

pub(super) fn routes(routes: &mut Routes) {
    routes.at("/zones/{zone_id}/delegation", method_not_allowed).get(check, || {
        Operation::new("checkZoneDelegation", "Compares the parent's NS, glue and DS records with a zone")
            .answers::<VerdictView>(200)
    });
    routes.at("/delegation", method_not_allowed).get(look_up, || {
        Operation::new(
            "lookUpDelegation",
            "Shows the parent's NS, glue and DS records for a zone before its import",
        )
        .with(Parameter::Required("name", "The zone's name."))
        .answers::<LookupView>(200)
        .fails(&[400])
    });
}

async fn check(ctx: Ctx, path: ZonePath) -> HandlerResult {
    let Verdict { state, summary, faults, notes, ds_objection, parent, .. } =
        ctx.central(CheckDelegation::Hosted(path.zone_id)).await?.into_inner();
    let view = VerdictView {
        state: state.as_str(),
        summary,
        faults,
        notes,
        ds_objection,
        parent: parent.map(ParentView::from),
    };
    Ok(json(&mut HttpResponse::Ok(), &view))
}

async fn look_up(ctx: Ctx) -> HandlerResult {
    let name =
        ctx.query.get("name").ok_or_else(|| ApiError::bad_request("The parameter name is required"))?;
    let Verdict { state, summary, parent, .. } =
        ctx.central(CheckDelegation::BeforeImport(zone_name(name)?)).await?.into_inner();
    let view = LookupView {
        parent: parent.map(ParentView::from),
        error: (state == State::Unknown).then_some(summary),
    };
    Ok(json(&mut HttpResponse::Ok(), &view))
}

#[derive(Serialize, JsonSchema)]
#[schemars(rename = "ZoneDelegation")]
struct VerdictView {
    /// `here`, `partly_here`, `elsewhere`, `not_delegated`, `private`, `unknown`, or `off` without resolvers.
    #[schemars(example = &"here")]
    state: &'static str,
    /// The state as a sentence.
    summary: String,
    /// What is wrong, and what to enter at the registrar.
    faults: Vec<String>,
    /// Differences that do no harm.
    notes: Vec<String>,
    /// Null unless the zone waits for a change of the DS records that the parent does not show.
    ds_objection: Option<String>,
    /// Null if the parent was not asked, or did not answer.
    parent: Option<ParentView>,
}

#[derive(Serialize, JsonSchema)]
#[schemars(rename = "DelegationLookup")]
struct LookupView {
    /// Null if the parent was not asked, or did not answer.
    parent: Option<ParentView>,
    /// Null unless the lookup has failed.
    error: Option<String>,
}

#[derive(Serialize, JsonSchema)]
#[schemars(rename = "ParentZone")]
struct ParentView {
    name: String,
    nameservers: Vec<ServerView>,
    /// The data of the DS records.
    ds: Vec<String>,
    /// Those of `ds` that validating resolvers use.
    usable_ds: Vec<String>,
}

#[derive(Serialize, JsonSchema)]
#[schemars(rename = "DelegatedServer")]
struct ServerView {
    name: String,
    glue: Vec<String>,
}

impl From<Parent> for ParentView {
    fn from(Parent { name, servers, ds, .. }: Parent) -> Self {
        let nameservers = servers.iter().map(|(name, glue)| ServerView {
            name: name.to_string(),
            glue: glue.iter().map(ToString::to_string).collect(),
        });
        Self {
            name: name.to_string(),
            nameservers: nameservers.collect(),
            usable_ds: usable_ds(&ds).into_iter().cloned().collect(),
            ds: ds.into_iter().collect(),
        }
    }
}

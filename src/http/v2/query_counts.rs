//! `/v2/status/queries`: the DNS responses of the last hour, from the memory of each running mdns.
//!
//! The result has 60 steps of a minute. An mdns that does not answer within 3 seconds is named under `missing`.

use std::collections::BTreeMap;
use std::time::Duration;

use actix_web::HttpResponse;
use futures::future::join_all;
use ordain_domain::page::{Direction, PageRequest, ServiceFilter, ServiceSortKey};
use ordain_domain::service::instances::status::{Health, ServiceStatus};
use ordain_domain::service::statistics::query_history::{Counts, STEP, summed};
use schemars::JsonSchema;
use serde::Serialize;

use super::{HandlerResult, method_not_allowed};
use crate::actors::central::api::services::FindServiceStatuses;
use crate::actors::mdns::api::Mdns;
use crate::actors::mdns::api::queries::GetQueryCounts;
use crate::http::context::Ctx;
use crate::http::error::json;
use crate::http::openapi::Operation;
use crate::http::routes::Routes;
use crate::transport::{Cx, Service as _};

/// How long the request waits for an instance, which may have died since its last heartbeat.
const MDNS_TIMEOUT: Duration = Duration::from_secs(3);
const MAX_INSTANCES: u64 = 256;

pub(super) fn routes(routes: &mut Routes) {
    routes.at("/status/queries", method_not_allowed).get(queries, || {
        Operation::new("getQueryCounts", "Shows the DNS responses of the last hour by response code")
            .answers::<QueriesView>(200)
    });
}

#[derive(Serialize, JsonSchema)]
#[schemars(rename = "QueryCounts")]
struct QueriesView {
    step_seconds: u64,
    /// The mdns instances that are counted.
    instances: u64,
    /// The hosts of those instances.
    hosts: Vec<String>,
    /// The hosts of the running instances that are not counted: no broker leads to them, or they do not answer.
    missing: Vec<String>,
    /// Oldest first. The last step ends now.
    steps: Vec<StepView>,
}

#[derive(Serialize, JsonSchema)]
#[schemars(rename = "QueryCountsStep")]
struct StepView {
    /// How many of the counted instances had started by the end of this step.
    instances: u64,
    /// Responses by response code, such as NOERROR. A code without any is left out.
    responses: BTreeMap<String, u64>,
}

async fn counts_of(ctx: &Ctx, status: &ServiceStatus) -> Option<Vec<Counts>> {
    let mdns = ctx.api.mdns.as_ref()?;
    let cx = Cx::system(MDNS_TIMEOUT.min(ctx.api.settings.call_timeout));
    Some(mdns.at(status.instance).call(&cx, GetQueryCounts).await.ok()?.into_inner().steps)
}

async fn queries(ctx: Ctx) -> HandlerResult {
    let filter = ServiceFilter { service_name: Some(Mdns::NAME.to_owned()), ..ServiceFilter::default() };
    let page = PageRequest {
        limit: MAX_INSTANCES,
        marker: None,
        sort_key: ServiceSortKey::UpdatedAt,
        direction: Direction::Descending,
    };
    // This call also checks the policy.
    let mut running = ctx.central(FindServiceStatuses { filter, page }).await?.items;
    running.retain(|status| matches!(status.health, Health::Up | Health::Warning));
    let replies = join_all(running.iter().map(|status| counts_of(&ctx, status))).await;
    let mut counted = Vec::new();
    let mut hosts = Vec::new();
    let mut missing = Vec::new();
    for (status, reply) in running.into_iter().zip(replies) {
        match reply {
            Some(steps) => {
                counted.push(steps);
                hosts.push(status.hostname);
            }
            None => missing.push(status.hostname),
        }
    }
    hosts.sort();
    missing.sort();
    let step = |(responses, instances): (Counts, usize)| StepView { instances: instances as u64, responses };
    let steps = summed(&counted).into_iter().map(step).collect();
    let view =
        QueriesView { step_seconds: STEP.as_secs(), instances: counted.len() as u64, hosts, missing, steps };
    Ok(json(&mut HttpResponse::Ok(), &view))
}

//! `/v2/status/…`: read-only views of the whole deployment, for operators.

use actix_web::HttpResponse;
use futures::future::try_join_all;
use ordain_domain::auth::policy::Rule;
use ordain_domain::dns::name::Name;
use ordain_domain::ids::{PoolId, ProjectId, ZoneId};
use ordain_domain::pool::{Pool, ns_addresses};
use ordain_domain::service::periodic::shard::Shard;
use ordain_domain::service::problems::finding::Finding;
use ordain_domain::service::statistics::activity::{ActivityStep, STEP};
use schemars::JsonSchema;
use serde::Serialize;

use super::{HandlerResult, method_not_allowed};
use crate::actors::central::api::alarms::GetLastBackup;
use crate::actors::central::api::deployment::GetFindings;
use crate::actors::central::api::pools::GetPool;
use crate::actors::central::api::propagation::{GetActivity, GetPropagationOverview, PoolLag, ServerLag};
use crate::actors::producer::api::cluster::{GetCluster, RaftMember, ShardOwner};
use crate::http::context::Ctx;
use crate::http::error::{ApiError, json};
use crate::http::openapi::Operation;
use crate::http::routes::Routes;
use crate::http::timestamp::ApiTime;
use crate::transport::{Cx, Fault};

pub(super) fn routes(routes: &mut Routes) {
    routes.at("/status/cluster", method_not_allowed).get(cluster, || {
        Operation::new("getClusterStatus", "Shows the Raft members and the owners of the shards")
            .answers::<ClusterView<'_>>(200)
    });
    routes.at("/status/findings", method_not_allowed).get(findings, || {
        Operation::new("getFindings", "Shows what needs an operator's attention, and the last backup")
            .answers::<FindingsView>(200)
    });
    routes.at("/status/propagation", method_not_allowed).get(propagation, || {
        Operation::new("getPropagationOverview", "Shows each name server's lag, and the zones in ERROR")
            .answers::<OverviewView<'_>>(200)
    });
    routes.at("/status/activity", method_not_allowed).get(activity, || {
        Operation::new("getActivity", "Shows the changes and the propagation latency of the last ten minutes")
            .answers::<ActivityView>(200)
    });
}

/// The coordinator, as one producer sees it.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "ClusterStatus")]
struct ClusterView<'a> {
    /// solo or raft.
    #[schemars(example = &"raft")]
    coordinator: &'static str,
    /// The Raft term.
    term: Option<u64>,
    /// What is wrong with the Raft cluster.
    error: Option<&'a str>,
    /// Empty for the solo coordinator.
    members: Vec<MemberView<'a>>,
    shard_count: u16,
    producers: Vec<OwnerView<'a>>,
}

#[derive(Serialize, JsonSchema)]
#[schemars(rename = "RaftMember")]
struct MemberView<'a> {
    name: &'a str,
    address: &'a str,
    /// leader, voter or learner.
    #[schemars(example = &"leader")]
    role: &'static str,
    reachable: bool,
    /// The log entries that the member lacks. Null without a leader.
    entries_behind: Option<u64>,
}

#[derive(Serialize, JsonSchema)]
#[schemars(rename = "ShardOwner")]
struct OwnerView<'a> {
    id: &'a str,
    hostname: &'a str,
    shards: Vec<ShardRange>,
}

/// An inclusive range of shards.
#[derive(Serialize, JsonSchema)]
struct ShardRange {
    first: u16,
    last: u16,
}

impl<'a> MemberView<'a> {
    fn of(member: &'a RaftMember) -> Self {
        let role = match (member.leader, member.voter) {
            (true, _) => "leader",
            (false, true) => "voter",
            (false, false) => "learner",
        };
        let RaftMember { name, address, reachable, entries_behind, .. } = member;
        Self { name, address, role, reachable: *reachable, entries_behind: *entries_behind }
    }
}

impl<'a> OwnerView<'a> {
    fn of(owner: &'a ShardOwner) -> Self {
        let shards = owner.shards.iter().map(|&(first, last)| ShardRange { first, last }).collect();
        Self { id: &owner.id, hostname: &owner.hostname, shards }
    }
}

async fn cluster(ctx: Ctx) -> HandlerResult {
    // Producers have no policy, so the rule is checked here.
    if !ctx.may(Rule::FindServiceStatuses).await? {
        return Err(ApiError::forbidden());
    }
    let unreachable = || Fault::unavailable("unreachable", "producer is unreachable");
    let producer = ctx.api.producer.as_ref().ok_or_else(unreachable)?;
    let found = producer.call(&Cx::system(ctx.api.settings.call_timeout), GetCluster).await?;
    let raft = found.raft.as_ref();
    let view = ClusterView {
        coordinator: if raft.is_some() { "raft" } else { "solo" },
        term: raft.and_then(|raft| raft.term),
        error: raft.and_then(|raft| raft.error.as_deref()),
        members: raft.iter().flat_map(|raft| &raft.members).map(MemberView::of).collect(),
        shard_count: Shard::COUNT,
        producers: found.producers.iter().map(OwnerView::of).collect(),
    };
    Ok(json(&mut HttpResponse::Ok(), &view))
}

#[derive(Serialize, JsonSchema)]
#[schemars(rename = "Findings")]
struct FindingsView {
    /// The gravest first. Empty if all is well.
    findings: Vec<FindingView>,
    /// Null if `ordain db backup` has made none.
    last_backup: Option<BackupView>,
}

#[derive(Serialize, JsonSchema)]
#[schemars(rename = "LastBackup")]
struct BackupView {
    at: ApiTime,
    /// Where it was written.
    place: String,
}

#[derive(Serialize, JsonSchema)]
#[schemars(rename = "StatusFinding")]
struct FindingView {
    /// The kind of problem. The manual's page on diagnostics lists them.
    #[schemars(example = &"clock")]
    check: &'static str,
    /// WARNING or CRITICAL.
    #[schemars(example = &"WARNING")]
    level: &'static str,
    /// What is wrong, and where.
    problem: String,
    /// The key or command that corrects it.
    fix: String,
}

async fn findings(ctx: Ctx) -> HandlerResult {
    let view = |Finding { check, problem, fix, .. }| FindingView {
        check: check.name(),
        level: check.level().as_str(),
        problem,
        fix,
    };
    let findings = ctx.central(GetFindings).await?.into_iter().map(view).collect();
    let last = ctx.central(GetLastBackup).await?.into_inner();
    let last_backup = last.map(|last| BackupView { at: ApiTime(last.at), place: last.place });
    Ok(json(&mut HttpResponse::Ok(), &FindingsView { findings, last_backup }))
}

#[derive(Serialize, JsonSchema)]
#[schemars(rename = "PropagationOverview")]
struct OverviewView<'a> {
    pools: Vec<PoolView<'a>>,
    /// The number of zones in ERROR, in all projects.
    error_count: u64,
    /// The first 50 of them by name.
    error_zones: Vec<ErrorZoneView<'a>>,
}

#[derive(Serialize, JsonSchema)]
#[schemars(rename = "PoolLag")]
struct PoolView<'a> {
    id: PoolId,
    name: &'a str,
    nameservers: Vec<ServerView<'a>>,
    /// The addresses that are only under `also_notifies`. No change waits for them, and only the findings show their trouble.
    not_watched: Vec<String>,
}

#[derive(Serialize, JsonSchema)]
#[schemars(rename = "NameserverLag")]
struct ServerView<'a> {
    /// Its name in the pool's NS records, if the pool shows which that is.
    #[schemars(example = "ns1.example.org.")]
    name: Option<&'a str>,
    #[schemars(example = "192.0.2.11")]
    host: &'a str,
    port: u16,
    /// The zones whose current serial the server has not confirmed.
    zones_behind: u64,
    /// How long the oldest of them has been waiting.
    lag_seconds: u64,
    /// A current problem of the server or its pool target.
    error: Option<&'a str>,
}

#[derive(Serialize, JsonSchema)]
#[schemars(rename = "ErrorZone")]
struct ErrorZoneView<'a> {
    id: ZoneId,
    name: &'a str,
    project_id: Option<&'a ProjectId>,
    reason: &'a str,
}

impl<'a> PoolView<'a> {
    fn of((pool, definition): (&'a PoolLag, &'a Pool)) -> Self {
        let server = |server: &'a ServerLag| ServerView {
            name: ns_addresses::name_of(definition, &server.at).map(Name::as_str),
            host: &server.at.host,
            port: server.at.port,
            zones_behind: server.zones_behind,
            lag_seconds: server.lag_seconds,
            error: server.error.as_deref(),
        };
        Self {
            id: pool.id,
            name: &pool.name,
            nameservers: pool.nameservers.iter().map(server).collect(),
            not_watched: definition.not_watched(),
        }
    }
}

async fn propagation(ctx: Ctx) -> HandlerResult {
    let found = ctx.central(GetPropagationOverview).await?;
    let definitions =
        try_join_all(found.pools.iter().map(|pool| ctx.central(GetPool { id: pool.id }))).await?;
    let error_zones = found.error_zones.iter().map(|zone| ErrorZoneView {
        id: zone.id,
        name: zone.name.as_str(),
        project_id: zone.project_id.as_ref(),
        reason: &zone.reason,
    });
    let view = OverviewView {
        pools: found.pools.iter().zip(&definitions).map(PoolView::of).collect(),
        error_count: found.error_count,
        error_zones: error_zones.collect(),
    };
    Ok(json(&mut HttpResponse::Ok(), &view))
}

#[derive(Serialize, JsonSchema)]
#[schemars(rename = "Activity")]
struct ActivityView {
    step_seconds: u64,
    /// Oldest first. The last step is still running.
    steps: Vec<StepView>,
}

#[derive(Serialize, JsonSchema)]
#[schemars(rename = "ActivityStep")]
struct StepView {
    start: ApiTime,
    /// Changed recordsets. Null if more than 100 000 changes have followed.
    changes: Option<u64>,
    /// The median time from publishing to confirmation, of the zones whose newest serial was confirmed in this step.
    latency_median_ms: Option<u64>,
    /// The longest of those times.
    latency_max_ms: Option<u64>,
}

async fn activity(ctx: Ctx) -> HandlerResult {
    let step = |step: ActivityStep| StepView {
        start: ApiTime(step.start),
        changes: step.changes,
        latency_median_ms: step.latency_median_ms,
        latency_max_ms: step.latency_max_ms,
    };
    let steps = ctx.central(GetActivity).await?.into_iter().map(step).collect();
    Ok(json(&mut HttpResponse::Ok(), &ActivityView { step_seconds: STEP.as_secs(), steps }))
}

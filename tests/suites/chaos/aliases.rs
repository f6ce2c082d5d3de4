//! A simulated client whose zone has aliases, and the checks of their addresses.
//!
//! It switches two names between A and ALIAS, and changes their targets and the targets' addresses. A third name
//! stays an ALIAS, so that the final check always has one. Each name has a TXT record from the same change as its
//! first address, so no transfer may have one without the other.

use std::collections::BTreeSet;
use std::rc::Rc;
use std::time::Duration;

use actix_web::http::Method;
use hickory_proto::rr::{Record, RecordType};
use ordain::internal::dns::fake_server::ServerBehaviour;
use ordain::internal::testing::resolver::RESOLVER;
use ordain::testing::{ApiClient, Failure};
use ordain_config::AliasConfig;
use serde_json::{Value, json};
use tokio::time::{Instant, sleep, timeout};

use super::final_checks::list;
use super::region::Region;
use super::schedule_rng::ScheduleRng;

const ZONE: &str = "alias.test.";
const NAMES: [&str; 2] = [ZONE, "www.alias.test."];
const LASTING: &str = "lasting.alias.test.";
const TARGETS: [&str; 2] = ["one.target.test.", "two.target.test."];
const TARGET_TTL: u32 = 5;
const STEPS: usize = 12;
const REQUEST_TIMEOUT: Duration = Duration::from_secs(70);
/// The time for the lookups to catch up once all faults are healed.
const RESOLVE_TIMEOUT: Duration = Duration::from_secs(90);

pub(super) fn configure(config: &mut AliasConfig) {
    config.resolvers = vec![RESOLVER];
    config.min_interval = Duration::from_secs(2);
    config.max_interval = Duration::from_secs(10);
    config.rewrite_interval = Duration::from_secs(4);
}

/// Creates the zone, and returns its path.
pub(super) async fn prepare(region: &Region, api: &ApiClient) -> Result<String, Failure> {
    let zone = format!("/v2/zones/{}", api.create_zone(ZONE).await?.id);
    let mut changes = Vec::new();
    for (at, name) in NAMES.into_iter().enumerate() {
        move_target(region, at, 0)?;
        changes.extend([upsert(name, "A", "10.8.9.9"), upsert(name, "TXT", "addressed")]);
    }
    changes.extend([upsert(LASTING, "A", "10.8.9.9"), upsert(LASTING, "TXT", "addressed")]);
    let swap = vec![
        delete(NAMES[1], "A"),
        upsert(NAMES[1], "ALIAS", TARGETS[0]),
        delete(LASTING, "A"),
        upsert(LASTING, "ALIAS", TARGETS[1]),
    ];
    for changes in [changes, swap] {
        let body = json!({ "changes": changes });
        let (status, reply) = api.json(Method::POST, &format!("{zone}/changesets"), Some(&body)).await?;
        if status >= 300 {
            return Err(format!("the zone with aliases was not prepared: {reply}").into());
        }
    }
    Ok(zone)
}

/// Makes random changes. A change set whose outcome is unknown can make a later one invalid, so any status is accepted.
pub(super) async fn run(region: Rc<Region>, zone: String, mut rng: ScheduleRng) {
    let mut is_alias = [false, true];
    for step in 1..=STEPS {
        sleep(rng.millis(50..=3000)).await;
        let (at, target) = (rng.below(NAMES.len()), rng.below(TARGETS.len()));
        let (name, alias) = (NAMES[at], upsert(NAMES[at], "ALIAS", TARGETS[target]));
        let (changes, becomes_alias) = match rng.below(100) {
            0..35 => {
                drop(move_target(&region, target, step));
                continue;
            }
            35..45 => {
                let behaviour =
                    if rng.percent(50) { ServerBehaviour::Silent } else { ServerBehaviour::Failing };
                region.trace.fault(format_args!("the resolver is {behaviour:?}"));
                region.resolver().behave(behaviour);
                sleep(rng.millis(200..=6000)).await;
                region.resolver().behave(ServerBehaviour::Normal);
                continue;
            }
            _ if !is_alias[at] => (vec![alias, delete(name, "A")], true),
            45..80 => (vec![alias], true),
            _ => (vec![upsert(name, "A", "10.8.9.9"), delete(name, "ALIAS")], false),
        };
        let Some((api, life)) = region.api(rng.below(16)) else { continue };
        let (path, body) = (format!("{zone}/changesets"), json!({ "changes": changes }));
        let status = tokio::select! {
            biased;
            () = life.ended() => None,
            reply = timeout(REQUEST_TIMEOUT, api.json(Method::POST, &path, Some(&body))) => {
                reply.ok().and_then(Result::ok).map(|(status, _)| status)
            }
        };
        region.trace.change(format_args!("alias client: {body} -> {status:?}"));
        if status.is_some_and(|status| status < 300) {
            is_alias[at] = becomes_alias;
        }
    }
}

fn move_target(region: &Region, target: usize, step: usize) -> Result<(), Failure> {
    let (name, address) = (TARGETS[target], format!("10.8.{target}.{step}"));
    region.trace.note(format_args!("{name} has the address {address}"));
    region.targets.borrow_mut().insert(name, address.clone());
    region.resolver().set(name, TARGET_TTL, &[&address])
}

fn upsert(name: &str, kind: &str, record: &str) -> Value {
    json!({ "op": "upsert", "name": name, "type": kind, "records": [record] })
}

fn delete(name: &str, kind: &str) -> Value {
    json!({ "op": "delete", "name": name, "type": kind })
}

/// Whether a transfer has one of the client's names without an address.
pub(super) fn lacks_addresses(records: &[Record]) -> bool {
    let names = |kind: RecordType| -> BTreeSet<String> {
        let of_type = records.iter().filter(|record| record.record_type() == kind);
        of_type
            .map(|record| record.name.to_ascii())
            .filter(|name| name == LASTING || NAMES.contains(&name.as_str()))
            .collect()
    };
    !names(RecordType::TXT).is_subset(&names(RecordType::A))
}

/// Waits until every alias has the address of its target. The name servers are compared with the API afterwards.
pub(super) async fn check_resolved(
    region: &Region,
    api: &ApiClient,
    may_be_deleted: bool,
) -> Result<(), Failure> {
    let end = Instant::now() + RESOLVE_TIMEOUT;
    loop {
        let is_stale = |set: &Value| {
            let address =
                region.targets.borrow().get(set["records"][0].as_str().unwrap_or_default()).cloned();
            set["alias"]["state"] != "resolved" || set["alias"]["addresses"] != json!([address])
        };
        let mut stale = list(api, "/v2/recordsets?type=ALIAS", "recordsets").await?;
        if !may_be_deleted && stale.iter().all(|set| set["name"] != LASTING) {
            region.trace.violation("R2", format_args!("the alias {LASTING} is gone: {}", json!(stale)));
            return Ok(());
        }
        stale.retain(is_stale);
        if stale.is_empty() {
            return Ok(());
        }
        if Instant::now() >= end {
            region
                .trace
                .violation("R2", format_args!("aliases do not follow their targets: {}", json!(stale)));
            return Ok(());
        }
        sleep(Duration::from_secs(1)).await;
    }
}

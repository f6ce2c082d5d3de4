//! Observes the producers' Raft cluster through `ordain cluster status`.

use std::collections::BTreeSet;
use std::time::Duration;

use serde_json::Value;
use tokio::time::Instant;

use super::part::Part;
use super::server::run;
use super::wait::LIMIT;

const SHARDS: u64 = 4096;

/// Returns the cluster status, queried with the configuration of `part`.
pub(crate) fn status(part: &Part) -> Option<Value> {
    let config = part.config().to_string_lossy().into_owned();
    let text = run(&["cluster", "status", "--json", "--config", &config]).ok()?;
    Some(serde_json::from_str::<Value>(&text).unwrap()["status"].clone())
}

/// Returns the producers and the epoch, if every shard has an owner and none is being released.
fn settled(status: &Value) -> Option<(BTreeSet<String>, u64)> {
    let groups = status["groups"].as_array().unwrap();
    let group = groups.iter().find(|group| group["group"] == "producer")?;
    let members = group["members"].as_array().unwrap();
    let count = |key: &str| members.iter().map(|member| member[key].as_u64().unwrap()).sum::<u64>();
    let whole = count("shards") == SHARDS && count("releasing") == 0;
    let names = members.iter().map(|member| member["member"].as_str().unwrap().to_owned()).collect();
    whole.then(|| (names, group["epoch"].as_u64().unwrap()))
}

/// Waits until the assignment is stable and the producers satisfy `wanted`.
pub(crate) fn until(
    asked: &Part,
    what: &str,
    wanted: impl Fn(&BTreeSet<String>) -> bool,
) -> (BTreeSet<String>, u64) {
    let begun = Instant::now();
    loop {
        let seen = status(asked);
        if let Some((members, epoch)) = seen.as_ref().and_then(settled)
            && wanted(&members)
        {
            println!("{what} after {:?}", begun.elapsed());
            return (members, epoch);
        }
        assert!(begun.elapsed() < LIMIT, "timed out waiting for {what}: {seen:?}\n{}", asked.log());
        std::thread::sleep(Duration::from_millis(20));
    }
}

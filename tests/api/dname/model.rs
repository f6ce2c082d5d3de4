//! Seeded writes to a shared zone that was imported with conflicts. A model predicts each refusal and each warning.

use std::collections::BTreeMap;

use ordain::testing::{Failure, run};
use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use serde_json::json;

use super::{APEX, GUEST, OWNER, Set, SharedZone, body, changeset};
use crate::support::client::Client as _;

const LABELS: [&str; 8] = ["", "a.", "ba.", "b.a.", "c.a.", "c.b.a.", "d.", "e.f.d."];

/// The recordsets with their projects.
type State = BTreeMap<Set, &'static str>;

fn is_below(labels: &str, above: &str) -> bool {
    labels != above && (above.is_empty() || labels.ends_with(&format!(".{above}")))
}

fn conflict(one: Set, other: Set) -> bool {
    one.1 == "DNAME" && (is_below(other.0, one.0) || other == (one.0, "NS"))
}

fn is_allowed(before: &State, after: &State, project: &str) -> bool {
    after.keys().filter(|set| !before.contains_key(*set)).all(|&new| {
        after.iter().all(|(&other, &owner)| {
            let hides = new.1 == "NS" && (other.0 == new.0 || is_below(other.0, new.0));
            !(conflict(new, other) || conflict(other, new) || hides && project == GUEST && owner != GUEST)
        })
    })
}

fn hidden(state: &State) -> Vec<String> {
    let is_delegated = |labels| state.contains_key(&(labels, "NS"));
    let is_hidden = |set: &&Set| {
        let redirects =
            |above: &Set| above.1 == "DNAME" && !is_delegated(above.0) && is_below(set.0, above.0);
        set.1 == "DNAME" && is_delegated(set.0) || state.keys().any(redirects)
    };
    let mut sets: Vec<_> =
        state.keys().filter(is_hidden).map(|(labels, kind)| format!("{labels}{APEX} {kind}")).collect();
    sets.sort();
    sets
}

fn random_set(rng: &mut StdRng) -> Set {
    match (*LABELS.choose(rng).unwrap(), *["A", "DNAME", "NS"].choose(rng).unwrap()) {
        ("", "NS") => ("", "A"),
        set => set,
    }
}

/// Changes of distinct recordsets that the policy allows the project.
fn random_edits(rng: &mut StdRng, state: &State, project: &str, count: usize) -> Vec<(Set, bool)> {
    let mut edits = BTreeMap::new();
    while edits.len() < count {
        let set = random_set(rng);
        if state.get(&set).is_none_or(|owner| project == OWNER || *owner == GUEST) {
            edits.insert(set, !state.contains_key(&set) || rng.random_ratio(1, 5));
        }
    }
    edits.into_iter().collect()
}

async fn single(zone: &SharedZone, project: &str, (set, adds): (Set, bool), exists: bool) -> bool {
    if !exists {
        return zone.api(project).post("/recordsets", body(set)).await.status < 300;
    }
    let (method, body) = if adds { ("PUT", Some(json!({"ttl": 77}))) } else { ("DELETE", None) };
    zone.api(project).request(method, &zone.path(set).await, body.as_ref()).await.status < 300
}

/// Counts the outcomes by the way of writing.
async fn run_seed(seed: u64, outcomes: &mut BTreeMap<(&'static str, bool), usize>) -> Result<(), Failure> {
    let mut rng = StdRng::seed_from_u64(seed);
    let mut state: State = (0..6).map(|_| (random_set(&mut rng), OWNER)).collect();
    let zone = SharedZone::start(&Vec::from_iter(state.keys().copied())).await?;
    let mut history = Vec::new();
    for step in 0..60 {
        let is_active = async || Ok(zone.api(OWNER).read("/nameservers/status").await["status"] == "ACTIVE");
        zone.world.until("the zone to be ACTIVE", is_active).await?;
        let status = zone.api(OWNER).read("/nameservers/status").await;
        let warnings = status["warnings"].as_array().into_iter().flatten();
        let mut warned: Vec<&str> =
            warnings.map(|text| text.as_str().unwrap().split_once(" is ").unwrap().0).collect();
        warned.sort_unstable();
        assert_eq!(warned, hidden(&state), "seed {seed}, step {step}: {state:?}");
        history.push((status["serial"].clone(), state.clone()));

        let way = *["single", "single", "changeset", "update", "rollback"].choose(&mut rng).unwrap();
        let project = if matches!(way, "single" | "changeset") && rng.random() { GUEST } else { OWNER };
        let count = if way == "single" { 1 } else { rng.random_range(1..=3) };
        let mut edits = random_edits(&mut rng, &state, project, count);
        let accepted = match way {
            "single" => single(&zone, project, edits[0], state.contains_key(&edits[0].0)).await,
            "changeset" => zone.api(project).post("/changesets", changeset(&edits)).await.status < 300,
            "update" => zone.update(&edits).await,
            _ => {
                let (serial, then) = history.choose(&mut rng).unwrap();
                edits = state.keys().chain(then.keys()).map(|set| (*set, then.contains_key(set))).collect();
                zone.api(OWNER).post("/tasks/rollback", json!({ "serial": serial })).await.status < 300
            }
        };
        let mut after = state.clone();
        for (set, adds) in &edits {
            if *adds {
                after.entry(*set).or_insert(project);
            } else {
                after.remove(set);
            }
        }
        let expected = is_allowed(&state, &after, project);
        assert_eq!(
            accepted, expected,
            "seed {seed}, step {step}: {way} of {edits:?} by {project} in {state:?}"
        );
        *outcomes.entry((way, accepted)).or_default() += 1;
        if accepted {
            state = after;
        }
    }
    Ok(())
}

#[test]
fn refusals_and_warnings_follow_the_model() {
    let mut outcomes = BTreeMap::new();
    for seed in 0..8 {
        run(run_seed(seed, &mut outcomes));
    }
    assert_eq!(outcomes.len(), 8, "each way must be accepted and refused: {outcomes:?}");
}

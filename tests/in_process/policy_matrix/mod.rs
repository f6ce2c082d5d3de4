//! Authorization matrix: runs every operation as every kind of caller on an own, a shared and a foreign zone, and
//! compares the status codes with `table.txt`.
//!
//! Any change to the table is a change of permissions. `ORDAIN_BLESS=1 cargo test --test in_process policy_matrix`
//! regenerates it; review the diff line by line.
//!
//! Also checks that a rejected request changes nothing, that a foreign zone (or other owner-only resource) is
//! indistinguishable from a missing one, and that the table covers every served operation.

mod scene;
mod table;

use std::collections::BTreeMap;
use std::path::Path;

use ordain::testing::Failure;
use ordain::transport::run_threaded;
use scene::PolicyWorld;
use table::Relation;

/// The kinds of caller: name, roles, and token scope or privileged header.
const CALLERS: [(&str, &str, Switch); 9] = [
    ("none", "", Switch::Nothing),
    ("reader", "reader", Switch::Nothing),
    ("member", "member", Switch::Nothing),
    ("both", "member,reader", Switch::Nothing),
    ("admin", "admin", Switch::Nothing),
    ("all", "admin", Switch::AllProjects),
    ("sudo", "admin", Switch::Sudo),
    ("nothing", "admin", Switch::NoProject),
    ("system", "admin", Switch::System),
];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Switch {
    Nothing,
    AllProjects,
    Sudo,
    /// The token has no project.
    NoProject,
    /// The token is system-scoped.
    System,
}

fn path() -> std::path::PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/in_process/policy_matrix/table.txt")
}

#[test]
fn permissions_match_table() {
    // Runs in real time because the fake Neutron is a separate process.
    let played: Result<(), Failure> = run_threaded(async {
        let text = std::fs::read_to_string(path()).unwrap();
        let folder = tempfile::tempdir().unwrap();
        let mut scene = PolicyWorld::start(folder.path()).await;
        let mut found: BTreeMap<(usize, Relation), Vec<String>> = BTreeMap::new();
        let operations = table::parse(&text);
        let missing: Vec<String> = scene.served().difference(&table::kinds(&operations)).cloned().collect();
        assert!(missing.is_empty(), "operations missing from the table:\n{}", missing.join("\n"));
        let mut wrong = Vec::new();
        for (at, operation) in operations.iter().enumerate() {
            for (&relation, expected) in &operation.expected {
                let got = scene.row(operation, relation).await;
                for ((caller, ..), (got, expected)) in CALLERS.iter().zip(got.iter().zip(expected.iter())) {
                    if got != expected {
                        wrong
                            .push(format!("{} {relation:?} {caller}: {got}, not {expected}", operation.line));
                    }
                }
                if got.len() != expected.len() {
                    wrong.push(format!("{} {relation:?}: expected {} codes", operation.line, got.len()));
                }
                found.insert((at, relation), got);
            }
        }
        if std::env::var_os("ORDAIN_BLESS").is_some() {
            std::fs::write(path(), table::print(&text, &operations, &found)).unwrap();
            return Ok(());
        }
        assert!(wrong.is_empty(), "{} cells differ:\n{}", wrong.len(), wrong.join("\n"));
        Ok(())
    });
    played.unwrap();
}

//! No release's migration has changed, and the previous release's commands, flags, config keys and routes still exist.
//! Of those, only names are compared.

use std::collections::BTreeSet;
use std::path::Path;

use serde_json::Value;
use sha2::{Digest as _, Sha256};

use crate::compat::fixture::{self, ordain, output, previous, releases};
use crate::support::client::Client as _;
use crate::support::part::Part;
use crate::support::ports::free_port;

#[test]
fn released_migrations_are_unchanged() {
    let lists: Vec<String> = releases().map(|release| release.text("migrations.txt")).collect();
    for line in lists.iter().flat_map(|list| list.lines()) {
        let (checksum, path) = line.split_once("  ").unwrap();
        let content = std::fs::read(Path::new(env!("CARGO_MANIFEST_DIR")).join(path)).unwrap();
        assert_eq!(
            data_encoding::HEXLOWER.encode(&Sha256::digest(content)),
            checksum,
            "{path} was edited: add a migration"
        );
    }
}

#[test]
fn released_commands_and_flags_exist() {
    for line in previous().text("commands.txt").lines() {
        let (flags, command): (Vec<_>, Vec<_>) =
            line.split(' ').skip(1).partition(|word| word.starts_with('-'));
        let help = output(ordain(&command).arg("--help"));
        // Flags at the start of a line only: a description may mention one that no longer exists.
        let listed: BTreeSet<&str> = help
            .lines()
            .flat_map(|line| line.split_whitespace().take_while(|word| word.starts_with('-')))
            .map(|flag| flag.trim_end_matches(','))
            .collect();
        for flag in flags {
            let is_alias = || ordain(&command).args([flag, "--help"]).output().unwrap().status.success();
            let is_alias_with_value =
                || ordain(&command).args([flag, "1", "--help"]).output().unwrap().status.success();
            assert!(listed.contains(flag) || is_alias() || is_alias_with_value(), "{command:?} lost {flag}");
        }
    }
}

#[test]
fn released_config_keys_exist() {
    let (mut section, mut current) = (String::new(), BTreeSet::new());
    for line in output(&mut ordain(&["config", "sample"])).lines() {
        if line.starts_with('[') {
            section = line.trim_matches(['[', ']']).to_owned();
        } else if let Some((key, _)) = line.strip_prefix('#').and_then(|line| line.split_once(" = ")) {
            current.insert(format!("{section}.{key}"));
        }
    }
    let folder = tempfile::tempdir().unwrap();
    let is_accepted = |line: &str| {
        let file = folder.path().join("ordain.toml");
        std::fs::write(&file, line).unwrap();
        ordain(&["config", "show", "--config"]).arg(file).output().unwrap().status.success()
    };
    assert!(is_accepted("api.rate_limit = 1") && !is_accepted("api.no_such_key = 1"));
    for line in previous().text("config-keys.txt").lines() {
        let (key, _) = line.split_once(" = ").unwrap();
        // A key that has become an alias is missing from the sample.
        assert!(current.contains(key) || is_accepted(line), "{key} is no longer accepted");
    }
}

#[tokio::test]
async fn released_routes_exist() {
    let (folder, api) = (tempfile::tempdir().unwrap(), free_port());
    let settings = format!(
        "api.listen = [\"{api}\"]\ndatabase.url = \"sqlite:{0}/ordain.db\"\n\
         coordinator.state_path = \"{0}/coordinator\"\n{1}",
        folder.path().display(),
        previous().text("ordain.toml")
    );
    let mut server = Part::start(folder.path(), "api", "api,central", &settings);
    fixture::until_serving(&mut server, api).await;
    // The router and this document are built from the same table.
    let document: Value = api.get("/openapi.json").body;
    let mut current: BTreeSet<String> = BTreeSet::new();
    for (path, methods) in document["paths"].as_object().unwrap() {
        let segments: Vec<_> =
            path.split('/').map(|part| if part.starts_with('{') { "{}" } else { part }).collect();
        current.extend(
            methods.as_object().unwrap().keys().map(|method| format!("{method} {}", segments.join("/"))),
        );
    }
    let released = previous().text("routes.txt");
    let missing: Vec<&str> = released.lines().filter(|route| !current.contains(*route)).collect();
    assert!(missing.is_empty(), "routes were removed: {missing:?}");
}

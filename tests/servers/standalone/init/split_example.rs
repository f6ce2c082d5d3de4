//! `examples/split` has each setting that `ordain init` writes, in the file of the service that reads it.

use std::collections::BTreeMap;

use toml::{Table, Value};

use super::Host;

/// The example sets these too, to its own addresses, paths and limits.
const OTHER_VALUE: [&str; 14] = [
    "api.drain_delay",
    "api.listen",
    "central.managed_resource_email",
    "coordinator.state_path",
    "database.url",
    "delegation.resolvers",
    "health.listen",
    "mdns.allow_transfer",
    "mdns.listen",
    "mdns.nsid",
    "mdns.rate_limit.exempt",
    "pools.file",
    "worker.threshold_percentage",
    "worker.threshold_wait",
];

/// The values of a table by their dotted keys.
fn flatten(prefix: &str, table: Table) -> BTreeMap<String, Value> {
    let entries = table.into_iter().flat_map(|(key, value)| match value {
        Value::Table(inner) => flatten(&format!("{prefix}{key}."), inner),
        value => BTreeMap::from([(format!("{prefix}{key}"), value)]),
    });
    entries.collect()
}

#[test]
fn split_example_has_the_settings_of_init() {
    let host = Host::new();
    host.init(0, "--ns ns1.example.org=127.0.0.1");
    for (key, value) in flatten("", host.read("etc/ordain.toml").parse().unwrap()) {
        let service = match key.split('.').next().unwrap() {
            // The example has its key in the environment, and pgBackRest makes its backups.
            "secrets" | "backup" => continue,
            "auth" => "api",
            "coordinator" => "producer",
            "database" | "delegation" | "health" | "pools" => "central",
            service => service,
        };
        let file = format!("{}/examples/split/{service}.toml", env!("CARGO_MANIFEST_DIR"));
        let example = flatten("", std::fs::read_to_string(&file).unwrap().parse().unwrap());
        assert!(example.contains_key(&key), "{file} lacks {key}");
        if !OTHER_VALUE.contains(&key.as_str()) {
            assert_eq!(example[&key], value, "{key} in {file}");
        }
    }
}

//! What the commands, the log and the health check say about mistakes in the configuration of one process.

use std::path::Path;
use std::process::Command;

use crate::support::part::{Part, program};
use crate::support::ports::free_port;
use crate::support::wait::until;

/// Runs a command that must succeed, with the configuration `ordain.toml`. Returns stdout and stderr.
fn run(folder: &Path, arguments: &str) -> (String, String) {
    let mut command = Command::new(program());
    let output =
        command.args(arguments.split(' ')).arg("--config").arg(folder.join("ordain.toml")).output().unwrap();
    let [stdout, stderr] = [output.stdout, output.stderr].map(|bytes| String::from_utf8(bytes).unwrap());
    assert!(output.status.success(), "{arguments}: {stderr}");
    (stdout, stderr)
}

fn configure(folder: &Path) -> String {
    let place = folder.display();
    let settings = format!("database.url = 'sqlite:{place}/ordain.db'\npools.file = '{place}/pools.yaml'\n");
    std::fs::write(folder.join("ordain.toml"), &settings).unwrap();
    settings
}

#[test]
fn unknown_driver_options_get_a_warning() {
    let folder = tempfile::tempdir().unwrap();
    let (folder, port) = (folder.path(), free_port().port());
    let settings = configure(folder);
    let pools = format!(
        "[{{ name: default, targets: [{{ type: bind9, masters: [{{ host: 127.0.0.1, port: {port} }}], options: \
         {{ port: {port}, rndc_port: {port}, view: v, rdnc_key_file: /hush, colour: red }} }}] }}]"
    );
    std::fs::write(folder.join("pools.yaml"), pools).unwrap();
    for command in ["config check", "pool update --dry-run", "pool update"] {
        let (_, warnings) = run(folder, command);
        let misspelt = format!(
            "pool default, bind9 target 127.0.0.1:{port}: the unknown option \"rdnc_key_file\" is ignored; did you \
             mean rndc_key_file?"
        );
        assert!(warnings.contains(&misspelt) && !warnings.contains("hush"), "{command}: {warnings}");
        assert!(warnings.contains("\"colour\" is ignored; known: host, port"), "{command}: {warnings}");
        assert_eq!(warnings.matches("unknown option").count(), 2, "{command}: {warnings}");
    }
    let mut part = Part::start(folder, "server", "central,worker", &settings);
    part.until_ready();
    until("the warning", || part.log().contains("did you mean rndc_key_file?"));
}

#[test]
fn pool_update_says_what_changed_and_what_follows() {
    const DOCTOR: &str = "  the targets have not been tested: run `ordain doctor`\n";
    const CHECKED: &str = "  all its zones will be checked on the name servers again\n";
    let folder = tempfile::tempdir().unwrap();
    configure(folder.path());
    let update = |parts: &str, flags: &str| {
        std::fs::write(folder.path().join("pools.yaml"), format!("[{{ name: default, {parts} }}]")).unwrap();
        run(folder.path(), &format!("pool update{flags}")).0
    };
    assert!(
        update("ns_records: [{ hostname: ns.example. }], targets: [{ type: native }]", "").ends_with(DOCTOR)
    );
    assert_eq!(update("description: new", ""), "default: updated (description)\n");
    let targets = "targets: [{ type: fake }], attributes: { tier: gold }";
    assert_eq!(
        update(targets, " --dry-run"),
        format!("default: would be updated (attributes, targets)\n{}", CHECKED.replace("will", "would"))
    );
    assert_eq!(update(targets, ""), format!("default: updated (attributes, targets)\n{CHECKED}{DOCTOR}"));
    assert_eq!(update(targets, ""), "the pools already match the file\n");
    assert_eq!(
        update("nameservers: [{ host: 127.0.0.1 }]", ""),
        "default: updated (nameservers)\n  to check its zones on these name servers, run `ordain pool recheck`\n"
    );
    let catalog = "catalog_zone: { catalog_zone_fqdn: catalog.example. }";
    assert_eq!(update(catalog, ""), format!("default: updated (catalog_zone)\n{CHECKED}"));

    update("also_notifies: [{ host: 127.0.0.2 }]", "");
    let kept = update("also_notifies: null", "");
    assert!(
        kept.contains("default: keeps its also_notifies") && kept.contains("`also_notifies: []`"),
        "{kept}"
    );
    let renamed = "[{ id: 794ccc2c-d751-44fe-b57f-8894c9f5c842, name: renamed }]";
    std::fs::write(folder.path().join("pools.yaml"), renamed).unwrap();
    let kept = run(folder.path(), "pool update --dry-run").0;
    assert!(kept.contains("renamed: keeps its also_notifies"), "{kept}");
    assert!(update("also_notifies: []", "").starts_with("default: updated (also_notifies)"));
}

#[test]
fn some_services_without_a_broker_name_the_transport() {
    const FIX: &str = "set [transport] kind = ";
    let folder = tempfile::tempdir().unwrap();
    let settings = "database.url = 'sqlite::memory:'\n";
    for service in ["worker", "central"] {
        let mut part = Part::start(folder.path(), service, service, settings);
        part.until_health(|report| report.contains(FIX));
        until("the warning", || part.log().contains(FIX));
    }
    let mut usable = Part::start(folder.path(), "both", "central,worker", settings);
    until("the warning", || usable.log().contains("does not run api, mdns, producer"));
    usable.until_ready();
}

#[test]
fn wrong_raft_secret_is_named_and_status_works_from_any_file() {
    let folder = tempfile::tempdir().unwrap();
    let (folder, addresses) = (folder.path(), [free_port().to_string(), free_port().to_string()]);
    let start = |name: &str, peers: &[String], secret: &str| {
        let settings = format!(
            "database.url = 'sqlite::memory:'\n[coordinator]\nkind = 'raft'\nstate_path = '{}'\n\
             [coordinator.raft]\nname = '{name}'\nlisten = '{}'\npeers = {peers:?}\nsecret = '{secret}'\n",
            folder.join(name).display(),
            peers.last().unwrap()
        );
        Part::start(folder, name, "central,producer", &settings)
    };
    let (right, wrong) = ("the secret of this cluster", "the secret of another one");
    let mut first = start("first", &addresses[..1], right);
    first.until_ready();
    let mut second = start("second", &addresses, wrong);
    let expected = format!("{}: wrong secret (compare [coordinator.raft] secret", addresses[0]);
    assert!(!second.until_health(|report| report.contains(&expected)).contains(wrong));
    first.until_ready();

    configure(folder);
    let cluster = |command: &str, secret: Option<&str>| {
        let output = Command::new(program())
            .args(["cluster", command, "--at", &addresses[0], "--config"])
            .arg(folder.join("ordain.toml"))
            .envs(secret.map(|secret| ("ORDAIN__COORDINATOR__RAFT__SECRET", secret)))
            .output()
            .unwrap();
        String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
    };
    for (command, secret, expected) in [
        ("status", None, "ORDAIN__COORDINATOR__RAFT__SECRET"),
        ("status", Some(wrong), "wrong secret"),
        ("status", Some(right), "leader first"),
        ("init", Some(right), "use a producer's file"),
    ] {
        let text = cluster(command, secret);
        assert!(text.contains(expected), "{command}: {text}");
    }
}

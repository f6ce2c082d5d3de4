//! A site that relies on a default of an earlier release is told the line to add, before anything is migrated.
//!
//! Each release's fixture has a secondary zone whose master is on loopback, and a further native pool whose name server
//! has another port than this test's.

use std::path::Path;

use crate::compat::fixture::{Release, ordain};
use crate::support::ports::free_port;
use crate::support::releases::for_each_release;
use crate::support::server::configure;

/// Returns whether the command has succeeded, and what it wrote.
fn run(command: &str, config: &Path) -> (bool, String) {
    let arguments = Vec::from_iter(command.split(' '));
    let output = ordain(&arguments).arg(config).output().unwrap();
    (output.status.success(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
}

fn schema(folder: &Path) -> i64 {
    let database = rusqlite::Connection::open(folder.join("ordain.db")).unwrap();
    database.query_row("SELECT MAX(version) FROM refinery_schema_history", [], |row| row.get(0)).unwrap()
}

for_each_release!(upgrade_stops_until_the_named_lines_are_added);

async fn upgrade_stops_until_the_named_lines_are_added(version: &'static str) {
    let release = Release(version);
    let folder = release.unpack("sqlite.tar.gz");
    let released_schema = schema(folder.path());
    let settings = release.text("ordain.toml");
    let config = configure(folder.path(), free_port(), free_port(), &settings);
    let masters = r#"allow_masters = ["0.0.0.0/0", "::/0", "127.0.0.1/32"]"#;
    let pools = r#"pools = ["default", "gold""#;
    for command in ["config check --config", "db migrate --config", "serve --config"] {
        let (has_succeeded, text) = run(command, &config);
        assert!(!has_succeeded && text.contains("secondary.example.net."), "{command}: {text}");
        assert!(text.contains(&format!("[worker.xfr] {masters}")), "{command}: {text}");
        assert!(text.contains(&format!("[mdns] {pools}")), "{command}: {text}");
        assert_eq!(schema(folder.path()), released_schema, "{command}");
    }

    // A central without an mdns cannot know whether the pool names one.
    let of_central = format!("worker.xfr.{masters}\n{settings}");
    let config = configure(folder.path(), free_port(), free_port(), &of_central);
    let (_, text) = run("config check --services api,central --config", &config);
    assert!(text.contains("an upgraded mdns") && text.contains(&format!("[mdns] {pools}")), "{text}");

    let settings = format!("worker.xfr.{masters}\nmdns.{pools}]\n{settings}");
    let config = configure(folder.path(), free_port(), free_port(), &settings);
    assert_eq!(run("config check --config", &config), (true, "the configuration is valid\n".into()));
    assert!(run("db migrate --config", &config).0);
    assert!(schema(folder.path()) > released_schema);
}

#[test]
fn proxy_without_a_strategy_is_named_in_the_run_that_refuses() {
    let folder = Release("0.1.0").unpack("sqlite.tar.gz");
    let config =
        configure(folder.path(), free_port(), free_port(), "api.enable_proxy_headers_parsing = true\n");
    let (has_succeeded, text) = run("config check --config", &config);
    assert!(
        !has_succeeded && text.contains("allow_masters") && text.contains("add [auth] strategy"),
        "{text}"
    );
}

#[test]
fn hosted_service_without_a_key_needs_its_addresses_under_designate_conf() {
    let folder = Release("0.1.0").unpack("sqlite.tar.gz");
    let database = rusqlite::Connection::open(folder.path().join("ordain.db")).unwrap();
    let config = folder.path().join("designate.conf");
    let check = |lines: &str| {
        let text = format!(
            "[DEFAULT]\ntransport_url = fake://\n[service:api]\nlisten = 127.0.0.1\nauth_strategy = noauth\n\
             [storage:sqlalchemy]\nconnection = sqlite:///{}/ordain.db\n\
             [service:worker]\nallow_masters = 127.0.0.1\n[service:mdns]\npools = *\n{lines}",
            folder.path().display()
        );
        std::fs::write(&config, text).unwrap();
        run("config check --config-file", &config)
    };
    let line = "[service:mdns] allow_transfer = ADDRESS";
    let (has_succeeded, text) = check("");
    assert!(has_succeeded && text.contains("only to the pools' servers") && text.contains(line), "{text}");

    database.execute("UPDATE pool_targets SET driver = 'ns1' WHERE driver = 'bind9'", []).unwrap();
    let (has_succeeded, text) = check("");
    assert!(!has_succeeded && text.contains("the ns1 target of pool") && text.contains(line), "{text}");
    let (has_succeeded, text) = check("allow_transfer = 192.0.2.0/24\n");
    assert!(has_succeeded && !text.contains("allow_transfer"), "{text}");
}

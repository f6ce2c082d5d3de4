//! `ordain status`, and the findings that it shows.

use std::path::{Path, PathBuf};
use std::process::Command;

use ordain::internal::deployment::backups::record_backup;
use ordain_config::{DatabaseUrl, Settings};
use serde_json::{Value, json};

use crate::standalone::doctor::native_pool;
use crate::support::client::Client as _;
use crate::support::part::program;
use crate::support::ports::free_port;
use crate::support::server::{Server, configure, run};
use crate::support::wait::{until, until_some};

const FAST: &str = "heartbeat.interval = \"500ms\"\nworker.poll_timeout = \"300ms\"\n";

fn config(folder: &Path) -> PathBuf {
    folder.join("ordain.toml")
}

/// The exit code and the output.
fn status(folder: &Path, options: &[&str]) -> (i32, String) {
    let mut command = Command::new(program());
    let output = command.args(["status", "--config"]).arg(config(folder)).args(options).output().unwrap();
    (output.status.code().unwrap(), String::from_utf8(output.stdout).unwrap())
}

/// Waits for an exit code with a text in the output, and returns the output.
#[track_caller]
fn until_status(folder: &Path, code: i32, text: &str) -> String {
    until_some(text, || {
        let (found, output) = status(folder, &[]);
        (found == code && output.contains(text)).then_some(output)
    })
}

#[track_caller]
fn assert_logged_once(server: &Server, message: &str) {
    until(message, || server.log().contains(message));
    assert_eq!(server.log().matches(message).count(), 1, "{}", server.log());
}

#[test]
fn crashed_server_is_critical_immediately() {
    let folder = tempfile::tempdir().unwrap();
    let mut server =
        Server::serve_natively(folder.path(), &format!("health.listen = [\"{}\"]\n", free_port()));
    let text = until_status(folder.path(), 0, "OK: no problems\n");
    assert!(text.contains("worker UP") && text.contains("Last backup: none recorded"), "{text}");
    let found: Value = serde_json::from_str(&status(folder.path(), &["--json"]).1).unwrap();
    assert_eq!((&found["status"], &found["findings"]), (&json!("OK"), &json!([])));
    server.kill();
    let (code, text) = status(folder.path(), &[]);
    assert!(code == 2 && text.starts_with("CRITICAL: Ordain is not running"), "{code} {text}");
    server.start_again();
    until_status(folder.path(), 0, "OK: no problems\n");
}

#[test]
fn missing_listen_address_is_a_warning_and_stops_no_answer() {
    let folder = tempfile::tempdir().unwrap();
    let (api, dns) = (free_port(), free_port());
    let file = configure(folder.path(), api, dns, FAST);
    let both = format!("\"{dns}\", \"[2001:db8::53]:{}\"", dns.port());
    std::fs::write(&file, std::fs::read_to_string(&file).unwrap().replace(&format!("\"{dns}\""), &both))
        .unwrap();
    let server = Server::configured(folder.path(), api, dns);
    let zone = server.post("/v2/zones", json!({"name": "example.org.", "email": "a@example.org"})).is(202);
    server.until_status(&format!("/v2/zones/{}", zone.id()), "ACTIVE");
    until_status(folder.path(), 1, "the address 2001:db8::53 of [mdns] listen is missing");
}

#[test]
fn another_machine_gets_the_same_verdict() {
    let folder = tempfile::tempdir().unwrap();
    let mut server = Server::serve_natively(folder.path(), &format!("{FAST}backup.max_age = \"1s\"\n"));
    let url = format!("http://{}", server.api());
    let here = until_status(folder.path(), 1, "no backup has been made");
    let (code, there) = status(folder.path(), &["--url", &url]);
    assert_eq!((code, there.lines().next()), (1, here.lines().next()));
    assert_eq!(status(folder.path(), &["--url", &format!("{url}/elsewhere")]).0, 3);
    server.kill();
    let (code, text) = status(folder.path(), &["--url", &url]);
    assert!(code == 2 && text.contains(&format!("no answer from {url}")), "{code} {text}");
}

#[test]
fn server_that_is_only_notified_is_shown_as_not_watched() {
    let folder = tempfile::tempdir().unwrap();
    let outside = free_port();
    let server = Server::serve(folder.path(), "", |port| {
        let mut pools: Value = serde_json::from_str(&native_pool(&["ns1.example.net."], port)).unwrap();
        let notified = [port, outside.port()].map(|port| json!({"host": "127.0.0.1", "port": port}));
        pools[0]["also_notifies"] = json!(notified);
        pools.to_string()
    });
    let here = until_status(folder.path(), 0, "OK: no problems\n");
    let (_, there) = status(folder.path(), &["--url", &format!("http://{}", server.api())]);
    for text in [here, there] {
        assert!(text.contains(&format!(":{}: not watched", outside.port())), "{text}");
        assert_eq!(text.matches("not watched").count(), 1, "{text}");
    }
}

#[test]
fn new_host_name_after_a_crash_is_no_problem() {
    let folder = tempfile::tempdir().unwrap();
    let mut server = Server::serve_natively(folder.path(), "node.host = \"old\"\n");
    until_status(folder.path(), 0, "old: api UP");
    server.kill();
    let text = std::fs::read_to_string(config(folder.path())).unwrap();
    std::fs::write(config(folder.path()), text.replace("\"old\"", "\"new\"")).unwrap();
    server.start_again();
    assert!(!until_status(folder.path(), 0, "new: api UP").contains("old: api UP"));
}

#[test]
fn bad_configuration_or_missing_database_is_unknown() {
    let folder = tempfile::tempdir().unwrap();
    let data = folder.path().join("data");
    for text in [String::from("[api"), format!("database.url = \"sqlite:{}/ordain.db\"", data.display())] {
        std::fs::write(config(folder.path()), text).unwrap();
        let (code, text) = status(folder.path(), &[]);
        assert!(code == 3 && text.starts_with("UNKNOWN: "), "{code} {text}");
        let found: Value = serde_json::from_str(&status(folder.path(), &["--json"]).1).unwrap();
        assert_eq!(found["status"], "UNKNOWN");
    }
    assert!(!data.exists());
}

#[test]
fn failing_name_server_is_critical_until_it_returns_or_is_removed() {
    let (first, second) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let (folder, mut other) = (first.path(), Server::serve_natively(second.path(), ""));
    let pools = |ports: &[u16]| {
        let servers: Vec<_> = ports.iter().map(|port| json!({"host": "127.0.0.1", "port": port})).collect();
        let ns_records = json!([{"hostname": "ns1.example.net.", "priority": 1}]);
        json!([{"name": "default", "ns_records": ns_records, "nameservers": servers, "targets": [{"type": "native"}]}])
            .to_string()
    };
    let server = Server::serve(folder, FAST, |port| pools(&[port]));
    let apply = |ports: &[u16]| {
        let (file, config) = (folder.join("pools.yaml"), config(folder));
        std::fs::write(&file, pools(ports)).unwrap();
        run(&["pool", "update", "--config", config.to_str().unwrap(), "--file", file.to_str().unwrap()])
            .unwrap();
    };
    let zone = json!({"name": "example.org.", "email": "a@example.org"});
    let id = server.post("/v2/zones", &zone).is(202).id();
    server.until_status(&format!("/v2/zones/{id}"), "ACTIVE");

    // The second server runs, but lacks the zone.
    apply(&[server.dns().port, other.dns().port]);
    until_status(folder, 2, "does not serve its zones");
    other.kill();
    until_status(folder, 2, "does not answer, since");
    assert_logged_once(&server, "name server is failing");

    other.start_again();
    other.post("/v2/zones", &zone).is(202);
    assert_logged_once(&server, "name server has recovered");
    assert!(!status(folder, &[]).1.contains("name server: "));

    other.kill();
    until_status(folder, 2, "does not answer, since");
    apply(&[server.dns().port]);
    assert!(!status(folder, &[]).1.contains("name server: "));
}

#[tokio::test]
async fn overdue_backup_is_a_warning_until_one_is_recorded() {
    let folder = tempfile::tempdir().unwrap();
    let server = Server::serve_natively(folder.path(), &format!("{FAST}backup.max_age = \"10s\"\n"));
    until_status(folder.path(), 1, "no backup has been made");
    assert_logged_once(&server, "backup is overdue");
    let mut config = Settings::default();
    config.database.url = DatabaseUrl::SqliteFile(folder.path().join("ordain.db"));
    record_backup(&config, "/srv/backups/one.db", None, &|_| ()).await.unwrap();
    assert_eq!(server.read("/v2/status/findings")["last_backup"]["place"], "/srv/backups/one.db");
    until_status(folder.path(), 0, "/srv/backups/one.db");
    assert_logged_once(&server, "backup is no longer overdue");
    until_status(folder.path(), 1, "is older than [backup] max_age");
}

#[test]
fn expired_certificate_is_a_warning_until_it_is_renewed() {
    let folder = tempfile::tempdir().unwrap();
    let (file, key) = (folder.path().join("ca.pem"), rcgen::KeyPair::generate().unwrap());
    let issue = |year| {
        let mut parameters = rcgen::CertificateParams::new([String::from("ca.example.org")]).unwrap();
        parameters.not_after = rcgen::date_time_ymd(year, 1, 1);
        std::fs::write(&file, parameters.self_signed(&key).unwrap().pem()).unwrap();
    };
    issue(2001);
    let settings = format!("{FAST}worker.xfr.tls_ca_file = \"{}\"\n", file.display());
    let server = Server::serve_natively(folder.path(), &settings);
    let text = until_status(folder.path(), 1, "expired at 2001-01-01");
    assert!(text.contains("worker.xfr.tls_ca_file"), "{text}");
    assert_logged_once(&server, "certificate needs renewal");
    issue(2200);
    until_status(folder.path(), 0, "Findings: 0");
    assert_logged_once(&server, "certificate no longer needs renewal");
}

#[test]
fn failed_reload_is_a_warning_that_shows_no_secret() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("pools.yaml");
    let settings = format!("{FAST}pools.file = \"{}\"\n", file.display());
    let server = Server::serve(folder.path(), &settings, |port| native_pool(&["ns1.example.net."], port));
    let good = std::fs::read_to_string(&file).unwrap();
    let reload = |text: &str| {
        std::fs::write(&file, text).unwrap();
        assert!(
            Command::new("kill")
                .args(["-HUP", &server.pid().unwrap().to_string()])
                .status()
                .unwrap()
                .success()
        );
    };
    reload("- name: default\n  targets:\n    type: pdns4\n    options: {api_token: hunter2}\n");
    let text = until_status(folder.path(), 1, "the last reload has failed");
    assert!(text.contains("found a section") && !text.contains("hunter2"), "{text}");
    reload(&good);
    until_status(folder.path(), 0, "OK: no problems");
}

#[test]
fn lost_broker_is_named_without_a_health_port() {
    let folder = tempfile::tempdir().unwrap();
    let text = format!(
        "[DEFAULT]\nverbose = true\ntransport_url = rabbit://guest:guest@{}/\n[storage:sqlalchemy]\n\
         connection = postgresql://ordain@{}/ordain\n",
        free_port(),
        free_port()
    );
    let file = folder.path().join("designate.conf");
    std::fs::write(&file, text).unwrap();
    let output = Command::new(program()).args(["status", "--config-file"]).arg(file).output().unwrap();
    let text = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.code() == Some(2) && text.contains("broker: no broker can be used"), "{output:?}");
    assert!(!String::from_utf8_lossy(&output.stderr).contains("has no effect"), "{output:?}");
}

//! A first server on SQLite whose clock is wrong.

use super::Host;
use crate::support::netns::other_time;
use crate::support::part::{Part, Surroundings};
use crate::support::wait::until;

const DAY_MICROS: i64 = 86_400_000_000;

fn set_clock(host: &Host, offset: &str) {
    // The server reads the file at any moment, and must not find it empty.
    std::fs::write(host.path("clock.new"), format!("{offset}\n")).unwrap();
    std::fs::rename(host.path("clock.new"), host.path("clock")).unwrap();
}

fn restart_with(host: &Host, server: &mut Part, offset: &str) {
    server.stop();
    set_clock(host, offset);
    server.start_again();
}

fn number(host: &Host, query: &str) -> i64 {
    let database = rusqlite::Connection::open(host.path("data/ordain.db")).unwrap();
    database.query_row(query, [], |row| row.get(0)).unwrap()
}

fn signed_at(host: &Host) -> i64 {
    number(host, "SELECT COALESCE(MAX(signed_at), 0) FROM dnssec_zones")
}

fn deleted_zones(host: &Host) -> i64 {
    number(host, "SELECT COUNT(*) FROM zones WHERE deleted <> '0'")
}

/// Waits for several passes of each periodic task.
fn let_tasks_run(host: &Host) {
    let heartbeat = || number(host, "SELECT MAX(heartbeated_at) FROM service_statuses WHERE status = 'UP'");
    until("a heartbeat", || number(host, "SELECT COUNT(*) FROM service_statuses WHERE status = 'UP'") > 0);
    let first = heartbeat();
    until("three seconds of heartbeats", || heartbeat() > first + 3_000_000);
}

/// Starts a server with a signed zone, and a deleted one that is purged after a day.
fn start(host: &Host) -> Part {
    host.init(0, "--ns ns1.example.org=127.0.0.1");
    set_clock(host, "+0");
    let mut variables = other_time(&host.path("clock"));
    for (name, value) in [
        ("ORDAIN__HEARTBEAT__INTERVAL", "1s"),
        ("ORDAIN__PRODUCER__RECOVERY__INTERVAL", "1s"),
        ("ORDAIN__PRODUCER__ZONE_PURGE__INTERVAL", "1s"),
        ("ORDAIN__PRODUCER__ZONE_PURGE__TIME_THRESHOLD", "1d"),
        ("ORDAIN__DELEGATION__CHECK_INTERVAL", "0s"),
    ] {
        variables.push((name.to_owned(), value.to_owned()));
    }
    let surroundings = Surroundings { variables, health: Some(host.health), ..Surroundings::default() };
    let (services, config) = ("api,central,mdns,worker,producer", host.path("etc/ordain.toml"));
    let mut server = Part::start_from(host.folder.path(), "ordain", services, &config, surroundings);
    server.until_ready();
    host.as_admin("zone create example.org --wait");
    host.as_admin("zone dnssec enable example.org");
    host.as_admin("zone create example.net --wait");
    host.as_admin("zone delete example.net --yes");
    until("a signed and a deleted zone", || signed_at(host) > 0 && deleted_zones(host) == 1);
    server
}

#[test]
fn lone_server_that_jumps_ahead_signs_purges_nothing_and_accepts_the_correction() {
    let host = Host::new();
    let mut server = start(&host);
    let before = signed_at(&host);

    restart_with(&host, &mut server, "+30d");
    until("new signatures", || signed_at(&host) > before + 29 * DAY_MICROS);
    until("the gap to be reported", || server.log().contains("has skipped 720 hours"));
    restart_with(&host, &mut server, "+30d");
    let_tasks_run(&host);
    assert_eq!(deleted_zones(&host), 1);

    set_clock(&host, "+0");
    until("valid signatures", || signed_at(&host) < before + DAY_MICROS);
    server.until_ready();
}

#[test]
fn lone_server_that_goes_back_keeps_its_signatures_until_the_operator_accepts_the_clock() {
    let host = Host::new();
    let mut server = start(&host);
    let before = signed_at(&host);

    for _ in 0..2 {
        restart_with(&host, &mut server, "-30d");
        server.until_health(|report| report.contains("its clock has gone back"));
        let_tasks_run(&host);
        assert!(signed_at(&host) >= before);
    }

    server.stop();
    host.run(0, "service clean", "");
    server.start_again();
    until("new signatures", || signed_at(&host) < before - 29 * DAY_MICROS);
}

#[test]
fn second_server_contradicts_a_jump_ahead() {
    let (first, second) = (Host::new(), Host::new());
    let mut server = start(&first);
    second.init(0, &format!("--ns ns2.example.org=127.0.0.1 --secondary-of {}", first.dns));
    let _ns2 = second.start();
    first.run(0, "pool add-server", &second.read("etc/join-code"));
    // The start applies the edited pool file.
    restart_with(&first, &mut server, "+0");
    server.until_ready();
    let before = signed_at(&first);

    restart_with(&first, &mut server, "+30d");
    server.until_health(|report| report.contains("from another server's"));
    let_tasks_run(&first);
    assert!(signed_at(&first) < before + DAY_MICROS);
    assert_eq!(deleted_zones(&first), 1);

    set_clock(&first, "+0");
    server.until_ready();
}

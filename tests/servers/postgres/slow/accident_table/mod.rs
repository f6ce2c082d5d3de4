//! Each accident of PostgreSQL in each layout, while a client writes and validating resolvers ask every name server.
//!
//! It needs Unbound. The separate services also need RabbitMQ and BIND 9.

mod database;
mod protections;
mod resolvers;
mod site;
mod writer;

use std::collections::BTreeSet;
use std::time::Duration;

use hickory_proto::rr::RecordType;
use serde_json::Value;
use tokio::time::Instant;

use self::database::{Database, Event};
use self::resolvers::{Expected, Resolvers, ask};
use self::site::{Layout, Site};
use self::writer::{Writer, ZONE};
use crate::postgres::hosts::accidents::{AFTER_BACKUP, BEFORE_BACKUP, NEWER, administer};
use crate::support::wait::{until, until_some};

/// An accident may lose the changes that were first served this shortly before it.
const MAX_LOSS: Duration = Duration::from_secs(2);
const NOTHING_RECOVERED: &str = "nothing is left to decide\n";
const SIGNED_ZONES: [&str; 3] = [ZONE, "example.org.", "example.net."];

macro_rules! table {
    ($($module:ident: $layout:ident),*; $events:tt) => { $(table!($module, $layout, $events);)* };
    ($module:ident, $layout:ident, { $($test:ident: $event:ident,)* }) => {
        mod $module {
            $(#[tokio::test]
            async fn $test() {
                super::scenario(super::Layout::$layout, super::Event::$event).await;
            })*
        }
    };
}

table!(equal_hosts: EqualHosts, separate_services: SeparateServices; {
    lost_database_is_repaired_from_a_dump: LostDatabase,
    emptied_database_is_repaired_once_accepted: EmptiedDatabase,
    lagging_standby_is_repaired: LaggingStandby,
    former_primary_is_repaired_once_accepted: FormerPrimary,
    snapshot_of_a_machine_is_repaired: Snapshot,
    restart_recovers_nothing: Restart,
    clean_fail_over_recovers_nothing: CleanFailOver,
});

async fn scenario(layout: Layout, event: Event) {
    let mut database = Database::start(event).await;
    let mut site = Site::start(layout, database.url());
    log("preparing");
    prepare(&site);
    log("backing up");
    database.back_up(&site).await;
    log("working");
    let expected = work_for_a_day(&site);
    log("starting the writer and the resolvers");
    let writer = Writer::start(&site);
    let resolvers = Resolvers::start(&site, &writer, &expected);
    resolvers.until_all_have(writer.until_next_change());
    let served = resolvers.newest_served(Instant::now());
    until("the day's changes to be old enough", || {
        resolvers.newest_served(Instant::now() - MAX_LOSS) >= served
    });

    log("taking the database away");
    let last_kept = resolvers.newest_served(Instant::now() - MAX_LOSS);
    database.fail(&mut site, &resolvers).await;
    if event.loses_data() {
        writer.allow_loss(last_kept);
    }
    log("bringing the database back");
    database.bring_back(&mut site, &resolvers).await;

    log("waiting for the repair");
    site.until_ready();
    writer.until_each_api_takes_a_change();
    // A version that the database has wrong can stay hidden until its zone's next change.
    for zone in ["example.org", "example.net", "shop.example.net", "back.example", "again.example"] {
        administer(site.operator(), &[&format!("record set {zone} later A 192.0.2.8 --wait")]);
    }
    resolvers.until_all_have(writer.until_next_change());
    log("checking");
    let kept = writer.stop();
    assert_eq!(resolvers.stop(), Vec::<String>::new(), "older or invalid answers");
    expect_in_api(&site, &kept);
    for host in site.hosts() {
        assert!(host.run("zone list --token-file leaver.token").is_err_and(|text| text.contains("401")));
    }
    expect_report(&site, event);
}

/// Prints a step with its time, so that a failure's answers and log lines can be assigned to it.
fn log(step: &str) {
    eprintln!("{} {step}", jiff::Timestamp::now());
}

/// Makes what the backup has.
fn prepare(site: &Site) {
    let operator = site.operator();
    // With this TTL, a rollover takes seconds.
    let create = format!("zone create {ZONE} --ttl 1 --wait");
    administer(operator, &[&create, &format!("zone dnssec enable {ZONE} --key-scheme split")]);
    administer(operator, BEFORE_BACKUP);
    site.create_token("leaver", "leaver.token");
    for host in site.hosts() {
        std::fs::write(host.path("leaver.token"), operator.read("leaver.token")).unwrap();
        host.run("zone list --token-file leaver.token").unwrap();
    }
    until("the zone to be signed", || dnssec(site, ZONE)["ds"][0].is_string());
}

/// Makes the changes that the backup lacks. Returns what each name server must answer from then on.
fn work_for_a_day(site: &Site) -> Expected {
    let operator = site.operator();
    let old_keys = keys(site, ZONE);
    site.run("token revoke leaver").unwrap();
    administer(operator, &[&format!("zone dnssec rollover {ZONE} --role zsk")]);
    administer(operator, AFTER_BACKUP);
    until("the new ZSK to replace the old one", || {
        let keys = keys(site, ZONE);
        keys.len() == old_keys.len() && keys != old_keys
    });
    // This rollover stays unfinished, because no parent gets the new DS record.
    administer(operator, &[&format!("zone dnssec rollover {ZONE} --role ksk --wait")]);

    let mut expected = Expected::default();
    for (name, kind, data) in NEWER {
        expected.answers.push((name, kind, data.split_terminator(',').map(String::from).collect()));
    }
    for zone in SIGNED_ZONES {
        let keys = keys(site, zone);
        let entry_keys = keys.iter().filter(|key| key.starts_with("257 "));
        expected.anchors.extend(entry_keys.map(|key| format!("{zone} DNSKEY {key}")));
        expected.answers.push((zone, RecordType::DNSKEY, keys));
    }
    for &server in site.name_servers() {
        for (name, kind, data) in &expected.answers {
            until(&format!("{name} {kind} {data:?} on {server}"), || {
                ask(server, name, *kind).is_some_and(|answer| answer.data == *data)
            });
        }
    }
    expected
}

fn dnssec(site: &Site, zone: &str) -> Value {
    site.read(&format!("zone dnssec show {zone}"))
}

/// The data of a zone's DNSKEY records, as the API has them.
fn keys(site: &Site, zone: &str) -> BTreeSet<String> {
    let shown = dnssec(site, zone);
    shown["keys"].as_array().unwrap().iter().map(|key| key["dnskey"].as_str().unwrap().to_owned()).collect()
}

/// Asserts that the API has the day's changes, and these names of the writer.
fn expect_in_api(site: &Site, written: &[String]) {
    for (name, _, data) in NEWER {
        let (_, zone) = name.split_once('.').unwrap();
        assert_eq!(site.addresses(zone).get(name).map_or("", String::as_str), data, "{name}");
    }
    let stored = site.addresses(ZONE);
    let lost = Vec::from_iter(written.iter().filter(|name| !stored.contains_key(*name)));
    assert!(lost.is_empty(), "the API lacks {lost:?}");
}

fn expect_report(site: &Site, event: Event) {
    let listed = site.run("db recover").unwrap();
    if event.loses_data() {
        for zone in ["example.org.", "example.net.", "shop.example.net.", "back.example.", "again.example."] {
            assert!(
                listed.lines().any(|line| line.starts_with(&format!("{zone} was recovered"))),
                "{listed}"
            );
        }
        let has_returned = listed.contains("gone.example. was deleted after the backup");
        assert_eq!(has_returned, event != Event::EmptiedDatabase, "{listed}");
        until("the recovery in the status", || {
            site.run("status").is_err_and(|text| text.contains("zones were recovered from the local copy"))
        });
        // A host may have the writer's last change alone, and offer it after the writer has resumed on another.
        site.run(&format!("db recover {ZONE} --dismiss")).unwrap();
        let left = site.run("db recover --dismiss").unwrap();
        assert!(left.ends_with(NOTHING_RECOVERED), "{left}");
    } else {
        assert_eq!(listed, NOTHING_RECOVERED);
    }
    if matches!(event, Event::LaggingStandby | Event::CleanFailOver) {
        until("the status to warn only of the standby", || {
            site.run("status").is_err_and(|text| text.contains("Findings: 1\n  standby: "))
        });
        return;
    }
    let status = until_some("the status to warn of nothing", || site.run("status").ok());
    assert!(status.contains("OK: no problems"), "{status}");
}

//! The database goes back, and the hosts repair it. `slow/accident_table` has the other ways.

use std::process::Command;

use hickory_proto::rr::RecordType;

use crate::support::hosts::{Host, empty_hosts, start_cluster};
use crate::support::postgres::Postgres;
use crate::support::wait::{until, until_async};

pub(in crate::postgres) const BEFORE_BACKUP: &[&str] = &[
    "zone create example.org",
    "zone create gone.example",
    "zone create again.example",
    "zone create back.example",
    "record set back.example www A 192.0.2.10",
    "record set example.org old A 192.0.2.9",
    "record set example.org www A 192.0.2.1 --wait",
    // Last, because a restore moves the last change in the feed.
    "zone delete back.example --yes --wait",
];

pub(in crate::postgres) const AFTER_BACKUP: &[&str] = &[
    "zone delete gone.example --yes --wait",
    "zone delete again.example --yes --wait",
    "zone create again.example",
    "record set again.example www A 192.0.2.6",
    "zone undelete back.example",
    "zone dnssec enable example.org",
    "zone create example.net",
    "zone dnssec enable example.net",
    "zone create shop.example.net",
    "record set shop.example.net www A 192.0.2.5",
    "record set example.net www A 192.0.2.4 --wait",
    "record set example.org www A 192.0.2.2",
    "record delete example.org old A",
    "record set example.org vpn A 192.0.2.3 --wait",
];

/// What the hosts answer after [`AFTER_BACKUP`]. An empty text stands for no records.
pub(in crate::postgres) const NEWER: [(&str, RecordType, &str); 7] = [
    ("www.example.org.", RecordType::A, "192.0.2.2"),
    ("vpn.example.org.", RecordType::A, "192.0.2.3"),
    ("old.example.org.", RecordType::A, ""),
    ("www.example.net.", RecordType::A, "192.0.2.4"),
    ("www.shop.example.net.", RecordType::A, "192.0.2.5"),
    ("www.back.example.", RecordType::A, "192.0.2.10"),
    ("www.again.example.", RecordType::A, "192.0.2.6"),
];

pub(in crate::postgres) fn administer(host: &Host, commands: &[&str]) {
    for command in commands {
        host.as_admin(command).unwrap_or_else(|error| panic!("{command}: {error}"));
    }
}

/// Makes what the backup has, with a token that is in the file `leaver.token`.
pub(in crate::postgres) fn prepare(host: &Host) {
    administer(host, BEFORE_BACKUP);
    let token = host.run("token create leaver --project admin --roles admin").unwrap();
    std::fs::write(host.path("leaver.token"), token).unwrap();
}

/// Returns the keys of the signed zones, once every host has everything in its state folder.
pub(in crate::postgres) async fn work_for_a_day(hosts: &[Host]) -> Vec<Vec<String>> {
    hosts[0].run("token revoke leaver").unwrap();
    administer(&hosts[0], AFTER_BACKUP);
    for host in hosts {
        until_async("the newer answers", async || older_answer(host).await.is_none()).await;
        until("the local copy", || {
            host.run("db export-copy zones").is_ok() && host.read("zones/example.org.zone").contains("vpn")
        });
    }
    keys(&hosts[0]).await
}

async fn keys(host: &Host) -> Vec<Vec<String>> {
    let mut keys = Vec::new();
    for zone in ["example.org.", "example.net."] {
        let mut of_zone = host.ask(zone, RecordType::DNSKEY).await.unwrap();
        assert!(!of_zone.is_empty(), "{zone} is not signed");
        of_zone.sort();
        keys.push(of_zone);
    }
    keys
}

async fn older_answer(host: &Host) -> Option<String> {
    for (name, kind, wanted) in NEWER {
        let answer = host.ask(name, kind).await;
        if answer.clone().unwrap_or_default().concat() != wanted {
            return Some(format!("{name}: {answer:?}"));
        }
    }
    None
}

/// Waits until each host takes changes again. No answer may go back meanwhile, and nothing may be lost.
async fn expect_repair(hosts: &[Host], signed_with: &[Vec<String>]) {
    for (number, writer) in hosts.iter().enumerate() {
        until_async("the host to take a change", async || {
            for host in hosts {
                assert_eq!(older_answer(host).await, None);
                assert_eq!(keys(host).await, signed_with);
            }
            writer.as_admin(&format!("record set example.net host{number} A 192.0.2.7")).is_ok()
        })
        .await;
    }
    administer(&hosts[0], &["record set example.org later A 192.0.2.8 --wait"]);
    for host in hosts {
        assert_eq!(older_answer(host).await, None);
        assert_eq!(keys(host).await, signed_with);
    }
    let records = hosts[0].as_admin("record list example.org").unwrap();
    assert!(records.contains("192.0.2.3") && !records.contains("192.0.2.9"), "{records}");
    assert!(hosts[0].run("zone list --token-file leaver.token").unwrap_err().contains("401"));

    let listed = hosts[0].run("db recover").unwrap();
    assert!(listed.contains("example.org. was recovered") && !listed.contains("saved"), "{listed}");
    assert!(listed.contains("gone.example. was deleted after the backup"), "{listed}");
    assert!(status(&hosts[0]).contains("zones were recovered from the local copy"));
    hosts[0].run("db recover --dismiss").unwrap();
    until("the report to end", || !status(&hosts[0]).contains("recover"));
}

pub(in crate::postgres) fn status(host: &Host) -> String {
    host.run("status").unwrap_or_else(|text| text)
}

pub(in crate::postgres) fn name_of(url: &str) -> &str {
    url.rsplit('/').next().unwrap().split('?').next().unwrap()
}

pub(in crate::postgres) fn with_dump(host: &Host, program: &str, url: &str, options: &[&str]) {
    let mut command = Command::new(program);
    assert!(command.args(["--dbname", url]).args(options).arg(host.path("dump")).status().unwrap().success());
}

pub(in crate::postgres) fn dump(host: &Host, url: &str) {
    with_dump(host, "pg_dump", url, &["--format=custom", "--file"]);
}

/// Returns the URL of a new database with the dump.
pub(in crate::postgres) async fn load_dump(host: &Host) -> String {
    let url = Postgres::shared().database().await;
    with_dump(host, "pg_restore", &url, &["--single-transaction"]);
    url
}

pub(in crate::postgres) async fn replace(url: &str, by: &str) {
    let (name, admin) = (name_of(url), Postgres::shared().client("postgres").await);
    admin.batch_execute(&format!("DROP DATABASE {name} WITH (FORCE)")).await.unwrap();
    admin.batch_execute(&format!("ALTER DATABASE {} RENAME TO {name}", name_of(by))).await.unwrap();
}

#[tokio::test]
async fn running_hosts_repair_a_dump_as_one_edit() {
    let (url, mut hosts) = (Postgres::shared().database().await, empty_hosts::<3>());
    // Every query must be answered. With a shorter interval than this default, a host that a busy machine has held up
    // for 6 s yields to the others.
    hosts.iter_mut().for_each(|host| host.variables = &[("ORDAIN__HEARTBEAT__INTERVAL", "10s")]);
    let _processes = start_cluster(&hosts, &url);
    prepare(&hosts[0]);
    dump(&hosts[0], &url);
    let keys = work_for_a_day(&hosts).await;

    replace(&url, &load_dump(&hosts[0]).await).await;
    until("the recovery", || status(&hosts[0]).contains("zone undo --edit"));
    let advice = status(&hosts[0]);
    expect_repair(&hosts, &keys).await;

    let undo = advice.split('`').find_map(|part| part.strip_prefix("ordain zone undo")).unwrap();
    administer(&hosts[0], &[&format!("zone undo{undo} --yes --wait")]);
    assert_eq!(hosts[0].ask("www.example.org.", RecordType::A).await.unwrap(), ["192.0.2.1"]);
}

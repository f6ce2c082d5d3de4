//! The database is emptied, a host has a wrong clock, or its process is stopped.

use std::collections::BTreeSet;
use std::process::Command;

use hickory_proto::rr::RecordType;

use crate::support::hosts::{Host, empty_hosts, start_cluster};
use crate::support::netns::other_time;
use crate::support::part::Part;
use crate::support::postgres::Postgres;
use crate::support::producers;
use crate::support::wait::until;

fn create_first_zone(hosts: &[Host]) {
    hosts[0].as_admin("zone create example.org --wait").unwrap();
    for host in hosts {
        until("the host to record its database", || host.path("data/coordinator/database").exists());
    }
}

async fn empty(url: &str) {
    let name = url.rsplit('/').next().unwrap().split('?').next().unwrap();
    let admin = Postgres::shared().client("postgres").await;
    admin.batch_execute(&format!("DROP DATABASE {name} WITH (FORCE)")).await.unwrap();
    admin.batch_execute(&format!("CREATE DATABASE {name}")).await.unwrap();
}

#[tokio::test]
async fn hosts_answer_from_memory_until_a_restore_has_finished() {
    let url = Postgres::shared().database().await;
    let hosts = empty_hosts::<3>();
    let mut processes = start_cluster(&hosts, &url);
    create_first_zone(&hosts);
    let dump = hosts[0].path("dump");
    let run = |program: &str, options: &[&str]| {
        assert!(
            Command::new(program)
                .args(["--dbname", &url])
                .args(options)
                .arg(&dump)
                .status()
                .unwrap()
                .success()
        );
    };
    run("pg_dump", &["--format=custom", "--file"]);
    let list = Command::new("pg_restore").arg("--list").arg(&dump).output().unwrap().stdout;
    let list = String::from_utf8(list).unwrap();
    assert!(list.lines().last().unwrap().contains("FK CONSTRAINT public zone_versions"), "{list}");

    empty(&url).await;
    run("pg_restore", &["--section=pre-data", "--section=data"]);
    // With `--jobs`, the last foreign key can be there before a large table is complete.
    let restore_part = |is_early: bool| {
        let is_chosen = |line: &&str| {
            ["CONSTRAINT public zones ", "CONSTRAINT public zone_versions "]
                .iter()
                .any(|one| line.contains(one))
                && !line.contains("FK CONSTRAINT public zones ")
        };
        let part = hosts[0].path("list");
        let lines = Vec::from_iter(list.lines().filter(|line| is_chosen(line) == is_early));
        std::fs::write(&part, lines.join("\n")).unwrap();
        run("pg_restore", &["--section=post-data", "--use-list", part.to_str().unwrap()]);
    };
    restore_part(true);
    // A process that starts now reads the database afresh.
    processes[0].stop();
    processes[0].start_again();
    for process in &mut processes {
        process.until_health(|report| report.contains("pg_restore"));
    }
    assert!(hosts[1].ask("ns1.example.org.", RecordType::A).await.is_ok());
    restore_part(false);
    processes.iter_mut().for_each(Part::until_ready);
    hosts[0].as_admin("record set example.org www A 192.0.2.1 --wait").unwrap();
}

#[tokio::test]
async fn emptied_database_is_left_alone_until_the_operator_accepts_it() {
    let url = Postgres::shared().database().await;
    let hosts = empty_hosts::<3>();
    let mut processes = start_cluster(&hosts, &url);
    create_first_zone(&hosts);
    assert!(hosts[0].run("db accept-empty").unwrap_err().contains("has zones"));
    let name_servers = || {
        let pool = hosts[0].run("pool show").unwrap();
        let lines = pool.lines().filter(|line| line.contains("hostname") || line.contains("127.0.0."));
        BTreeSet::from_iter(lines.map(str::to_owned))
    };
    let before = name_servers();
    assert!(before.iter().any(|line| line.contains("ns3.example.org.")), "{before:?}");

    processes[0].stop();
    let status = hosts[0].run("status").unwrap_err();
    assert!(status.starts_with("CRITICAL: ns1.example.org answers no DNS"), "{status}");
    empty(&url).await;
    processes[0].start_again();
    for process in &mut processes {
        process.until_health(|report| report.contains("ordain db accept-empty"));
    }
    assert!(hosts[0].run("db status").unwrap().contains("schema: none"));
    hosts[0].run("db migrate").unwrap();
    assert!(hosts[0].run("doctor").unwrap_err().contains("ordain db accept-empty"));
    for host in &hosts[1..] {
        assert!(host.as_admin("zone create lost.example.com").is_err());
        let status = host.run("status").unwrap_err();
        assert!(status.contains("DNS on this host: answers, with data that is"), "{status}");
        assert!(host.ask("example.org.", RecordType::SOA).await.is_ok());
        assert!(host.ask("ns1.example.org.", RecordType::A).await.is_ok());
    }

    assert!(hosts[1].run("db accept-empty").unwrap().contains("the hosts recover the zones"));
    processes.iter_mut().for_each(Part::until_ready);
    processes[2].stop();
    processes[2].start_again();
    processes[2].until_ready();
    assert!(hosts[2].ask("ns1.example.org.", RecordType::A).await.is_ok());
    assert!(hosts[2].run("db recover").unwrap().contains("example.org. was recovered"));
    assert_eq!(name_servers(), before);
    assert!(hosts[2].run("cluster join-file -").is_ok(), "the database must keep the pool");
}

#[tokio::test]
async fn host_with_a_wrong_clock_has_no_shards_and_leaves_the_signing_to_the_others() {
    let hosts = empty_hosts::<3>();
    let mut processes = start_cluster(&hosts, &Postgres::shared().database().await);
    let [healthy, _, odd] = &mut processes[..] else { unreachable!() };
    hosts[0].as_admin("zone create example.org --wait").unwrap();
    hosts[0].as_admin("zone dnssec enable example.org").unwrap();

    let clock = hosts[2].path("clock");
    std::fs::write(&clock, "+2h\n").unwrap();
    odd.stop();
    odd.set_variables(other_time(&clock));
    odd.start_again();
    odd.until_health(|report| report.contains("this host signs no zone"));
    until("a write", || hosts[2].as_admin("record set example.org www A 192.0.2.1").is_ok());
    until("the change to be ACTIVE", || hosts[0].as_admin("zone list").unwrap().contains("ACTIVE"));
    assert!(hosts[0].ask("www.example.org.", RecordType::A).await.is_ok());
    assert!(odd.log().contains("this central may not sign"), "{}", odd.log());
    let status = hosts[0].run("status").unwrap_or_else(|text| text);
    assert!(!status.contains("dated in the future"), "{status}");
    until("the shards to move", || odd.log().contains("left the producer group"));
    producers::until(healthy, "two producers", |all| all.len() == 2);

    std::fs::write(&clock, "+0\n").unwrap();
    odd.until_ready();
    producers::until(healthy, "the shards to return", |all| all.len() == 3);
}

/// Only differences count, so moving two hosts ahead is the same as a machine with a host and the database behind.
#[tokio::test]
async fn host_that_shares_a_wrong_clock_with_the_database_is_outvoted() {
    let hosts = empty_hosts::<3>();
    let mut processes = start_cluster(&hosts, &Postgres::shared().database().await);
    hosts[0].as_admin("zone create example.org --wait").unwrap();

    let clock = hosts[1].path("clock");
    std::fs::write(&clock, "+2h\n").unwrap();
    for process in &mut processes[1..] {
        process.stop();
        process.set_variables(other_time(&clock));
        process.start_again();
    }
    processes[0].until_health(|report| report.contains("from those of most hosts"));
    processes[1..].iter_mut().for_each(Part::until_ready);

    hosts[1].as_admin("zone dnssec enable example.org").unwrap();
    hosts[1].as_admin("record set example.org www A 192.0.2.1 --wait").unwrap();
    let status = || hosts[1].run("status").unwrap_or_else(|text| text);
    until("the database's clock to be blamed", || status().contains("the clock of the database's host is"));
    let status = status();
    assert!(status.contains("the clock of ns1.example.org is"), "{status}");
    for wrong in ["the clock of ns2", "the clock of ns3", "dated in the future"] {
        assert!(!status.contains(wrong), "{status}");
    }
}

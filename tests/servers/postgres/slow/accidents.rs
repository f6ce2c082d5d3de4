//! The database of three equal hosts goes back, and a person decides which records count.

use hickory_proto::rr::RecordType;

use crate::postgres::hosts::accidents::{
    administer, dump, load_dump, prepare, replace, status, work_for_a_day,
};
use crate::support::hosts::{empty_hosts, start_cluster};
use crate::support::part::Part;
use crate::support::postgres::Postgres;
use crate::support::wait::{until, until_async};

#[tokio::test]
async fn newer_copy_of_a_zone_that_was_edited_since_is_saved_for_a_person() {
    let (url, hosts) = (Postgres::shared().database().await, empty_hosts::<3>());
    let mut processes = start_cluster(&hosts, &url);
    prepare(&hosts[0]);
    dump(&hosts[0], &url);
    administer(&hosts[0], &["record set example.org noon A 192.0.2.2 --wait"]);
    processes[1..].iter_mut().for_each(Part::stop);
    administer(&hosts[0], &["record set example.org evening A 192.0.2.3"]);
    until_async("the change", async || hosts[0].ask("evening.example.org.", RecordType::A).await.is_ok())
        .await;
    processes[0].stop();

    replace(&url, &load_dump(&hosts[0]).await).await;
    processes[1..].iter_mut().for_each(Part::start_again);
    std::fs::copy(hosts[0].path("admin.token"), hosts[1].path("first.token")).unwrap();
    until("a change", || {
        hosts[1].run("record set example.org www A 192.0.2.4 --token-file first.token").is_ok()
    });
    processes[0].start_again();
    processes[0].until_ready();

    assert!(status(&hosts[0]).contains("versions of zones that the database lacks are saved"));
    let shown = hosts[1].run("db recover example.org").unwrap();
    assert!(shown.contains("+ evening.example.org. ") && !shown.contains("noon"), "{shown}");
    assert!(hosts[1].run("db recover --dismiss").unwrap().contains("has a saved version"));
    hosts[1].run("db recover example.org --apply").unwrap();
    until_async("the version", async || hosts[2].ask("evening.example.org.", RecordType::A).await.is_ok())
        .await;
    assert!(hosts[1].run("db recover example.org").unwrap_err().contains("is saved"));
}

#[tokio::test]
async fn restore_on_purpose_takes_back_records_but_no_revocation_or_key() {
    let (url, hosts) = (Postgres::shared().database().await, empty_hosts::<3>());
    let _processes = start_cluster(&hosts, &url);
    prepare(&hosts[0]);
    dump(&hosts[0], &url);
    let keys = work_for_a_day(&hosts).await;

    assert!(hosts[0].run(&format!("db restore {url}")).unwrap_err().contains("the database itself"));
    let backup = load_dump(&hosts[0]).await;
    hosts[0].run(&format!("db restore {backup}")).unwrap();
    replace(&url, &backup).await;
    for host in &hosts {
        let old = async || {
            host.ask("www.example.org.", RecordType::A).await.is_ok_and(|found| found == ["192.0.2.1"])
        };
        until_async("the backup's record", old).await;
        let mut found = host.ask("example.org.", RecordType::DNSKEY).await.unwrap();
        found.sort();
        assert_eq!(found, keys[0]);
    }
    assert!(hosts[0].run("zone list --token-file leaver.token").unwrap_err().contains("401"));
    assert_eq!(hosts[0].run("db recover").unwrap(), "nothing is left to decide\n");
}

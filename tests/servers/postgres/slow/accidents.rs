//! The database of three equal hosts goes back, by accident or on purpose.

use hickory_proto::rr::RecordType;

use crate::postgres::hosts::accidents::{
    administer, dump, expect_repair, load_dump, name_of, older_answer, prepare, replace, status,
    work_for_a_day,
};
use crate::support::hosts::{empty_hosts, start_cluster};
use crate::support::part::Part;
use crate::support::postgres::Postgres;
use crate::support::wait::{until, until_async};

#[tokio::test]
async fn starting_hosts_repair_a_snapshot() {
    let (url, hosts) = (Postgres::shared().database().await, empty_hosts::<3>());
    let mut processes = start_cluster(&hosts, &url);
    prepare(&hosts[0]);
    dump(&hosts[0], &url);
    let keys = work_for_a_day(&hosts).await;

    processes.iter_mut().for_each(Part::stop);
    replace(&url, &load_dump(&hosts[0]).await).await;
    // A snapshot has the identity that is stored in it.
    let client = Postgres::shared().client(name_of(&url)).await;
    client
        .batch_execute("UPDATE database_identity SET identity = current_database_identity()")
        .await
        .unwrap();
    processes.iter_mut().for_each(Part::start_again);
    processes.iter_mut().for_each(Part::until_ready);
    expect_repair(&hosts, &keys).await;
}

#[tokio::test]
async fn former_primary_waits_for_a_person_also_after_a_restart() {
    let (old, hosts) = (Postgres::start(&["fsync=off"]), empty_hosts::<3>());
    let url = old.database().await;
    let new = old.replica();
    let (own, both) = (format!(":{}/", old.port()), format!(":{},127.0.0.1:{}/", old.port(), new.port()));
    let mut processes = start_cluster(&hosts, &url.replace(&own, &both));
    prepare(&hosts[0]);
    assert!(hosts[0].run("db recover --former-primary").unwrap_err().contains("nothing was changed"));
    old.stop();
    new.promote().await;
    for host in &hosts {
        until("the fail-over", || host.as_admin("record set example.org www A 192.0.2.1").is_ok());
    }
    assert_eq!(hosts[0].run("db recover").unwrap(), "nothing is left to decide\n");
    let keys = work_for_a_day(&hosts).await;

    processes.iter_mut().for_each(Part::stop);
    new.stop();
    old.start_again();
    processes.iter_mut().for_each(Part::start_again);
    for (process, host) in processes.iter_mut().zip(&hosts) {
        process.until_health(|report| report.contains("ordain db recover --former-primary"));
        until("the copy to be served", || status(host).contains("DNS on this host: answers"));
        until_async("answers from the copy", async || older_answer(host).await.is_none()).await;
    }
    assert!(hosts[0].as_admin("record set example.org early A 192.0.2.1").is_err());
    hosts[1].run("db recover --former-primary").unwrap();
    expect_repair(&hosts, &keys).await;
}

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

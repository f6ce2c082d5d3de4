//! The database of three equal hosts goes back, and a person decides which records count.

use hickory_proto::rr::RecordType;
use serde_json::Value;

use crate::postgres::hosts::accidents::{
    administer, dump, load_dump, name_of, prepare, replace, status, work_for_a_day,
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
    let noon = jiff::Timestamp::now().as_microsecond();
    administer(&hosts[0], &["record set example.org noon A 192.0.2.2 --wait"]);
    // A host may lose its last second.
    until("the second host's mark", || {
        let memory: Value = serde_json::from_str(&hosts[1].read("data/coordinator/database.json")).unwrap();
        memory["mark"].as_i64() >= Some(noon)
    });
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
    processes.iter_mut().for_each(Part::until_ready);

    assert!(status(&hosts[0]).contains("versions of zones that the database lacks are saved"));
    let shown = hosts[1].run("db recover example.org").unwrap();
    assert!(shown.contains("+ evening.example.org. ") && !shown.contains("noon"), "{shown}");
    assert!(hosts[1].run("db recover --dismiss").unwrap().contains("has a saved version"));
    hosts[1].run("db recover example.org --apply").unwrap();
    until_async("the version", async || hosts[2].ask("evening.example.org.", RecordType::A).await.is_ok())
        .await;
    assert_eq!(hosts[2].ask("www.example.org.", RecordType::A).await.unwrap(), ["192.0.2.4"]);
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
    hosts[0].run(&format!("db restore {}", load_dump(&hosts[0]).await)).unwrap();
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

#[tokio::test]
async fn wrong_dump_is_not_served_and_the_right_one_is_still_repaired() {
    let (url, hosts) = (Postgres::shared().database().await, empty_hosts::<3>());
    let mut processes = start_cluster(&hosts, &url);
    prepare(&hosts[0]);
    dump(&hosts[0], &url);
    work_for_a_day(&hosts).await;
    assert!(hosts[0].run("db recover --other-database").unwrap_err().contains("nothing was changed"));
    let wrong_dump = async || {
        let other = load_dump(&hosts[0]).await;
        let client = Postgres::shared().client(name_of(&other)).await;
        // `ordain db detach` leaves both behind.
        let sql = "UPDATE deployment SET database_id = 'staging'; \
                   UPDATE database_mark SET accepted_at = extract(epoch FROM now()) * 1000000";
        client.batch_execute(sql).await.unwrap();
        other
    };
    let expect_refusal = async || {
        for host in &hosts {
            until("the refusal", || status(host).contains("--other-database"));
            until("the name server", || std::net::TcpStream::connect(host.dns).is_ok());
            let ask = async || host.ask("www.example.org.", RecordType::A).await;
            until_async("an answer", async || ask().await.is_ok()).await;
            assert_eq!(ask().await.unwrap(), ["192.0.2.2"]);
            assert!(host.run("db recover").unwrap_err().contains("--other-database"));
        }
    };

    let other = wrong_dump().await;
    replace(&url, &Postgres::shared().database().await).await;
    for host in &hosts {
        until("the empty database", || status(host).contains("is empty, but"));
    }
    assert!(hosts[0].run("db recover").unwrap_err().contains("db accept-empty"));
    replace(&url, &other).await;
    expect_refusal().await;
    replace(&url, &load_dump(&hosts[0]).await).await;
    until("the recovery", || {
        hosts[0].as_admin("record list example.org").is_ok_and(|all| all.contains("vpn"))
    });
    for host in &hosts {
        until("the host to resume", || !status(host).contains("has gone back"));
    }

    // A new URL is no better a sign that the dump is the right one.
    let other = wrong_dump().await;
    processes.iter_mut().for_each(Part::stop);
    for (host, process) in hosts.iter().zip(&mut processes) {
        std::fs::write(host.path("ordain.toml"), host.read("ordain.toml").replace(&url, &other)).unwrap();
        process.start_again();
    }
    expect_refusal().await;
    hosts[1].run("db recover --other-database").unwrap();
    let has_other_data = async || {
        hosts[2].ask("www.example.org.", RecordType::A).await.is_ok_and(|found| found == ["192.0.2.1"])
    };
    until_async("the other deployment's record", has_other_data).await;
}

#[tokio::test]
async fn restore_that_no_ledger_survives_offers_to_revoke_every_credential() {
    let (url, hosts) = (Postgres::shared().database().await, empty_hosts::<3>());
    let mut processes = start_cluster(&hosts, &url);
    prepare(&hosts[0]);
    dump(&hosts[0], &url);
    hosts[0].run("token revoke leaver").unwrap();
    processes.iter_mut().for_each(Part::stop);
    for host in &hosts {
        for file in ["database", "database.json", "ledger.db", "zones.db"] {
            drop(std::fs::remove_file(host.path(&format!("data/coordinator/{file}"))));
        }
    }
    replace(&url, &load_dump(&hosts[0]).await).await;
    processes.iter_mut().for_each(Part::start_again);

    until("the warning", || status(&hosts[0]).contains("no ledger has survived"));
    assert!(hosts[0].run("db recover").unwrap().contains("static token leaver"));
    hosts[0].run("db recover --revoke-credentials").unwrap();
    until("the revocation", || {
        hosts[0].run("zone list --token-file leaver.token").is_err_and(|text| text.contains("401"))
    });
    assert_eq!(hosts[0].run("db recover").unwrap(), "nothing is left to decide\n");
}

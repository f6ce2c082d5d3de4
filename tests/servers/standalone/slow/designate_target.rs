//! A real Designate as the target of Ordain's `designate` driver, and as the server of `ordain-client`.

use std::net::{SocketAddr, TcpStream};

use hickory_proto::rr::RecordType;
use ordain_domain::dns::host_port::HostPort;
use serde_json::{Value, json};

use crate::support::client::Client as _;
use crate::support::designate::Designate;
use crate::support::dns::answer;
use crate::support::mariadb::MariaDb;
use crate::support::ports::free_port;
use crate::support::rabbitmq::Rabbit;
use crate::support::server::{Server, configure, run};
use crate::support::update::create_zone;
use crate::support::wait::until;

/// A pool file with one target, whose name server is `server`.
fn pool(driver: &str, master: SocketAddr, server: SocketAddr, mut options: Value) -> String {
    let address = |at: SocketAddr| json!({"host": at.ip(), "port": at.port()});
    (options["host"], options["port"]) = (json!(server.ip()), json!(server.port()));
    json!([{
        "name": "default",
        "ns_records": [{"hostname": "ns1.example.net.", "priority": 1}],
        "nameservers": [address(server)],
        "targets": [{"type": driver, "masters": [address(master)], "options": options}],
    }])
    .to_string()
}

/// Its own mdns is the name server of its pool.
fn start_designate(database: &MariaDb, rabbit: &Rabbit) -> Designate {
    let mut designate = Designate::start(&database.root_url(), rabbit.address());
    until("Designate listens", || {
        assert!(designate.is_running(), "{}", designate.log());
        TcpStream::connect(designate.api).is_ok() && TcpStream::connect(designate.mdns).is_ok()
    });
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("pools.yaml");
    std::fs::write(&file, pool("fake", designate.mdns, designate.mdns, json!({}))).unwrap();
    designate.manage(&["pool", "update", "--file", file.to_str().unwrap()]);
    designate
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn client_crate_works_with_designate() {
    let (database, rabbit) = (MariaDb::start(&[]).await, Rabbit::start());
    let designate = start_designate(&database, &rabbit);
    let client = ordain_client::Client::new(&format!("http://{}/v2", designate.api), "unchecked").unwrap();
    crate::standalone::client_crate::shared::run(client).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn changes_arrive_or_the_zone_says_why_not() {
    let (database, rabbit) = (MariaDb::start(&[]).await, Rabbit::start());
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("pools.yaml");
    let designate = start_designate(&database, &rabbit);

    // NOTIFY comes from 127.0.0.1, which is then not the master. Designate refuses it and does not query port 53, so
    // only the driver's requests can make it transfer.
    let (api, mdns) = (free_port(), SocketAddr::from(([127, 0, 0, 2], free_port().port())));
    let config = configure(folder.path(), api, mdns, "");
    let options = json!({"endpoint": format!("http://{}", designate.api), "auth_token": "unchecked"});
    std::fs::write(&file, pool("designate", mdns, designate.mdns, options)).unwrap();
    run(&["db", "migrate", "--config", config.to_str().unwrap()]).unwrap();
    run(&["pool", "update", "--config", config.to_str().unwrap(), "--file", file.to_str().unwrap()]).unwrap();
    let ordain = Server::configured(folder.path(), api, mdns);

    let name_server = HostPort::new("127.0.0.1", designate.mdns.port());
    let served = async |name: &str| answer(&name_server, name, RecordType::A, false).await;
    let zone = create_zone(&ordain, "example.org.");
    let add = |name: &str, kind: &str, data: &str| {
        let set = json!({"name": name, "type": kind, "records": [data]});
        format!("{zone}/recordsets/{}", ordain.post(&format!("{zone}/recordsets"), &set).is(202).id())
    };
    ordain.until_status(&zone, "ACTIVE");
    add("www.example.org.", "A", "192.0.2.1");
    ordain.until_status(&zone, "ACTIVE");
    assert_eq!(served("www.example.org.").await.unwrap(), ["192.0.2.1"], "{}", designate.log());

    let refusal = ordain.put(&format!("{zone}/dnssec"), json!({"enabled": true})).is(409).body;
    assert!(refusal["message"].as_str().unwrap().contains("cannot serve signed zones"), "{refusal}");

    let unknown = add("host.example.org.", "HINFO", "\"x86\" \"Linux\"");
    add("late.example.org.", "A", "192.0.2.2");
    let reason = ordain.until_status(&zone, "ERROR")["status_reason"].to_string();
    assert!(reason.contains("Designate cannot store the HINFO recordset host.example.org."), "{reason}");
    assert!(served("late.example.org.").await.is_err());
    ordain.delete(&unknown).is(202);
    ordain.until_status(&zone, "ACTIVE");
    assert_eq!(served("late.example.org.").await.unwrap(), ["192.0.2.2"]);

    ordain.delete(&zone).is(202);
    ordain.until(&zone, |status, _| status == 404);
    assert!(served("www.example.org.").await.is_err());
}

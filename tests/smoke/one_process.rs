//! `ordain dev` on SQLite: changes are served over DNS, and survive a crash.

use hickory_proto::op::ResponseCode;
use hickory_proto::rr::RecordType;
use serde_json::json;
use tokio::time::Instant;

use crate::support::client::Client as _;
use crate::support::dns::answer;
use crate::support::server::Server;
use crate::support::update::create_zone;

#[tokio::test]
async fn created_records_resolve_over_udp_and_tcp() {
    let folder = tempfile::tempdir().unwrap();
    let server = Server::dev(folder.path());
    let zone = create_zone(&server, "example.org.");
    let records =
        json!({"name": "www.example.org.", "type": "A", "records": ["192.0.2.1", "192.0.2.2"], "ttl": 60});
    let recordset = server.post(&format!("{zone}/recordsets"), &records).is(202).body;
    server.until_status(&zone, "ACTIVE");
    let recordset = format!("{zone}/recordsets/{}", recordset["id"].as_str().unwrap());
    server.until_status(&recordset, "ACTIVE");
    for tcp in [false, true] {
        let found = answer(&server.dns(), "www.example.org.", RecordType::A, tcp).await;
        assert_eq!(found, Ok(vec![String::from("192.0.2.1"), String::from("192.0.2.2")]));
        assert_eq!(
            answer(&server.dns(), "absent.example.org.", RecordType::A, tcp).await,
            Err(ResponseCode::NXDomain)
        );
        assert_eq!(
            answer(&server.dns(), "example.net.", RecordType::A, tcp).await,
            Err(ResponseCode::Refused)
        );
    }

    server.delete(&zone).is(202);
    server.until(&zone, |status, _| status == 404);
    assert_eq!(
        answer(&server.dns(), "www.example.org.", RecordType::A, false).await,
        Err(ResponseCode::Refused)
    );
}

#[tokio::test]
async fn acknowledged_changes_survive_crash() {
    let folder = tempfile::tempdir().unwrap();
    let mut server = Server::dev(folder.path());
    let zone = create_zone(&server, "kept.example.");
    let paths: Vec<String> = (0..20)
        .map(|number| {
            let name = format!("host{number}.kept.example.");
            let records = json!({"name": name, "type": "A", "records": [format!("192.0.2.{number}")]});
            server.post(&format!("{zone}/recordsets"), &records).is(202);
            name
        })
        .collect();
    // Kill immediately, before the last changes are published.
    server.kill();
    server.start_again();
    for (number, name) in paths.iter().enumerate() {
        let started = Instant::now();
        let wanted = Ok(vec![format!("192.0.2.{number}")]);
        while answer(&server.dns(), name, RecordType::A, false).await != wanted {
            assert!(started.elapsed() < crate::support::wait::LIMIT, "{name} is lost\n{}", server.log());
        }
    }
    server.until_status(&zone, "ACTIVE");
}

//! The life of a server for tests. `ephemeral/controls.rs` has the scenarios of the controls themselves.

use std::net::TcpStream;
use std::time::Duration;

use hickory_proto::op::ResponseCode;
use hickory_proto::rr::RecordType;
use ordain_client::ephemeral::Behaviour;
use ordain_domain::dns::host_port::HostPort;

use super::{create_zone, host, options};
use crate::support::dns::answer;

/// The block of `docs/testing-your-code.md`. Only the program's path is added.
mod guide {
    use ordain_client::NewZone;
    use ordain_client::ephemeral::Fault;

    struct Server;

    impl Server {
        async fn start() -> ordain_client::Result<ordain_client::ephemeral::Server> {
            super::options().start().await
        }
    }

    #[tokio::test]
    async fn write_that_happened() -> ordain_client::Result<()> {
        let server = Server::start().await?;
        server.add_fault(&Fault::on("POST", "/v2/zones").status(504).carry_out()).await?;
        let zone = NewZone::primary("example.org.", "admin@example.org");
        assert!(server.client().create_zone(&zone).await.is_err());
        assert!(server.client().find_zone("example.org.").await?.is_some());
        server.check_faults_used().await
    }
}

#[tokio::test]
async fn failed_start_names_its_cause() {
    let missing = options().program("/nowhere/ordain").start().await.unwrap_err().to_string();
    assert!(missing.contains("/nowhere/ordain") && missing.contains("ORDAIN_BIN"), "{missing}");
    let invalid = options().setting("central.quotas.zones", "many").start().await.unwrap_err().to_string();
    assert!(invalid.contains("zones"), "{invalid}");
}

#[tokio::test]
async fn each_control_reaches_the_server_which_stops_when_dropped() {
    let server = options().nameservers(1).start().await.unwrap();
    let zone = create_zone(server.client()).await;
    server.save_seed().await.unwrap();
    server.set_nameserver_lag(1, Duration::from_millis(200)).await.unwrap();
    server.client().create_recordset(&zone.id, &host("www", "192.0.2.1")).await.unwrap();
    server.wait_until_served().await.unwrap();
    let at = HostPort::new("127.0.0.1", server.nameserver_addrs()[0].port());
    let ask = async || answer(&at, "www.example.org.", RecordType::A, false).await;
    assert_eq!(ask().await.unwrap(), ["192.0.2.1"]);
    assert_eq!(server.queries(1).await.unwrap()[0].name, "www.example.org.");
    server.clear_queries(1).await.unwrap();
    server.set_nameserver_behaviour(1, Behaviour::Failing).await.unwrap();
    assert_eq!(ask().await, Err(ResponseCode::ServFail));
    assert!(server.end_sessions().await.unwrap_err().to_string().contains("no client has signed in"));
    server.skip_time(Duration::from_secs(60)).await.unwrap();
    server.clear_faults().await.unwrap();
    server.reset().await.unwrap();
    assert_eq!(ask().await, Err(ResponseCode::NXDomain));

    let dns = server.dns_addr();
    drop(server);
    assert!(TcpStream::connect(dns).is_err());
}

//! Each service in a process of its own, over RabbitMQ and PostgreSQL, with three producers and a real BIND 9.

use std::net::SocketAddr;
use std::path::Path;
use std::slice;

use hickory_proto::op::ResponseCode;
use hickory_proto::rr::RecordType;
use ordain_domain::dns::host_port::HostPort;
use serde_json::json;

use crate::support::bind::{Bind, pool_of};
use crate::support::client::Client as _;
use crate::support::dns::answer;
use crate::support::part::Part;
use crate::support::ports::free_port;
use crate::support::postgres::Postgres;
use crate::support::producers;
use crate::support::rabbitmq::{Rabbit, unique_prefix};
use crate::support::wait::until;

/// Starts the api, central, mdns and worker, and then the three producers.
async fn start(folder: &Path, api: SocketAddr, bind: &Bind) -> (Vec<Part>, Vec<Part>) {
    let (mdns, pools) = (free_port(), folder.join("pools.yaml"));
    std::fs::write(&pools, pool_of(slice::from_ref(bind), &[mdns.port()])).unwrap();
    let common = format!(
        "database.url = \"{}\"\ntransport.kind = \"amqp\"\ntransport.amqp.urls = [\"{}\"]\n\
         transport.amqp.exchange_prefix = \"{}\"\n",
        Postgres::shared().database().await,
        Rabbit::shared().url(),
        unique_prefix(),
    );
    let services = [
        ("api", format!("api.listen = [\"{api}\"]\n")),
        ("central", format!("pools.file = \"{}\"\n", pools.display())),
        ("mdns", format!("mdns.listen = [\"{mdns}\"]\n")),
        ("worker", String::new()),
    ];
    let services = services.map(|(name, own)| Part::start(folder, name, name, &format!("{common}{own}")));

    let peers = [(); 3].map(|()| free_port().to_string());
    let producers = peers.iter().enumerate().map(|(number, listen)| {
        let name = format!("producer{number}");
        let settings = format!(
            "{common}node.host = \"{name}\"\ncoordinator.kind = \"raft\"\ncoordinator.state_path = \"{}\"\n\
             coordinator.raft.listen = \"{listen}\"\ncoordinator.raft.peers = {peers:?}\n\
             coordinator.raft.secret = \"the secret of this test\"\n",
            folder.join(&name).display(),
        );
        Part::start(folder, &name, "producer", &settings)
    });
    (services.into(), producers.collect())
}

#[tokio::test]
async fn changes_reach_bind_before_and_after_a_producer_dies() {
    let (folder, bind, api) = (tempfile::tempdir().unwrap(), Bind::start(), free_port());
    let (mut services, mut producers) = start(folder.path(), api, &bind).await;
    services.iter_mut().chain(&mut producers).for_each(Part::until_ready);
    producers::until(&producers[0], "three producers to share the zones", |members| members.len() == 3);

    let zone = api.post("/v2/zones", json!({"name": "example.org.", "email": "admin@example.org"})).is(202);
    let zone = format!("/v2/zones/{}", zone.id());
    let name_server = HostPort::new("127.0.0.1", bind.dns().port());
    let is_served = async |name: &str, address: &str| {
        let records = json!({"name": name, "type": "A", "records": [address]});
        api.post(&format!("{zone}/recordsets"), records).is(202);
        until("the zone to be ACTIVE", || api.get(&zone)["status"] == "ACTIVE");
        assert_eq!(answer(&name_server, name, RecordType::A, false).await, Ok(vec![address.to_owned()]));
    };
    is_served("www.example.org.", "192.0.2.1").await;

    producers.remove(0).kill();
    producers::until(&producers[0], "two producers to take over", |members| members.len() == 2);
    is_served("mail.example.org.", "192.0.2.2").await;

    api.delete(&zone).is(202);
    until("the zone to be deleted", || api.get(&zone).status == 404);
    assert_eq!(
        answer(&name_server, "example.org.", RecordType::SOA, false).await,
        Err(ResponseCode::Refused)
    );
    services.iter_mut().for_each(Part::stop);
}

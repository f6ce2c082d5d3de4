//! Changes of the pool file, as real name servers see them.

use std::fs;

use hickory_proto::rr::RecordType;

use crate::support::dns::answer;
use crate::support::nameserver::{NameServer, Product, pool_of};
use crate::support::ports::free_port;
use crate::support::server::{Server, configure};
use crate::support::update::create_zone;
use crate::support::wait::until_async;

#[tokio::test]
async fn server_that_was_taken_out_comes_back_where_host_names_change() {
    let (folder, api, dns) = (tempfile::tempdir().unwrap(), free_port(), free_port());
    let servers = [(); 2].map(|()| NameServer::start(Product::Bind, dns.port()));
    let file = folder.path().join("pools.yaml");
    let start = |host: &str, servers: &[NameServer]| {
        fs::write(&file, pool_of(servers)).unwrap();
        configure(
            folder.path(),
            api,
            dns,
            &format!("node.host = \"{host}\"\npools.file = \"{}\"", file.display()),
        );
        Server::configured(folder.path(), api, dns)
    };
    start("first", &servers).kill();
    let mut ordain = start("second", &servers[..1]);
    ordain.until_status(&create_zone(&ordain, "example.org."), "ACTIVE");
    ordain.kill();

    let _ordain = start("third", &servers);
    let has_zone = async || answer(&servers[1].dns(), "example.org.", RecordType::SOA, false).await.is_ok();
    until_async("the zone on the server that came back", has_zone).await;
}

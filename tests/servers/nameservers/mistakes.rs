//! The usual mistakes in a pool's set-up: each error names its cause, and the repair takes effect without a wait.

use std::net::SocketAddr;
use std::path::Path;

use hickory_proto::rr::RecordType;
use ordain::actors::worker::backends::{Backends, ZoneSpec};
use ordain_config::files::pool_file;
use ordain_domain::dns::host_port::HostPort;
use ordain_domain::ids::ZoneId;
use ordain_runtime::clock::Clock;

use crate::support::bind::{Bind, pool_of};
use crate::support::dns::answer;
use crate::support::metrics::Scrape;
use crate::support::ports::free_port;
use crate::support::server::{Server, run};
use crate::support::wait::until;

/// A zone fails soon, and is not retried by itself while the test runs.
const SETTINGS: &str = "metrics.on_api = true\nworker.propagation_timeout = \"3s\"\n\
                        producer.recovery.retry_first = \"1h\"\nproducer.recovery.retry_max = \"1h\"\n";
const CREATE: &str = "zone create example.org --wait";

fn client(server: &Server, arguments: &str) -> Result<String, String> {
    let url = format!("--url=http://{}", server.api());
    run(&arguments.split(' ').chain([url.as_str()]).collect::<Vec<_>>())
}

#[track_caller]
fn assert_names(text: &str, parts: &[&str]) {
    assert!(parts.iter().all(|part| text.contains(part)), "{parts:?} in {text}");
}

fn pool(folder: &Path, arguments: &[&str]) -> String {
    let config = format!("--config={}", folder.join("ordain.toml").display());
    run(&[&["pool"], arguments, &[config.as_str()]].concat()).unwrap()
}

fn update_pool(folder: &Path, text: &str) -> String {
    let file = folder.join("pools.yaml");
    std::fs::write(&file, text).unwrap();
    pool(folder, &["update", "--file", file.to_str().unwrap()])
}

async fn until_served(server: &Server, bind: &Bind) {
    server.until("/v2/zones", |_, list| list["zones"][0]["status"] == "ACTIVE");
    let at = HostPort::new("127.0.0.1", bind.dns().port());
    assert!(answer(&at, "example.org.", RecordType::SOA, false).await.is_ok(), "{}", bind.log());
}

fn refused_transfers(server: &Server) -> f64 {
    Scrape::of(server.api()).sum("ordain_dns_transfers_total", &["outcome=refused"])
}

#[tokio::test]
async fn refused_transfer_leads_to_allow_transfer() {
    let (binds, folder) = (Bind::start_many(1), tempfile::tempdir().unwrap());
    let settings = format!("{SETTINGS}mdns.allow_transfer = [\"192.0.2.0/24\"]\n");
    let mut server = Server::serve(folder.path(), &settings, |mdns| pool_of(&binds, &[mdns]));
    let masters = format!("masters ({})", server.dns());
    let reason = ["has not transferred the zone", "[mdns] allow_transfer", masters.as_str()];
    assert_names(&client(&server, CREATE).unwrap_err(), &reason);
    assert_names(&client(&server, "zone show example.org").unwrap(), &reason);
    let line = ["transfer refused", "example.org", "\"from\":\"127.0.0.1:", "[mdns] allow_transfer"];
    until("the refusal in the log", || {
        server.log().lines().any(|logged| line.iter().all(|part| logged.contains(part)))
    });
    assert!(refused_transfers(&server) >= 1.0);

    server.kill();
    server.set("ORDAIN__MDNS__ALLOW_TRANSFER", "::ffff:127.0.0.0/104".into());
    server.start_again();
    assert_eq!(pool(folder.path(), &["recheck"]), "1 zone scheduled for a recheck\n");
    until_served(&server, &binds[0]).await;
}

#[tokio::test]
async fn wrong_masters_are_named() {
    let (binds, folder, wrong) = (Bind::start_many(1), tempfile::tempdir().unwrap(), free_port());
    let server = Server::serve(folder.path(), SETTINGS, |_| pool_of(&binds, &[wrong.port()]));
    let error = client(&server, CREATE).unwrap_err();
    assert_names(&error, &["has not transferred the zone", &format!("masters ({wrong})")]);
    assert!(refused_transfers(&server) < 1.0 && !server.log().contains("transfer refused"));

    let updated = update_pool(folder.path(), &pool_of(&binds, &[server.dns().port]));
    assert_names(&updated, &["updated (targets)", "will be checked", "ordain doctor"]);
    until_served(&server, &binds[0]).await;
}

#[tokio::test]
async fn closed_rndc_port_and_wrong_key_are_named() {
    let (binds, folder, closed) = (Bind::start_many(2), tempfile::tempdir().unwrap(), free_port());
    let (bind, other_key) = (&binds[0], binds[1].key_file().display().to_string());
    let port = |at: SocketAddr| format!("rndc_port: {}", at.port());
    let server = Server::serve(folder.path(), SETTINGS, |mdns| {
        pool_of(&binds[..1], &[mdns]).replace(&port(bind.rndc()), &port(closed))
    });
    let error = client(&server, CREATE).unwrap_err();
    assert_names(&error, &[&format!("rndc at {closed}: cannot connect")]);
    assert!(!error.contains("allow_transfer"), "{error}");

    let correct = pool_of(&binds[..1], &[server.dns().port]);
    update_pool(folder.path(), &correct.replace(bind.key_file().to_str().unwrap(), &other_key));
    let reason = format!("rndc at {}, with the key in {other_key}: ", bind.rndc());
    until("the wrong key", || client(&server, "zone show example.org").unwrap().contains(&reason));

    update_pool(folder.path(), &correct);
    until_served(&server, bind).await;
}

#[test]
fn a_wait_that_times_out_gives_the_reason() {
    let (binds, folder, closed) = (Bind::start_many(1), tempfile::tempdir().unwrap(), free_port());
    let server = Server::serve(folder.path(), "worker.propagation_timeout = \"10m\"\n", |_| {
        pool_of(&binds, &[closed.port()])
    });
    client(&server, "zone create example.org").unwrap();
    until("the reason", || {
        let error = client(&server, "record set example.org www A 192.0.2.1 --wait --timeout 2").unwrap_err();
        error.contains("still PENDING after 2 s: name server") && error.contains(&closed.to_string())
    });
}

#[tokio::test]
async fn rest_drivers_name_the_address_that_is_closed() {
    let closed = free_port();
    let zone = ZoneSpec { id: ZoneId::random(), name: "example.org.".parse().unwrap() };
    for (driver, address, others) in [
        ("pdns4", "api_endpoint", "api_token"),
        ("ns1", "api_endpoint", "api_token"),
        ("designate", "endpoint", "auth_token"),
        ("designate", "auth_url", "username password project_name"),
        ("infoblox", "wapi_host", "username password ns_group"),
        (
            "akamai_v2",
            "akamai_host",
            "akamai_client_token akamai_client_secret akamai_access_token akamai_contract_id",
        ),
    ] {
        let others = others.replace(' ', ": x, ");
        let text = format!(
            "[{{ name: p, targets: [{{ type: {driver}, masters: [{{ host: 127.0.0.1 }}], \
             options: {{ {address}: 'http://{closed}', {others}: x }} }}] }}]"
        );
        let target = pool_file::parse(&text).unwrap()[0].targets.as_ref().unwrap()[0].to_target();
        let backend = Backends::standard(Clock::system()).build(&target).unwrap();
        assert_names(&backend.ensure_zone(&zone).await.unwrap_err().to_string(), &[&closed.to_string()]);
    }
}

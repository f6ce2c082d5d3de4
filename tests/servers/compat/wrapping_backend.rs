//! A program's `Backend` that wraps a built-in driver spares another primary's zone, however it forwards its calls.

use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::{SocketAddr, TcpListener, UdpSocket};
use std::sync::{Arc, OnceLock, mpsc};
use std::thread;

use async_trait::async_trait;
use ordain::actors::worker::backends::{Backend, BackendError, Backends, Call, Effect, ZoneSpec};
use ordain::deployment::{Dependencies, Deployment, ServiceName, Services};
use ordain::transport::run_threaded;
use ordain_config::Settings;
use ordain_domain::pool::Target;
use ordain_runtime::clock::Clock;
use serde_json::json;

use crate::support::client::Client as _;
use crate::support::ports::free_port;
use crate::support::wait::{LIMIT, until};

type Outcome = Result<Effect, BackendError>;
type Driver = Arc<dyn Backend>;

/// Written for 0.4.0: it calls the inner driver from other tasks.
#[derive(Debug)]
struct Spawning(Driver);

#[async_trait]
impl Backend for Spawning {
    async fn ensure_zone(&self, zone: &ZoneSpec) -> Outcome {
        let inner = Arc::clone(&self.0);
        let zone = zone.clone();
        tokio::spawn(async move { inner.ensure_zone(&zone).await }).await.unwrap()
    }

    async fn ensure_absent(&self, zone: &ZoneSpec, hard_delete: bool) -> Outcome {
        let inner = Arc::clone(&self.0);
        let zone = zone.clone();
        tokio::spawn(async move { inner.ensure_absent(&zone, hard_delete).await }).await.unwrap()
    }
}

/// Forwards only the required methods, within the caller's task.
#[derive(Debug)]
struct Direct(Driver);

#[async_trait]
impl Backend for Direct {
    async fn ensure_zone(&self, zone: &ZoneSpec) -> Outcome {
        self.0.ensure_zone(zone).await
    }

    async fn ensure_absent(&self, zone: &ZoneSpec, hard_delete: bool) -> Outcome {
        self.0.ensure_absent(zone, hard_delete).await
    }
}

/// Written for 0.5.0: it passes each `Call` on. It also sends the outcome of each removal to the test.
#[derive(Debug)]
struct PassingCalls(Driver, mpsc::Sender<Outcome>);

#[async_trait]
impl Backend for PassingCalls {
    async fn ensure_zone(&self, zone: &ZoneSpec) -> Outcome {
        self.0.ensure_zone(zone).await
    }

    async fn ensure_absent(&self, zone: &ZoneSpec, hard_delete: bool) -> Outcome {
        self.0.ensure_absent(zone, hard_delete).await
    }

    async fn add_with(&self, zone: &ZoneSpec, call: Call<'_>) -> Outcome {
        self.0.add_with(zone, call).await
    }

    async fn remove_with(&self, zone: &ZoneSpec, call: Call<'_>) -> Outcome {
        let outcome = self.0.remove_with(zone, call).await;
        drop(self.1.send(outcome.clone()));
        outcome
    }
}

/// Starts a PowerDNS API that has every zone from `master`, and fails to add any. Also returns its requests' methods.
fn powerdns(master: SocketAddr) -> (SocketAddr, mpsc::Receiver<String>) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    let (sender, methods) = mpsc::channel();
    thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            let mut request = String::new();
            drop(BufReader::new(&stream).read_line(&mut request));
            let method = request.split(' ').next().unwrap();
            let (status, body) = match method {
                "GET" => ("200 OK", json!({"kind": "Slave", "masters": [master]}).to_string()),
                "DELETE" => ("204 No Content", String::new()),
                _ => ("503 Service Unavailable", String::new()),
            };
            drop(sender.send(method.to_owned()));
            let head = format!("HTTP/1.1 {status}\r\nconnection: close\r\ncontent-length: {}", body.len());
            drop(write!(stream, "{head}\r\n\r\n{body}"));
            // Unread input would turn the close into a reset.
            drop(stream.read_to_end(&mut Vec::new()));
        }
    });
    (address, methods)
}

/// Creates and deletes a zone that the server never accepts, but already has: from Ordain if `is_own`, and otherwise
/// from the old primary in `adopt_from`. Only the former may be removed.
fn check_removal(is_own: bool, wrap: impl Fn(Driver) -> Driver + Send + Sync + 'static) {
    check_removal_as("pdns4", is_own, wrap);
}

fn check_removal_as(name: &str, is_own: bool, wrap: impl Fn(Driver) -> Driver + Send + Sync + 'static) {
    let [api, mdns, old_primary] = [free_port(), free_port(), free_port()];
    let (endpoint, methods) = powerdns(if is_own { mdns } else { old_primary });
    let name_server = UdpSocket::bind("127.0.0.1:0").unwrap();
    let port = name_server.local_addr().unwrap().port();
    let pools = json!([{
        "name": "default",
        "ns_records": [{"hostname": "ns1.example.net.", "priority": 1}],
        "nameservers": [{"host": "127.0.0.1", "port": port}],
        "targets": [{
            "type": name,
            "masters": [{"host": "127.0.0.1", "port": mdns.port()}],
            "options": {
                "host": "127.0.0.1", "port": port, "adopt_from": old_primary,
                "api_endpoint": format!("http://{endpoint}"), "api_token": "token",
            },
        }],
    }]);
    let folder = tempfile::tempdir().unwrap();
    let pool_file = folder.path().join("pools.yaml");
    std::fs::write(&pool_file, pools.to_string()).unwrap();
    let config = Settings::from_tree(json!({
        "api": {"listen": [api], "drain_delay": "0s"},
        "mdns": {"listen": [mdns]},
        "database": {"url": "sqlite::memory:"},
        "coordinator": {"state_path": folder.path().join("coordinator")},
        "pools": {"file": pool_file},
    }));

    let (sender, removals) = mpsc::channel();
    let built_in = Backends::standard(Clock::system());
    let backends = built_in.clone().with(name, move |target: &Target| {
        let inner = built_in.build(&Target { driver: "pdns4".into(), ..target.clone() })?;
        Ok(Arc::new(PassingCalls(wrap(inner), sender.clone())))
    });
    let client = move || {
        until("the deployment to be ready", || api.get("/healthcheck").status == 200);
        let zone = api.post("/v2/zones", json!({"name": "example.org.", "email": "a@example.org"})).is(202);
        until("the attempt to add the zone", || methods.try_iter().any(|method| method == "POST"));
        api.delete(&format!("/v2/zones/{}", zone.id())).is(202);
        let removal = removals.recv_timeout(LIMIT).unwrap();
        assert_eq!(methods.try_iter().any(|method| method == "DELETE"), is_own, "{removal:?}");
        assert_eq!(matches!(removal, Err(BackendError::Conflict { .. })), !is_own, "{removal:?}");
    };
    run_threaded(async {
        let dependencies = Dependencies { backends, ..Dependencies::real() };
        let services = Services::of(ServiceName::WITHOUT_SINK);
        let mut deployment = Deployment::launch_with(config.unwrap(), &services, dependencies).await.unwrap();
        deployment.ready().await.unwrap();
        tokio::task::spawn_blocking(client).await.unwrap();
        deployment.drain().await;
    });
}

#[test]
fn wrapper_that_spawns_tasks_removes_only_own_zones() {
    for is_own in [false, true] {
        check_removal(is_own, |inner| Arc::new(Spawning(inner)));
    }
}

#[test]
fn wrapper_that_passes_calls_on_removes_only_own_zones() {
    for is_own in [false, true] {
        check_removal(is_own, |inner| inner);
    }
}

#[test]
fn wrapper_that_reuses_its_first_driver_spares_another_primarys_zone() {
    let first = OnceLock::<Driver>::new();
    check_removal(false, move |inner| Arc::new(Direct(Arc::clone(first.get_or_init(|| inner)))));
}

#[test]
fn wrapper_that_reuses_its_first_driver_and_spawns_tasks_removes_only_own_zones() {
    for is_own in [false, true] {
        let first = OnceLock::<Driver>::new();
        check_removal(is_own, move |inner| Arc::new(Spawning(Arc::clone(first.get_or_init(|| inner)))));
    }
}

#[test]
fn wrapper_under_its_own_name_removes_only_own_zones() {
    for is_own in [false, true] {
        check_removal_as("audited_pdns", is_own, |inner| Arc::new(Spawning(inner)));
    }
}

//! Drivers in a process that has proxy variables.

use std::net::SocketAddr;
use std::path::Path;
use std::sync::{Arc, Mutex};

use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader, copy_bidirectional};
use tokio::net::{TcpListener, TcpStream};

use super::services::{Fake, pool_at_mdns};
use crate::support::server::Server;
use crate::support::update::create_zone;

/// An HTTP proxy that wants a password, and connects only to one server.
struct HttpProxy {
    at: SocketAddr,
    /// The first request line of each connection.
    requests: Arc<Mutex<Vec<String>>>,
}

impl HttpProxy {
    async fn to(server: SocketAddr) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let proxy = Self { at: listener.local_addr().unwrap(), requests: Arc::default() };
        let requests = Arc::clone(&proxy.requests);
        tokio::spawn(async move {
            while let Ok((client, _)) = listener.accept().await {
                tokio::spawn(relay(client, server, Arc::clone(&requests)));
            }
        });
        proxy
    }

    fn url(&self, password: &str) -> String {
        format!("http://user:{password}@{}", self.at)
    }

    fn requests(&self) -> Vec<String> {
        self.requests.lock().unwrap().clone()
    }
}

async fn relay(
    client: TcpStream,
    server: SocketAddr,
    requests: Arc<Mutex<Vec<String>>>,
) -> std::io::Result<()> {
    let (mut client, mut head) = (BufReader::new(client), String::new());
    while client.read_line(&mut head).await? > "\r\n".len() {}
    requests.lock().unwrap().extend(head.lines().next().map(str::to_owned));
    // user:p@ss
    if !head.contains("uthorization: Basic dXNlcjpwQHNz") {
        return client.write_all(b"HTTP/1.1 407 Proxy Authentication Required\r\n\r\n").await;
    }
    let mut server = TcpStream::connect(server).await?;
    if head.starts_with("CONNECT ") {
        client.write_all(b"HTTP/1.1 200 OK\r\n\r\n").await?;
    } else {
        server.write_all(head.as_bytes()).await?;
    }
    copy_bidirectional(&mut client, &mut server).await.map(drop)
}

fn restart_with(server: &mut Server, name: &'static str, value: String) {
    server.kill();
    server.set(name, value);
    server.start_again();
}

fn serve(folder: &Path, target: Value) -> Server {
    let mut server = Server::serve(folder, "", |mdns| pool_at_mdns(target, mdns));
    server.set("no_proxy", String::new());
    server
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn https_is_tunnelled_unless_no_proxy_names_the_host() {
    let (fake, folder) = (Fake::start("ns1"), tempfile::tempdir().unwrap());
    let (proxy, mut server) = (HttpProxy::to(fake.at).await, serve(folder.path(), fake.target(fake.at)));
    restart_with(&mut server, "https_proxy", proxy.url("p%40ss"));
    server.until_status(&create_zone(&server, "tunnelled.example."), "ACTIVE");
    assert_eq!(proxy.requests()[0], format!("CONNECT localhost:{} HTTP/1.1", fake.at.port()));

    restart_with(&mut server, "https_proxy", proxy.url("hunter2"));
    let status = format!("{}/nameservers/status", create_zone(&server, "denied.example."));
    let reason = server.until(&status, |_, status| status["reason"].is_string())["reason"].to_string();
    assert!(reason.contains(&proxy.at.to_string()) && reason.contains("authorization required"), "{reason}");
    assert!(!reason.contains("hunter2") && !server.log().contains("hunter2"), "{reason}");

    restart_with(&mut server, "no_proxy", format!("example.net,localhost:{}", fake.at.port()));
    server.until_status(&create_zone(&server, "direct.example."), "ACTIVE");
    assert!(fake.state().await["zones"]["direct.example."].is_object());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn http_is_forwarded_with_its_absolute_url() {
    let folders = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let remote = Server::dev(folders[0].path());
    let endpoint = format!("http://{}", remote.api());
    let target =
        json!({"type": "designate", "options": {"endpoint": endpoint, "auth_token": "user:project"}});
    let (proxy, mut server) = (HttpProxy::to(remote.api()).await, serve(folders[1].path(), target));
    restart_with(&mut server, "http_proxy", proxy.url("p%40ss"));
    server.until_status(&create_zone(&server, "example.org."), "ACTIVE");
    // The audit's listing and the request for the new zone come in either order.
    let expected = ["name=example.org.", "type=SECONDARY&limit=max"]
        .map(|query| format!("GET {endpoint}/v2/zones?{query} HTTP/1.1"));
    assert!(expected.contains(&proxy.requests()[0]), "{:?}", proxy.requests());
}

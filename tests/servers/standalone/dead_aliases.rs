//! One project's dead ALIAS targets, beside another's sound ones, with a resolver on a real socket.

use std::collections::HashSet;
use std::net::SocketAddr;
use std::sync::Arc;

use hickory_proto::op::{Message, MessageType};
use hickory_proto::rr::rdata::A;
use hickory_proto::rr::{Name, RData, Record, RecordType};
use parking_lot::Mutex;
use serde_json::{Value, json};
use tokio::net::UdpSocket;

use crate::support::client::{Client as _, Scope as _};
use crate::support::server::Server;

/// Starts a resolver that ignores the names in `dead.example.`, and records them.
async fn resolver() -> (SocketAddr, Arc<Mutex<HashSet<Name>>>) {
    let socket = UdpSocket::bind("127.0.0.1:0").await.unwrap();
    // The dead names arrive in bursts, which must not displace a sound one.
    socket2::SockRef::from(&socket).set_recv_buffer_size(1 << 20).unwrap();
    let (address, ignored) = (socket.local_addr().unwrap(), Arc::<Mutex<HashSet<Name>>>::default());
    let (recorded, mut buffer) = (Arc::clone(&ignored), [0; 512]);
    tokio::spawn(async move {
        while let Ok((length, from)) = socket.recv_from(&mut buffer).await {
            let mut message = Message::from_vec(&buffer[..length]).unwrap();
            let (name, kind) = (message.queries[0].name().clone(), message.queries[0].query_type());
            if name.to_ascii().ends_with(".dead.example.") {
                recorded.lock().insert(name);
                continue;
            }
            (message.metadata.message_type, message.metadata.recursion_available) =
                (MessageType::Response, true);
            if kind == RecordType::A {
                message.add_answer(Record::from_rdata(name, 60, RData::A(A::new(192, 0, 2, 1))));
            }
            socket.send_to(&message.to_vec().unwrap(), from).await.unwrap();
        }
    });
    (address, ignored)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn dead_targets_neither_delay_nor_fail_another_projects_alias() {
    let ((resolver, ignored), folder) = (resolver().await, tempfile::tempdir().unwrap());
    let settings = format!(
        "alias.resolvers = [\"{resolver}\"]\nproducer.recovery.interval = \"100ms\"\n\
         central.quotas = {{ zone_recordsets = -1, zone_records = -1 }}\n"
    );
    let server = Server::serve_natively(folder.path(), &settings);
    let post = |project, path: &str, body: Value| {
        server.api().acting_as(project, "admin").post(path, body).succeeds().body
    };
    let zone = |project: &'static str| {
        let zone =
            post(project, "/v2/zones", json!({"name": format!("{project}.test."), "email": "a@example.org"}));
        format!("/v2/zones/{}", zone["id"].as_str().unwrap())
    };
    let add = |project, zone: &str, numbers: std::ops::Range<usize>| {
        let alias = |n| {
            let (name, target) = (format!("n{n}.{project}.test."), format!("n{n}.{project}.example."));
            json!({"op": "create", "name": name, "type": "ALIAS", "records": [target]})
        };
        post(project, &format!("{zone}/changesets"), json!({"changes": Vec::from_iter(numbers.map(alias))}));
    };
    let state = |project, zone: &str, n: usize| {
        let path = format!("{zone}/recordsets?type=ALIAS&name=n{n}.{project}.test.");
        server.api().acting_as(project, "admin").get(&path)["recordsets"][0]["alias"]["state"].clone()
    };
    let until = |wanted: &dyn Fn() -> bool| drop(server.until("/healthcheck", |_, _| wanted()));
    let (dead, sound) = (zone("dead"), zone("sound"));
    add("dead", &dead, 0..1);
    until(&|| !ignored.lock().is_empty());
    add("dead", &dead, 1..1000);

    // The second sound alias comes after a timeout of the resolver.
    for (n, dead_state) in [(0, None), (1, Some("failing"))] {
        until(&|| dead_state.is_none_or(|wanted| state("dead", &dead, 0) == wanted));
        add("sound", &sound, n..n + 1);
        until(&|| state("sound", &sound, n) != "pending");
        assert_eq!(state("sound", &sound, n), "resolved");
    }
    assert!(ignored.lock().len() < 900, "the sound aliases waited for the dead ones");

    let failing =
        server.api().acting_as("dead", "admin").get(&format!("{dead}/recordsets?type=ALIAS&limit=max"));
    let (failing, ignored) = (failing.body, ignored.lock().clone());
    for set in
        failing["recordsets"].as_array().unwrap().iter().filter(|set| set["alias"]["state"] == "failing")
    {
        assert!(ignored.contains(&Name::from_ascii(set["records"][0].as_str().unwrap()).unwrap()), "{set}");
    }
}

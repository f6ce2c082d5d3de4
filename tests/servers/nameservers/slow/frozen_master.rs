//! With one of two masters frozen, changes reach BIND before it would give that master up by itself.

use std::net::{TcpListener, UdpSocket};
use std::thread;

use serde_json::json;

use crate::support::bind::{Bind, pool_of};
use crate::support::client::Client as _;
use crate::support::ports::free_port;
use crate::support::server::Server;
use crate::support::update::create_zone;
use crate::support::wait::until;

/// BIND gives a master up after 30 s, so a zone that waits for that ends in ERROR.
const SETTINGS: &str = "central.quotas.zones = -1\nworker.propagation_timeout = \"25s\"\n\
                        producer.recovery.retry_first = \"1h\"\nproducer.recovery.retry_max = \"1h\"\n";
/// The order of masters is random for each zone, so some of them try the frozen one first.
const ZONES: usize = 16;

/// Answers every query with SERVFAIL, which tells the worker that the master is back, and BIND to ask the other.
fn thaw(socket: UdpSocket) {
    thread::spawn(move || {
        let mut message = [0; 1232];
        while let Ok((length, client)) = socket.recv_from(&mut message) {
            (message[2], message[3]) = (message[2] | 0x80, 2);
            socket.send_to(&message[..length], client).unwrap();
        }
    });
}

#[test]
fn zones_leave_a_frozen_master_and_get_it_back() {
    let (binds, folder, frozen) = (Bind::start_many(1), tempfile::tempdir().unwrap(), free_port());
    // The kernel accepts datagrams and connections for a frozen process.
    let (socket, _listener) = (UdpSocket::bind(frozen).unwrap(), TcpListener::bind(frozen).unwrap());
    let server = Server::serve(folder.path(), SETTINGS, |mdns| pool_of(&binds, &[frozen.port(), mdns]));
    let names: Vec<String> = (0..ZONES).map(|number| format!("zone{number}.example.")).collect();
    let zones: Vec<String> = names.iter().map(|name| create_zone(&server, name)).collect();
    let expect_active = || {
        for zone in &zones {
            let shown = server.until(zone, |_, shown| shown["status"] != "PENDING");
            assert_eq!(shown["status"], "ACTIVE", "{shown}\n{}", binds[0].log());
        }
    };
    let mut ttl = 300;
    let mut change_all = || {
        ttl += 1;
        for zone in &zones {
            server.patch(zone, json!({"ttl": ttl})).is(202);
        }
        expect_active();
    };
    let is_steered = |name: &String| {
        let shown = binds[0].control(&["showzone", name]).unwrap();
        assert!(shown.contains(&format!("port {};", frozen.port())), "{shown}");
        shown.matches(" port ").count() > 2
    };

    expect_active();
    // BIND now refreshes for each queued NOTIFY, and waits for the frozen master at the end of the list.
    change_all();
    change_all();
    assert!(names.iter().any(is_steered));

    thaw(socket);
    until("every zone to list each master once", || {
        change_all();
        !names.iter().any(is_steered)
    });
}

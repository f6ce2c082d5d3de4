//! A process reports ready, to systemd and on `[health] listen`, only once all its listeners are bound.

use std::net::{TcpListener, TcpStream};
use std::os::linux::net::SocketAddrExt as _;
use std::os::unix::net::{SocketAddr, UnixDatagram};
use std::path::Path;

use crate::support::part::{Part, Surroundings};
use crate::support::ports::free_port;
use crate::support::wait::LIMIT;

/// Starts a process, and returns it with the socket that it notifies.
fn start(folder: &Path, settings: &str) -> (Part, UnixDatagram) {
    let path = folder.join("notify");
    let socket = UnixDatagram::bind(&path).unwrap();
    socket.set_read_timeout(Some(LIMIT)).unwrap();
    let variables = vec![("NOTIFY_SOCKET".to_owned(), path.display().to_string())];
    let surroundings = Surroundings { variables, ..Surroundings::default() };
    (Part::start_in(folder, "ordain", "api,central,mdns,worker,producer", settings, surroundings), socket)
}

fn receive(socket: &UnixDatagram) -> std::io::Result<String> {
    let mut message = [0; 1024];
    socket.recv(&mut message).map(|length| String::from_utf8_lossy(&message[..length]).into_owned())
}

#[test]
fn listeners_are_bound_when_ready_is_reported() {
    for by_health_check in [false, true] {
        let (folder, api, dns) = (tempfile::tempdir().unwrap(), free_port(), free_port());
        let settings = format!(
            "api.listen = [\"{api}\"]\nmdns.listen = [\"{dns}\"]\ndatabase.url = \"sqlite::memory:\"\n"
        );
        let (mut part, socket) = start(folder.path(), &settings);
        let until = |state: &str| while !receive(&socket).unwrap().contains(state) {};
        if by_health_check {
            part.until_ready();
        } else {
            until("READY=1\n");
        }
        for address in [api, dns, part.health()] {
            TcpStream::connect(address).unwrap();
        }
        // The producer joins its group in the background, and the report to systemd does not wait for that.
        let health = part.health_report().unwrap();
        assert!(health == "OK" || (!by_health_check && health == "coordinator: starting"), "{health}");
        part.until_ready();
        part.terminate();
        until("STOPPING=1\n");
        assert!(part.until_ended().success());
    }
}

#[test]
fn a_process_that_cannot_bind_the_api_is_never_ready() {
    let (folder, taken) = (tempfile::tempdir().unwrap(), TcpListener::bind("127.0.0.1:0").unwrap());
    let (api, dns) = (taken.local_addr().unwrap(), free_port());
    let settings =
        format!("api.listen = [\"{api}\"]\nmdns.listen = [\"{dns}\"]\ndatabase.url = \"sqlite::memory:\"\n");
    let (mut part, socket) = start(folder.path(), &settings);
    assert_eq!(part.until_ended().code(), Some(1));
    socket.set_nonblocking(true).unwrap();
    assert!(std::iter::from_fn(|| receive(&socket).ok()).all(|message| !message.contains("READY")));
}

#[test]
fn the_status_names_what_start_up_waits_for() {
    let (folder, hanging) = (tempfile::tempdir().unwrap(), TcpListener::bind("127.0.0.1:0").unwrap());
    let (api, dns, database) = (free_port(), free_port(), hanging.local_addr().unwrap());
    let settings = format!(
        "api.listen = [\"{api}\"]\nmdns.listen = [\"{dns}\"]\ndatabase.url = \"postgresql://u@{database}/d\"\n"
    );
    let (_part, socket) = start(folder.path(), &settings);
    let message = receive(&socket).unwrap();
    assert!(message.starts_with("STATUS=waiting for: ") && message.contains("database"), "{message}");
}

#[test]
fn abstract_socket_is_notified() {
    let folder = tempfile::tempdir().unwrap();
    let api = free_port();
    let name = format!("ordain-test-{api}");
    let socket = UnixDatagram::bind_addr(&SocketAddr::from_abstract_name(&name).unwrap()).unwrap();
    socket.set_read_timeout(Some(LIMIT)).unwrap();
    let settings = format!(
        "api.listen = [\"{api}\"]\nmdns.listen = [\"{}\"]\ndatabase.url = \"sqlite::memory:\"\n",
        free_port()
    );
    let variables = vec![("NOTIFY_SOCKET".to_owned(), format!("@{name}"))];
    let surroundings = Surroundings { variables, ..Surroundings::default() };
    let _part =
        Part::start_in(folder.path(), "ordain", "api,central,mdns,worker,producer", &settings, surroundings);
    assert!(std::iter::from_fn(|| receive(&socket).ok()).any(|message| message.contains("READY=1\n")));
}

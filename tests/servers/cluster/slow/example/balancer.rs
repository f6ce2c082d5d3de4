//! The example's `haproxy.cfg`, before two stand-ins for APIs that can lose their broker.

use std::io::{BufRead as _, BufReader, Write as _};
use std::net::{SocketAddr, TcpListener};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;

use crate::support::haproxy::Haproxy;
use crate::support::http::try_request;
use crate::support::wait::until;

/// Answers with `name` as the body. Without its broker, only `/healthcheck/traffic` succeeds.
fn api(name: char, has_broker: Arc<AtomicBool>) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            let lines = BufReader::new(&stream).lines().map_while(Result::ok);
            let head: String = lines.take_while(|line| !line.is_empty()).collect();
            let succeeds = has_broker.load(Ordering::Relaxed) || head.contains("/healthcheck/traffic");
            let status = if succeeds { "200 OK" } else { "503 Service Unavailable" };
            drop(write!(stream, "HTTP/1.1 {status}\r\nconnection: close\r\ncontent-length: 1\r\n\r\n{name}"));
        }
    });
    address
}

#[test]
fn balancer_avoids_an_api_without_the_broker_unless_all_lack_it() {
    let folder = tempfile::tempdir().unwrap();
    let has_broker = Arc::new(AtomicBool::new(true));
    let apis = [api('1', Arc::clone(&has_broker)), api('2', Arc::default())];
    let balancer = Haproxy::of_example(folder.path(), apis);
    let is_answered_by = |name: &str| {
        try_request(balancer.address(), "GET", "/v2/zones", "").is_some_and(|reply| reply.text == name)
    };
    until("only the healthy API to get requests", || (0..10).all(|_| is_answered_by("1")));
    has_broker.store(false, Ordering::Relaxed);
    until("the other API to send its own 503", || is_answered_by("2"));
}

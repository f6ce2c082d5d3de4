//! A client that asks for one record continuously, and tries the next name server as a resolver does.

use std::net::{SocketAddr, UdpSocket};
use std::sync::mpsc::{self, RecvTimeoutError, SyncSender};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use hickory_proto::op::{Message, Query, ResponseCode};
use hickory_proto::rr::{Name, RecordType};

const PAUSE: Duration = Duration::from_millis(40);
const LIMIT: Duration = Duration::from_secs(5);

/// Runs until it is finished or dropped.
pub(super) struct Resolver {
    stop: SyncSender<()>,
    thread: JoinHandle<usize>,
}

impl Resolver {
    /// `name` has a TXT record that all servers already serve.
    pub(super) fn start(mut servers: Vec<SocketAddr>, name: &str) -> Self {
        let mut query = Message::query();
        query.add_query(Query::query(Name::from_ascii(name).unwrap(), RecordType::TXT));
        let query = query.to_vec().unwrap();
        let (stop, stopped) = mpsc::sync_channel(0);
        let thread = thread::spawn(move || {
            let mut answers = 0;
            while stopped.recv_timeout(PAUSE) == Err(RecvTimeoutError::Timeout) {
                servers.rotate_left(1);
                let response = servers.iter().find_map(|server| ask(*server, &query));
                let response = response.expect("no name server has answered");
                assert_eq!(response.answers.len(), 1, "{response}");
                answers += 1;
            }
            answers
        });
        Self { stop, thread }
    }

    /// Panics if a query got no answer from any server, or a wrong one.
    pub(super) fn finish(self) {
        drop(self.stop);
        assert!(self.thread.join().unwrap() > 0);
    }
}

/// `None` if a resolver would ask the next server.
fn ask(server: SocketAddr, query: &[u8]) -> Option<Message> {
    let socket = UdpSocket::bind("127.0.0.1:0").unwrap();
    socket.set_read_timeout(Some(LIMIT)).unwrap();
    socket.connect(server).unwrap();
    socket.send(query).unwrap();
    let mut bytes = [0; 512];
    let length = socket.recv(&mut bytes).ok()?;
    let response = Message::from_vec(&bytes[..length]).unwrap();
    (response.metadata.response_code != ResponseCode::ServFail).then_some(response)
}

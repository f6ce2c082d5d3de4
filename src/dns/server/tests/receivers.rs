//! The tasks, threads and sockets that receive UDP queries.

use super::*;

fn www() -> Vec<u8> {
    question("www.example.org.", "A").to_vec().unwrap()
}

/// Panics when a receiver looks up the key of a signed query.
struct BrokenKeys(Arc<Notify>);

#[async_trait]
impl Backing for BrokenKeys {
    async fn refresh(&self, _name: &QName) {}

    fn keys(&self) -> Arc<Keyring> {
        self.0.notify_one();
        panic!("the keys are broken on purpose");
    }

    async fn open(&self, _zone: ZoneId) -> Result<Option<Box<dyn ZoneReader>>, BackingError> {
        Ok(None)
    }
}

/// The answer on a connected socket, which the kernel always gives to the same receiver.
async fn exchange(socket: &UdpSocket, query: &[u8]) -> Message {
    socket.send(query).await.unwrap();
    let mut answer = [0; 512];
    let received = tokio::time::timeout(Duration::from_secs(60), socket.recv(&mut answer)).await;
    Message::from_vec(&answer[..received.unwrap().unwrap()]).unwrap()
}

async fn client_of(server: SocketAddr) -> UdpSocket {
    let socket = UdpSocket::bind("127.0.0.1:0").await.unwrap();
    socket.connect(server).await.unwrap();
    socket
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn receiver_goes_on_after_a_panic() {
    let panics = Arc::new(Notify::new());
    let responder = responder([small()], BrokenKeys(Arc::clone(&panics)));
    let server = Server::bind(&[([127, 0, 0, 1], 0).into()], responder, LIMITS).await.unwrap();
    let (key, mut signed) = (Key::new("k", TsigAlgorithm::HmacSha256, "c2VjcmV0").unwrap(), www());
    drop(SignedBy::new(Arc::new(key), Clock::system()).sign(&mut signed, 0));
    let client = client_of(server.addresses()[0]).await;
    for _ in 0..10 {
        client.send(&signed).await.unwrap();
        tokio::time::timeout(Duration::from_secs(60), panics.notified()).await.unwrap();
        assert_eq!(exchange(&client, &www()).await.answers.len(), 1);
    }
}

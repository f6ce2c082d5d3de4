//! Connections and transfer slots that a flood leaves to others.

use futures::FutureExt as _;
use tokio::sync::mpsc;

use super::*;

#[tokio::test]
async fn listed_addresses_have_connections_of_their_own() {
    let (_server, address) = server([small()]).await;
    let connect = async |from: [u8; 4]| {
        let socket = TcpSocket::new_v4().unwrap();
        socket.bind((from, 0).into()).unwrap();
        let mut stream = socket.connect(address).await.ok()?;
        stream.write_all(&framed(&question("www.example.org.", "A"))).await.ok()?;
        read_message(&mut stream).await.map(|_| stream)
    };
    let mut flood = Vec::new();
    for last in 1..=10 {
        flood.extend(connect([127, 0, 1, last]).await);
    }
    assert_eq!(flood.len(), LIMITS.connections);
    assert!(connect([127, 0, 0, 1]).await.is_some());
}

#[tokio::test(start_paused = true)]
async fn neither_a_client_nor_a_lane_takes_all_transfer_slots() {
    let responder = &Responder::new(authority([large()]), Arc::new(InMemory), 8, 2048);
    let (message, mut stuck) = (question("large.", "AXFR").to_vec().unwrap(), Vec::new());
    for (from, expected) in [([192, 0, 2, 1], 6), ([192, 0, 2, 2], 1), ([127, 0, 0, 1], 1)] {
        let (peer, mut begun) = (Peer { address: (from, 5300).into(), ..TCP }, 0);
        for _ in 0..10 {
            let Reply::Transfer(request) = responder.respond(&message, &peer, 0).await else { panic!() };
            let (sink, frames) = mpsc::channel(1);
            let mut sending = Box::pin(async move { responder.transfer(&request, &sink).await });
            assert!(tokio::task::unconstrained(&mut sending).now_or_never().is_none());
            begun += frames.len();
            stuck.push((sending, frames));
        }
        assert_eq!(begun, expected, "{from:?}");
    }
}

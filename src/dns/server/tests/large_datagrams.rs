//! UDP requests of up to 64 KiB.

use hickory_proto::rr::rdata::opt::EdnsOption;

use super::*;
use crate::dns::authority::tests::support::with_edns;

/// A query that a padding option makes longer.
fn padded(qname: &str, qtype: &str, padding: usize) -> Vec<u8> {
    let mut query = with_edns(question(qname, qtype), 1232);
    query.edns.as_mut().unwrap().options_mut().insert(EdnsOption::Unknown(12, vec![0; padding]));
    query.to_vec().unwrap()
}

/// Its refreshes never end.
struct Stalled;

#[async_trait]
impl Backing for Stalled {
    async fn refresh(&self, _name: &QName) {
        std::future::pending::<()>().await;
    }

    async fn open(&self, _zone: ZoneId) -> Result<Option<Box<dyn ZoneReader>>, BackingError> {
        Ok(None)
    }
}

/// The SOA query waits, and needs more permits than there are.
#[tokio::test]
async fn the_largest_datagram_is_read_whole() {
    let (_server, address) = server([small()]).await;
    for (qname, qtype) in [("www.example.org.", "A"), ("example.org.", "SOA")] {
        assert_eq!(over_udp(address, &padded(qname, qtype, 65_400)).await.answers.len(), 1, "{qtype}");
    }
}

#[tokio::test]
async fn a_waiting_request_takes_permits_by_its_size() {
    let mut sockets = Datagrams::bind(([127, 0, 0, 1], 0).into(), false, 1).unwrap();
    let socket = Arc::new(sockets.remove(0));
    let (address, responder) = (socket.local_address(), responder([small()], Stalled));
    let pending = Pending::new(Arc::clone(&socket), Arc::clone(&responder), TaskTracker::new());
    let room = WaitingRoom::new(100);
    let receiver = udp::Receiver { socket, responder, pending, room: Arc::clone(&room), thread: 0 };
    tokio::spawn(receiver.into_task(CancellationToken::new()).unwrap());
    let client = UdpSocket::bind("127.0.0.1:0").await.unwrap();
    for (padding, taken) in [(100, 1), (40_000, 11)] {
        client.send_to(&padded("example.org.", "SOA", padding), address).await.unwrap();
        // Datagrams are handled in order.
        over_udp(address, &padded("www.example.org.", "A", 1)).await;
        assert_eq!(room.taken(shares::Lane::Listed), taken);
    }
}

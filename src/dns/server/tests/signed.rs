//! TSIG between our client and server.

use super::*;

/// A backing with fixed keys.
struct Ring(Arc<Keyring>);

#[async_trait]
impl Backing for Ring {
    async fn refresh(&self, _name: &QName) {}

    fn keys(&self) -> Arc<Keyring> {
        Arc::clone(&self.0)
    }

    async fn open(&self, _zone: ZoneId) -> Result<Option<Box<dyn ZoneReader>>, BackingError> {
        Ok(None)
    }
}

fn key(name: &str, secret: &str) -> Key {
    Key::new(name, TsigAlgorithm::HmacSha256, secret).unwrap()
}

/// Covers queries over UDP and TCP, and a multi-message transfer.
#[tokio::test]
async fn signed_requests_get_signed_responses() {
    let ring = Keyring::new([(key("k", "c2VjcmV0"), Scope::Pool(PoolId::DEFAULT))]);
    let authority = authority([large()]).only_signed(true);
    let responder = Arc::new(Responder::new(authority, Arc::new(Ring(Arc::new(ring))), 2, 2048));
    let server = Server::bind(&[([127, 0, 0, 1], 0).into()], responder, LIMITS).await.unwrap();
    let at = HostPort::new("127.0.0.1", server.addresses()[0].port());
    let (sockets, origin, limit) = (SocketExchange::default(), name("large."), Duration::from_secs(20));
    let limits = TransferLimits { wait: limit, total: limit * 3, octets: 1 << 20, records: 10_000 };
    let by = |name, secret| SignedBy::new(Arc::new(key(name, secret)), Clock::system());

    let right = by("k", "c2VjcmV0");
    let through = Signed { through: &sockets, by: right.clone() };
    for tcp in [false, true] {
        let answer = poll_serial(&through, &at, &origin, tcp, limit).await;
        assert!(matches!(answer, PollAnswer::Serial(serial) if serial.number() == 7), "{answer:?}");
        let unsigned = poll_serial(&sockets, &at, &origin, tcp, limit).await;
        assert!(matches!(unsigned, PollAnswer::NoZone(_)), "{unsigned:?}");
    }
    for _ in ["packed", "kept"] {
        let arrived = sockets.transfer(&at, &origin, &limits, Some(&right)).await;
        // The missing NS record is only detected after every message is received and verified.
        let complete = matches!(arrived, Err(TransferError::NotAZone { reason: "it has no NS record" }));
        assert!(complete, "{arrived:?}");
    }

    for (wrong, number) in [(by("k", "b3RoZXI="), error::BADSIG), (by("l", "c2VjcmV0"), error::BADKEY)] {
        let through = Signed { through: &sockets, by: wrong.clone() };
        for tcp in [false, true] {
            let answer = poll_serial(&through, &at, &origin, tcp, limit).await;
            let PollAnswer::NoAnswer(ExchangeError::BadSignature { source }) = answer else {
                panic!("{answer:?}")
            };
            assert_eq!(source, AnswerError::Rejected { number });
        }
        let refused = sockets.transfer(&at, &origin, &limits, Some(&wrong)).await.unwrap_err();
        assert!(matches!(refused, TransferError::BadSignature { .. }), "{refused}");
    }
}

//! TSIG between our client and server.

use futures::FutureExt as _;
use ordain_domain::ids::{ProjectId, UpdateKeyId};
use ordain_domain::zone::update::Update;
use ordain_runtime::sync::fair_limit::Permit;
use tokio::sync::mpsc;

use super::*;
use crate::dns::update::Failure;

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

/// Fixed update keys, with which no update succeeds.
struct UpdateKeys(Vec<Arc<ZoneKey>>);

#[async_trait]
impl Updates for UpdateKeys {
    fn cached_keys(&self, _key_name: &[u8], _name: &QName) -> Vec<Arc<ZoneKey>> {
        self.0.clone()
    }

    fn known_keys(&self, _key_name: &[u8], _name: &QName) -> Vec<Arc<ZoneKey>> {
        self.0.clone()
    }

    async fn load_keys(&self, _key_name: &[u8], _name: &QName) -> Result<Vec<Arc<ZoneKey>>, BackingError> {
        Ok(self.0.clone())
    }

    async fn apply(&self, _key: &ZoneKey, _update: Update) -> Result<(), Failure> {
        Err(Failure::NoUpdateKey)
    }

    async fn large_permit(&self, _key: &ZoneKey) -> Result<Permit, Failure> {
        Err(Failure::NoUpdateKey)
    }
}

#[tokio::test(start_paused = true)]
async fn tenants_leave_transfer_slots_to_each_other_and_to_the_pool() {
    const SECRET: &str = "c2VjcmV0";
    let data = large();
    let zone_id = data.version().id;
    let update_keys = [("one", "p1"), ("again", "p1"), ("two", "p2")].map(|(key_name, project)| {
        let ring = Keyring::new([(key(key_name, SECRET), Scope::Zone(zone_id))]);
        let (id, project) = (UpdateKeyId::random(), ProjectId::new(project));
        Arc::new(ZoneKey { id, zone_id, zone: name("large."), project, ring })
    });
    let ring = Keyring::new([
        (key("pool", SECRET), Scope::Pool(PoolId::DEFAULT)),
        (key("zone", SECRET), Scope::Zone(zone_id)),
    ]);
    let responder = &Responder::new(authority([data]), Arc::new(Ring(Arc::new(ring))), 8, 2048)
        .with_updates(Some(Arc::new(UpdateKeys(Vec::from(update_keys)))));
    // Each client has an address of its own, asks ten times, and reads nothing. This many of its transfers begin.
    let clients = [
        (Some("one"), 2),
        (Some("again"), 0),
        (Some("zone"), 1),
        (Some("two"), 1),
        (None, 3),
        (Some("pool"), 1),
    ];
    let mut stuck = Vec::new();
    for (host, (key_name, expected)) in (1_u8..).zip(clients) {
        let (peer, mut begun) = (Peer { address: ([192, 0, 2, host], 5300).into(), ..TCP }, 0);
        let mut message = question("large.", "AXFR").to_vec().unwrap();
        if let Some(key_name) = key_name {
            drop(SignedBy::new(Arc::new(key(key_name, SECRET)), Clock::system()).sign(&mut message, 0));
        }
        for _ in 0..10 {
            let Reply::Transfer(request) = responder.respond(&message, &peer, 0).await else { panic!() };
            let (sink, frames) = mpsc::channel(1);
            let mut sending = Box::pin(async move { responder.transfer(&request, &sink).await });
            assert!(tokio::task::unconstrained(&mut sending).now_or_never().is_none());
            begun += frames.len();
            stuck.push((sending, frames));
        }
        assert_eq!(begun, expected, "{key_name:?}");
    }
}

#[tokio::test]
async fn key_of_another_zone_does_not_shadow_an_equal_update_key() {
    let site = || key("site", "c2VjcmV0");
    let zones = ["example.org.", "example.net.", "example.com."].map(|origin| zone(origin, ""));
    let zone_id = zones[0].version().id;
    let update_key = ZoneKey {
        id: UpdateKeyId::random(),
        zone_id,
        zone: name("example.org."),
        project: ProjectId::new("p1"),
        ring: Keyring::new([(site(), Scope::Zone(zone_id))]),
    };
    let ring = Keyring::new([(site(), Scope::Zone(zones[1].version().id))]);
    let responder = Responder::new(authority(zones), Arc::new(Ring(Arc::new(ring))), 2, 2048)
        .with_updates(Some(Arc::new(UpdateKeys(vec![Arc::new(update_key)]))));
    for (origin, is_open) in [("example.org.", true), ("example.net.", true), ("example.com.", false)] {
        let mut message = question(origin, "AXFR").to_vec().unwrap();
        drop(SignedBy::new(Arc::new(site()), Clock::system()).sign(&mut message, 0));
        let reply = responder.respond(&message, &TCP, 0).await;
        assert_eq!(matches!(reply, Reply::Transfer(_)), is_open, "{origin}");
    }
}

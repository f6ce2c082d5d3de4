//! Extended DNS Errors (RFC 8914) for failures that a test with a real deployment cannot cause at will.

use hickory_proto::op::{OpCode, ResponseCode};
use hickory_proto::rr::rdata::opt::EdnsCode;
use ordain_domain::ids::{ProjectId, UpdateKeyId};
use ordain_domain::zone::update::Update;
use ordain_runtime::sync::fair_limit::Permit;

use super::*;
use crate::dns::authority::tests::support::with_edns;
use crate::dns::update::Failure;

fn key() -> Key {
    Key::new("k", TsigAlgorithm::HmacSha256, "c2VjcmV0").unwrap()
}

/// Knows one key, and fails every update.
struct Outage;

#[async_trait]
impl Updates for Outage {
    fn cached_keys(&self, _key_name: &[u8], _name: &QName) -> Vec<Arc<ZoneKey>> {
        let (zone_id, zone, project) = (ZoneId::random(), name("example.org."), ProjectId::new("p1"));
        let ring = Keyring::new([(key(), Scope::Zone(zone_id))]);
        vec![Arc::new(ZoneKey { id: UpdateKeyId::random(), zone_id, zone, project, ring })]
    }

    fn known_keys(&self, key_name: &[u8], name: &QName) -> Vec<Arc<ZoneKey>> {
        self.cached_keys(key_name, name)
    }

    async fn load_keys(&self, _key_name: &[u8], _name: &QName) -> Result<Vec<Arc<ZoneKey>>, BackingError> {
        Ok(Vec::new())
    }

    async fn apply(&self, _key: &ZoneKey, _update: Update) -> Result<(), Failure> {
        Err(Failure::Unavailable("relation zones does not exist".to_owned()))
    }

    async fn large_permit(&self, _key: &ZoneKey) -> Result<Permit, Failure> {
        Err(Failure::RateLimited("too many".to_owned()))
    }
}

/// The response code and the data of the Extended DNS Error.
async fn failure(responder: &Responder, op_code: OpCode, is_signed: bool) -> (ResponseCode, Vec<u8>) {
    let mut request = with_edns(question("example.org.", "SOA"), 1232);
    request.metadata.op_code = op_code;
    let mut request = request.to_vec().unwrap();
    if is_signed {
        drop(SignedBy::new(Arc::new(key()), Clock::system()).sign(&mut request, 0));
    }
    let response = Message::from_vec(&responder.exchange(&request, &TCP).await.concat()).unwrap();
    let option = response.edns.as_ref().unwrap().option(EdnsCode::from(15)).unwrap();
    (response.metadata.response_code, option.try_into().unwrap())
}

fn failing_responder() -> Responder {
    Responder::new(authority([small()]), Arc::new(InMemory), 2, 2048).with_updates(Some(Arc::new(Outage)))
}

#[tokio::test]
async fn an_internal_error_is_not_disclosed() {
    let (rcode, error) = failure(&failing_responder(), OpCode::Update, true).await;
    assert_eq!(rcode, ResponseCode::ServFail);
    assert_eq!(error, b"\0\x0ethe server could not confirm the update; it may have been applied");
}

#[tokio::test]
async fn a_suspended_server_is_not_ready_for_queries_and_updates() {
    let responder = failing_responder();
    responder.suspend(true);
    for op_code in [OpCode::Query, OpCode::Update] {
        assert_eq!(failure(&responder, op_code, false).await, (ResponseCode::ServFail, vec![0, 14]));
    }
}

#[tokio::test]
async fn a_large_update_is_not_parsed_without_a_permit() {
    // Parsing finds that the name of this record, the root, is outside the zone.
    let record = [0, 0, 255, 0, 255, 0, 0, 0, 0, 0, 0];
    for (count, rcode) in [(50, ResponseCode::NotZone), (51, ResponseCode::ServFail)] {
        let header = [1_u16, 5 << 11, 1, 1, count - 1, 0].map(u16::to_be_bytes);
        let (zone, records) = (name("example.org.").to_wire(), record.repeat(count.into()));
        let mut request = [header.as_flattened(), &zone, &[0, 6, 0, 1], &records].concat();
        drop(SignedBy::new(Arc::new(key()), Clock::system()).sign(&mut request, 0));
        let response = failing_responder().exchange(&request, &TCP).await.concat();
        assert_eq!(Message::from_vec(&response).unwrap().metadata.response_code, rcode);
    }
}

/// Has the key of [`Outage`] in its cache only after a slow read.
#[derive(Default)]
struct SlowKeys(std::sync::OnceLock<()>);

#[async_trait]
impl Updates for SlowKeys {
    fn cached_keys(&self, key_name: &[u8], name: &QName) -> Vec<Arc<ZoneKey>> {
        self.0.get().map(|()| Outage.cached_keys(key_name, name)).unwrap_or_default()
    }

    fn known_keys(&self, key_name: &[u8], name: &QName) -> Vec<Arc<ZoneKey>> {
        self.cached_keys(key_name, name)
    }

    async fn load_keys(&self, key_name: &[u8], name: &QName) -> Result<Vec<Arc<ZoneKey>>, BackingError> {
        tokio::time::sleep(Duration::from_millis(200)).await;
        self.0.get_or_init(|| ());
        Ok(self.cached_keys(key_name, name))
    }

    async fn apply(&self, key: &ZoneKey, update: Update) -> Result<(), Failure> {
        Outage.apply(key, update).await
    }

    async fn large_permit(&self, key: &ZoneKey) -> Result<Permit, Failure> {
        Outage.large_permit(key).await
    }
}

#[tokio::test(start_paused = true)]
async fn burst_with_one_key_does_not_run_out_of_key_lookups() {
    let responder = failing_responder().with_updates(Some(Arc::new(SlowKeys::default())));
    let mut request = question("example.org.", "SOA").to_vec().unwrap();
    drop(SignedBy::new(Arc::new(key()), Clock::system()).sign(&mut request, 0));
    for messages in futures::future::join_all((0..100).map(|_| responder.exchange(&request, &TCP))).await {
        let response = Message::from_vec(&messages.concat()).unwrap();
        assert_ne!(response.metadata.response_code, ResponseCode::ServFail);
    }
}

//! A replay of the `rfc2136` solver of cert-manager 1.21.
//!
//! It finds the zone with SOA queries from the challenge's name upwards. Then it adds one TXT record with the TTL 60
//! over UDP, without prerequisites, queries it, and deletes that record alone.

use hickory_proto::op::ResponseCode;
use hickory_proto::rr::RecordType;
use serde_json::{Value, json};

use super::setup::Setup;
use crate::support::dns::answer;
use crate::support::dnssec::ORIGIN;

const NAME: &str = "_acme-challenge.www.example.org.";

#[tokio::test]
async fn presents_and_cleans_up_challenges() {
    let setup = Setup::start("cert-manager", &[ORIGIN], "");
    let issuer: Value = serde_yaml_ng::from_str(&setup.recipe("cert-manager")).unwrap();
    let (solver, dns) = (&issuer["solvers"][0]["dns01"]["rfc2136"], setup.server.dns());
    assert_eq!(
        [&solver["nameserver"], &solver["tsigKeyName"], &solver["tsigAlgorithm"]],
        [&json!(dns.to_string()), &json!(setup.key_name), &json!("HMACSHA256")]
    );

    // Any other error would end its search.
    for name in [NAME, "www.example.org."] {
        assert_eq!(answer(&dns, name, RecordType::SOA, false).await, Err(ResponseCode::NXDomain));
    }
    assert_eq!(answer(&dns, ORIGIN, RecordType::SOA, false).await.unwrap().len(), 1);

    let records = ["first", "second"].map(|token| format!("{NAME} 60 TXT \"{token}\""));
    // Each update is sent twice, as after a timeout.
    for (action, record, expected) in [
        ("add", &records[0], &records[..1]),
        ("add", &records[1], &records[..]),
        ("delete", &records[0], &records[1..]),
        ("delete", &records[1], &[]),
    ] {
        for _ in 0..2 {
            setup.update("", ORIGIN, &[format!("update {action} {record}")]).unwrap();
            setup.assert_serves(ORIGIN, expected);
        }
    }
}

//! Tests of cookies and of response rate limiting.

use hickory_proto::op::{Edns, ResponseCode};
use hickory_proto::rr::rdata::opt::{EdnsCode, EdnsOption};
use serde_json::{Value, json};

use super::*;

async fn mdns(fx: &Fixture, keys: Value) -> MdnsService {
    let mut tree = json!({});
    tree["mdns"] = keys;
    let settings = Settings::from_tree(tree).unwrap();
    let mdns = fx.mdns_with(&settings);
    mdns.load().await.unwrap();
    mdns
}

/// Sends an A query, or one without a question for an empty name, as a listener would.
async fn ask(
    mdns: &MdnsService,
    qname: &str,
    cookie: Option<&[u8]>,
    protocol: TransportProtocol,
) -> Option<Message> {
    let mut query = Message::query();
    if !qname.is_empty() {
        query.add_query(Query::query(HickoryName::from_ascii(qname).unwrap(), HickoryType::A));
    }
    let mut edns = Edns::new();
    if let Some(cookie) = cookie {
        edns.options_mut().insert(EdnsOption::Unknown(10, cookie.to_vec()));
    }
    query.set_edns(edns);
    let (query, mut out) = (query.to_vec().unwrap(), Vec::new());
    if protocol == TransportProtocol::Tcp
        || mdns.responder().respond_now(&query, &peer(protocol), &mut out).is_none()
    {
        out = mdns.responder().exchange(&query, &peer(protocol)).await.concat();
    }
    (!out.is_empty()).then(|| Message::from_vec(&out).unwrap())
}

fn cookie_of(response: &Message) -> Option<Vec<u8>> {
    response.edns.as_ref()?.option(EdnsCode::Cookie)?.try_into().ok()
}

#[tokio::test(start_paused = true)]
async fn cookies_are_answered_unless_disabled() {
    let fx = Fixture::new().await;
    fx.create("example.org.", 1).await;
    let (on, off) = (mdns(&fx, json!({})).await, mdns(&fx, json!({"cookies": false})).await);
    for protocol in [TransportProtocol::Udp, TransportProtocol::Tcp] {
        let code = async |mdns, qname, cookie: &[u8]| {
            let response = ask(mdns, qname, Some(cookie), protocol).await.unwrap();
            let ours = cookie_of(&response).is_some_and(|ours| ours.len() == 24 && ours[..8] == cookie[..8]);
            (response.metadata.response_code, ours)
        };
        assert_eq!(code(&on, "w0.example.org.", &[7; 8]).await, (ResponseCode::NoError, true));
        assert_eq!(code(&on, "w0.example.org.", &[7; 24]).await, (ResponseCode::NoError, true));
        assert_eq!(code(&on, "example.net.", &[7; 8]).await, (ResponseCode::Refused, true));
        assert_eq!(code(&on, "w0.example.org.", &[7; 9]).await, (ResponseCode::FormErr, false));
        assert_eq!(code(&on, "", &[7; 8]).await, (ResponseCode::NoError, true));
        assert_eq!(code(&on, "", &[7; 24]).await, (ResponseCode::BADCOOKIE, true));
        assert_eq!(code(&off, "w0.example.org.", &[7; 9]).await, (ResponseCode::NoError, false));
        assert_eq!(code(&off, "", &[7; 8]).await, (ResponseCode::FormErr, false));
        assert_eq!(cookie_of(&ask(&on, "w0.example.org.", None, protocol).await.unwrap()), None);
    }
}

#[tokio::test(start_paused = true)]
async fn equivalent_responses_are_limited_unless_the_address_is_proven() {
    let fx = Fixture::new().await;
    let id = fx.create("example.org.", 2).await;
    fx.change(id, "*.wild.example.org.", Some("192.0.2.9")).await;
    fx.publish(id).await;
    let keys = json!({"cookie_secrets": ["0".repeat(32)], "rate_limit": {"responses_per_second": 2}});
    let (one, other) = (mdns(&fx, keys.clone()).await, mdns(&fx, keys).await);
    let outcomes = async |pattern: &str, cookie: Option<&[u8]>, protocol| {
        let mut outcomes = String::new();
        for n in 0..6 {
            outcomes.push(match ask(&one, &pattern.replace('#', &n.to_string()), cookie, protocol).await {
                Some(response) if response.metadata.truncation => {
                    assert!(response.answers.is_empty() && response.authorities.is_empty());
                    assert_eq!(cookie_of(&response).is_some(), cookie.is_some());
                    't'
                }
                Some(_) => 'a',
                None => '-',
            });
        }
        outcomes
    };
    for pattern in ["w0.example.org.", "no#.example.org.", "n#.wild.example.org.", "foreign#.net."] {
        assert_eq!(outcomes(pattern, None, TransportProtocol::Udp).await, "aa-t-t", "{pattern}");
    }
    assert_eq!(outcomes("w1.example.org.", Some(&[7; 24]), TransportProtocol::Udp).await, "aa-t-t");
    assert_eq!(outcomes("w0.example.org.", None, TransportProtocol::Tcp).await, "aaaaaa");
    let shared = cookie_of(&ask(&other, "", Some(&[7; 8]), TransportProtocol::Udp).await.unwrap());
    assert_eq!(outcomes("w0.example.org.", shared.as_deref(), TransportProtocol::Udp).await, "aaaaaa");
    tokio::time::advance(Duration::from_secs(1)).await;
    assert_eq!(outcomes("w0.example.org.", None, TransportProtocol::Udp).await, "aa-t-t");
}

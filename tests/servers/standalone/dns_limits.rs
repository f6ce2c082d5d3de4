//! The name server's rate limit, with update keys and in the metrics.

use std::net::UdpSocket;
use std::sync::Arc;

use hickory_proto::op::{Message, Query};
use hickory_proto::rr::{Name, RecordType};
use ordain::internal::dns::tsig::{Key, SignedBy};
use ordain_domain::dns::tsig_key::TsigAlgorithm;
use ordain_runtime::clock::Clock;
use serde_json::json;

use crate::support::metrics::Scrape;
use crate::support::ports::free_port;
use crate::support::server::Server;
use crate::support::update::{IN, Updater, create_key, create_zone, txt};

#[tokio::test]
async fn forged_key_is_limited_and_counted_while_its_holder_is_served() {
    let (folder, health) = (tempfile::tempdir().unwrap(), free_port());
    let settings = format!(
        "health.listen = [\"{health}\"]\nmdns.rate_limit = {{ responses_per_second = 1, slip = 0 }}\n"
    );
    let server = Server::serve_natively(folder.path(), &format!("{settings}metrics.enabled = true\n"));
    let zone = create_zone(&server, "example.org.");
    let secret = create_key(&server, &zone, &json!({"name": "k"}));
    let mut holder = Updater::connect(server.dns().port, "example.org.", "k", &secret).await;
    assert_eq!(holder.send(&[], &[txt("first.example.org.", IN, 60, "text")]).await, 0);

    let key = Key::new("k", TsigAlgorithm::HmacSha256, "Zm9yZ2Vk").unwrap();
    let (forger, socket) =
        (SignedBy::new(Arc::new(key), Clock::system()), UdpSocket::bind("127.0.0.1:0").unwrap());
    for round in 0..5 {
        for n in 0..40 {
            let (mut message, name) = (Message::query(), format!("n{round}-{n}.example.org."));
            message.add_query(Query::query(Name::from_ascii(name).unwrap(), RecordType::A));
            let mut message = message.to_vec().unwrap();
            drop(forger.sign(&mut message, 0));
            socket.send_to(&message, ("127.0.0.1", server.dns().port)).unwrap();
        }
        assert_eq!(holder.send(&[], &[txt(&format!("r{round}.example.org."), IN, 60, "text")]).await, 0);
    }
    Scrape::until(health, |scrape| scrape.sum("ordain_dns_dropped_total", &["reason=rate_limit"]) >= 150.0);
}

//! Listen addresses that the host lacks. No packet is sent to them.

use super::*;

const MISSING: [&str; 2] = ["[2001:db8::53]:0", "203.0.113.53:0"];

#[tokio::test]
async fn missing_address_stops_no_answer_on_the_others() {
    let listen = [MISSING[0], MISSING[1], "127.0.0.1:0"].map(|text| text.parse().unwrap());
    let server = Server::bind(&listen, responder([small()], InMemory), LIMITS).await.unwrap();
    let query = question("www.example.org.", "A").to_vec().unwrap();
    assert_eq!(over_udp(*server.addresses().last().unwrap(), &query).await.answers.len(), 1);
}

#[tokio::test]
async fn host_without_any_of_its_addresses_is_refused() {
    let listen = MISSING.map(|text| text.parse().unwrap());
    let error = Server::bind(&listen, responder([], InMemory), LIMITS).await.unwrap_err();
    assert!(
        error.to_string().contains("[2001:db8::53]:0 (TCP), which is no address of this host"),
        "{error}"
    );
}

//! The statements behind extra name servers, quota usage and the history's serials, on PostgreSQL.

use hickory_proto::rr::RecordType;
use serde_json::json;

use crate::support::client::Client as _;
use crate::support::dns::answer;
use crate::support::postgres::Postgres;
use crate::support::server::Server;
use crate::support::update::create_zone;

#[tokio::test]
async fn apex_settings_are_stored_and_served() {
    let (url, folder) = (Postgres::shared().database().await, tempfile::tempdir().unwrap());
    let server = Server::on_database(folder.path(), &url);
    let zone = create_zone(&server, "example.org.");
    let first = server.until_status(&zone, "ACTIVE")["serial"].take();
    for extra in [vec!["a.example.net."], vec!["a.example.net.", "b.example.net."], vec![]] {
        server.put(&format!("{zone}/ns"), json!({ "extra": extra })).is(202);
        let expire = 400_000 + 100_000 * extra.len();
        server.patch(&format!("{zone}/soa"), json!({ "expire": expire })).is(202);
        server.until_status(&zone, "ACTIVE");
        let served = async |kind| answer(&server.dns(), "example.org.", kind, false).await.unwrap();
        assert_eq!(served(RecordType::NS).await, [&extra[..], &["ns1.ordain.test."]].concat());
        assert!(served(RecordType::SOA).await[0].ends_with(&format!(" {expire} 3600")));
    }
    let get = |path: &str| server.read(path);
    assert_eq!(get(&format!("{zone}/changes"))["changes"][0]["previous_serial"], first);
    assert_eq!(get("/v2/quota_usage")["zone_recordsets"]["used"], 2);
    assert_eq!(get("/v2/zones?include=dnssec")["zones"][0]["dnssec"]["state"], "unsigned");
    assert_eq!(get("/v2/zones?include=health")["zones"][0]["health"]["problems"].to_string(), "[]");
}

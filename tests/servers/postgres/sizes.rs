//! The statements that read the sizes of recordsets, on PostgreSQL. `tests/api` tries their limits.

use serde_json::json;

use crate::support::changes::upsert;
use crate::support::client::Client as _;
use crate::support::postgres::Postgres;
use crate::support::server::Server;
use crate::support::update::create_zone;

#[tokio::test]
async fn large_pages_and_the_check_of_a_write_find_their_recordsets() {
    let (url, folder) = (Postgres::shared().database().await, tempfile::tempdir().unwrap());
    let server = Server::on_database(folder.path(), &url);
    let zone = create_zone(&server, "example.org.");
    let change = |set| server.post(&format!("{zone}/changesets"), json!({"changes": [set]})).is(202);
    change(upsert("example.org.", "MX", &["10 mail.example.org."]));
    // Its records are too long for the first step of a large page.
    change(upsert("text.example.org.", "TXT", &[&"a".repeat(200), &"b".repeat(200), &"c".repeat(200)]));
    let cname = change(upsert("mail.example.org.", "CNAME", &["example.net."]));
    assert_eq!(cname["warnings"][0]["code"], "target_is_cname", "{cname:?}");

    server.until_status(&zone, "ACTIVE");
    let sets = format!("{zone}/recordsets");
    for list in
        [format!("{sets}?"), format!("{sets}?name=*.example.org.&"), "/v2/recordsets?sort_key=ttl&".into()]
    {
        let [large, small] = ["max", "10"].map(|limit| server.read(&format!("{list}limit={limit}")));
        assert!(large["recordsets"][0].is_object(), "{list}");
        assert_eq!(
            (&large["recordsets"], &large["metadata"]),
            (&small["recordsets"], &small["metadata"]),
            "{list}"
        );
    }
}

//! `/v2/deposits/{id}`, where a second server keeps what its first server leaves there.

use serde_json::{Value, json};

use crate::support::client::{Client as _, Scope as _};
use crate::support::server::Server;

const PATH: &str = "/v2/deposits/first";

/// A change from a first server whose clock says that every entry has expired.
fn change(expected_head: &str, head: &str, entries: &Value) -> Value {
    json!({ "expected_head": expected_head, "head": head, "time": i64::MAX, "entries": entries })
}

#[test]
fn only_an_admin_that_knows_the_head_writes_and_only_two_clocks_expire_an_entry() {
    let folder = tempfile::tempdir().unwrap();
    let url = format!("sqlite:{}/ordain.db", folder.path().display());
    let server = Server::on_database_with(folder.path(), &url, "");
    let admin = server.api().acting_as("operators", "admin,member,reader");
    let write = |change| admin.post(PATH, change).is(200).body["is_stored"].clone();
    let in_2100 = 4_102_444_800_000_000_i64;
    let entries = json!([
        { "name": "expired", "sealed": "a", "expires_at": 1 },
        { "name": "revoked", "sealed": "b", "expires_at": in_2100 },
        { "name": "zone", "sealed": "c" },
    ]);
    assert_eq!(write(change("", "one", &entries)), true);
    assert_eq!(write(change("", "stale", &json!([{ "name": "revoked" }]))), false);
    assert_eq!(write(change("one", "two", &json!([{ "name": "zone" }]))), true);

    let kept = json!([{ "name": "revoked", "sealed": "b", "expires_at": in_2100 }]);
    assert_eq!(admin.read(&format!("{PATH}?after=")), json!({ "head": "two", "entries": kept }));
    let member = server.api().acting_as("tenant", "member,reader");
    member.get(PATH).refused(403, "forbidden");
    member.post(PATH, change("two", "three", &json!([]))).refused(403, "forbidden");
}

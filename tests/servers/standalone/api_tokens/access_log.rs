//! What the access log says of a caller.

use serde_json::json;

use crate::support::client::Client as _;
use crate::support::server::Server;
use crate::support::tokens::{BY_TOKEN, Holder};
use crate::support::wait::until;

#[test]
fn refused_sign_in_is_logged_without_its_secret() {
    let folder = tempfile::tempdir().unwrap();
    let server = Server::serve_natively(folder.path(), BY_TOKEN);
    let body = json!({"auth": {"identity": {"token": {"id": "hunter2"}}}});
    server.post("/identity/v3/auth/tokens", body).is(401);
    let is_wanted =
        |line: &str| ["sign-in refused", "127.0.0.1", "401"].iter().all(|part| line.contains(part));
    until("the refusal in the log", || server.log().lines().any(is_wanted));
    assert!(!server.log().contains("hunter2"));
}

#[test]
fn name_of_a_token_cannot_reorder_a_line() {
    let folder = tempfile::tempdir().unwrap();
    let server = Server::serve_natively(folder.path(), BY_TOKEN);
    let owner = Holder::of_static(server.api(), &folder.path().join("ordain.toml"), "p1", "member");
    owner.token(&json!({"name": "a\u{202e}b"})).get("/v2/zones").is(200);
    until("the escaped name in the log", || server.log().contains("u{202e}b"));
    assert!(!server.log().contains('\u{202e}'));
}

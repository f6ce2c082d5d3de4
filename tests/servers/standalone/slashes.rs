//! Paths with doubled slashes, which a client sends if its endpoint URL ends in one.

use crate::support::client::Client as _;
use crate::support::server::Server;

#[test]
fn doubled_slashes_around_the_version_are_ignored() {
    let folder = tempfile::tempdir().unwrap();
    let server = Server::serve_natively(folder.path(), "");
    for path in ["//v2/zones?limit=5", "/v2//zones?limit=5", "//v2//zones/?limit=5"] {
        let reply = server.get(path).is(200);
        assert!(reply["links"]["self"].as_str().unwrap().ends_with("/v2/zones?limit=5"), "{path}");
    }
    server.get("//v2/zones//recordsets").refused(400, "invalid_uuid");
}

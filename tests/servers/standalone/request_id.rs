//! At the default log level, the id that a client receives leads through the lines of api, central and worker.

use serde_json::json;

use crate::support::client::Client as _;
use crate::support::reply::Reply;
use crate::support::server::Server;
use crate::support::wait::until_some;

/// Waits for the line with this message and the request id of `reply`.
fn line(server: &Server, reply: &Reply, message: &str) -> String {
    let field = format!(r#""request_id":"{}""#, reply.header("x-openstack-request-id").unwrap());
    until_some(message, || {
        server.log().lines().find(|line| line.contains(message) && line.contains(&field)).map(str::to_owned)
    })
}

#[test]
fn request_id_is_logged_by_each_service_that_handles_the_request() {
    let folder = tempfile::tempdir().unwrap();
    let server = Server::serve_natively(folder.path(), "central.quotas.zones = 1\n");
    let create = |name: &str| server.post("/v2/zones", json!({"name": name, "email": "a@example.org"}));

    let zone = create("example.org.").is(202);
    let path = format!("/v2/zones/{}", zone.id());
    server.until_status(&path, "ACTIVE");
    let record = json!({"name": "www.example.org.", "type": "TXT", "records": ["text"]});
    let recordset = server.post(&format!("{path}/recordsets"), record).is(202);
    for reply in [&zone, &recordset] {
        assert!(
            line(&server, reply, "request answered").contains(r#""request":"req-"#),
            "the released field"
        );
        assert!(line(&server, reply, "change stored").contains(&zone.id()));
        assert!(line(&server, reply, "change received").contains(&zone.id()));
    }

    let refused = create("example.net.").is(413);
    let logged = line(&server, &refused, "request rejected");
    assert!(logged.contains("central") && logged.contains("over_quota"), "{logged}");
}

//! Retries, waits and lists when the server fails.

use std::time::Duration;

use futures::StreamExt as _;
use ordain_client::ephemeral::{Fault, Publishing, Server};
use ordain_client::{Change, ChangeSet, Client, Effect, Error, Status, ZoneUpdate};

use super::{create_zone, host, options};

async fn take_statuses(server: &Server) -> Vec<Option<u16>> {
    let requests = server.requests().await.unwrap();
    server.clear_requests().await.unwrap();
    requests.into_iter().map(|request| request.status).collect()
}

#[tokio::test]
async fn only_safe_requests_are_repeated() {
    let server = options().start().await.unwrap();
    let client = server.client();
    let zone = create_zone(client).await;
    let any = || Fault::on_path("/v2/**");
    server.clear_requests().await.unwrap();

    server.add_fault(&any().times(1).lose_response()).await.unwrap();
    server.add_fault(&any().times(1).status(502).body("<html>Bad Gateway</html>")).await.unwrap();
    client.zone(&zone.id).await.unwrap();
    assert_eq!(take_statuses(&server).await, [None, Some(502), Some(200)]);

    server.add_fault(&any().times(4).status(503)).await.unwrap();
    assert_eq!(client.zone(&zone.id).await.unwrap_err().kind(), Some("injected_fault"));
    assert_eq!(take_statuses(&server).await, [Some(503); 4]);

    server.add_fault(&any().times(1).status(504).carry_out()).await.unwrap();
    let failure = client.create_recordset(&zone.id, &host("www", "192.0.2.1")).await.unwrap_err();
    assert!(failure.may_have_happened());
    assert_eq!(take_statuses(&server).await, [Some(504)]);

    server.add_fault(&any().times(1).status(504).carry_out()).await.unwrap();
    let upsert = ChangeSet::new([Change::upsert(host("www", "192.0.2.2"))]);
    assert_eq!(client.apply(&zone.id, &upsert).await.unwrap().changes[0].result, Effect::Unchanged);
    server.check_faults_used().await.unwrap();
}

#[tokio::test]
async fn retry_after_is_honoured_within_the_timeout() {
    let server = options().start().await.unwrap();
    let limited = |seconds| Fault::on_path("/v2/zones").times(1).status(429).header("Retry-After", seconds);
    server.add_fault(&limited("1")).await.unwrap();
    create_zone(server.client()).await;
    let requests = server.requests().await.unwrap();
    assert!(requests[1].time_ms - requests[0].time_ms >= 1000, "{requests:?}");

    server.add_fault(&limited("3600")).await.unwrap();
    let refusal = server.client().zones().to_vec().await.unwrap_err();
    assert_eq!(refusal.api().unwrap().retry_after, Some(Duration::from_secs(3600)));
}

#[tokio::test]
async fn list_is_lazy_and_ends_with_the_error_of_a_later_page() {
    let server = options().start().await.unwrap();
    let zone = create_zone(server.client()).await;
    server.add_fault(&Fault::on("GET", "/v2/zones/*/recordsets").skip(1).status(500)).await.unwrap();
    server.clear_requests().await.unwrap();
    let mut list = server.client().recordsets(&zone.id).page_size(1);
    assert!(list.try_next().await.unwrap().is_some());
    assert_eq!(take_statuses(&server).await, [Some(200)]);
    assert_eq!(list.try_next().await.unwrap_err().kind(), Some("injected_fault"));
    assert!(list.next().await.is_none());
}

#[tokio::test]
async fn wait_says_why_it_has_ended() {
    let server = options().start().await.unwrap();
    server.set_publishing(Publishing::Held).await.unwrap();
    let zone = create_zone(server.client()).await;
    let impatient = Client::builder(server.api_url()).timeout(Duration::from_secs(3)).build().unwrap();
    let pending = impatient.wait_for_zone(&zone.id).await;
    assert!(matches!(pending, Err(Error::StillPending { .. })), "{pending:?}");

    server.set_publishing(Publishing::Failing).await.unwrap();
    let failed = server.client().wait_for_zone(&zone.id).await;
    assert!(matches!(failed, Err(Error::NotServed { status: Status::Error, reason: Some(_) })), "{failed:?}");

    server.set_publishing(Publishing::Normal).await.unwrap();
    server.wait_until_served().await.unwrap();
    server.add_fault(&Fault::on_path("/v2/zones/*").times(6).status(503)).await.unwrap();
    server.client().wait_for_zone(&zone.id).await.unwrap();

    // The 404 of a wrong URL or of a proxy does not mean that the zone is gone.
    let astray = Client::new(&format!("{}/dns", server.api_url()), "").unwrap();
    assert!(!astray.wait_for_deletion(&zone.id).await.unwrap_err().is_not_found());
    server.add_fault(&Fault::on_path("/v2/zones/*").status(404).body("no route")).await.unwrap();
    assert!(matches!(server.client().wait_for_deletion(&zone.id).await, Err(Error::Proxy(_))));
}

#[tokio::test]
async fn later_refusal_does_not_hide_a_write() {
    let server = options().start().await.unwrap();
    let client = server.client();
    let zone = create_zone(client).await;
    server.add_fault(&Fault::on("PATCH", "/v2/zones/*").times(1).status(504).carry_out()).await.unwrap();
    for (method, path) in [("PATCH", "/v2/zones/*"), ("GET", "/v2/zones/tasks/imports/*")] {
        server.add_fault(&Fault::on(method, path).status(429).header("Retry-After", "3600")).await.unwrap();
    }
    assert!(client.update_zone(&zone.id, &ZoneUpdate::new().ttl(60)).await.unwrap_err().may_have_happened());
    let file = "example.net. 60 SOA ns.example.org. admin.example.org. 1 3600 600 86400 60\n";
    assert!(client.import_zone(file).await.unwrap_err().may_have_happened());
    server.check_faults_used().await.unwrap();
}

#[tokio::test]
async fn write_without_a_connection_has_not_happened() {
    let client = Client::new(&format!("http://{}", crate::support::ports::free_port()), "token").unwrap();
    let failure = client.create_recordset("z1", &host("www", "192.0.2.1")).await.unwrap_err();
    assert!(!failure.may_have_happened(), "{failure:?}");
}

//! What reverse proxies and browsers depend on. The slow suite `https` runs real ones.

use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpListener;
use std::time::Duration;

use hyper::Method;
use ordain::testing::{Spec, World, run};
use ordain_net::http::{HttpClient, HttpRequest, ProxyError};

use crate::support::client::Client as _;

/// Posts nothing to a server that gives this response. Returns the request's head, and any error of a proxy.
async fn post(head: &str, body: &str) -> (Vec<String>, Option<String>) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}/v2/zones", listener.local_addr().unwrap());
    let response = format!("HTTP/1.1 {head}\r\nContent-Length: {}\r\n\r\n{body}", body.len());
    let server = std::thread::spawn(move || {
        let (mut client, _) = listener.accept().unwrap();
        let lines = BufReader::new(&client).lines().map(Result::unwrap);
        let head: Vec<String> = lines.take_while(|line| !line.is_empty()).collect();
        client.write_all(response.as_bytes()).unwrap();
        head
    });
    let request = HttpRequest { method: Method::POST, url: url.clone(), ..HttpRequest::default() };
    let response = HttpClient::new(None, Duration::from_secs(60)).unwrap().send(request).await.unwrap();
    let error = ProxyError::check(&Method::POST, &url, &response).err();
    (server.join().unwrap(), error.map(|error| error.to_string()))
}

#[tokio::test]
async fn post_without_a_body_has_a_length() {
    let (head, _) = post("202 Accepted", "").await;
    assert!(head.iter().any(|line| line == "content-length: 0"), "{head:?}");
}

#[tokio::test]
async fn only_responses_that_are_not_the_apis_count_as_a_proxys() {
    for (head, body, expected) in [
        ("200 OK", "", "/v2/zones with 200 OK"),
        ("200 OK\r\nContent-Type: text/html", "<form>", "200 OK"),
        ("301 Moved\r\nLocation: https://dns.example/", "", "301 Moved Permanently to https://dns.example/"),
        ("401 Unauthorized", "<html>", "its own authentication"),
        ("404 Not Found", "404", "404 Not Found"),
        ("502 Bad Gateway\r\nServer: nginx", "", "a proxy (nginx) answered POST http://127.0.0.1:"),
    ] {
        let error = post(head, body).await.1.unwrap_or_default();
        assert!(error.contains(expected), "{head}: {error}");
    }
    for (head, body) in [
        ("200 OK\r\nContent-Type: text/dns", "@ A 192.0.2.1"),
        ("204 No Content", ""),
        ("401 Unauthorized", r#"{"error": {"code": 401}}"#),
        ("503 Unavailable\r\nX-Openstack-Request-Id: req-1", ""),
    ] {
        assert_eq!(post(head, body).await.1, None, "{head}");
    }
}

#[test]
fn only_a_browser_is_sent_from_the_root_to_the_console() {
    const FIREFOX: &str = "Mozilla/5.0 (X11; Linux x86_64) Gecko/20100101 Firefox/140.0";
    run(async {
        for is_on in [true, false] {
            let spec = Spec::held().with_settings(|settings| settings.api.console = is_on);
            let world = World::start(spec).await.unwrap();
            for (agent, accept, is_redirected) in [
                (FIREFOX, "text/html,application/xhtml+xml,*/*;q=0.8", is_on),
                (FIREFOX, "*/*", false),
                ("Java/11.0.2", "text/html, image/gif, image/jpeg, */*; q=.2", false),
                ("curl/8.0", "*/*", false),
            ] {
                let headers = [("User-Agent", agent), ("Accept", accept)];
                let reply = world.api().request_raw("GET", "/", &headers, "").await;
                let expected = if is_redirected { (302, Some("console/")) } else { (200, None) };
                assert_eq!((reply.status, reply.header("location")), expected, "{headers:?}");
            }
        }
        Ok(())
    });
}

//! CORS handling.

use ordain::testing::Wire;

use crate::protocol::FakedApi;
use crate::support::client::Client as _;
use crate::support::on_every_wire;

on_every_wire!(cors_allows_only_configured_origins);

fn cors_allows_only_configured_origins(wire: &Wire) {
    const ALLOW: &str = "access-control-allow-origin";
    wire.run(async {
        let own = "https://dashboard.example.org";
        let front =
            FakedApi::configured(wire, |config| config.cors.allowed_origin = vec![own.to_owned()]).await;
        let got = front.request_raw("GET", "/v2/limits", &[("Origin", own)], "").await;
        assert_eq!((got.status, got.header(ALLOW)), (200, Some(own)));
        assert_eq!(got.header("access-control-allow-credentials"), Some("true"));
        assert!(got.header("access-control-expose-headers").unwrap().contains("X-OpenStack-Request-ID"));
        assert_eq!(got.header("vary"), Some("Origin"));
        // Preflight request.
        let wanted = "X-Auth-Token, content-type,X-Designate-Delete-Shares";
        let asked = [
            ("Origin", own),
            ("Access-Control-Request-Method", "PATCH"),
            ("Access-Control-Request-Headers", wanted),
        ];
        let got = front.request_raw("OPTIONS", "/v2/limits", &asked, "").await;
        assert_eq!((got.status, got.text.len()), (200, 0));
        let told = [
            (ALLOW, own),
            ("access-control-allow-credentials", "true"),
            ("access-control-allow-methods", "PATCH"),
            ("access-control-allow-headers", wanted),
            ("access-control-max-age", "3600"),
            ("vary", "Origin"),
        ];
        for (name, value) in told {
            assert_eq!(got.header(name), Some(value), "{name}");
        }
        // Disallowed origins, methods and headers are served without CORS headers.
        let silent = [
            ("GET", vec![("Origin", "https://dashboard.example.org.evil.example")]),
            ("GET", vec![]),
            ("OPTIONS", vec![("Origin", own)]),
            ("OPTIONS", vec![("Origin", own), ("Access-Control-Request-Method", "TRACE")]),
            ("OPTIONS", [&asked[..2], &[("Access-Control-Request-Headers", "x-secret")]].concat()),
            ("OPTIONS", vec![("Origin", "http://evil.example"), ("Access-Control-Request-Method", "GET")]),
        ];
        for (method, headers) in silent {
            let got = front.request_raw(method, "/v2/limits", &headers, "").await;
            assert_eq!((got.status, got.header(ALLOW)), (200, None), "{headers:?}");
            assert!(got.header("access-control-allow-methods").is_none());
        }
        let refused = front.request_raw("GET", "/v2/zones/x", &[("Origin", own)], "").await;
        assert_eq!((refused.status, refused.header(ALLOW)), (400, Some(own)));
        // The wildcard origin never allows credentials.
        let open =
            FakedApi::configured(wire, |config| config.cors.allowed_origin = vec!["*".to_owned()]).await;
        let headers = [("Origin", "http://a.example")];
        let got = open.request_raw("GET", "/v2/limits", &headers, "").await;
        assert_eq!(got.header(ALLOW), Some("*"));
        assert!(got.header("access-control-allow-credentials").is_none());
        let closed = FakedApi::configured(wire, |_| ()).await;
        let got = closed.request_raw("GET", "/v2/limits", &[("Origin", own)], "").await;
        assert!(got.header(ALLOW).is_none());
    });
}

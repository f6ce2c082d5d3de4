//! CORS handling.

use actix_web::http::Method;
use ordain::testing::{Reply, Wire};

use crate::protocol::FakedApi;
use crate::support::on_every_wire;

on_every_wire!(cors_allows_only_configured_origins);

fn cors_allows_only_configured_origins(wire: &Wire) {
    const ALLOW: &str = "access-control-allow-origin";
    wire.run(async {
        let own = "https://dashboard.example.org";
        let front =
            FakedApi::configured(wire, |config| config.cors.allowed_origin = vec![own.to_owned()]).await;
        let header = |reply: &Reply, name: &str| {
            reply.headers.get(name).map(|value| value.to_str().unwrap().to_owned())
        };
        let api = front.world.api();
        let ask = async |method: Method, headers: &[(&str, &str)]| {
            api.raw(method, "/v2/limits", headers, "").await.unwrap()
        };
        let got = ask(Method::GET, &[("Origin", own)]).await;
        assert_eq!((got.status.as_u16(), header(&got, ALLOW).as_deref()), (200, Some(own)));
        assert_eq!(header(&got, "access-control-allow-credentials").as_deref(), Some("true"));
        assert!(header(&got, "access-control-expose-headers").unwrap().contains("X-OpenStack-Request-ID"));
        assert_eq!(header(&got, "vary").as_deref(), Some("Origin"));
        // Preflight request.
        let wanted = "X-Auth-Token, content-type,X-Designate-Delete-Shares";
        let asked = [
            ("Origin", own),
            ("Access-Control-Request-Method", "PATCH"),
            ("Access-Control-Request-Headers", wanted),
        ];
        let got = ask(Method::OPTIONS, &asked).await;
        assert_eq!((got.status.as_u16(), got.body.len()), (200, 0));
        let told = [
            (ALLOW, own),
            ("access-control-allow-credentials", "true"),
            ("access-control-allow-methods", "PATCH"),
            ("access-control-allow-headers", wanted),
            ("access-control-max-age", "3600"),
            ("vary", "Origin"),
        ];
        for (name, value) in told {
            assert_eq!(header(&got, name).as_deref(), Some(value), "{name}");
        }
        // Disallowed origins, methods and headers are served without CORS headers.
        let silent = [
            (Method::GET, vec![("Origin", "https://dashboard.example.org.evil.example")]),
            (Method::GET, vec![]),
            (Method::OPTIONS, vec![("Origin", own)]),
            (Method::OPTIONS, vec![("Origin", own), ("Access-Control-Request-Method", "TRACE")]),
            (Method::OPTIONS, [&asked[..2], &[("Access-Control-Request-Headers", "x-secret")]].concat()),
            (
                Method::OPTIONS,
                vec![("Origin", "http://evil.example"), ("Access-Control-Request-Method", "GET")],
            ),
        ];
        for (method, headers) in silent {
            let got = ask(method, &headers).await;
            assert_eq!((got.status.as_u16(), header(&got, ALLOW)), (200, None), "{headers:?}");
            assert!(header(&got, "access-control-allow-methods").is_none());
        }
        let refused = api.raw(Method::GET, "/v2/zones/x", &[("Origin", own)], "").await.unwrap();
        assert_eq!((refused.status.as_u16(), header(&refused, ALLOW).as_deref()), (400, Some(own)));
        // The wildcard origin never allows credentials.
        let open =
            FakedApi::configured(wire, |config| config.cors.allowed_origin = vec!["*".to_owned()]).await;
        let headers = [("Origin", "http://a.example")];
        let got = open.world.api().raw(Method::GET, "/v2/limits", &headers, "").await.unwrap();
        assert_eq!(header(&got, ALLOW).as_deref(), Some("*"));
        assert!(header(&got, "access-control-allow-credentials").is_none());
        let closed = FakedApi::configured(wire, |_| ()).await;
        let got = closed.world.api().raw(Method::GET, "/v2/limits", &[("Origin", own)], "").await.unwrap();
        assert!(header(&got, ALLOW).is_none());
    });
}

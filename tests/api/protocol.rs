//! HTTP behaviour common to all endpoints: routing, content negotiation, bodies, request IDs, privileged headers and
//! errors. Central is faked.

use std::time::Duration;

use ordain::actors::central::api::Central;
use ordain::actors::central::api::recordsets::GetRecordset;
use ordain::actors::central::api::services::Heartbeat;
use ordain::actors::central::api::zones::{FindZones, GetQuotas, GetZone, GetZoneNameservers};
use ordain::deployment::ServiceName;
use ordain::testing::{Spec, Wire, World};
use ordain::transport::{Fake, Faked, Fault};
use ordain_config::Settings;
use ordain_domain::page::Page;
use ordain_domain::tenancy::quota::Quotas;
use serde_json::json;

use crate::support::client::{Client, Pending, Request};
use crate::support::on_every_wire;
use crate::support::reply::Reply;

on_every_wire!(
    version_list_is_public,
    health_check_honours_accept_header,
    unknown_paths_are_404_and_unknown_methods_405,
    trailing_slash_and_empty_query_are_ignored,
    every_response_has_request_id,
    path_ids_are_validated_first,
    unacceptable_media_type_returns_406,
    bodies_are_json_objects,
    oversized_body_returns_413,
    privileged_headers_require_permission,
    faults_of_central_keep_code_and_type,
    limits_require_no_role,
    maintenance_mode_admits_only_maintenance_role,
    lists_check_their_parameters,
);

const ZONE: &str = "a86dba58-0043-4cc6-a1bb-69d5e86f3ca3";

/// An API backed by a fake central with canned replies.
pub(crate) struct FakedApi {
    pub(crate) world: World,
    central: Faked,
}

impl FakedApi {
    pub(crate) async fn configured(wire: &Wire, change: impl FnOnce(&mut Settings)) -> Self {
        let spec = Spec::all_in_one().only(&[ServiceName::Api]).over(wire).configured(change);
        let world = World::start(spec).await.unwrap();
        let not_found = || Fault::not_found("zone_not_found", "Could not find Zone");
        let central = Fake::<Central>::on(move |_: GetZone| Err(not_found()))
            .and(|_: FindZones| Ok(Page { items: Vec::new(), total: Some(0) }))
            .and(|_: GetQuotas| Ok(Quotas::default()))
            .and(|_: GetZoneNameservers| Err(Fault::overloaded("central")))
            .and(|_: GetRecordset| Err(Fault::timeout()))
            .and(|_: Heartbeat| Ok(()))
            .mount(&*world.deployment().transport())
            .await
            .unwrap();
        let front = Self { world, central };
        front.finds_central().await;
        front
    }

    /// Waits until a heartbeat reaches central, which was mounted after the API started.
    async fn finds_central(&self) {
        let found = async {
            while self.get("/healthcheck").await.status != 200 {
                tokio::time::sleep(Duration::from_millis(20)).await;
            }
        };
        tokio::time::timeout(Duration::from_secs(300), found).await.unwrap();
    }

    async fn on(wire: &Wire) -> Self {
        Self::configured(wire, |_| ()).await
    }
}

impl Client for FakedApi {
    type Sent<T> = Pending<T>;

    fn exchange<T>(&self, request: Request, then: impl FnOnce(Reply) -> T + 'static) -> Pending<T> {
        self.world.api().exchange(request, then)
    }
}

const JSON: (&str, &str) = ("Content-Type", "application/json");

fn version_list_is_public(wire: &Wire) {
    wire.run(async {
        let front = FakedApi::on(wire).await;
        let reply = front.request_raw("GET", "/?", &[("Host", "dns.example:9001")], "").await;
        assert_eq!((reply.status, reply.header("content-type")), (200, Some("application/json")));
        assert_eq!(reply.header("x-openstack-request-id"), None);
        let versions = reply["versions"].as_array().unwrap().clone();
        let ids: Vec<&str> = versions.iter().map(|v| v["id"].as_str().unwrap()).collect();
        assert_eq!(ids, ["v2", "v2.0", "v2.1", "v2.2", "v2.3", "v2.4"]);
        assert_eq!(
            versions[5],
            json!({"id": "v2.4", "status": "CURRENT", "updated": "2026-04-13T00:00:00Z", "links": [
                {"href": "http://dns.example:9001/v2", "rel": "self"},
                {"href": "https://docs.openstack.org/api-ref/dns", "rel": "help"},
            ]})
        );
        for method in ["HEAD", "OPTIONS"] {
            front.request(method, "/", None).await.is(200);
        }
        let refused = front.post_empty("/").await;
        assert_eq!((refused.status, refused.header("allow")), (405, Some("OPTIONS, GET, HEAD")));
        for path in ["/v1", "/foo", "/v2zones", "/v1/zones"] {
            front.get(path).await.refused(404, "not_found").says("below /v2");
        }
        front.get("/admin/quotas/p1").await.refused(404, "not_found").says("enable_api_admin");
        for path in ["/v2", "/v2/"] {
            assert_eq!(front.read(path).await, front.read("/").await);
        }
    });
}

fn health_check_honours_accept_header(wire: &Wire) {
    wire.run(async {
        let front = FakedApi::on(wire).await;
        assert_eq!(front.get("/healthcheck").await.is(200).text, "OK");
        let json = front.request_raw("GET", "/healthcheck", &[("Accept", "application/json")], "").await;
        assert_eq!(json.body, json!({"detailed": false, "reasons": ["OK"]}));
        front.request("HEAD", "/healthcheck", None).await.is(204);
        front.post_empty("/healthcheck").await.is(405);
    });
}

fn unknown_paths_are_404_and_unknown_methods_405(wire: &Wire) {
    wire.run(async {
        let front = FakedApi::on(wire).await;
        let zone = format!("/v2/zones/{ZONE}");
        for (method, path) in [
            ("GET", "/v2/foo"),
            ("GET", "/v2/zones.json"),
            ("GET", "/v2/zones/nameservers"),
            ("GET", "/v2/zones/recordsets"),
            ("GET", "/v2/zones/shares"),
            ("GET", "/v2/zones/tasks"),
            ("POST", "/v2/zones/tasks"),
            ("GET", &format!("{zone}/foo")),
            ("GET", &format!("{zone}/tasks")),
            ("POST", &format!("{zone}/tasks")),
            ("GET", &format!("{zone}/recordsets/{ZONE}/foo")),
            ("PATCH", &format!("{zone}/foo")),
            ("DELETE", &format!("{zone}/foo")),
            ("POST", "/v2/zones/recordsets"),
            ("POST", "/v2/zones/shares"),
            ("PUT", "/v2/zones/tasks/foo"),
            ("GET", "/v2/zones/tasks/abandon"),
            ("POST", &format!("{zone}/tasks/imports")),
            ("POST", &format!("{zone}/tasks/transfer_accepts")),
        ] {
            front.request(method, path, None).await.refused(404, "not_found");
        }
        for (method, path) in [
            ("POST", zone.as_str()),
            ("PUT", zone.as_str()),
            ("PUT", "/v2/zones"),
            ("PATCH", "/v2/zones"),
            ("DELETE", "/v2/zones"),
            ("TRACE", "/v2/zones"),
            ("PATCH", &format!("{zone}/recordsets/{ZONE}")),
            ("POST", &format!("{zone}/foo")),
            ("PUT", &format!("{zone}/foo")),
            ("PATCH", &format!("{zone}/tasks/exports")),
            ("POST", "/v2/zones/nameservers"),
            ("GET", "/v2/zones/tasks/pool_move"),
            ("POST", "/v2/recordsets"),
            ("PUT", &format!("/v2/recordsets/{ZONE}")),
            ("DELETE", &format!("/v2/recordsets/{ZONE}")),
            ("POST", "/v2/limits"),
            ("GET", "/v2/limits/x"),
            ("POST", "/v2/service_statuses"),
            ("PUT", &format!("{zone}/nameservers")),
            ("GET", &format!("{zone}/nameservers/x")),
            ("GET", "/v2/zones?_method=delete"),
            ("POST", "/v2/zones?_method=DELETE"),
        ] {
            let reply = front.request(method, path, None).await.refused(405, "method_not_allowed");
            let lacks_method = reply.header("allow").is_some_and(|allowed| !allowed.contains(method));
            assert!(lacks_method || path.contains("_method"), "{method} {path}");
        }
        let refused = front.delete("/v2/zones").await;
        let mut allowed = Vec::from_iter(refused.header("allow").unwrap().split(", "));
        allowed.sort_unstable();
        assert_eq!(allowed, ["GET", "OPTIONS", "POST"]);
        front.request("HEAD", "/v2/zones", None).await.is(405);
        let options = front.request("OPTIONS", "/v2/zones", None).await;
        assert_eq!((options.status, options.text.len()), (200, 0));
    });
}

fn trailing_slash_and_empty_query_are_ignored(wire: &Wire) {
    wire.run(async {
        let front = FakedApi::on(wire).await;
        for path in
            ["/v2/zones", "/v2/zones/", "/v2/zones///", "/v2/zones?", "/v2/zones/?", "/v2/zones/?limit=5"]
        {
            let reply = front.get(path).await.is(200);
            let own = if path.contains("limit") { "/v2/zones?limit=5" } else { "/v2/zones" };
            assert!(reply["links"]["self"].as_str().unwrap().ends_with(own), "{path}");
        }
        assert_eq!(front.central.count::<FindZones>(), 6);
    });
}

fn every_response_has_request_id(wire: &Wire) {
    wire.run(async {
        let front = FakedApi::on(wire).await;
        for (method, path) in
            [("GET", "/v2/zones"), ("GET", "/v2/foo"), ("OPTIONS", "/v2/zones"), ("PUT", "/v2/zones")]
        {
            let reply = front.request_raw(method, path, &[("X-OpenStack-Request-ID", "req-mine")], "").await;
            let id = reply.header("x-openstack-request-id").unwrap().to_owned();
            assert!(id.starts_with("req-") && id.len() == 40, "{id}");
            if reply.status >= 300 {
                assert_eq!(reply["request_id"], json!(id));
            }
        }
    });
}

fn path_ids_are_validated_first(wire: &Wire) {
    wire.run(async {
        let front = FakedApi::on(wire).await;
        let reply = front.get("/v2/zones/x.y").await;
        reply.refused(400, "invalid_uuid").has("message", "Invalid UUID zone_id: x.y");
        let reply = front.request_raw("PATCH", "/v2/zones/x", &[("Content-Type", "text/plain")], "{").await;
        reply.refused(400, "invalid_uuid");
        let reply = front.get(&format!("/v2/zones/{ZONE}/recordsets/x")).await;
        reply.has("message", "Invalid UUID recordset_id: x");
        front.get("/v2/recordsets/x").await.has("message", "Invalid UUID recordset_id: x");
        front.get(&format!("/v2/zones/{ZONE}.json")).await.has("type", "invalid_uuid");
        for (method, path) in [("GET", "/v2/zones//recordsets"), ("POST", "/v2/zones//shares")] {
            front.request_raw(method, path, &[JSON], "{}").await.refused(400, "invalid_uuid");
        }
        let spelt = ZONE.to_uppercase().replace('-', "");
        front.get(&format!("/v2/zones/%7B{spelt}%7D")).await.refused(404, "zone_not_found");
    });
}

fn unacceptable_media_type_returns_406(wire: &Wire) {
    wire.run(async {
        let front = FakedApi::on(wire).await;
        let json_patch = "application/json-patch+json";
        for accept in ["text/html", "text/plain", "image/png", json_patch] {
            let reply = front.request_raw("GET", "/v2/zones", &[("Accept", accept)], "").await.is(406);
            reply.refused(406, "not_acceptable").says("must allow application/json");
        }
        assert_eq!(front.central.count::<FindZones>(), 0);
        for accept in ["", "*/*", "application/*", "application/json", "text/html, */*;q=0.1", "nonsense"] {
            front.request_raw("GET", "/v2/zones", &[("Accept", accept)], "").await.is(200);
        }
        let patch = [("Accept", json_patch), JSON];
        let reply = front.request_raw("PATCH", &format!("/v2/zones/{ZONE}"), &patch, "{}").await;
        reply.refused(404, "zone_not_found");
    });
}

fn bodies_are_json_objects(wire: &Wire) {
    wire.run(async {
        let front = FakedApi::on(wire).await;
        for (content_type, body, expected) in [
            ("text/plain", "{}", (415, "unsupported_content_type")),
            ("text/dns", "", (415, "unsupported_content_type")),
            ("", "{}", (415, "unsupported_content_type")),
            ("application/json", "", (400, "empty_request_body")),
            ("application/json", "null", (400, "empty_request_body")),
            ("application/json", "{", (400, "invalid_json")),
            ("application/json; charset=utf-8", "{'a': 1}", (400, "invalid_json")),
            ("application/json", "[]", (400, "invalid_object")),
            ("application/json", "\"x\"", (400, "invalid_object")),
            ("application/json-patch+json", "[]", (400, "invalid_object")),
            ("application/json", "{}", (400, "invalid_object")),
        ] {
            front.upload("POST", "/v2/zones", content_type, body).await.refused(expected.0, expected.1);
        }
        let bytes = vec![b'{', b'"', 0xff, b'"', b':', b'1', b'}'];
        front.request_raw("POST", "/v2/zones", &[JSON], bytes).await.refused(400, "invalid_json");
        let target = format!("/v2/zones/{ZONE}");
        let patch = [("Content-Type", "application/json-patch+json")];
        front.request_raw("PATCH", &target, &patch, "[]").await.is(415);
        // The body is validated before the zone lookup.
        front.request_raw("PATCH", &target, &[JSON], "[]").await.refused(400, "invalid_object");
        assert_eq!(front.central.count::<GetZone>(), 0);
    });
}

fn oversized_body_returns_413(wire: &Wire) {
    wire.run(async {
        let front = FakedApi::on(wire).await;
        let large = format!("{{\"name\": \"{}\"}}", "x".repeat(114_688));
        let reply = front.request_raw("POST", "/v2/zones", &[JSON], large).await.is(413);
        reply.refused_saying(
            413,
            "request_too_large",
            "Request body is too large. See [api] max_request_body_size and max_import_size. A change set may have \
             24 MiB, or 1 KiB for each of [central] max_changeset_items if that is set.",
        );
        let fits = format!("{{\"name\": \"{}\"}}", "x".repeat(114_688 - 12));
        front.request_raw("POST", "/v2/zones", &[JSON], fits).await.refused(400, "invalid_object");
    });
}

fn privileged_headers_require_permission(wire: &Wire) {
    wire.run(async {
        let front = FakedApi::on(wire).await;
        let member = ("X-Roles", "member,reader");
        for header in [
            ("X-Auth-Sudo-Project-ID", "p2"),
            ("X-Auth-All-Projects", "true"),
            ("X-Designate-Edit-Managed-Records", "yes"),
            ("X-Designate-Hard-Delete", "1"),
        ] {
            let reply = front.request_raw("GET", "/v2/zones", &[member, header], "").await;
            reply.refused(403, "forbidden").says("do not have permission to");
        }
        let refused = front.request_raw("GET", "/v2/nowhere?all_projects=true", &[member], "").await;
        assert_eq!(refused.status, 403, "before routing");
        let served = front.get("/v2/zones?all_tenants=True&limit=3").await;
        let own = served["links"]["self"].as_str().unwrap().to_owned();
        assert!(own.ends_with("/v2/zones?limit=3"), "{own}");
    });
}

fn faults_of_central_keep_code_and_type(wire: &Wire) {
    wire.run(async {
        let front = FakedApi::on(wire).await;
        let reply = front.get(&format!("/v2/zones/{ZONE}")).await;
        let id = reply.header("x-openstack-request-id").unwrap();
        let text = format!(
            r#"{{"code":404,"type":"zone_not_found","message":"Could not find Zone","request_id":"{id}"}}"#
        );
        assert_eq!(reply.text, text);
        let reply = front.get(&format!("/v2/zones/{ZONE}/nameservers")).await;
        assert_eq!((reply.status, reply.header("retry-after")), (503, Some("1")));
        front.get(&format!("/v2/recordsets/{ZONE}")).await.refused(504, "timeout");
        let reply = front.get(&format!("/v2/service_statuses/{ZONE}")).await;
        // This central lacks the message.
        reply.refused(503, "upgrade_incomplete");
        let FakedApi { world, central } = front;
        central.leave().await;
        let reply = world.api().get("/v2/zones").await;
        assert_eq!((reply.status, reply.header("retry-after")), (503, Some("1")));
    });
}

fn limits_require_no_role(wire: &Wire) {
    wire.run(async {
        let front = FakedApi::on(wire).await;
        let reply = front.request_raw("GET", "/v2/limits", &[("X-Roles", "")], "").await;
        let text = concat!(
            r#"{"max_zones":10,"max_zone_recordsets":500,"max_zone_records":500,"max_recordset_records":20,"#,
            r#""min_ttl":0,"max_zone_name_length":255,"max_recordset_name_length":255,"max_page_limit":1000}"#
        );
        assert_eq!((reply.status, reply.text.as_str()), (200, text));
    });
}

fn maintenance_mode_admits_only_maintenance_role(wire: &Wire) {
    wire.run(async {
        let front = FakedApi::configured(wire, |config| {
            config.api.maintenance_mode = true;
            config.api.maintenance_mode_role = "operator".into();
        })
        .await;
        for path in ["/", "/v2/zones"] {
            let reply = front.get(path).await;
            assert_eq!((reply.status, reply.header("retry-after")), (503, Some("60")), "{path}");
            reply.refused(503, "maintenance");
        }
        front.request_raw("GET", "/v2/zones", &[("X-Roles", "operator")], "").await.is(200);
    });
}

fn lists_check_their_parameters(wire: &Wire) {
    wire.run(async {
        let front = FakedApi::on(wire).await;
        for (query, kind) in [
            ("limit=0", "invalid_limit"),
            ("limit=", "value_error"),
            ("marker=x", "invalid_marker"),
            ("sort_key=records", "invalid_sort_key"),
            ("sort_dir=up", "invalid_sort_dir"),
            ("colour=red", "bad_request"),
            ("name=a&name=b", "bad_request"),
        ] {
            for path in [
                "/v2/zones",
                &format!("/v2/zones/{ZONE}/recordsets"),
                "/v2/recordsets",
                "/v2/service_statuses",
            ] {
                front.get(&format!("{path}?{query}")).await.refused(400, kind);
            }
        }
        front.get("/v2/recordsets?sort_key=id").await.has("type", "invalid_sort_key");
        front.get("/v2/recordsets?zone_id=x").await.has("type", "invalid_uuid");
        front.get("/v2/zones?limit=max&sort_key=&sort_dir=desc&type=").await.is(200);
    });
}

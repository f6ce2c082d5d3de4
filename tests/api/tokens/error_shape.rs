//! Provokes errors on every operation of the route table, and expects one shape.

use std::collections::BTreeSet;

use ordain::testing::run;

use super::TokenWorld;
use super::routes::{Place, operations};
use crate::support::client::Client as _;
use crate::support::reply::Reply;

#[track_caller]
pub(super) fn assert_shape(reply: &Reply) {
    assert_eq!(reply.header("content-type"), Some("application/json"), "{reply:?}");
    assert_eq!(reply["code"], reply.status, "{reply:?}");
    let [kind, message, id] =
        ["type", "message", "request_id"].map(|name| reply[name].as_str().unwrap_or_default());
    assert_eq!(reply.header("x-openstack-request-id"), Some(id), "{reply:?}");
    assert!(!kind.is_empty() && !message.is_empty(), "{reply:?}");
    assert_ne!(message, kind.replace('_', " "), "the message only repeats the type: {reply:?}");
}

#[test]
fn every_error_has_code_type_message_and_request_id() {
    run(async {
        let site = TokenWorld::start().await;
        let place = Place::new(&site.admin, "own.example.").await;
        let member = site.member_of("p2").await;
        let refused = [
            (401, site.world.api().clone().with("Authorization", "Bearer token")),
            (401, site.world.api().clone().with("X-Auth-Token", "wrong")),
            (403, member.clone().with("X-Auth-All-Projects", "true")),
            (406, member.clone().with("Accept", "image/jpeg")),
        ];
        let mut replies = Vec::new();
        for operation in &operations(site.admin.document()) {
            for (status, caller) in &refused {
                replies.push(place.call(caller, operation).await.is(*status));
            }
            replies.push(place.call(&member, operation).await);
        }
        let large = " ".repeat(200_000);
        let json = "application/json";
        for (template, methods) in site.admin.document()["paths"].as_object().unwrap() {
            let segments =
                template.split('/').map(|part| if part.starts_with('{') { &place.zone } else { part });
            let path = Vec::from_iter(segments).join("/");
            replies.push(site.admin.request("TRACE", &path, None).await);
            replies.push(site.admin.get(&format!("/prefix{path}")).await.is(404));
            for (method, operation) in methods.as_object().unwrap() {
                if operation.get("requestBody").is_none() {
                    continue;
                }
                for (media, body) in [("image/png", "{}"), (json, "{"), (json, r#"{"x": 1}"#), (json, &large)]
                {
                    replies.push(site.admin.upload(&method.to_uppercase(), &path, media, body).await);
                }
            }
        }
        replies.retain(|reply| reply.status >= 400);
        replies.iter().for_each(assert_shape);
        let statuses = BTreeSet::from_iter(replies.iter().map(|reply| reply.status));
        assert!(statuses.is_superset(&[400, 401, 403, 404, 405, 406, 413, 415].into()), "{statuses:?}");
        Ok(())
    });
}

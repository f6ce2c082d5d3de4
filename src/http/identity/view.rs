//! The parts of Keystone's responses that DNS clients read.

use ordain_domain::auth::identity::Identity;
use ordain_domain::time::Timestamp;
use serde_json::{Value, json};

use crate::http::timestamp::ApiTime;

/// The expiry of a permanent token, because keystoneauth fails without one.
const NEVER: &str = "9999-12-31T23:59:59.000000Z";
const REGION: &str = "RegionOne";

pub(super) fn version(base: &str) -> Value {
    json!({"id": "v3.14", "status": "stable", "links": [{"rel": "self", "href": format!("{base}/identity/v3/")}]})
}

/// The catalog's URL has no `/v2`, which gophercloud appends. There is no identity service in it, so that clients try
/// no other part of Keystone.
pub(super) fn token(
    holder: &Identity,
    issued_at: Timestamp,
    expires_at: Option<Timestamp>,
    base: &str,
) -> Value {
    let endpoints = ["public", "internal", "admin"].map(|interface| {
        json!({"id": interface, "interface": interface, "region": REGION, "region_id": REGION, "url": base})
    });
    let named =
        |name: &str| json!({"id": name, "name": name, "domain": {"id": "default", "name": "Default"}});
    // Go parses this time only with the `Z`.
    let expires_at = expires_at.map_or_else(|| NEVER.to_owned(), |at| format!("{}Z", ApiTime(at)));
    let mut members = vec![
        ("issued_at", json!(format!("{}Z", ApiTime(issued_at)))),
        ("expires_at", json!(expires_at)),
        ("catalog", json!([{"id": "dns", "name": "designate", "type": "dns", "endpoints": endpoints}])),
    ];
    members.extend(holder.user.as_deref().map(|user| ("user", named(user))));
    members.extend(holder.project.as_ref().map(|project| ("project", named(project.as_str()))));
    json!({"token": Value::from_iter(members)})
}

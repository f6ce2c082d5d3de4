//! The Infoblox driver on a grid that it shares with other projects and with the grid's own zones.

use std::sync::Arc;

use ordain::actors::worker::backends::{Backend, BackendError, Effect, ZoneSpec};
use ordain_domain::ids::{ProjectId, ZoneId};
use serde_json::{Value, json};

use super::driver_for;
use super::services::Fake;

fn zone(name: &str) -> ZoneSpec {
    ZoneSpec { id: ZoneId::random(), name: name.parse().unwrap() }
}

/// Starts a fake grid with these settings, and builds its driver.
async fn grid(settings: &Value, multi_tenant: bool) -> (Fake, Arc<dyn Backend>) {
    let fake = Fake::start("infoblox");
    fake.set(settings).await;
    let mut target = fake.target(fake.at);
    target["options"]["multi_tenant"] = multi_tenant.into();
    let driver = driver_for(&target);
    (fake, driver)
}

async fn zones(fake: &Fake) -> Vec<String> {
    let mut names: Vec<String> = fake.state().await["zones"].as_object().unwrap().keys().cloned().collect();
    names.sort();
    names
}

#[tokio::test]
async fn another_spelling_does_not_reach_a_reverse_zone() {
    let (fake, driver) = grid(&json!({}), false).await;
    let owned = ["0/25.2.0.192.in-addr.arpa.", "2.0.192.in-addr.arpa.", "8.b.d.0.1.0.0.2.ip6.arpa."];
    for name in owned {
        assert_eq!(driver.ensure_zone(&zone(name)).await, Ok(Effect::Changed), "{name}");
        assert_eq!(driver.ensure_zone(&zone(name)).await, Ok(Effect::Unchanged), "{name}");
    }
    for name in [
        "002.0.192.in-addr.arpa.",
        "0/25.02.0.192.in-addr.arpa.",
        "8.0b.d.0.1.0.0.2.ip6.arpa.",
        "192.0.2.0/24.",
    ] {
        let error = driver.ensure_zone(&zone(name)).await.unwrap_err().to_string();
        assert!(error.contains("Infoblox cannot have a zone of this name"), "{name}: {error}");
        assert_eq!(driver.ensure_absent(&zone(name), false).await, Ok(Effect::Unchanged), "{name}");
    }
    let same_block = zone("0-127.2.0.192.in-addr.arpa.");
    for result in [driver.ensure_zone(&same_block).await, driver.ensure_absent(&same_block, false).await] {
        assert!(matches!(result, Err(BackendError::Conflict { .. })), "{result:?}");
    }
    assert_eq!(zones(&fake).await, owned);
    for name in owned {
        assert_eq!(driver.ensure_absent(&zone(name), false).await, Ok(Effect::Changed), "{name}");
    }
    assert!(zones(&fake).await.is_empty());
}

#[tokio::test]
async fn deleting_a_zone_keeps_the_zones_below_it() {
    let (fake, driver) = grid(&json!({}), false).await;
    fake.request("PUT", "infoblox/hr.corp.example.").await;
    let parents = ["corp.example.", "0.192.in-addr.arpa."];
    for name in parents.into_iter().chain(["dev.corp.example.", "2.0.192.in-addr.arpa."]) {
        driver.ensure_zone(&zone(name)).await.unwrap();
    }
    for name in parents {
        assert_eq!(driver.ensure_absent(&zone(name), false).await, Ok(Effect::Changed));
    }
    assert_eq!(zones(&fake).await, ["2.0.192.in-addr.arpa.", "dev.corp.example.", "hr.corp.example."]);
}

#[tokio::test]
async fn wapi_that_cannot_keep_child_zones_deletes_only_zones_without_any() {
    let forwarded = json!({"_ref": "zone_forward/hr", "fqdn": "hr.corp.example", "view": "default"});
    let settings = json!({"knows_remove_subzones": false, "zones": {"hr.corp.example.": forwarded}});
    let (fake, driver) = grid(&settings, false).await;
    let [corp, parent, child] = ["corp.example.", "0.192.in-addr.arpa.", "2.0.192.in-addr.arpa."].map(zone);
    for zone in [&corp, &parent, &child] {
        driver.ensure_zone(zone).await.unwrap();
    }
    for (zone, below) in [(&corp, "hr.corp.example"), (&parent, "192.0.2.0/24")] {
        let error = driver.ensure_absent(zone, false).await.unwrap_err();
        assert!(error.is_retryable() && error.to_string().contains(below), "{error}");
    }
    assert_eq!(zones(&fake).await.len(), 4);
    for zone in [&child, &parent] {
        assert_eq!(driver.ensure_absent(zone, false).await, Ok(Effect::Changed));
    }
    assert_eq!(zones(&fake).await, ["corp.example.", "hr.corp.example."]);
}

#[tokio::test]
async fn only_a_restart_that_is_not_permitted_is_no_error() {
    let (fake, driver) = grid(&json!({"restart_status": 403}), false).await;
    let zone = zone("example.org.");
    assert_eq!(driver.ensure_zone(&zone).await, Ok(Effect::Changed));
    fake.set(&json!({"restart_status": 500})).await;
    assert!(driver.ensure_zone(&zone).await.unwrap_err().is_retryable());
    assert_eq!(fake.state().await["pending_restart"], true);
    fake.set(&json!({"restart_status": 200})).await;
    assert_eq!(driver.ensure_zone(&zone).await, Ok(Effect::Unchanged));
    assert_eq!(fake.state().await["pending_restart"], false);
}

/// Designate made the views of `red`, and release 0.2.0 those of `blue` and a second copy of one of red's zones.
#[tokio::test]
async fn views_without_configured_names_are_found() {
    let network =
        |name: &str, project: &str| json!({"name": name, "extattrs": {"TenantID": {"value": project}}});
    let stored = |fqdn: &str, view: &str| {
        json!({"_ref": format!("zone_auth/{fqdn}/{view}"), "fqdn": fqdn, "view": view, "ns_group": "ordain",
            "primary_type": "External"})
    };
    let settings = json!({
        "networkview": [network("None.red", "red"), network("default.blue", "blue")],
        "view": [{"name": "None.None.red"}, {"name": "default.default.blue"}],
        "zones": {
            "red.example.": stored("red.example", "None.None.red"),
            "twice.example.": stored("twice.example", "None.None.red"),
            "second copy": stored("twice.example", "default.None.red"),
            "blue.example.": stored("blue.example", "default.default.blue"),
        },
    });
    let (fake, driver) = grid(&settings, true).await;
    for (project, view) in [("red", "None.None.red"), ("blue", "default.default.blue")] {
        let owner: ProjectId = serde_json::from_value(project.into()).unwrap();
        let (old, new) = (zone(&format!("{project}.example.")), zone(&format!("{project}.test.")));
        assert_eq!(driver.ensure_owned_zone(&old, Some(&owner)).await, Ok(Effect::Unchanged));
        assert_eq!(driver.ensure_owned_zone(&new, Some(&owner)).await, Ok(Effect::Changed));
        assert_eq!(fake.state().await["zones"][new.name.as_str()]["view"], view);
        assert_eq!(driver.ensure_absent(&old, false).await, Ok(Effect::Changed));
    }
    assert_eq!(driver.ensure_absent(&zone("twice.example."), false).await, Ok(Effect::Changed));
    assert_eq!(zones(&fake).await, ["blue.test.", "red.test."]);
    assert_eq!(fake.state().await["view"], settings["view"]);
}

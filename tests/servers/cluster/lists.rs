//! Under load, the services name many zones in one message, and every change still reaches DNS.

use ordain::testing::RecordType;
use ordain_domain::dns::host_port::HostPort;
use serde_json::json;

use crate::cluster::observed::Observed;
use crate::support::client::Client as _;
use crate::support::dns::ask;
use crate::support::metrics::Scrape;
use crate::support::wait::until;

#[tokio::test]
async fn concurrent_changes_travel_in_lists_and_are_all_served() {
    let settings = "traces.sample_percentage = 0\nmetrics.enabled = true\ncentral.quotas.zone_recordsets = 100000\n\
                    central.quotas.zone_records = 100000\n";
    let cluster =
        Observed::start(&["api", "central", "worker", "mdns"].map(|name| (name, settings.to_owned()))).await;
    let names: Vec<String> = (0..8).map(|n| format!("z{n}.example.")).collect();
    let create = |name| cluster.create_zone(&json!({"name": name, "email": "admin@example.org"}));
    let (paths, api): (Vec<String>, _) = (names.iter().map(create).collect(), cluster.api);
    let mut rounds = 0;
    until("each service has handled a list", || {
        rounds += 1;
        std::thread::scope(|scope| {
            for (path, name) in paths.iter().zip(&names) {
                let set = json!({"name": format!("h{rounds}.{name}"), "type": "A", "records": ["192.0.2.1"]});
                scope.spawn(move || api.post(&format!("{path}/recordsets"), &set).is(202));
            }
        });
        [(1, "zones_reported"), (2, "wake_zones"), (3, "zones_published")].iter().all(|(part, method)| {
            let labels = [&*format!("method={method}"), "outcome=ok"];
            Scrape::of(cluster.parts[*part].health()).sum("ordain_messages_total", &labels) > 0.0
        })
    });
    until("every zone is ACTIVE", || {
        paths.iter().all(|path| api.get(path).is(200).body["status"] == "ACTIVE")
    });
    let server = HostPort::new("127.0.0.1", cluster.dns.port());
    for name in &names {
        for round in 1..=rounds {
            let host = format!("h{round}.{name}");
            assert_eq!(ask(&server, &host, RecordType::A, false).await.answers.len(), 1, "{host}");
        }
    }
}

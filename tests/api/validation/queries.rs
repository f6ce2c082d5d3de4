//! Validation of list filters, tested through the API.

use ordain::testing::Wire;

use crate::support::client::Client as _;
use crate::support::{Rig, on_every_wire};

on_every_wire!(
    nul_in_filters_is_rejected,
    long_filters_succeed_or_return_400,
    unknown_and_repeated_filters_are_rejected
);

const ZONES: [&str; 6] = ["name", "type", "email", "status", "description", "ttl"];
const RECORDSETS: [&str; 6] = ["name", "type", "ttl", "data", "status", "description"];
const SERVICES: [&str; 3] = ["hostname", "service_name", "status"];

/// Creates a zone with records and returns each list endpoint with its filters.
async fn lists(rig: &Rig) -> Vec<(String, Vec<&'static str>)> {
    let zone = rig.admin().zone("example.org.").await;
    rig.admin().recordset(&zone, "www.example.org.", "TXT", &["a"]).await;
    vec![
        ("/v2/zones".into(), ZONES.to_vec()),
        ("/v2/recordsets".into(), RECORDSETS.to_vec()),
        (format!("/v2/zones/{zone}/recordsets"), RECORDSETS.to_vec()),
        ("/v2/service_statuses".into(), SERVICES.to_vec()),
    ]
}

fn nul_in_filters_is_rejected(wire: &Wire) {
    wire.run(async {
        let rig = Rig::on(wire).await;
        for (path, filters) in lists(&rig).await {
            for filter in filters {
                for value in ["%00", "a%00b", "*%00"] {
                    rig.admin().get(&format!("{path}?{filter}={value}")).await.refused(400, "bad_request");
                }
            }
            rig.admin().get(&format!("{path}?%00=a")).await.refused(400, "bad_request");
            rig.admin().get(&format!("{path}?marker=%00")).await.refused(400, "invalid_marker");
            rig.admin().get(&format!("{path}?limit=1%00")).await.refused(400, "invalid_limit");
            rig.admin().get(&format!("{path}?sort_key=%00")).await.refused(400, "invalid_sort_key");
            rig.admin().get(&format!("{path}?sort_dir=%00")).await.refused(400, "invalid_sort_dir");
        }
    });
}

fn long_filters_succeed_or_return_400(wire: &Wire) {
    wire.run(async {
        let rig = Rig::on(wire).await;
        // A pattern can grow when translated: each bracket is escaped as three characters.
        let longest = format!("*{}", "%5B".repeat(254));
        let wild = "*a".repeat(64);
        let literal = "b".repeat(20_000);
        for (path, filters) in lists(&rig).await {
            let collection = path.rsplit('/').next().unwrap().to_owned();
            for filter in filters {
                for value in [&longest, &wild, &literal] {
                    let got = rig.admin().get(&format!("{path}?{filter}={value}")).await;
                    assert_eq!(got.status, 200, "{filter}: {:.300}", got.text);
                    assert_eq!(got.body[&collection].as_array().unwrap().len(), 0, "{filter}");
                }
                for value in [format!("{longest}a"), format!("{wild}*")] {
                    rig.admin().get(&format!("{path}?{filter}={value}")).await.refused(400, "bad_request");
                }
            }
        }
    });
}

fn unknown_and_repeated_filters_are_rejected(wire: &Wire) {
    wire.run(async {
        let rig = Rig::on(wire).await;
        for (path, filters) in lists(&rig).await {
            for query in ["colour=red".to_owned(), format!("{0}=a&{0}=b", filters[0]), "LIMIT=1".to_owned()] {
                rig.admin().get(&format!("{path}?{query}")).await.refused(400, "bad_request");
            }
        }
    });
}

//! A real Designate on MariaDB with BIND 9 is filled through its API, migrated and replaced by Ordain.

use std::collections::BTreeMap;
use std::net::{SocketAddr, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use hickory_proto::rr::RecordType;
use ordain_domain::dns::host_port::HostPort;
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

use crate::support::bind::{Bind, pool_of};
use crate::support::client::{Client as _, Scope as _};
use crate::support::designate::Designate;
use crate::support::dns::answer;
use crate::support::mariadb::MariaDb;
use crate::support::rabbitmq::Rabbit;
use crate::support::server::{Server, configure, run};
use crate::support::wait::LIMIT;

const ALPHA: &str = "11111111111111111111111111111111";
const BETA: &str = "22222222222222222222222222222222";
const DEFAULT_POOL: &str = "794ccc2c-d751-44fe-b57f-8894c9f5c842";
const RECORDSETS: [(&str, &str, &[&str]); 16] = [
    ("www", "A", &["192.0.2.1", "192.0.2.2"]),
    ("Mixed", "AAAA", &["2001:db8::1"]),
    ("*.wild", "A", &["192.0.2.3"]),
    ("alias", "CNAME", &["www.example.org."]),
    ("mail", "MX", &["10 www.example.org.", "20 mx.example.net."]),
    ("_sip._tcp", "SRV", &["1 2 5060 www.example.org."]),
    ("text", "TXT", &["\"v=spf1 -all\"", "\"a;b\"", "bare"]),
    ("spf", "SPF", &["\"v=spf1 -all\""]),
    ("delegated", "NS", &["ns.example.net."]),
    ("pointer", "PTR", &["www.example.org."]),
    ("ssh", "SSHFP", &["1 1 123456789abcdef67890123456789abcdef67890"]),
    ("caa", "CAA", &["0 issue ca.example.net"]),
    ("naptr", "NAPTR", &["1 1 S SIP+D2U !^.*$!sip:info@example.org! _sip._udp.example.org."]),
    ("cert", "CERT", &["1 1 8 aGVsbG8="]),
    ("web", "HTTPS", &["1 www.example.org. alpn=h2"]),
    ("empty", "A", &[]),
];

/// The API at one address, which is first Designate's and then Ordain's.
struct Api(SocketAddr);

impl Api {
    fn send(&self, project: &str, method: &str, path: &str, body: &Value) -> Value {
        let all = if method == "GET" { "true" } else { "false" };
        let headers = [("X-Auth-Project-Id", project), ("X-Auth-All-Projects", all)];
        self.0
            .with_headers(&headers)
            .request(method, path, Some(body).filter(|body| !body.is_null()))
            .succeeds()
            .body
    }

    fn get(&self, path: &str) -> Value {
        self.send(ALPHA, "GET", path, &Value::Null)
    }

    /// Creates a resource for the project alpha, and returns its path.
    fn create(&self, path: &str, body: &Value) -> String {
        format!("{path}/{}", self.send(ALPHA, "POST", path, body)["id"].as_str().unwrap())
    }

    fn zone(&self, name: &str) -> String {
        self.create(
            "/v2/zones",
            &json!({"name": name, "email": "first.last@example.org", "description": "Grüße"}),
        )
    }

    /// Waits until nothing is pending.
    async fn settle(&self, log: impl Fn() -> String) {
        let deadline = Instant::now() + 3 * LIMIT;
        for path in
            ["/v2/zones/tasks/imports", "/v2/zones/tasks/exports", "/v2/zones", "/v2/recordsets?limit=1000"]
        {
            loop {
                let list = self.get(path).to_string();
                if !list.contains("\"PENDING\"") && !list.contains("\"ERROR\"") {
                    break;
                }
                assert!(Instant::now() < deadline, "{list}\n{}", log());
                sleep(Duration::from_millis(500)).await;
            }
        }
    }

    /// The items of every list.
    fn lists(&self) -> BTreeMap<String, Value> {
        let mut paths: Vec<String> = ["zones", "recordsets", "pools", "tlds", "blacklists", "tsigkeys"]
            .into_iter()
            .map(str::to_owned)
            .chain(
                ["imports", "exports", "transfer_requests", "transfer_accepts"]
                    .map(|list| format!("zones/tasks/{list}")),
            )
            .collect();
        for zone in self.get("/v2/zones")["zones"].as_array().unwrap() {
            paths.extend(
                ["recordsets", "shares"].map(|list| format!("zones/{}/{list}", zone["id"].as_str().unwrap())),
            );
        }
        let mut lists = BTreeMap::new();
        for path in paths {
            let page = self.get(&format!("/v2/{path}?limit=1000"));
            let mut items =
                page.as_object().unwrap().values().find(|value| value.is_array()).unwrap().clone();
            // Designate returns records in no particular order.
            for records in items.as_array_mut().unwrap().iter_mut().filter_map(|item| item.get_mut("records"))
            {
                records.as_array_mut().unwrap().sort_by_key(Value::to_string);
            }
            lists.insert(path, items);
        }
        lists.insert(String::from("quotas"), json!([self.get(&format!("/v2/quotas/{ALPHA}"))]));
        lists
    }
}

/// Fills Designate, and returns the path of the zone example.org.
async fn fill(api: &Api, designate: &Designate) -> String {
    api.create("/v2/tlds", &json!({"name": "org", "description": "the only one"}));
    api.create("/v2/blacklists", &json!({"pattern": "^forbidden\\."}));
    let key = json!({"name": "pool-key", "algorithm": "hmac-sha256", "secret": "c2VjcmV0c2VjcmV0c2VjcmV0", "scope": "POOL",
        "resource_id": DEFAULT_POOL});
    api.create("/v2/tsigkeys", &key);
    api.send(ALPHA, "PATCH", &format!("/v2/quotas/{ALPHA}"), &json!({"zones": 77}));
    let [zone, child, given, deleted] =
        ["example.org.", "sub.example.org.", "given.org.", "deleted.org."].map(|name| api.zone(name));
    api.settle(|| designate.log()).await;
    api.send(ALPHA, "DELETE", &deleted, &Value::Null);
    for (name, kind, records) in RECORDSETS {
        let set = json!({"name": format!("{name}.example.org."), "type": kind, "records": records});
        api.create(&format!("{zone}/recordsets"), &set);
    }
    api.create(&format!("{zone}/shares"), &json!({"target_project_id": BETA}));
    let guest = json!({"name": "guest.example.org.", "type": "A", "ttl": 60, "records": ["192.0.2.4"]});
    api.send(BETA, "POST", &format!("{zone}/recordsets"), &guest);
    api.send(ALPHA, "PATCH", &child, &json!({"ttl": 120}));
    api.create(&format!("{child}/tasks/transfer_requests"), &json!({"target_project_id": BETA}));
    let offer = api.send(ALPHA, "POST", &format!("{given}/tasks/transfer_requests"), &json!({}));
    let accept = json!({"key": offer["key"], "zone_transfer_request_id": offer["id"]});
    api.send(BETA, "POST", "/v2/zones/tasks/transfer_accepts", &accept);
    api.create(&format!("{zone}/tasks/export"), &json!({}));
    let file = "$ORIGIN imported.org.\n$TTL 300\n@ IN SOA ns.example.net. a.example.org. 5 3600 600 86400 300\n\
                @ IN NS ns.example.net.\nwww IN A 192.0.2.5\n";
    api.create("/v2/zones/tasks/imports", &json!({"zonefile": file}));
    api.settle(|| designate.log()).await;
    zone
}

/// Lists the fields that Designate showed and Ordain shows differently. Ordain's additional fields do not count.
fn differences(before: &BTreeMap<String, Value>, after: &BTreeMap<String, Value>) -> Vec<String> {
    let mut found = Vec::new();
    for (path, items) in before {
        let (items, others) = (items.as_array().unwrap(), after[path].as_array().unwrap());
        assert_eq!(items.len(), others.len(), "{path}: {items:?}\n{others:?}");
        for (item, other) in items.iter().zip(others) {
            for (field, value) in item.as_object().unwrap() {
                // Designate seeds its default pool without a creation time. Ordain shows the epoch.
                if other[field] != *value && !(path == "pools" && field == "created_at" && value.is_null()) {
                    found.push(format!(
                        "{path}, {} {}: {field} was {value}, is {}",
                        item["id"], item["name"], other[field]
                    ));
                }
            }
        }
    }
    found
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn clients_and_resolvers_notice_nothing() {
    let (database, rabbit, bind) = (MariaDb::start(&[]).await, Rabbit::start(), Bind::start());
    let mut designate = Designate::start(&database.root_url(), rabbit.address());
    let (api, mdns, folder) = (Api(designate.api), designate.mdns, tempfile::tempdir().unwrap());
    let deadline = Instant::now() + 5 * LIMIT;
    while TcpStream::connect(api.0).is_err() || TcpStream::connect(mdns).is_err() {
        assert!(
            designate.is_running() && Instant::now() < deadline,
            "Designate does not start:\n{}",
            designate.log()
        );
        sleep(Duration::from_millis(200)).await;
    }
    let pools = folder.path().join("pools.yaml");
    std::fs::write(&pools, pool_of(std::slice::from_ref(&bind), &[mdns.port()])).unwrap();
    designate.manage(&["pool", "update", "--file", pools.to_str().unwrap()]);
    let zone = fill(&api, &designate).await;

    let name_server = HostPort::new("127.0.0.1", bind.dns().port());
    let stop = Arc::new(AtomicBool::new(false));
    let resolver = tokio::spawn({
        let (name_server, stop) = (name_server.clone(), Arc::clone(&stop));
        async move {
            let mut queries = 0;
            while !stop.load(Ordering::Relaxed) {
                let found = answer(&name_server, "www.example.org.", RecordType::A, false).await;
                assert_eq!(found.unwrap(), ["192.0.2.1", "192.0.2.2"]);
                queries += 1;
                sleep(Duration::from_millis(10)).await;
            }
            queries
        }
    });

    let config = configure(folder.path(), api.0, mdns, "");
    let (from, old_mdns) = (database.reader_url(), mdns.to_string());
    let migrate = [
        "migrate",
        "designate",
        "--from",
        &from,
        "--config",
        config.to_str().unwrap(),
        "--verify",
        &old_mdns,
    ];
    let rehearsal = run(&[&migrate[..], &["--dry-run"]].concat()).unwrap();
    assert!(rehearsal.contains(" 4 zones verified\n"), "{rehearsal}");
    designate.stop(|service| ["producer", "worker"].contains(&service));
    let before = api.lists();
    designate.stop(|service| service != "mdns");
    let output = run(&migrate).unwrap();
    assert!(output.contains(" 0 warnings\n") && output.contains(" 0 zones to propagate\n"), "{output}");
    designate.stop(|_| true);
    let ordain = Server::configured(folder.path(), api.0, mdns);
    assert_eq!(differences(&before, &api.lists()), Vec::<String>::new());

    api.create(
        &format!("{zone}/recordsets"),
        &json!({"name": "new.example.org.", "type": "A", "records": ["192.0.2.9"]}),
    );
    api.send(
        ALPHA,
        "DELETE",
        &format!("/v2/zones/{}", api.get("/v2/zones?name=imported.org.")["zones"][0]["id"].as_str().unwrap()),
        &Value::Null,
    );
    api.settle(|| ordain.log()).await;
    assert_eq!(answer(&name_server, "new.example.org.", RecordType::A, false).await.unwrap(), ["192.0.2.9"]);
    assert!(answer(&name_server, "www.imported.org.", RecordType::A, false).await.is_err());
    stop.store(true, Ordering::Relaxed);
    assert!(resolver.await.unwrap() > 10);
}

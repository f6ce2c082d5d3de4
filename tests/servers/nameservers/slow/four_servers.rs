//! BIND, PowerDNS, NSD and Knot in one pool: under faults, and with many zones.

use std::thread::sleep;
use std::time::Duration;

use hickory_proto::rr::RecordType;
use serde_json::json;
use tokio::time::Instant;

use crate::nameservers::drivers::deployment::Deployment;
use crate::support::client::Client as _;
use crate::support::dns::answer;
use crate::support::nameserver::{NameServer, Product};
use crate::support::update::create_zone;

/// Longer than a failed propagation and its first retries.
const SETTLE_LIMIT: Duration = Duration::from_secs(600);

fn start() -> Deployment {
    Deployment::start(|mdns| Product::ALL.map(|product| NameServer::start(product, mdns)).into())
}

/// Waits until there are `count` zones and all are ACTIVE.
fn settle(cloud: &Deployment, count: usize) {
    let list = |query: &str| cloud.ordain.read(&format!("/v2/zones?type=PRIMARY&limit=1{query}"));
    let deadline = Instant::now() + SETTLE_LIMIT;
    while ["&status=ACTIVE", ""].iter().any(|query| list(query)["metadata"]["total_count"] != count) {
        if Instant::now() > deadline {
            let stuck =
                ["&status=ERROR", "&status=PENDING"].map(|query| list(query)["zones"][0]["id"].clone());
            let path =
                format!("/v2/zones/{}/nameservers/status", stuck.iter().find_map(|id| id.as_str()).unwrap());
            panic!("a zone is stuck: {}", cloud.ordain.get(&path).body);
        }
        sleep(Duration::from_millis(500));
    }
}

/// Runs `count` steps. Each server in turn is killed after the first step of a quarter, and restarted after its last.
fn with_faults(cloud: &mut Deployment, count: usize, mut step: impl FnMut(&Deployment, usize)) {
    let quarter = count / 4;
    for number in 0..count {
        step(cloud, number);
        let server = &mut cloud.servers[number / quarter];
        if number % quarter == 0 {
            server.kill();
        } else if number % quarter == quarter - 1 {
            server.start_again();
        }
    }
}

#[test]
fn all_servers_equal_the_api_after_each_phase_despite_kills() {
    const ZONES: usize = 20;
    let (mut cloud, mut zones) = (start(), Vec::new());
    with_faults(&mut cloud, ZONES, |cloud, number| {
        let name = format!("zone{number}.example.");
        zones.push((create_zone(&cloud.ordain, &name), name));
    });
    let compare = |cloud: &Deployment, count| {
        settle(cloud, count);
        zones.iter().for_each(|(zone, name)| cloud.assert_equal_to_api(zone, name));
    };
    compare(&cloud, ZONES);

    let mut sets = vec![Vec::<String>::new(); ZONES];
    with_faults(&mut cloud, 500, |cloud, number| {
        let ((zone, name), sets) = (&zones[number % ZONES], &mut sets[number % ZONES]);
        let address = format!("10.0.{}.{}", number / 256, number % 256);
        let (kind, data) = match number / ZONES % 5 {
            0 => ("TXT", format!("\"change {number}\"")),
            1 => ("MX", format!("{number} mail.example.net.")),
            2 => ("A", address),
            3 => {
                let body = json!({"records": [address, "192.0.2.1"]});
                return drop(cloud.ordain.put(sets.last().unwrap(), &body).is(202));
            }
            _ => return drop(cloud.ordain.delete(&sets.remove(0)).is(202)),
        };
        let body = json!({"name": format!("r{number}.{name}"), "type": kind, "records": [data]});
        let set = cloud.ordain.post(&format!("{zone}/recordsets"), &body).is(202).body;
        sets.push(format!("{zone}/recordsets/{}", set["id"].as_str().unwrap()));
    });
    compare(&cloud, ZONES);

    with_faults(&mut cloud, ZONES, |cloud, number| {
        cloud.ordain.delete(&zones[number].0).is(202);
    });
    compare(&cloud, 0);
}

#[tokio::test]
async fn two_thousand_zones_at_a_hundred_a_second_reach_all_servers() {
    const ZONES: u32 = 2000;
    const CLIENTS: u32 = 20;
    let (cloud, started) = (start(), Instant::now());
    std::thread::scope(|scope| {
        for client in 0..CLIENTS {
            let ordain = &cloud.ordain;
            scope.spawn(move || {
                for number in (client..ZONES).step_by(CLIENTS as usize) {
                    sleep((Duration::from_millis(10) * number).saturating_sub(started.elapsed()));
                    create_zone(ordain, &format!("zone{number}.example."));
                }
            });
        }
    });
    let created = started.elapsed();
    settle(&cloud, ZONES as usize);
    println!("{ZONES} zones created in {created:?}, all ACTIVE after {:?}", started.elapsed());
    for server in &cloud.servers {
        for name in (0..ZONES).map(|number| format!("zone{number}.example.")) {
            let found = answer(&server.dns(), &name, RecordType::SOA, false).await;
            assert_eq!(found.map(|records| records.len()), Ok(1), "{name} on {:?}", server.product);
        }
    }
}

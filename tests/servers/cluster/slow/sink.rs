//! 10 000 events from oslo.messaging's notifier, duplicated and shuffled, while two sinks are killed at random.

use std::collections::BTreeSet;
use std::fs::File;
use std::process::Command;
use std::thread::sleep;
use std::time::Duration;

use rand::rngs::StdRng;
use rand::seq::{IndexedRandom as _, SliceRandom as _};
use rand::{RngExt as _, SeedableRng as _};
use serde_json::{Value, json};
use tokio::time::Instant;

use crate::support::bind::{Bind, pool_of};
use crate::support::client::Client as _;
use crate::support::events::{floating_ip_deleted, floating_ip_updated, instance_created, instance_deleted};
use crate::support::oslo::oslo;
use crate::support::part::Part;
use crate::support::ports::free_port;
use crate::support::postgres::Postgres;
use crate::support::rabbitmq::{Rabbit, unique_prefix};

const EVENTS: usize = 10_000;
const DUPLICATES: usize = 3_000;
const LIMIT: Duration = Duration::from_secs(1200);
const USER_RECORD: &str = "www.vm.example. 192.0.2.80";

/// Returns the events in their true order, and the records that they leave.
fn history(rng: &mut StdRng) -> (Vec<Value>, BTreeSet<String>) {
    let (mut events, mut records) = (Vec::new(), BTreeSet::from([USER_RECORD.to_owned()]));
    for number in 1u32.. {
        if events.len() >= EVENTS {
            break;
        }
        let (id, high, low) = (format!("resource-{number}"), number / 250, number % 250);
        let is_deleted = rng.random_bool(0.4);
        if rng.random_bool(0.7) {
            // Few names, so that instances share recordsets.
            let host = format!("host{}", rng.random_range(0..1500));
            let addresses = [format!("10.0.{high}.{low}"), format!("2001:db8::{number:x}")];
            events.push(instance_created(&id, &host, &addresses.each_ref().map(String::as_str)));
            match is_deleted {
                true => events.push(instance_deleted(&id)),
                false => records.extend(addresses.map(|address| format!("{host}.vm.example. {address}"))),
            }
            continue;
        }
        let (address, updates) = (format!("198.18.{high}.{low}"), rng.random_range(1..=3));
        for revision in 1..=updates {
            let mut event = floating_ip_updated(&id, 0, &address, revision % 2 == 1);
            event["payload"]["floatingip"]["revision_number"] = json!(revision);
            events.push(event);
        }
        if is_deleted {
            events.push(floating_ip_deleted(&id));
        } else if updates % 2 == 1 {
            records.insert(format!("198-18-{high}-{low}.vm.example. {address}"));
        }
    }
    (events, records)
}

/// The zone's address records according to BIND, as `NAME ADDRESS`.
fn served(bind: &Bind) -> BTreeSet<String> {
    let port = bind.dns().port().to_string();
    let output = Command::new("dig")
        .args(["@127.0.0.1", "-p", &port, "+noall", "+answer", "vm.example.", "AXFR"])
        .output();
    let text = String::from_utf8(output.unwrap().stdout).unwrap();
    let record = |line: &str| match line.split_whitespace().collect::<Vec<_>>()[..] {
        [name, _, _, "A" | "AAAA", address] => Some(format!("{name} {address}")),
        _ => None,
    };
    text.lines().filter_map(record).collect()
}

#[tokio::test]
async fn bind_has_exactly_the_right_records_after_sinks_are_killed() {
    let seed = rand::random();
    println!("seed {seed}");
    let mut rng = StdRng::seed_from_u64(seed);
    let (broker, binds, name) = (Rabbit::shared(), Bind::start_many(1), unique_prefix());
    let (folder, database) = (tempfile::tempdir().unwrap(), Postgres::shared().database().await);
    let (folder, api, dns) = (folder.path(), free_port(), free_port());

    std::fs::write(folder.join("pools.yaml"), pool_of(&binds, &[dns.port()])).unwrap();
    let transport = format!(
        "transport.kind = 'amqp'\ntransport.amqp.urls = ['{}']\ntransport.amqp.exchange_prefix = '{name}'\n",
        broker.url()
    );
    let settings = format!(
        "{transport}api.listen = ['{api}']\nmdns.listen = ['{dns}']\ndatabase.url = '{database}'\n\
         pools.file = '{}/pools.yaml'\n",
        folder.display()
    );
    let mut services = Part::start(folder, "services", "api,central,mdns,worker,producer", &settings);
    services.until_ready();
    let post = |path: &str, body: Value| api.post(path, body).is(202).id();
    let zone = post("/v2/zones", json!({"name": "vm.example.", "email": "admin@example.org"}));
    let www = json!({"name": "www.vm.example.", "type": "A", "records": ["192.0.2.80"]});
    post(&format!("/v2/zones/{zone}/recordsets"), www);
    let mut settings =
        format!("{transport}sink.enabled_notification_handlers = ['nova_fixed', 'neutron_floatingip']\n");
    for (handler, exchange) in [("nova_fixed", "nova"), ("neutron_floatingip", "neutron")] {
        settings += &format!(
            "[sink.handlers.{handler}]\nzone_id = '{zone}'\ncontrol_exchange = '{name}-{exchange}'\n\
             notification_topics = ['{name}']\n"
        );
    }
    let mut sinks = ["sink1", "sink2"].map(|sink| Part::start(folder, sink, "sink", &settings));
    sinks.iter_mut().for_each(Part::until_ready);

    let (mut events, expected) = history(&mut rng);
    events.push(instance_created("intruder", "www", &["10.9.9.9"]));
    let duplicates: Vec<Value> = events.sample(&mut rng, DUPLICATES).cloned().collect();
    events.extend(duplicates);
    events.shuffle(&mut rng);
    for event in &mut events {
        let is_nova = event["event_type"].as_str().unwrap().starts_with("compute.");
        event["exchange"] = json!(format!("{name}-{}", if is_nova { "nova" } else { "neutron" }));
        event["driver"] = json!(["messaging", "messagingv2"].choose(&mut rng));
    }
    let input = folder.join("events.jsonl");
    std::fs::write(&input, events.iter().map(|event| format!("{event}\n")).collect::<String>()).unwrap();
    let mut notifier = oslo("oslo_notifier.py").arg(&name).stdin(File::open(input).unwrap()).spawn().unwrap();

    let (deadline, mut kills) = (Instant::now() + LIMIT, 0);
    while notifier.try_wait().unwrap().is_none() {
        if Instant::now() >= deadline {
            notifier.kill().unwrap();
        }
        sleep(Duration::from_millis(rng.random_range(200..3000)));
        let sink = &mut sinks[rng.random_range(0..2)];
        sink.kill();
        sink.start_again();
        kills += 1;
    }
    assert!(notifier.wait().unwrap().success());
    // The count includes unacknowledged messages.
    let queues = || broker.control(&["list_queues", "name", "messages"]);
    while !queues().contains(&format!("{name}.info\t0\n")) {
        assert!(Instant::now() < deadline, "{}\n{}", queues(), sinks[0].log());
        sleep(Duration::from_secs(2));
    }
    while served(&binds[0]) != expected && Instant::now() < deadline {
        sleep(Duration::from_secs(1));
    }
    let served = served(&binds[0]);
    let wrong: Vec<&String> = served.symmetric_difference(&expected).take(20).collect();
    assert!(wrong.is_empty(), "missing or surplus: {wrong:#?}");
    let logs = sinks[0].log() + &sinks[1].log();
    let mut dead_letters = logs.lines().filter(|line| line.contains("dead-lettered"));
    assert_eq!(dead_letters.find(|line| !line.contains("www.vm.example. A")), None);
    assert!(!queues().contains(&format!("{name}.sink.dead_letter\t0\n")));
    println!("{} deliveries, {kills} kills, {} records", events.len(), served.len());
}

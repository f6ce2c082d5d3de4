//! Compares the API's export of a zone with an AXFR from each name server.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::process::Command;

use ordain_domain::dns::host_port::HostPort;
use ordain_domain::dns::name::Name;
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::dns::ttl::Ttl;
use ordain_domain::dns::zonefile::parse;
use serde_json::Value;

use super::draw;
use super::fleet::Fleet;
use super::http::{Heard, get, send};
use super::operator::Zone;
use crate::support::wait::until_some;

/// Records as (name, TTL, type, data).
type Content = BTreeSet<(String, Option<u32>, RecordType, String)>;

fn read(zone: &str, text: &str) -> Content {
    let file = parse(text, Some(&Name::parse(zone).unwrap()))
        .unwrap_or_else(|error| panic!("{zone}: {error}\n{text}"));
    let records = file.records.into_iter();
    records
        .map(|record| {
            let kind = record.data.record_type();
            (record.name.key(), record.ttl.map(Ttl::seconds), kind, record.data.to_string())
        })
        .collect()
}

/// Exports a zone through the API and returns the zone file.
fn exported(api: SocketAddr, path: &str) -> String {
    let made = send(api, "POST", &format!("{path}/tasks/export"), &Value::Null);
    let Heard::Done(made) = made else { panic!("{path} is not exported: {made:?}") };
    let path = format!("/v2/zones/tasks/exports/{}", made["id"].as_str().unwrap());
    until_some(&path, || (get(api, &path)["status"] == "COMPLETE").then_some(()));
    get(api, &format!("{path}/export")).is(200).text
}

fn transferred(server: &HostPort, zone: &str) -> String {
    let (at, port) = (format!("@{}", server.host), server.port.to_string());
    let output = Command::new("dig")
        .args([&at, "-p", &port, "+noall", "+answer", "+onesoa", "+time=20", "+tries=1", zone, "AXFR"])
        .output()
        .unwrap();
    String::from_utf8(output.stdout).unwrap()
}

/// Asserts that the export and all name servers agree on one of the zone's expected states, or that a deleted zone is
/// on no server. Returns the number of records.
pub(crate) fn is_the_same_everywhere(
    api: SocketAddr,
    zone: &Zone,
    servers: &[HostPort],
    fleet: &Fleet,
) -> usize {
    let name = zone.name.as_str();
    if zone.states == [None] {
        for server in servers {
            assert_eq!(read(name, &transferred(server, name)), Content::new(), "{name} is still at {server}");
        }
        return 0;
    }
    let ours = read(name, &exported(api, zone.path()));
    for server in servers {
        let theirs = read(name, &transferred(server, name));
        let (missing, more): (Vec<_>, Vec<_>) =
            (ours.difference(&theirs).collect(), theirs.difference(&ours).collect());
        assert!(
            missing.is_empty() && more.is_empty(),
            "{name} at {server}: missing {missing:?}, not exported {more:?}\n{}",
            fleet.logs(name)
        );
    }
    let own = |record: &&(String, Option<u32>, RecordType, String)| {
        record.2 != RecordType::Soa && (record.2 != RecordType::Ns || record.0 != name)
    };
    let ours: Content = ours.iter().filter(own).cloned().collect();
    let may_be: Vec<Content> =
        zone.states.iter().flatten().map(|sets| read(name, &draw::lines(name, sets))).collect();
    assert!(may_be.contains(&ours), "{name} is {ours:?}\nand may be {may_be:?}\n{}", fleet.logs(name));
    ours.len()
}

//! A replay of external-dns 0.22 with its `rfc2136` provider and TXT registry.
//!
//! It reads every zone by AXFR with its one key. It lists the changed hosts and then their TXT records, splits that
//! list into batches of 50, and sends one update per batch and zone over TCP, without prerequisites. A change deletes
//! the old records one by one and adds the new ones.

use super::setup::Setup;

const ZONES: [&str; 2] = ["example.org.", "example.net."];
const BATCH_SIZE: usize = 50;

/// A recordset: its name, its type and its records.
type Endpoint = (String, &'static str, Vec<String>);

struct Replay {
    setup: Setup,
    arguments: String,
}

impl Replay {
    fn values<'a>(&'a self, flag: &'a str) -> impl Iterator<Item = &'a str> {
        self.arguments.lines().filter_map(move |line| line.strip_prefix(flag)?.strip_prefix('='))
    }

    /// The records of each host, followed by the TXT record of each.
    fn records(&self, hosts: &[Endpoint]) -> Vec<Vec<String>> {
        let ttl = self.values("--rfc2136-min-ttl").next().map_or("0", |ttl| ttl.trim_end_matches('s'));
        let owner = self.values("--txt-owner-id").next().unwrap();
        let text = format!(
            "heritage=external-dns,external-dns/owner={owner},external-dns/resource=ingress/default/web"
        );
        let own = |(name, kind, targets): &Endpoint| {
            targets.iter().map(|target| format!("{name} {ttl} {kind} {target}")).collect()
        };
        let mark =
            |(name, kind, _): &Endpoint| vec![format!("{}-{name} {ttl} TXT \"{text}\"", kind.to_lowercase())];
        hosts.iter().map(own).chain(hosts.iter().map(mark)).collect()
    }

    /// Creates hosts if `old` is empty, deletes them if `new` is, and otherwise changes each into its counterpart.
    fn apply(&self, old: &[Endpoint], new: &[Endpoint]) {
        let (old, new) = (self.records(old), self.records(new));
        let commands = |action: &str, records: Option<&Vec<String>>| -> Vec<String> {
            records.into_iter().flatten().map(|record| format!("update {action} {record}")).collect()
        };
        let change = |index| [commands("delete", old.get(index)), commands("add", new.get(index))].concat();
        let changes: Vec<_> = (0..old.len().max(new.len())).map(change).collect();
        for batch in changes.chunks(BATCH_SIZE) {
            for zone in self.values("--rfc2136-zone") {
                let commands = in_zone(&format!("{zone}."), batch);
                if !commands.is_empty() {
                    self.setup.update("-v", zone, &commands).unwrap();
                }
            }
        }
    }

    #[track_caller]
    fn assert_serves(&self, hosts: &[Endpoint]) {
        for zone in ZONES {
            self.setup.assert_serves(zone, &in_zone(zone, &self.records(hosts)));
        }
    }
}

/// The lines whose owner name is in the zone. No record of this test has such a name in its data.
fn in_zone(zone: &str, lines: &[Vec<String>]) -> Vec<String> {
    lines.iter().flatten().filter(|line| line.contains(&format!(".{zone} "))).cloned().collect()
}

fn hosts(address: u8) -> Vec<Endpoint> {
    let v4 = vec![format!("192.0.2.{address}"), "198.51.100.1".to_owned()];
    let mut hosts = vec![
        ("*.apps.example.org.".to_owned(), "A", v4.clone()),
        ("*.apps.example.org.".to_owned(), "AAAA", vec![format!("2001:db8::{address}")]),
        ("*.apps.example.net.".to_owned(), "CNAME", vec![format!("lb{address}.example.com.")]),
    ];
    hosts.extend((0..40).map(|number| (format!("shop{number}.{}", ZONES[number % 2]), "A", v4.clone())));
    hosts
}

fn create_change_and_delete(edit: impl FnOnce(String) -> String) {
    let setup = Setup::start("external-dns", &ZONES, "mdns.allow_transfer = []\n");
    let replay = Replay { arguments: edit(setup.recipe("external-dns")), setup };
    assert!(replay.values("--rfc2136-tsig-keyname").eq([replay.setup.key_name.as_str()]));
    assert_eq!(replay.setup.dig("example.org AXFR"), ["; Transfer failed."]);
    replay.assert_serves(&[]);

    let (first, second) = (hosts(1), hosts(2));
    replay.apply(&[], &first);
    replay.assert_serves(&first);
    // `a-*` is an ordinary label, so only the wildcard answers for other names.
    assert_eq!(replay.setup.dig("+short a-b.apps.example.org A a-b.apps.example.org TXT"), first[0].2);
    replay.apply(&first, &second);
    replay.assert_serves(&second);
    replay.apply(&second, &[]);
    replay.assert_serves(&[]);
}

#[test]
fn manages_hosts_and_wildcards_in_two_zones() {
    create_change_and_delete(|arguments| arguments);
}

#[test]
fn works_with_its_default_ttl_of_0() {
    create_change_and_delete(|arguments| arguments.replace("--rfc2136-min-ttl=60s\n", ""));
}

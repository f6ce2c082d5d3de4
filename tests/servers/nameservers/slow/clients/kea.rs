//! Kea's kea-dhcp-ddns. The test takes the place of the DHCP server, and sends it name change requests.

use std::net::{SocketAddr, UdpSocket};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};

use super::setup::{Daemon, Setup};
use crate::support::client::Client as _;
use crate::support::dnssec::ORIGIN;
use crate::support::ports::free_port;
use crate::support::wait::until_some;

const REVERSE: &str = "2.0.192.in-addr.arpa.";
const ADD: u8 = 0;
const REMOVE: u8 = 1;

/// The name `pc{host}` and the address `192.0.2.{address}`, leased to a client.
#[derive(Clone, Copy)]
struct Lease {
    host: u8,
    address: u8,
    client: u8,
}

impl Lease {
    fn of(host: u8) -> Self {
        Self { host, address: host, client: host }
    }

    /// The identifier type, the digest type and the digest (RFC 4701).
    fn dhcid(self) -> Vec<u8> {
        [&[0, 0, 1][..], &[self.client; 32]].concat()
    }

    fn request(self, change: u8) -> Vec<u8> {
        let dhcid: Vec<String> = self.dhcid().iter().map(|octet| format!("{octet:02X}")).collect();
        let request = json!({
            "change-type": change, "forward-change": true, "reverse-change": true, "use-conflict-resolution": true,
            "fqdn": format!("pc{}.{ORIGIN}", self.host), "ip-address": format!("192.0.2.{}", self.address),
            "dhcid": dhcid.concat(), "lease-expires-on": "20990101000000", "lease-length": 1200,
        })
        .to_string();
        [&u16::try_from(request.len()).unwrap().to_be_bytes(), request.as_bytes()].concat()
    }
}

struct Kea {
    daemon: Daemon,
    address: SocketAddr,
    setup: Setup,
}

impl Kea {
    fn start() -> Self {
        let (setup, address) = (Setup::start("kea", &[ORIGIN, REVERSE], ""), free_port());
        let mut config: Value =
            serde_json::from_str(&setup.recipe("kea").replace("SECRET", &setup.secret)).unwrap();
        config["DhcpDdns"]["port"] = json!(address.port());
        setup.write("kea.json", &config.to_string());
        let command = "KEA_PIDFILE_DIR=. KEA_LOCKFILE_DIR=. kea-dhcp-ddns -c kea.json";
        let daemon = setup.spawn(command, "DHCP_DDNS_STARTED");
        // It opens its socket after that line.
        let socket = format!("0100007F:{:04X} ", address.port());
        crate::support::wait::until("Kea's socket", || {
            std::fs::read_to_string("/proc/net/udp").unwrap().contains(&socket)
        });
        Self { daemon, address, setup }
    }

    /// The numbers of requests that have succeeded and failed.
    fn outcomes(&self) -> [usize; 2] {
        let log = self.daemon.log();
        let count = |change, outcome| log.matches(&format!("DHCP_DDNS_{change}_{outcome} ")).count();
        ["SUCCEEDED", "FAILED"].map(|outcome| count("ADD", outcome) + count("REMOVE", outcome))
    }

    /// Sends the requests, waits for their outcomes, and returns how many succeeded.
    fn send(&self, change: u8, leases: &[Lease]) -> usize {
        let (socket, before) = (UdpSocket::bind("127.0.0.1:0").unwrap(), self.outcomes());
        for lease in leases {
            socket.send_to(&lease.request(change), self.address).unwrap();
        }
        until_some("Kea's outcomes", || {
            let [succeeded, failed] = self.outcomes();
            (succeeded + failed == before[0] + before[1] + leases.len()).then_some(succeeded - before[0])
        })
    }

    #[track_caller]
    fn assert_serves(&self, leases: &[Lease]) {
        let (mut forward, mut reverse) = (Vec::new(), Vec::new());
        for lease in leases {
            let (name, pointer) =
                (format!("pc{}.{ORIGIN}", lease.host), format!("{}.{REVERSE}", lease.address));
            let dhcid = format!("1200 DHCID {}", STANDARD.encode(lease.dhcid()));
            forward.extend([format!("{name} 1200 A 192.0.2.{}", lease.address), format!("{name} {dhcid}")]);
            reverse.extend([format!("{pointer} 1200 PTR {name}"), format!("{pointer} {dhcid}")]);
        }
        self.setup.assert_serves(ORIGIN, &forward);
        self.setup.assert_serves(REVERSE, &reverse);
    }
}

#[test]
fn a_name_belongs_to_its_client_until_it_is_released() {
    let (kea, first) = (Kea::start(), Lease::of(1));
    let rival = Lease { address: 2, client: 2, ..first };
    assert_eq!(kea.send(ADD, &[first]), 1, "{}", kea.daemon.log());
    kea.assert_serves(&[first]);
    assert_eq!([ADD, REMOVE].map(|change| kea.send(change, &[rival])), [0, 0]);
    kea.assert_serves(&[first]);

    // A renewal finds the name in use, with its own DHCID.
    assert_eq!(kea.send(ADD, &[first]), 1, "{}", kea.daemon.log());
    kea.assert_serves(&[first]);
    assert_eq!(kea.send(REMOVE, &[first]), 1, "{}", kea.daemon.log());
    kea.assert_serves(&[]);
    assert_eq!(kea.send(ADD, &[rival]), 1, "{}", kea.daemon.log());
    kea.assert_serves(&[rival]);

    let (server, zone) = (&kea.setup.server, &kea.setup.zones[0]);
    let fixed = json!({"name": "pc3.example.org.", "type": "A", "ttl": 60, "records": ["198.51.100.1"]});
    server.post(&format!("{zone}/recordsets"), &fixed).is(202);
    assert_eq!(kea.send(ADD, &[Lease::of(3)]), 0);
    server.until_status(zone, "ACTIVE");
    assert_eq!(kea.setup.dig("pc3.example.org A"), ["pc3.example.org. 60 A 198.51.100.1"]);
}

#[test]
fn stops_at_249_hosts_until_the_quotas_are_raised() {
    let kea = Kea::start();
    let leases: Vec<Lease> = (1..=250).map(Lease::of).collect();
    let (fitting, last) = leases.split_at(249);
    // More requests at a time could overflow the socket's buffer.
    for some in fitting.chunks(50) {
        assert_eq!(kea.send(ADD, some), some.len(), "{}", kea.daemon.log());
    }
    assert_eq!(kea.send(ADD, last), 0);
    kea.assert_serves(fitting);

    let zone = kea.setup.server.read(&kea.setup.zones[0]);
    kea.setup.run(&format!("PROJECT={}\n{}", zone["project_id"], kea.setup.recipe("quotas")));
    assert_eq!(kea.send(ADD, last), 1, "{}", kea.daemon.log());
    kea.assert_serves(&leases);
}

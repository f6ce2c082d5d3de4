//! The manual's commands move a signed zone from BIND, Knot and PowerDNS, each of which also has keys that it does not publish.

use std::collections::BTreeSet;
use std::path::Path;

use crate::support::dnssec::{ORIGIN, transfer, verify};
use crate::support::nameserver::{NameServer, Product, manual_snippet};
use crate::support::part::program;
use crate::support::ports::free_port;
use crate::support::server::Server;
use crate::support::wait::until;

const FILE: &str = "$ORIGIN example.org.\n$TTL 60\n@ SOA ns1.example.net. admin 1 3600 600 86400 60\n\
                    @ NS ns1.example.net.\nwww A 192.0.2.1\n";

/// The data of the records of one type.
fn data(records: &[String], kind: &str) -> BTreeSet<String> {
    let of_kind = records.iter().filter_map(|line| line.split_once(&format!(" IN {kind} ")));
    of_kind.map(|(_, data)| data.to_owned()).collect()
}

/// Runs the manual's commands for a signer, and compares what the two servers then have.
fn move_in(old: &NameServer, signer: &str, folder: &Path) {
    until("the old server to sign", || !data(&transfer(old.dns().port, ORIGIN), "RRSIG").is_empty());
    let (home, before) = (Server::serve_natively(folder, ""), transfer(old.dns().port, ORIGIN));
    let commands =
        ["transfer", signer].map(|tag| manual_snippet("reference/dnssec-moving", tag).unwrap()).concat();
    // The script's own paths would be taken for the manual's.
    let prelude = folder.join("prelude");
    let function = format!("ordain() {{ '{}' \"$@\" --url http://{}; }}", program(), home.api());
    std::fs::write(&prelude, function).unwrap();
    let said = old.shell(&format!("cd {}; . ./prelude; mkdir move; cd move\n{commands}", folder.display()));
    assert!(said.contains("was left out, because"), "{said}");

    let after = transfer(home.dns().port, ORIGIN);
    assert_eq!(data(&after, "DNSKEY"), data(&before, "DNSKEY"));
    assert_eq!(data(&after, "NSEC3PARAM").len(), data(&before, "NSEC3PARAM").len());
    let signers = |records| {
        BTreeSet::from_iter(
            data(records, "RRSIG").iter().map(|data| data.split(' ').nth(6).unwrap().to_owned()),
        )
    };
    assert_eq!(signers(&after), signers(&before));
    verify(folder, ORIGIN, &after);
}

fn plain_file(folder: &Path) -> String {
    std::fs::write(folder.join("plain.zone"), FILE).unwrap();
    format!("{}/plain.zone", folder.display())
}

#[test]
fn retired_keys_of_bind_are_left_out() {
    let folder = tempfile::tempdir().unwrap();
    let file = plain_file(folder.path());
    let config = format!("zone \"{ORIGIN}\" {{ type primary; file \"{file}.signed\"; }};\n");
    let mut old = NameServer::start_with(Product::Bind, free_port().port(), false, &config);
    let (generate, retired) = ("dnssec-keygen -q -a 13", "-P -400d -A -400d -I -60d -D -30d");
    old.shell(&format!(
        "cd /var/cache/bind; {generate} -f KSK {ORIGIN}; {generate} -f KSK {retired} {ORIGIN}; {generate} {retired} {ORIGIN}
         dnssec-signzone -S -z -n 1 -o {ORIGIN} {file}; dnssec-keygen -q -a 15 {ORIGIN}"
    ));
    old.kill();
    old.start_again();
    move_in(&old, "bind", folder.path());
}

#[test]
fn pem_keys_of_knot_are_read_and_nsec3_stays() {
    for algorithm in ["ecdsap256sha256", "ecdsap384sha384", "ed25519", "rsasha256"] {
        let folder = tempfile::tempdir().unwrap();
        let config = format!(
            "policy:\n  - id: move\n    algorithm: {algorithm}\n    nsec3: on\n\
             zone:\n  - domain: {ORIGIN}\n    file: {}\n    zonefile-sync: -1\n    acl: workers\n    \
             dnssec-signing: on\n    dnssec-policy: move\n",
            plain_file(folder.path())
        );
        let old = NameServer::start_with(Product::Knot, free_port().port(), false, &config);
        until("Knot's keys", || data(&transfer(old.dns().port, ORIGIN), "DNSKEY").len() == 2);
        old.shell(&format!("keymgr -c /etc/knot/knot.conf {ORIGIN} generate publish=+1y active=+2y"));
        move_in(&old, "knot", folder.path());
    }
}

#[test]
fn unpublished_key_of_powerdns_is_left_out() {
    let folder = tempfile::tempdir().unwrap();
    let mut old = NameServer::start(Product::PowerDns, free_port().port());
    let (tool, file) = ("pdnsutil --config-dir=/etc/powerdns", plain_file(folder.path()));
    old.shell(&format!(
        "{tool} load-zone {ORIGIN} {file}; {tool} secure-zone {ORIGIN}
         {tool} add-zone-key {ORIGIN} zsk inactive unpublished ecdsa256"
    ));
    // It caches the list of its zones.
    old.kill();
    old.start_again();
    move_in(&old, "powerdns", folder.path());
}

#[test]
fn published_key_that_powerdns_does_not_sign_with_does_not_sign() {
    let folder = tempfile::tempdir().unwrap();
    let mut old = NameServer::start(Product::PowerDns, free_port().port());
    let (tool, file) = ("pdnsutil --config-dir=/etc/powerdns", plain_file(folder.path()));
    old.shell(&format!(
        "{tool} load-zone {ORIGIN} {file}; {tool} secure-zone {ORIGIN}
         {tool} add-zone-key {ORIGIN} zsk inactive unpublished ecdsa256
         {tool} add-zone-key {ORIGIN} zsk inactive published ecdsa256"
    ));
    old.kill();
    old.start_again();
    move_in(&old, "powerdns", folder.path());
}

//! Zones that BIND and Knot signed move in, while an Unbound that keeps its cache validates them.

use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{self, sleep};
use std::time::Duration;

use serde_json::{Value, json};

use crate::support::client::Client as _;
use crate::support::dnssec::{ORIGIN, output, transfer, verify};
use crate::support::nameserver::{NameServer, Product};
use crate::support::ports::free_port;
use crate::support::server::{Server, run};
use crate::support::unbound::Unbound;
use crate::support::update::create_zone;
use crate::support::wait::until_some;

const CHILD: &str = "shop.example.org.";
const FILE: &str = "$ORIGIN shop.example.org.\n$TTL 3\n@ SOA ns1.example.net. admin 1 3600 600 86400 3\n\
                    @ NS ns1.example.net.\nwww A 192.0.2.1\n";
/// Every TTL here, and two seconds for rounding.
const CACHE_TIME: Duration = Duration::from_secs(5);
const SETTINGS: &str = "dnssec.margin = \"2s\"\ndnssec.parent_ds_ttl = \"3s\"\n";

/// The signed parent in one Ordain, the child's new home in another, and a resolver that trusts the parent.
struct ZoneMove {
    registry: Server,
    parent: String,
    home: Server,
    unbound: Unbound,
    _folders: [tempfile::TempDir; 2],
}

/// Ends the resolver's client, also if the test panics.
struct Stop<'a>(&'a AtomicBool);

impl Drop for Stop<'_> {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}

impl ZoneMove {
    fn start(old: &NameServer, ds: &str) -> Self {
        let folders = [(); 2].map(|()| tempfile::tempdir().unwrap());
        let [registry, home] =
            folders.each_ref().map(|folder| Server::serve_natively(folder.path(), SETTINGS));
        let parent = create_zone(&registry, ORIGIN);
        registry.patch(&parent, json!({"ttl": 3})).is(202);
        let servers = json!({"name": CHILD, "type": "NS", "records": ["ns1.example.net."]});
        registry.post(&format!("{parent}/recordsets"), &servers).is(202);
        let status = registry.put(&format!("{parent}/dnssec"), json!({"enabled": true})).is(200).body;
        let anchor = format!("{ORIGIN} DNSKEY {}", status["keys"][0]["dnskey"].as_str().unwrap());
        let unbound = Unbound::start(registry.dns().port, &anchor, &[ORIGIN]);
        unbound.delegate(CHILD, old.dns().port);
        let scene = Self { registry, parent, home, unbound, _folders: folders };
        scene.register(&[ds]);
        scene
    }

    /// Replaces the child's DS records, which are given as lines of a zone file.
    fn register(&self, lines: &[&str]) {
        let records: Vec<_> = lines.iter().map(|line| line.split_once("DS").unwrap().1.trim()).collect();
        let changes = json!({"changes": [{"op": "upsert", "name": CHILD, "type": "DS", "records": records}]});
        self.registry.post(&format!("{}/changesets", self.parent), &changes).is(202);
        self.registry.until_status(&self.parent, "ACTIVE");
    }

    /// Takes the steps while a client asks the resolver, which must validate every answer.
    fn validating(&self, steps: impl FnOnce()) {
        let is_done = AtomicBool::new(false);
        let ask = |round: usize| {
            assert_eq!(self.unbound.verdict(&format!("www.{CHILD} A")), "NOERROR ad");
            assert_eq!(self.unbound.verdict(&format!("no{round}.{CHILD} A")), "NXDOMAIN ad");
        };
        ask(0);
        thread::scope(|scope| {
            scope.spawn(|| {
                for round in (1..5000).take_while(|_| !is_done.load(Ordering::Relaxed)) {
                    ask(round);
                    sleep(Duration::from_millis(200));
                }
            });
            let _stop = Stop(&is_done);
            steps();
            sleep(CACHE_TIME);
        });
        ask(0);
    }

    fn command(&self, words: &[&str]) -> Result<String, String> {
        run(&[&["zone"], words, &["--url", &format!("http://{}", self.home.api())]].concat())
    }

    fn zone(&self) -> String {
        let zones = self.home.read("/v2/zones");
        format!("/v2/zones/{}", zones["zones"][0]["id"].as_str().unwrap())
    }

    /// Returns the DNSSEC state once its next step waits for `what`.
    fn waiting_for(&self, what: &Value) -> Value {
        self.home
            .until(&format!("{}/dnssec", self.zone()), |_, status| status["next_step"]["waits_for"] == *what)
    }

    fn served(&self, kind: &str) -> usize {
        output("dig", &format!("@127.0.0.1 -p {} +short {CHILD} {kind}", self.home.dns().port))
            .lines()
            .count()
    }
}

/// Signs [`FILE`] with new RSA keys. Returns the paths of the KSK and the ZSK, without a suffix.
fn sign_with_bind(folder: &Path, zsk_bits: u32) -> [String; 2] {
    let at = folder.display();
    let keys = ["-f KSK -b 2048".to_owned(), format!("-b {zsk_bits}")].map(|options| {
        let name = output("dnssec-keygen", &format!("-q -K {at} -a RSASHA256 -L 3 {options} {CHILD}"));
        format!("{at}/{}", name.trim())
    });
    std::fs::write(folder.join("plain.zone"), FILE).unwrap();
    output(
        "dnssec-signzone",
        &format!("-S -n 1 -K {at} -d {at} -o {CHILD} -f {at}/signed.zone {at}/plain.zone"),
    );
    keys
}

fn import_from_bind(zsk_bits: u32) {
    let folder = tempfile::tempdir().unwrap();
    let [ksk, zsk] = sign_with_bind(folder.path(), zsk_bits);
    let file = folder.path().join("signed.zone").display().to_string();
    let config = format!("zone \"{CHILD}\" {{ type primary; file \"{file}\"; notify no; }};\n");
    let mut old = NameServer::start_with(Product::Bind, free_port().port(), false, &config);
    let old_ds = output("dnssec-dsfromkey", &format!("-2 {ksk}.key"));
    let scene = ZoneMove::start(&old, &old_ds);

    let forgotten = scene.command(&["import", &file, "--key", &ksk]).unwrap_err();
    assert!(forgotten.contains("imports failed"), "{forgotten}");
    scene.validating(|| {
        scene
            .command(&["import", &file, "--key", &ksk, "--key", &format!("{zsk}.private"), "--wait"])
            .unwrap();
        verify(folder.path(), CHILD, &transfer(scene.home.dns().port, CHILD));
        let status = scene.waiting_for(&json!("ds_added"));
        assert_eq!(status["ds"][0], old_ds.trim());
        assert_eq!(status["extra_dnskeys"].as_array().unwrap().len(), usize::from(zsk_bits < 2048));
        scene.command(&["dnssec", "confirm", CHILD]).unwrap();

        scene.unbound.delegate(CHILD, scene.home.dns().port);
        sleep(CACHE_TIME);
        old.kill();
        assert!(scene.command(&["dnssec", "rollover", CHILD]).unwrap_err().contains("paused"));
        scene
            .command(&["dnssec", "enable", CHILD, "--algorithm", "ecdsap256sha256", "--no-extra-dnskeys"])
            .unwrap();
        let status = scene.waiting_for(&json!("ds_added"));
        scene.register(&[status["ds"][0].as_str().unwrap()]);
        scene.command(&["dnssec", "confirm", CHILD]).unwrap();
        let path = format!("{}/dnssec", scene.zone());
        scene.home.until(&path, |_, status| status["keys"][0]["algorithm"] == "ecdsap256sha256");
        scene.home.until_status(&scene.zone(), "ACTIVE");
        let records = transfer(scene.home.dns().port, CHILD);
        assert!(
            records.iter().all(|line| !line.contains(" RRSIG SOA 8 ") && !line.contains(" RRSIG A 8 ")),
            "{records:?}"
        );
        verify(folder.path(), CHILD, &records);
    });
}

#[test]
fn rsa_zone_of_bind_moves_in_with_its_keys_and_rolls_to_ecdsa() {
    import_from_bind(2048);
}

#[test]
fn zsk_that_is_too_small_stays_published() {
    import_from_bind(1024);
}

#[test]
fn zone_of_knot_moves_in_by_extra_keys() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("plain.zone").display().to_string();
    std::fs::write(&file, FILE).unwrap();
    let config = format!(
        "policy:\n  - id: move\n    dnskey-ttl: 3\n    zsk-lifetime: 0\n    cds-cdnskey-publish: none\n\
         zone:\n  - domain: {CHILD}\n    file: {file}\n    zonefile-sync: -1\n    dnssec-signing: on\n    \
         dnssec-policy: move\n"
    );
    let mut old = NameServer::start_with(Product::Knot, free_port().port(), false, &config);
    let old_port = old.dns().port;
    let old_keys = |count: usize| {
        until_some("Knot's keys", || {
            let text = output("dig", &format!("@127.0.0.1 -p {old_port} +short {CHILD} DNSKEY"));
            Some(text.lines().map(str::to_owned).collect::<Vec<_>>()).filter(|keys| keys.len() == count)
        })
    };
    let old_zsk = old_keys(2).into_iter().find(|key| key.starts_with("256")).unwrap();
    let old_ds = old.shell(&format!("keymgr -c /etc/knot/knot.conf {CHILD} ds"));
    let old_ds = old_ds.lines().find(|line| line.contains(" 13 2 ")).unwrap();
    let scene = ZoneMove::start(&old, old_ds);

    scene.validating(|| {
        scene.command(&["import", &file, "--extra-dnskey", &old_zsk, "--wait"]).unwrap();
        let status = scene.waiting_for(&json!("ds_added"));
        assert_eq!((scene.served("DNSKEY"), scene.served("CDS")), (2, 0));

        let public = folder.path().join("ordain.key");
        let record = format!("{CHILD} IN DNSKEY {}\n", status["keys"][0]["dnskey"].as_str().unwrap());
        std::fs::write(&public, record).unwrap();
        old.shell(&format!(
            "keymgr -c /etc/knot/knot.conf {CHILD} import-pub {}; knotc -c /etc/knot/knot.conf zone-keys-load {CHILD}",
            public.display()
        ));
        old_keys(3);
        let new_ds = status["ds"][0].as_str().unwrap();
        scene.register(&[old_ds, new_ds]);
        scene.command(&["dnssec", "confirm", CHILD]).unwrap();
        scene.waiting_for(&json!("owner"));
        sleep(CACHE_TIME);

        scene.unbound.delegate(CHILD, scene.home.dns().port);
        sleep(CACHE_TIME);
        old.kill();
        scene.register(&[new_ds]);
        scene.command(&["dnssec", "enable", CHILD, "--no-extra-dnskeys"]).unwrap();
        scene.waiting_for(&Value::Null);
        assert_eq!((scene.served("DNSKEY"), scene.served("CDS")), (1, 1));
    });
}

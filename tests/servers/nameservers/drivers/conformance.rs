//! The driver suite against real BIND, PowerDNS and NSD, observed with their own tools.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;

use ordain::actors::worker::backends::{Backend, BackendError, Effect, ZoneSpec};
use ordain_domain::dns::name::Name;
use ordain_domain::ids::ZoneId;
use serde_json::Value;

use super::driver_for;
use crate::suites::drivers::{self, Fixture, Masters};
use crate::support::nameserver::{NameServer, Product};
use crate::support::ports::free_port;
use crate::support::version_1;

const RNDC: &str = "rndc -s 192.0.2.11 -p 953 -k /etc/bind/rndc.key";
const PDNSUTIL: &str = "pdnsutil --config-dir=/etc/powerdns";
const NSD_CONTROL: &str = "nsd-control -c /etc/nsd/nsd.conf";

struct Real {
    server: NameServer,
    /// The ports of the two masters, on which nothing listens.
    ports: [u16; 2],
}

impl Real {
    fn start(product: Product) -> Self {
        let ports = [free_port().port(), free_port().port()];
        let patterns = format!(
            "pattern:\n    name: second\n    request-xfr: 127.0.0.1@{} NOKEY\npattern:\n    name: primary\n",
            ports[1]
        );
        let extra = if product == Product::Nsd { &patterns } else { "" };
        Self { server: NameServer::start_with(product, ports[0], false, extra), ports }
    }

    fn driver_with(&self, change: impl FnOnce(&mut Value)) -> Arc<dyn Backend> {
        let mut target = self.server.target();
        change(&mut target);
        driver_for(&target)
    }
}

impl Fixture for Real {
    fn driver(&self, masters: Masters) -> Arc<dyn Backend> {
        self.driver_with(|target| match (masters, self.server.product) {
            (Masters::First, _) => {}
            (Masters::Second, Product::Nsd) => target["options"]["pattern"] = "second".into(),
            (Masters::Second, _) => target["masters"][0]["port"] = self.ports[1].into(),
        })
    }

    fn driver_at(&self, address: SocketAddr) -> Arc<dyn Backend> {
        self.driver_with(|target| {
            let options = &mut target["options"];
            (options["rndc_timeout"], options["timeout"]) = (1.into(), 1.into());
            (options["rndc_port"], options["control_port"]) = (address.port().into(), address.port().into());
            options["api_endpoint"] = format!("http://{address}").into();
        })
    }

    async fn masters_of(&self, zone: &Name) -> Option<Masters> {
        let (command, marks) = match self.server.product {
            Product::Bind => (format!("{RNDC} showzone"), self.ports.map(|port| format!("port {port};"))),
            Product::PowerDns => (format!("{PDNSUTIL} show-zone"), self.ports.map(|port| format!(":{port}"))),
            _ => (
                format!("{NSD_CONTROL} zonestatus"),
                ["ordain", "second"].map(|name| format!("pattern: {name}")),
            ),
        };
        let shown = self.server.shell(&format!("{command} {zone} || true"));
        [Masters::First, Masters::Second]
            .into_iter()
            .zip(marks)
            .find(|(_, mark)| shown.contains(mark))
            .map(|found| found.0)
    }

    async fn add_primary(&self, zone: &Name) {
        self.server.shell(&match self.server.product {
            Product::Bind => format!(
                "printf '@ 60 SOA a. b. 1 60 60 60 60\\n@ 60 NS a.\\n' >/var/cache/bind/own.zone\n\
                 {RNDC} addzone {zone} '{{ type primary; file \"own.zone\"; }};'"
            ),
            Product::PowerDns => format!("{PDNSUTIL} create-zone {zone}"),
            _ => format!("{NSD_CONTROL} addzone {zone} primary"),
        });
    }

    async fn deletions(&self) -> usize {
        let mark = if self.server.product == Product::PowerDns { "\"DELETE " } else { "delzone " };
        self.server.log().matches(mark).count()
    }
}

async fn conforms(product: Product) {
    let real = Real::start(product);
    drivers::check(&real).await.unwrap_or_else(|error| panic!("{error}\n{}", real.server.log()));
    assert!(real.deletions().await > 0, "deletions are not counted:\n{}", real.server.log());
}

#[tokio::test]
async fn bind9_conforms() {
    conforms(Product::Bind).await;
}

#[tokio::test]
async fn pdns4_conforms() {
    conforms(Product::PowerDns).await;
}

#[tokio::test]
async fn nsd4_conforms() {
    conforms(Product::Nsd).await;
}

#[tokio::test]
async fn pdns4_repairs_the_transfer_key_and_reports_a_wrong_token() {
    let real = Real::start(Product::PowerDns);
    real.server.shell(&format!("{PDNSUTIL} import-tsig-key my_key hmac-sha256 c2VjcmV0"));
    let zone = ZoneSpec { id: ZoneId::random(), name: "example.org.".parse().unwrap() };
    let signing = real.driver_with(|target| target["options"]["tsigkey_name"] = "my_key".into());
    real.driver(Masters::First).ensure_zone(&zone).await.unwrap();
    assert_eq!(signing.ensure_zone(&zone).await, Ok(Effect::Changed));
    assert_eq!(signing.ensure_zone(&zone).await, Ok(Effect::Unchanged));
    assert!(
        real.server.shell(&format!("{PDNSUTIL} get-meta example.org AXFR-MASTER-TSIG")).contains("my_key")
    );

    let wrong = real.driver_with(|target| target["options"]["api_token"] = "wrong".into());
    let error = wrong.ensure_zone(&zone).await.unwrap_err();
    assert!(matches!(&error, BackendError::Misconfigured { reason } if reason.contains("401")), "{error}");
}

#[tokio::test]
async fn nsd4_refuses_a_server_with_another_certificate() {
    let real = Real::start(Product::Nsd);
    let other = real.driver_with(|target| {
        target["options"]["ca_certs"] = target["options"]["certfile"].clone();
        target["options"]["verify_ssl"] = false.into();
    });
    let zone = ZoneSpec { id: ZoneId::random(), name: "example.org.".parse().unwrap() };
    let error = other.ensure_zone(&zone).await.unwrap_err().to_string();
    assert!(error.contains("invalid peer certificate"), "{error}");
    assert_eq!(real.masters_of(&zone.name).await, None);
}

#[tokio::test]
async fn nsd4_works_with_the_version_1_certificates_of_an_old_setup_script() {
    let mut real = Real::start(Product::Nsd);
    let folder = PathBuf::from(real.server.localize("/etc/nsd"));
    real.server.kill();
    version_1::issue(&folder, "nsd_server", "nsd", "nsd_server");
    version_1::issue(&folder, "nsd_control", "nsd-control", "nsd_server");
    version_1::issue(&folder, "other", "nsd", "other");
    real.server.start_again();
    let zone = ZoneSpec { id: ZoneId::random(), name: "example.org.".parse().unwrap() };
    for (option, file, cause) in
        [("ca_certs", "other.pem", "invalid peer certificate"), ("keyfile", "other.key", "KeyMismatch")]
    {
        let wrong = real.driver_with(|target| target["options"][option] = folder.join(file).to_str().into());
        let error = wrong.ensure_zone(&zone).await.unwrap_err().to_string();
        assert!(error.contains(cause), "{error}");
    }
    assert_eq!(real.driver(Masters::First).ensure_zone(&zone).await, Ok(Effect::Changed));
    assert!(real.masters_of(&zone.name).await.is_some());
}

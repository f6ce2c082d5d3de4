//! lego gets a certificate from the ACME server Pebble, which validates the challenges at mdns.

use serde_json::json;

use super::setup::Setup;
use crate::support::dnssec::ORIGIN;
use crate::support::ports::free_port;

#[test]
fn gets_a_wildcard_certificate_and_cleans_up() {
    let setup = Setup::start("lego", &[ORIGIN], "");
    get_certificate(&setup);
    setup.assert_empty(ORIGIN);
}

/// Runs the recipe `lego`, and checks the certificate.
pub(super) fn get_certificate(setup: &Setup) {
    let (acme, dns) = (free_port(), setup.server.dns());
    setup.run(
        "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=pebble \
         -addext subjectAltName=IP:127.0.0.1 -keyout pebble.key -out pebble.crt",
    );
    let config = json!({"listenAddress": acme, "certificate": "pebble.crt", "privateKey": "pebble.key"});
    setup.write("pebble.json", &json!({"pebble": config}).to_string());
    // By default Pebble delays validations and rejects some requests, at random.
    let pebble =
        format!("PEBBLE_VA_NOSLEEP=1 PEBBLE_WFE_NONCEREJECT=0 pebble -config pebble.json -dnsserver {dns}");
    let pebble = setup.spawn(&pebble, "Listening on");
    crate::support::wait::until("Pebble's port", || std::net::TcpStream::connect(acme).is_ok());

    // lego's own check of the propagation would query port 53 of the zone's NS hosts.
    let options = format!("--server https://{acme}/dir --dns.resolvers {dns} --dns.disable-cp");
    let lego = format!("lego() {{ LEGO_CA_CERTIFICATES=pebble.crt command lego {options} \"$@\"; }}");
    setup.run(&format!("{lego}\n{}", setup.recipe("lego")));

    assert_eq!(pebble.log().matches("set VALID by completed challenge").count(), 2, "{}", pebble.log());
    let names = setup.run("openssl x509 -noout -ext subjectAltName -in .lego/certificates/example.org.crt");
    assert!(names.contains("DNS:example.org") && names.contains("DNS:*.example.org"), "{names}");
}

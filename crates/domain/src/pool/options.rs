//! The names of the options that the built-in drivers know, to warn of misspelt ones.
//!
//! Invariants: an unknown option is no error, because Designate accepts it. A warning never quotes a value.

use super::Target;

/// The options of every target.
const COMMON: [&str; 5] = ["host", "port", "use_catalog", "dnssec", super::ownership::ADOPT_OPTION];
/// The options of every driver that uses a REST API.
const REST: [&str; 3] = ["timeout", "api_ca_cert", CA_PEM];

/// The options that hold PEM text in place of a file: the trusted certificates, the client's certificate, and its key.
pub const CA_PEM: &str = "ca_pem";
pub const CERT_PEM: &str = "cert_pem";
/// The end of this name has the value encrypted and masked.
pub const KEY_PEM: &str = "key_pem_secret";
/// The value of `api_ca_cert` in Designate's sample file.
pub const NO_CA_FILE: &str = "changeme";

/// The rndc options of a BIND 9 target. `rndc_bin_path` is accepted for Designate compatibility and ignored.
pub const RNDC_OPTIONS: [&str; 9] = [
    "rndc_host",
    "rndc_port",
    "rndc_timeout",
    "rndc_config_file",
    "rndc_key_file",
    "rndc_key_name",
    "rndc_key_algorithm",
    "rndc_key_secret",
    "rndc_bin_path",
];

/// Returns `None` for a driver whose options are not known here.
fn known(driver: &str) -> Option<Vec<&'static str>> {
    let (shared, own): (&[&str], &str) = match driver {
        "native" | "catalog" => (&[], ""),
        "bind9" => (&RNDC_OPTIONS, "view clean_zonefile"),
        "nsd4" => (
            &[CA_PEM, CERT_PEM, KEY_PEM],
            "control_port pattern timeout ca_certs certfile keyfile verify_ssl check_hostname",
        ),
        "pdns4" => (&REST, "api_endpoint api_token tsigkey_name"),
        "ns1" => (&REST, "api_endpoint api_token tsigkey_name tsigkey_hash tsigkey_value"),
        "designate" => (
            &REST,
            "endpoint auth_token auth_url username password project_name service_type region_name \
             user_domain_name user_domain_id project_domain_name project_domain_id",
        ),
        // The last two are in Designate's sample file, and have no effect.
        "infoblox" => (
            &REST,
            "wapi_host wapi_url wapi_version sslverify cert key username password dns_view network_view ns_group \
             multi_tenant cert_pem key_pem_secret http_pool_connections http_pool_maxsize",
        ),
        "akamai_v2" => (
            &REST,
            "akamai_host akamai_client_token akamai_client_secret akamai_access_token akamai_contract_id akamai_gid \
             tsig_key_name tsig_key_algorithm tsig_key_secret",
        ),
        _ => return None,
    };
    Some(COMMON.iter().chain(shared).copied().chain(own.split_whitespace()).collect())
}

/// Returns a warning for each option of a pool's targets that the driver ignores.
pub fn warnings(pool: &str, targets: &[Target]) -> Vec<String> {
    let mut warnings = Vec::new();
    for target in targets {
        let Some(known) = known(&target.driver) else { continue };
        for name in target.options.keys().filter(|name| !known.contains(&name.as_str())) {
            let nearest = known.iter().map(|one| (strsim::osa_distance(name, one), one)).min();
            let advice = match nearest {
                Some((distance, nearest)) if distance <= name.len() / 2 => format!("did you mean {nearest}?"),
                _ => format!("known: {}", known.join(", ")),
            };
            let (driver, at) = (&target.driver, target.notify_at());
            warnings.push(format!(
                "pool {pool}, {driver} target {at}: the unknown option {name:?} is ignored; {advice}"
            ));
        }
    }
    warnings
}

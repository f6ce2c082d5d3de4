//! Parses `pools.yaml`, the desired state of the name server pools.
//!
//! Invariants:
//! - An omitted part of a pool is `None` and stays unchanged in the database; a present part is replaced entirely.
//! - Duplicate pools, addresses and host names are rejected.
//! - Parsing reports all errors together.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;

use base64::Engine as _;
use ordain_domain::dns::host_port::HostPort;
use ordain_domain::dns::name::Name;
use ordain_domain::dnssec::{Denial, POOL_ATTRIBUTE};
use ordain_domain::ids::{PoolId, TargetId, TsigKeyId, ZoneId};
use ordain_domain::pool::options::{self, CA_PEM, CERT_PEM, KEY_PEM, RNDC_OPTIONS};
use ordain_domain::pool::{MAX_PRIORITY, Target, catalog, joining, ns_addresses, visibility};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::pool_text::{HIDDEN, is_secret_option};
use crate::parse::reader::{self, Section, ValidationError};
use crate::parse::setting::choices;

/// The names of the drivers that Ordain includes.
pub const BUILT_IN_DRIVERS: [&str; 10] =
    ["akamai_v2", "bind9", "catalog", "designate", "fake", "infoblox", "native", "ns1", "nsd4", "pdns4"];

choices! {
    /// Three of the [`BUILT_IN_DRIVERS`].
    Driver {
        /// Ordain's own mdns servers, which need no provisioning.
        Native = "native",
        /// BIND 9, provisioned through rndc.
        Bind9 = "bind9",
        /// A no-op driver.
        Fake = "fake",
    }
}

/// The desired state of a pool.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PoolSpec {
    /// The pool id. If absent, the pool is matched by name.
    pub id: Option<PoolId>,
    /// The unique pool name.
    pub name: String,
    /// A free-form description.
    pub description: Option<String>,
    /// Attributes for the pool scheduler.
    pub attributes: Option<BTreeMap<String, String>>,
    /// The NS set of every primary zone.
    pub ns_records: Option<Vec<NsRecordSpec>>,
    /// The servers polled for their SOA serial to confirm propagation.
    pub nameservers: Option<Vec<NameserverSpec>>,
    /// The servers that zones are pushed to.
    pub targets: Option<Vec<TargetSpec>>,
    /// Additional NOTIFY recipients.
    pub also_notifies: Option<Vec<HostPort>>,
    /// The catalog zone (RFC 9432) that lists the pool's zones.
    pub catalog_zone: Option<CatalogSpec>,
}

impl PoolSpec {
    /// Returns a warning for each option that its target's driver ignores.
    #[must_use]
    pub fn warnings(&self) -> Vec<String> {
        let targets: Vec<Target> = self.targets.iter().flatten().map(TargetSpec::to_target).collect();
        options::warnings(&self.name, &targets)
    }
}

/// One NS record.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NsRecordSpec {
    /// The name server's host name.
    pub hostname: Name,
    /// 1 to 10000; lower comes first.
    pub priority: u16,
}

/// A server polled for its SOA serial.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NameserverSpec {
    /// The server's address.
    pub at: HostPort,
    /// The TSIG key that signs SOA queries.
    pub tsigkey_id: Option<TsigKeyId>,
}

/// One server that zones are pushed to.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TargetSpec {
    /// The driver's name.
    pub driver: String,
    /// A free-form description.
    pub description: Option<String>,
    /// The addresses the server transfers zones from.
    pub masters: Vec<HostPort>,
    /// Driver options, as strings.
    pub options: BTreeMap<String, String>,
    /// The TSIG key that signs NOTIFY messages.
    pub tsigkey_id: Option<TsigKeyId>,
}

impl TargetSpec {
    /// Creates a target with a new random id.
    #[must_use]
    pub fn to_target(&self) -> Target {
        Target {
            id: TargetId::random(),
            driver: self.driver.clone(),
            description: self.description.clone(),
            masters: self.masters.clone(),
            options: self.options.clone(),
            tsigkey_id: self.tsigkey_id,
        }
    }
}

/// The catalog zone of a pool.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CatalogSpec {
    /// The zone name.
    pub fqdn: Name,
    /// The SOA refresh interval, in seconds.
    pub refresh: Option<u32>,
    /// The secret of the TSIG key that signs transfers of the zone.
    pub tsig_key: Option<String>,
    /// The algorithm of the TSIG key.
    pub tsig_algorithm: Option<String>,
}

/// An invalid pool file.
#[derive(Debug, thiserror::Error)]
pub enum PoolFileError {
    /// The file is not valid YAML.
    #[error("failed to parse the pool file: {message}")]
    Syntax {
        /// The parser's message, including the position.
        message: String,
    },
    /// One or more keys or values are invalid.
    #[error("the pool file has {} error(s):{}", mistakes.len(), crate::format_errors(mistakes))]
    Mistakes {
        /// All errors, in file order.
        mistakes: Vec<ValidationError>,
    },
}

/// Parses a pool file: a YAML list with one map per pool.
///
/// # Errors
/// Returns the YAML syntax error, or all validation errors.
pub fn parse(text: &str) -> Result<Vec<PoolSpec>, PoolFileError> {
    parse_with(text, &BUILT_IN_DRIVERS)
}

/// Like [`parse`], with the driver names that targets may use.
///
/// # Errors
/// See [`parse`].
pub fn parse_with(text: &str, drivers: &[&str]) -> Result<Vec<PoolSpec>, PoolFileError> {
    let tree: Value = serde_yaml_ng::from_str(text)
        .map_err(|error| PoolFileError::Syntax { message: error.to_string() })?;
    let mut names = BTreeSet::new();
    let mut ids = BTreeSet::new();
    let (pools, errors) = reader::read_list(tree, |s| {
        let pool = pool(s, drivers)?;
        s.check("name", names.insert(pool.name.clone()), || format!("duplicate pool name \"{}\"", pool.name));
        if let Some(id) = pool.id {
            s.check("id", ids.insert(id), || format!("duplicate pool id {id}"));
        }
        Some(pool)
    });
    if errors.is_empty() { Ok(pools) } else { Err(PoolFileError::Mistakes { mistakes: errors }) }
}

fn pool(s: &mut Section<'_>, drivers: &[&str]) -> Option<PoolSpec> {
    let id = s.given("id");
    let name = s.required::<String>("name");
    if let Some(name) = &name {
        s.check("name", !name.is_empty(), || String::from("must not be empty"));
        check_max_len(s, "name", name, 50);
    }
    let attributes = s.texts("attributes");
    for (key, value) in attributes.iter().flatten() {
        check_max_len(s, "attributes", key, 50);
        check_max_len(s, "attributes", value, 255);
        s.check("attributes", key != POOL_ATTRIBUTE || Denial::from_text(value).is_some(), || {
            format!("{POOL_ATTRIBUTE} must be one of {}", Denial::NAMES.join(", "))
        });
        s.check("attributes", !joining::is_attribute(key) || joining::parse(value).is_some(), || {
            format!("{key} must be a name with a final dot and its entry in nameservers, such as \"ns1.example.org. 192.0.2.53\"")
        });
        let lists_addresses = ns_addresses::is_attribute(key) || visibility::is_transfer_attribute(key);
        s.check("attributes", !lists_addresses || ns_addresses::parse(value).is_some(), || {
            format!("{key} must be a name with a final dot and its addresses, such as \"ns1.example.org. 192.0.2.53\"")
        });
    }
    let ns_records = s.items("ns_records", |s| {
        let hostname = s.required("hostname");
        let priority = s.within("priority", 1u16, 1..=MAX_PRIORITY, "");
        Some(NsRecordSpec { hostname: hostname?, priority })
    });
    check_unique(s, "ns_records", ns_records.iter().flatten().map(|record| record.hostname.key()));
    let nameservers = s.items("nameservers", |s| {
        let at = host_port(s);
        let tsigkey_id = s.given("tsigkey_id");
        Some(NameserverSpec { at: at?, tsigkey_id })
    });
    check_unique(s, "nameservers", nameservers.iter().flatten().map(|nameserver| &nameserver.at));
    let also_notifies = s.items("also_notifies", host_port);
    check_unique(s, "also_notifies", also_notifies.iter().flatten());
    let description = description(s);
    let targets = s.items("targets", |s| target(s, drivers));
    let catalog_zone = s.map("catalog_zone", catalog_zone).flatten();
    let name = name?;
    Some(PoolSpec {
        id,
        name,
        description,
        attributes,
        ns_records,
        nameservers,
        targets,
        also_notifies,
        catalog_zone,
    })
}

fn target(s: &mut Section<'_>, drivers: &[&str]) -> Option<TargetSpec> {
    let driver = s.required::<String>("type");
    if let Some(driver) = &driver {
        s.check("type", drivers.contains(&driver.as_str()), || match driver.as_str() {
            "dynect" => String::from(
                "\"dynect\" is not supported: Oracle has announced the retirement of that service",
            ),
            _ => format!("unknown driver \"{driver}\"; known: {}", drivers.join(", ")),
        });
    }
    let masters = s.items("masters", host_port).unwrap_or_default();
    check_unique(s, "masters", &masters);
    let options = s.texts("options").unwrap_or_default();
    for (name, value) in &options {
        let is_pem = [CA_PEM, CERT_PEM, KEY_PEM].contains(&name.as_str());
        s.check("options", is_pem || value.chars().count() <= 255, || {
            format!("{name} has more than 255 characters")
        });
        s.check("options", !(is_secret_option(name) && value == HIDDEN), || {
            format!("{name} is redacted ({HIDDEN}); `ordain pool generate` prints the real value")
        });
    }
    for (name, key) in [("port", "options.port"), ("rndc_port", "options.rndc_port")] {
        if let Some(port) = options.get(name) {
            let valid = port.parse::<u16>().is_ok_and(|port| port > 0);
            s.check(key, valid, || format!("expected a port from 1 to 65535, found \"{port}\""));
        }
    }
    for name in options.keys().filter(|name| name.starts_with("rndc_")) {
        s.check("options", RNDC_OPTIONS.contains(&name.as_str()), || {
            format!("unknown option \"{name}\"; known: {}", RNDC_OPTIONS.join(", "))
        });
    }
    s.check("masters", driver.as_deref() != Some("bind9") || !masters.is_empty(), || {
        String::from("needs at least one: the mdns addresses that the server transfers zones from")
    });
    let description = description(s);
    let tsigkey_id = s.given("tsigkey_id");
    Some(TargetSpec { driver: driver?, description, masters, options, tsigkey_id })
}

fn catalog_zone(s: &mut Section<'_>) -> Option<CatalogSpec> {
    let fqdn = s.required::<Name>("catalog_zone_fqdn");
    if let Some(fqdn) = &fqdn {
        s.check("catalog_zone_fqdn", catalog::member_name(fqdn, ZoneId::random()).is_ok(), || {
            String::from(
                "must have a label, and at most 211 characters to leave room for the members' labels",
            )
        });
    }
    let refresh = s.given::<u32>("catalog_zone_refresh");
    s.check("catalog_zone_refresh", refresh != Some(0), || String::from("must not be zero"));
    let tsig_key = s.given::<String>("catalog_zone_tsig_key");
    if let Some(secret) = &tsig_key {
        s.check("catalog_zone_tsig_key", secret.len() <= 160, || {
            String::from("must have at most 160 characters")
        });
        let decoded = base64::engine::general_purpose::STANDARD.decode(secret);
        s.check("catalog_zone_tsig_key", decoded.is_ok_and(|key| !key.is_empty()), || {
            String::from("must be a secret in base64")
        });
    }
    let tsig_algorithm = s.given::<String>("catalog_zone_tsig_algorithm");
    if let Some(algorithm) = &tsig_algorithm {
        let known = ["hmac-md5", "hmac-sha1", "hmac-sha224", "hmac-sha256", "hmac-sha384", "hmac-sha512"];
        s.check("catalog_zone_tsig_algorithm", known.contains(&algorithm.as_str()), || {
            format!("unknown algorithm \"{algorithm}\"; known: {}", known.join(", "))
        });
    }
    Some(CatalogSpec { fqdn: fqdn?, refresh, tsig_key, tsig_algorithm })
}

fn host_port(s: &mut Section<'_>) -> Option<HostPort> {
    let host = s.required::<String>("host");
    let port = s.within("port", HostPort::DNS, 1..=u16::MAX, "");
    let at = HostPort::new(host?, port);
    let valid = at.to_string().parse().as_ref() == Ok(&at);
    s.check("host", valid, || format!("\"{}\" is neither an address nor a host name", at.host));
    Some(at)
}

fn description(s: &mut Section<'_>) -> Option<String> {
    let description = s.given::<String>("description");
    if let Some(text) = &description {
        check_max_len(s, "description", text, 160);
    }
    description
}

fn check_max_len(s: &mut Section<'_>, key: &str, text: &str, max_len: usize) {
    s.check(key, text.chars().count() <= max_len, || {
        format!("\"{text}\" has more than {max_len} characters")
    });
}

fn check_unique<T: Ord + Display>(s: &mut Section<'_>, key: &str, items: impl IntoIterator<Item = T>) {
    let mut seen = BTreeSet::new();
    for item in items {
        s.check(key, !seen.contains(&item), || format!("{item} is listed twice"));
        seen.insert(item);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const FULL: &str = r"
- id: 794ccc2c-d751-44fe-b57f-8894c9f5c842
  name: default
  description: The usual servers
  attributes: {tier: gold, fast: true}
  ns_records:
    - {hostname: ns1.example.org., priority: 1}
    - {hostname: ns2.example.org., priority: 10}
  nameservers:
    - {host: 192.0.2.1, port: 53}
    - {host: '2001:db8::1', port: 5300, tsigkey_id: a86dba58-0043-4cc6-a1bb-69d5e86f3ca3}
  targets:
    - type: bind9
      description: BIND
      masters: [{host: 192.0.2.9, port: 5354}]
      options: {host: 192.0.2.1, port: 53, rndc_host: 192.0.2.1, rndc_port: 953, clean_zonefile: true}
  also_notifies:
    - {host: ns.example.net., port: 53}
  catalog_zone: {catalog_zone_fqdn: catalog.example.org., catalog_zone_refresh: 60}
";

    #[test]
    fn parses_complete_file() {
        let pools = parse(FULL).unwrap();
        let [pool] = pools.as_slice() else { panic!("{pools:?}") };
        assert_eq!(pool.id, Some(PoolId::DEFAULT));
        assert_eq!(pool.attributes.as_ref().unwrap()["fast"], "true");
        assert_eq!(pool.ns_records.as_ref().unwrap()[1].priority, 10);
        assert_eq!(pool.nameservers.as_ref().unwrap()[1].at, HostPort::new("2001:db8::1", 5300));
        let target = &pool.targets.as_ref().unwrap()[0];
        assert_eq!(target.masters, [HostPort::new("192.0.2.9", 5354)]);
        assert_eq!(
            (target.options["rndc_port"].as_str(), target.options["clean_zonefile"].as_str()),
            ("953", "true")
        );
        assert_eq!(pool.catalog_zone.as_ref().unwrap().refresh, Some(60));
    }

    #[test]
    fn distinguishes_absent_from_empty() {
        let pools = parse("- name: p\n  targets: []\n  also_notifies:\n").unwrap();
        assert_eq!(pools[0].targets, Some(vec![]));
        assert_eq!((&pools[0].also_notifies, &pools[0].attributes, &pools[0].id), (&None, &None, &None));
        assert_eq!(parse("[]").unwrap(), []);
    }

    #[test]
    fn reports_all_errors() {
        let text = r"
- name: p
  colour: red
  ns_records: [{hostname: ns1.example.org, priority: 0}, {priority: 5}]
  nameservers: [{host: 192.0.2.1}, {host: 192.0.2.1, port: 53}, {host: 'a b', port: 70000}]
  targets: [{type: bind9}, {type: dynect}, {type: bind10, options: {port: x, rndc_port: 99999, rndc_prt: 953, list: [1]}}, {}]
- name: p
  id: 5
  catalog_zone: {catalog_zone_tsig_algorithm: rot13}
";
        let Err(PoolFileError::Mistakes { mistakes: errors }) = parse(text) else { panic!("accepted") };
        let lines: Vec<String> = errors.iter().map(ValidationError::to_string).collect();
        for line in [
            "[0].ns_records[0].hostname: Domain ns1.example.org does not end with a dot",
            "[0].ns_records[0].priority: must be from 1 to 10000, not 0",
            "[0].ns_records[1].hostname: is missing",
            "[0].nameservers[2].port: expected a whole number from 0 to 65535, found 70000",
            "[0].nameservers[2].host: \"a b\" is neither an address nor a host name",
            "[0].nameservers: 192.0.2.1 is listed twice",
            "[0].targets[0].masters: needs at least one: the mdns addresses that the server transfers zones from",
            "[0].targets[1].type: \"dynect\" is not supported: Oracle has announced the retirement of that service",
            "[0].targets[2].type: unknown driver \"bind10\"; known: akamai_v2, bind9, catalog, designate, fake, infoblox, \
             native, ns1, nsd4, pdns4",
            "[0].targets[2].options.list: expected a single value",
            "[0].targets[2].options.port: expected a port from 1 to 65535, found \"x\"",
            "[0].targets[2].options.rndc_port: expected a port from 1 to 65535, found \"99999\"",
            "[0].targets[2].options: unknown option \"rndc_prt\"; known: rndc_host, rndc_port, rndc_timeout, rndc_config_file, \
             rndc_key_file, rndc_key_name, rndc_key_algorithm, rndc_key_secret, rndc_bin_path",
            "[0].targets[3].type: is missing",
            "[1].id: expected a UUID, found 5",
            "[1].catalog_zone.catalog_zone_fqdn: is missing",
            "[1].name: duplicate pool name \"p\"",
        ] {
            assert!(lines.iter().any(|found| found == line), "{line} is not among {lines:#?}");
        }
        assert_eq!(lines.len(), 19, "{lines:#?}");
    }

    #[test]
    fn rejects_non_list_input() {
        assert!(matches!(parse("name: p"), Err(PoolFileError::Mistakes { .. })));
        assert!(matches!(parse(""), Err(PoolFileError::Mistakes { .. })));
        assert!(matches!(parse("- [a"), Err(PoolFileError::Syntax { .. })));
        assert!(matches!(parse("- 5"), Err(PoolFileError::Mistakes { .. })));
    }
}

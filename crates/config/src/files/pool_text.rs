//! Serializes pools in the pool file format.
//!
//! Invariants: [`super::pool_file::parse`] reads the output back as the same pools. Empty parts are written too, so
//! applying the file to another deployment produces identical pools.

use std::collections::BTreeMap;

use ordain_domain::dns::host_port::HostPort;
use ordain_domain::ids::TsigKeyId;
use ordain_domain::pool::{Pool, Target, joining};
use serde_yaml_ng::{Mapping, Value};

use super::pool_file::CatalogSpec;

/// The placeholder for a redacted option value.
pub const HIDDEN: &str = "***";

/// Returns true if a target option holds a secret and must be redacted.
#[must_use]
pub fn is_secret_option(option: &str) -> bool {
    ["secret", "password", "token", "api_key", "tsigkey_value"].iter().any(|word| option.contains(word))
}

/// An ordered YAML map builder that skips absent values.
#[derive(Default)]
struct Map(Mapping);

impl Map {
    fn with(mut self, key: &str, value: impl Into<Value>) -> Self {
        self.0.insert(Value::from(key), value.into());
        self
    }

    fn maybe(self, key: &str, value: Option<impl Into<Value>>) -> Self {
        match value {
            Some(value) => self.with(key, value),
            None => self,
        }
    }

    fn list<T>(self, key: &str, items: &[T], write: impl Fn(&T) -> Self) -> Self {
        let items = items.iter().map(|item| Value::from(write(item).0)).collect::<Vec<_>>();
        self.with(key, items)
    }

    fn texts(self, key: &str, texts: &BTreeMap<String, String>) -> Self {
        let map = texts.iter().fold(Self::default(), |map, (name, text)| map.with(name, text.as_str()));
        self.with(key, map.0)
    }

    fn at(at: &HostPort) -> Self {
        Self::default().with("host", at.host.as_str()).with("port", at.port)
    }

    fn key(self, id: Option<TsigKeyId>) -> Self {
        self.maybe("tsigkey_id", id.map(|id| id.to_string()))
    }
}

/// Renders pools as a pool file.
#[must_use]
pub fn print(pools: &[Pool]) -> String {
    render(pools.iter().map(write))
}

/// Like [`print()`], with each pool's catalog zone.
#[must_use]
pub fn print_with_catalogs(pools: &[(Pool, Option<CatalogSpec>)]) -> String {
    render(pools.iter().map(|(pool, zone)| write(pool).maybe("catalog_zone", zone.as_ref().map(catalog))))
}

fn render(pools: impl Iterator<Item = Map>) -> String {
    serde_yaml_ng::to_string(&pools.map(|pool| pool.0).collect::<Vec<_>>()).unwrap_or_default()
}

fn catalog(zone: &CatalogSpec) -> Mapping {
    Map::default()
        .with("catalog_zone_fqdn", zone.fqdn.as_str())
        .maybe("catalog_zone_refresh", zone.refresh)
        .maybe("catalog_zone_tsig_key", zone.tsig_key.as_deref())
        .maybe("catalog_zone_tsig_algorithm", zone.tsig_algorithm.as_deref())
        .0
}

fn write(pool: &Pool) -> Map {
    let pool = joining::declared(pool);
    Map::default()
        .with("id", pool.id.to_string())
        .with("name", pool.name.as_str())
        .maybe("description", pool.description.as_deref())
        .texts("attributes", &pool.attributes)
        .list("ns_records", &pool.ns_records, |record| {
            Map::default().with("hostname", record.hostname.as_str()).with("priority", record.priority)
        })
        .list("nameservers", &pool.nameservers, |nameserver| {
            Map::at(&nameserver.at).key(nameserver.tsigkey_id)
        })
        .list("targets", &pool.targets, target)
        .list("also_notifies", &pool.also_notifies, |receiver| Map::at(&receiver.at))
}

fn target(target: &Target) -> Map {
    Map::default()
        .with("type", target.driver.as_str())
        .maybe("description", target.description.as_deref())
        .key(target.tsigkey_id)
        .list("masters", &target.masters, Map::at)
        .texts("options", &target.options)
}

#[cfg(test)]
mod tests {
    use ordain_domain::ids::{AlsoNotifyId, NameserverId, NsRecordId, PoolId, TargetId};
    use ordain_domain::pool::{AlsoNotify, Nameserver, NsRecord};
    use ordain_domain::time::Timestamp;

    use super::super::pool_file::{self, NameserverSpec, NsRecordSpec, PoolSpec, TargetSpec};
    use super::*;

    #[test]
    fn printed_pool_round_trips() {
        let key = TsigKeyId::random();
        let texts = BTreeMap::from([
            (String::from("true"), String::from("0755")),
            (String::from("x"), String::new()),
        ]);
        let pool = Pool {
            id: PoolId::random(),
            project_id: None,
            name: String::from("yes"),
            description: Some(String::from("a: \"b\"\n# c")),
            attributes: texts.clone(),
            ns_records: vec![NsRecord {
                id: NsRecordId::random(),
                hostname: "ns1.example.org.".parse().unwrap(),
                priority: 3,
            }],
            nameservers: vec![Nameserver {
                id: NameserverId::random(),
                at: HostPort::new("2001:db8::1", 54),
                tsigkey_id: Some(key),
            }],
            targets: vec![Target {
                id: TargetId::random(),
                driver: String::from("fake"),
                description: None,
                masters: vec![HostPort::new("192.0.2.1", 5354)],
                options: texts.clone(),
                tsigkey_id: None,
            }],
            also_notifies: vec![AlsoNotify {
                id: AlsoNotifyId::random(),
                at: HostPort::new("ns.example.net", 53),
            }],
            version: 1,
            created_at: Timestamp::default(),
            updated_at: None,
        };
        let expected = PoolSpec {
            id: Some(pool.id),
            name: pool.name.clone(),
            description: pool.description.clone(),
            attributes: Some(texts.clone()),
            ns_records: Some(vec![NsRecordSpec {
                hostname: pool.ns_records[0].hostname.clone(),
                priority: 3,
            }]),
            nameservers: Some(vec![NameserverSpec {
                at: pool.nameservers[0].at.clone(),
                tsigkey_id: Some(key),
            }]),
            targets: Some(vec![TargetSpec {
                driver: String::from("fake"),
                description: None,
                masters: pool.targets[0].masters.clone(),
                options: texts,
                tsigkey_id: None,
            }]),
            also_notifies: Some(vec![pool.also_notifies[0].at.clone()]),
            catalog_zone: None,
        };
        assert_eq!(pool_file::parse(&print(&[pool])).unwrap(), [expected]);
        assert_eq!(pool_file::parse(&print(&[])).unwrap(), []);
    }
}

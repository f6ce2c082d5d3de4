//! Random changes of recordsets, mostly at the names of zones, by single calls, change sets and dynamic updates.

use ordain::testing::Failure;
use ordain_domain::dns::name::Name;
use ordain_domain::dns::ttl::Ttl;
use ordain_domain::dns::zonefile::read_stored;
use ordain_domain::zone::recordset::Recordset;
use ordain_domain::zone::update::Operation;
use rand::RngExt as _;
use rand::seq::IndexedRandom as _;
use serde_json::json;

use super::{Model, NAMES};
use crate::dnssec::family::{Hosted, SERVERS, is_below};
use crate::support::changes::{delete, upsert};
use crate::support::client::Client as _;
use crate::support::zones::dynamic_update;

/// A recordset with its one record, or with `None` to delete it.
#[derive(Debug)]
pub(super) struct Edit {
    pub(super) name: String,
    pub(super) kind: String,
    pub(super) data: Option<String>,
}

impl Model {
    pub(super) fn edit(&mut self, zone: &Hosted, sets: &[Recordset]) -> Edit {
        let rng = &mut self.rng;
        let below: Vec<&str> =
            NAMES.into_iter().chain(["e.example.org."]).filter(|name| is_below(name, &zone.name)).collect();
        let own: Vec<&Recordset> = sets.iter().filter(|set| !set.managed).collect();
        let edit = if let Some(set) = own.choose(rng).filter(|_| rng.random_ratio(2, 5)) {
            Edit { name: set.name.to_string(), kind: set.kind.to_string(), data: None }
        } else if let Some(name) = below.choose(rng).filter(|_| rng.random_ratio(2, 3)) {
            let ds = format!("{} 13 2 {}", rng.random::<u16>(), "ab".repeat(32));
            let choices = [
                ("NS", SERVERS[0]),
                ("NS", SERVERS[1]),
                ("NS", "ns.example.net."),
                ("DS", &ds),
                ("DS", &ds),
                ("CNAME", "example.net."),
                ("DNAME", "example.net."),
            ];
            let (kind, data) = *choices.choose(rng).unwrap();
            Edit { name: (*name).to_owned(), kind: kind.into(), data: Some(data.into()) }
        } else {
            let name = format!("{}.{}", ["www", "mail", "*"].choose(rng).unwrap(), zone.name);
            Edit { name, kind: "A".into(), data: Some(format!("192.0.2.{}", rng.random::<u8>())) }
        };
        self.log.push(format!("  {edit:?}"));
        edit
    }

    /// One call, sometimes by the other project, with which the zone may be shared.
    pub(super) async fn change_recordset(&mut self, zone: &Hosted) -> Result<bool, Failure> {
        let sets = self.recordsets(zone).await?;
        let Edit { name, kind, data } = self.edit(zone, &sets);
        let old = sets.iter().find(|set| set.name.as_str() == name && set.kind.to_string() == kind);
        let (method, body) = match (old, data) {
            (_, None) => ("DELETE", None),
            (Some(_), Some(data)) => ("PUT", Some(json!({"records": [data]}))),
            (None, Some(data)) => ("POST", Some(json!({"name": name, "type": kind, "records": [data]}))),
        };
        let path = format!(
            "/v2/zones/{}/recordsets{}",
            zone.id,
            old.map_or(String::new(), |set| format!("/{}", set.id))
        );
        let project = if self.rng.random_ratio(1, 4) { zone.other_project() } else { &zone.project };
        Ok(self.family.member(project).request(method, &path, body.as_ref()).await.outcome().is_ok())
    }

    pub(super) async fn change_set(&mut self, zone: &Hosted) -> Result<bool, Failure> {
        let (sets, mut changes) = (self.recordsets(zone).await?, Vec::new());
        for _ in 0..self.rng.random_range(1..=2) {
            let Edit { name, kind, data } = self.edit(zone, &sets);
            changes.push(data.map_or_else(|| delete(&name, &kind), |data| upsert(&name, &kind, &[&data])));
        }
        Ok(self.family.change(zone, &changes).await.is_ok())
    }

    /// Sends central what mdns sends it for a signed UPDATE message.
    pub(super) async fn dynamic_update(&mut self, zone: &Hosted) -> Result<bool, Failure> {
        let sets = self.recordsets(zone).await?;
        let key = json!({"name": format!("key{}", self.log.len())});
        let Ok(key) = self.family.owner(zone).post("/update_keys", &key).await.outcome() else {
            return Ok(false);
        };
        let Edit { name, kind, data } = self.edit(zone, &sets);
        let (name, kind) = (Name::parse(&name)?, kind.parse()?);
        let mut operations = vec![(name.clone(), Operation::DeleteSet(kind))];
        if let Some(data) = data {
            operations.push((name, Operation::Add(Ttl::from_wire(2), read_stored(kind, &data)?)));
        }
        Ok(dynamic_update(self.family.world(), &zone.id, key["id"].as_str().unwrap(), operations).await)
    }
}

//! Aliases at the names that other operations give A records, and the check that they serve their targets' addresses.

use hickory_proto::rr::RecordType;
use ordain::testing::Failure;
use rand::RngExt as _;
use rand::seq::IndexedRandom as _;

use super::Model;
use crate::dnssec::family::Hosted;
use crate::support::changes::{delete, upsert};

pub(super) const TARGETS: [&str; 2] = ["one.example.net.", "two.example.net."];

impl Model {
    /// Creates an alias, in place of an A recordset if there is one, or changes its target, or makes it an A recordset.
    pub(super) async fn change_alias(&mut self, zone: &Hosted) -> Result<bool, Failure> {
        let sets = self.recordsets(zone).await?;
        let name = format!("{}.{}", ["www", "mail", "*"].choose(&mut self.rng).unwrap(), zone.name);
        let has = |kind: &str| {
            sets.iter().any(|set| set.name.as_str() == name && set.kind.to_string() == kind && !set.managed)
        };
        let mut changes = vec![upsert(&name, "ALIAS", &[TARGETS.choose(&mut self.rng).unwrap()])];
        if has("A") {
            changes.push(delete(&name, "A"));
        } else if has("ALIAS") && self.rng.random() {
            changes = vec![upsert(&name, "A", &["192.0.2.1"]), delete(&name, "ALIAS")];
        }
        self.log.extend(changes.iter().map(|change| format!("  {change}")));
        Ok(self.family.change(zone, &changes).await.is_ok())
    }

    pub(super) fn move_target(&mut self, target: &'static str) -> Result<(), Failure> {
        let address = format!("198.51.100.{}", self.rng.random::<u8>());
        self.log.push(format!("  {target} {address}"));
        self.family.world().resolver().set(target, 2, &[&address])?;
        self.targets.insert(target, address);
        Ok(())
    }

    /// Waits until mdns answers for every alias with the address of its target.
    pub(super) async fn check_aliases(&self) -> Result<(), Failure> {
        let world = self.family.world();
        for zone in self.family.zones().await {
            for set in
                self.family.recordsets(&zone).await?.iter().filter(|set| set.kind.to_string() == "ALIAS")
            {
                let wanted = [self.targets[set.records[0].as_str()].as_str()];
                let is_served = async || {
                    let is_gone = self.family.zones().await.iter().all(|other| other.id != zone.id);
                    Ok(is_gone || world.resolve(set.name.as_str(), RecordType::A).await? == wanted)
                };
                world.until(&format!("{} to have {wanted:?}", set.name), is_served).await?;
            }
        }
        Ok(())
    }
}

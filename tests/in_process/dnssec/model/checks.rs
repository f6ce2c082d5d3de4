//! What must hold once the zones have settled, and owners who do what the API tells them.

use ordain::testing::Failure;
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::zone::recordset::Recordset;
use serde_json::Value;

use super::Model;
use crate::dnssec::family::{Hosted, SERVERS, is_below, offered, parent_of};
use crate::dnssec::validator::Verdict;
use crate::support::changes::{delete, upsert};

/// Advice leads to more advice, for example when a rollover ends and the next one starts.
const MAX_ROUNDS: usize = 12;

/// The zone, name and data of the users' DS records.
pub(super) fn own_ds(sets: &[Recordset]) -> Vec<(String, String, String)> {
    let records = |set: &Recordset| {
        let key = |data: &String| (set.zone_name.key(), set.name.key(), data.to_lowercase());
        set.records.iter().map(key).collect::<Vec<_>>()
    };
    sets.iter().filter(|set| set.kind == RecordType::DS && !set.managed).flat_map(records).collect()
}

/// True for a user's recordset in a parent that can stand in the way of the delegation of `child`.
fn is_obstacle(set: &Recordset, child: &str) -> bool {
    !set.managed && (set.name.as_str() == child || is_below(child, set.name.as_str()))
}

fn has_warnings(status: &Value) -> bool {
    status["warnings"].as_array().is_some_and(|warnings| !warnings.is_empty())
}

impl Model {
    async fn status(&self, zone: &Hosted) -> Result<Value, Failure> {
        Ok(self.family.status(zone).await.map_err(|why| why.to_string())?)
    }

    /// Fails if a zone has a user's DS record that no user had before. Its warning would otherwise excuse it.
    pub(super) async fn check_own_ds(&self, zone: &Hosted) -> Result<(), Failure> {
        match own_ds(&self.family.recordsets(zone).await?).iter().find(|ds| !self.own_ds.contains(*ds)) {
            Some(ds) => Err(format!("a managed DS record became a user's: {ds:?}").into()),
            None => Ok(()),
        }
    }

    /// Settles the zones and validates each.
    pub(super) async fn check(&mut self) -> Result<(), Failure> {
        self.check_aliases().await?;
        self.family.settle().await?;
        let (zones, mut secure) = (self.family.zones().await, Vec::new());
        for zone in &zones {
            let (verdict, status) = (self.family.validate(&zone.name).await, self.status(zone).await?);
            let parent = parent_of(&zones, &zone.name);
            self.check_apex(zone, parent).await?;
            let is_parent_secure = parent.is_some_and(|parent| secure.contains(&parent));
            // No user has a part in this delegation.
            let is_automatic =
                match parent.filter(|parent| (parent.pool, &parent.project) == (zone.pool, &zone.project)) {
                    Some(parent) => {
                        !self.family.recordsets(parent).await?.iter().any(|set| is_obstacle(set, &zone.name))
                    }
                    None => false,
                };
            let is_right = match &verdict {
                Verdict::Secure => true,
                Verdict::Insecure => !(is_parent_secure && is_automatic && status["state"] == "signed"),
                // The chain broke at a zone above, which is checked itself.
                Verdict::Unlinked(trusted, _) if parent.is_some_and(|parent| parent.name != *trusted) => true,
                Verdict::Unlinked(..) => has_warnings(&status),
                Verdict::Bogus(_) => false,
            };
            if !is_right || (is_automatic && has_warnings(&status)) {
                return Err(format!("{} is {verdict:?}, and its status is {status}", zone.name).into());
            }
            // Nothing would maintain any other, and the owner could not change it.
            let sets = self.family.recordsets(zone).await?;
            let has_source = |set: &Recordset| {
                zones.iter().any(|child| child.pool == zone.pool && child.name == set.name.as_str())
                    || sets.iter().any(|alias| alias.name == set.name && alias.kind.to_string() == "ALIAS")
            };
            if let Some(set) = sets.iter().find(|set| set.managed && !has_source(set)) {
                return Err(format!("{} {} is managed without a zone in its pool", set.name, set.kind).into());
            }
            secure.extend((verdict == Verdict::Secure).then_some(zone));
        }
        Ok(())
    }

    /// Follows all warnings and next steps until none is left. By [`Self::check`], no zone fails then.
    pub(super) async fn follow_advice(&mut self) -> Result<(), Failure> {
        for _ in 0..MAX_ROUNDS {
            self.check().await?;
            let (zones, mut is_done) = (self.family.zones().await, true);
            for zone in &zones {
                let status = self.status(zone).await?;
                let waits =
                    status["next_step"]["waits_for"].as_str().is_some_and(|what| what.starts_with("ds_"));
                if !waits && !has_warnings(&status) {
                    continue;
                }
                is_done = false;
                self.log.push(format!(
                    "  {}: {} {}",
                    zone.name, status["warnings"], status["next_step"]["action"]
                ));
                let is_in_place = match parent_of(&zones, &zone.name) {
                    Some(parent) => self.correct(parent, zone, &status).await?,
                    None => {
                        self.family.register().await;
                        true
                    }
                };
                if waits && is_in_place {
                    // The service may have seen the DS records first.
                    drop(self.family.confirm(zone).await);
                }
            }
            if is_done {
                return Ok(());
            }
        }
        Err("the owners' work does not end".into())
    }

    /// Makes the next correction of a delegation as the parent's owner. Returns true if its DS records are right.
    async fn correct(&mut self, parent: &Hosted, child: &Hosted, status: &Value) -> Result<bool, Failure> {
        let (sets, name) = (self.recordsets(parent).await?, child.name.as_str());
        let is_signed = self.status(parent).await?["state"] != "unsigned";
        let records = |kind| {
            let set = sets.iter().find(|set| set.name.as_str() == name && set.kind == kind);
            set.map_or(Vec::new(), |set| set.records.iter().map(|data| data.to_lowercase()).collect())
        };
        let hides = |set: &&Recordset| match set.name.as_str() == name {
            true => matches!(set.kind, RecordType::Cname | RecordType::DNAME),
            false => {
                is_obstacle(set, name)
                    && matches!(set.kind, RecordType::Ns | RecordType::DS | RecordType::DNAME)
            }
        };
        let wanted: Vec<String> = offered(status).iter().map(|data| data.to_lowercase()).collect();
        let (delegated, servers): (Vec<String>, _) = (records(RecordType::Ns), self.servers(child));
        let leads_there =
            !delegated.is_empty() && delegated.iter().all(|host| servers.contains(&host.as_str()));
        let (change, is_in_place) = match sets.iter().find(hides).filter(|_| is_signed) {
            Some(set) => (delete(set.name.as_str(), &set.kind.to_string()), false),
            None if is_signed && !leads_there => (upsert(name, "NS", &[SERVERS[child.pool]]), false),
            None if records(RecordType::DS) == wanted
                || (!is_signed && records(RecordType::DS).is_empty()) =>
            {
                return Ok(true);
            }
            None if wanted.is_empty() => (delete(name, "DS"), true),
            None => (upsert(name, "DS", &Vec::from_iter(wanted.iter().map(String::as_str))), true),
        };
        self.log.push(format!("    in {}: {change}", parent.name));
        self.family.change(parent, &[change]).await.map_err(|why| format!("the owner is refused: {why}"))?;
        Ok(is_in_place)
    }
}

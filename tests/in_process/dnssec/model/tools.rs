//! Changes of recordsets by `ordain zone apply` and by clients of the PowerDNS API.

use ordain::testing::Failure;
use ordain_domain::zone::recordset::Recordset;
use rand::RngExt as _;
use rand::seq::IndexedRandom as _;
use serde_json::json;

use super::Model;
use super::aliases::TARGETS;
use super::records::Edit;
use crate::dnssec::family::{Hosted, TTL};
use crate::support::client::Client as _;
use crate::support::powerdns::{ZONES, delete, replace, with};

impl Edit {
    fn is_of(&self, set: &Recordset) -> bool {
        set.name.as_str() == self.name && set.kind.to_string() == self.kind
    }
}

impl Model {
    /// One edit. An address may become an ALIAS, and either comes with the deletion of the other.
    fn edits(&mut self, zone: &Hosted, sets: &[Recordset]) -> Vec<Edit> {
        let mut edit = self.edit(zone, sets);
        if edit.kind != "A" || edit.data.is_none() {
            return vec![edit];
        }
        let mut other = Edit { name: edit.name.clone(), kind: "ALIAS".into(), data: None };
        if self.rng.random() {
            (edit.data, other.data) = (None, TARGETS.choose(&mut self.rng).map(ToString::to_string));
            self.log.push(format!("  instead {other:?}"));
        }
        vec![edit, other]
    }

    /// Fails unless the zone has the result of each edit. A managed recordset may take a deleted one's place.
    async fn check_edits(&self, zone: &Hosted, edits: &[Edit]) -> Result<(), Failure> {
        let sets = self.family.recordsets(zone).await?;
        for edit in edits {
            let set = sets.iter().find(|set| edit.is_of(set));
            let is_right = match &edit.data {
                Some(data) => set.is_some_and(|set| set.records.concat().eq_ignore_ascii_case(data)),
                None => set.is_none_or(|set| set.managed),
            };
            if !is_right {
                return Err(format!("{edit:?} was accepted, but the zone has {set:?}").into());
            }
        }
        Ok(())
    }

    pub(super) async fn powerdns_patch(&mut self, zone: &Hosted) -> Result<bool, Failure> {
        let sets = self.recordsets(zone).await?;
        let edits = self.edits(zone, &sets);
        let rrset = |Edit { name, kind, data }: &Edit| match data {
            Some(data) => with(replace(name, kind, &[data.as_str()]), "ttl", TTL),
            None => delete(name, kind),
        };
        let body = json!({"rrsets": Vec::from_iter(edits.iter().map(rrset))});
        let path = format!("{ZONES}/{}", zone.name);
        if self.family.member(&zone.project).patch(&path, &body).await.outcome().is_err() {
            return Ok(false);
        }
        self.check_edits(zone, &edits).await.map(|()| true)
    }

    /// Plans a file that has the users' recordsets with an edit, and sends the plan's change set.
    pub(super) async fn apply_file(&mut self, zone: &Hosted) -> Result<bool, Failure> {
        let sets = self.recordsets(zone).await?;
        let edits = self.edits(zone, &sets);
        let mut lines =
            vec![format!("$TTL {TTL}\n{} SOA ns.example.net. admin.example.org. 1 5 5 30 1", zone.name)];
        for set in sets.iter().filter(|set| !set.managed && !edits.iter().any(|edit| edit.is_of(set))) {
            lines.extend(set.records.iter().map(|data| format!("{} {} {data}", set.name, set.kind)));
        }
        for Edit { name, kind, data } in &edits {
            lines.extend(data.iter().map(|data| format!("{name} {kind} {data}")));
        }
        let (owner, file) = (self.family.member(&zone.project), json!({"zonefile": lines.join("\n") + "\n"}));
        let path = format!("/v2/zones/tasks/plan?zone_id={}&other_projects=true", zone.id);
        let Ok(mut plan) = owner.post(&path, &file).await.outcome() else { return Ok(false) };
        let changeset = plan["changeset"].take();
        self.log.push(format!("  {} {}", plan["differences"], plan["errors"]));
        if changeset.is_null()
            || self.family.owner(zone).post("/changesets", &changeset).await.outcome().is_err()
        {
            return Ok(false);
        }
        let again = owner.post(&path, &file).await.outcome().map_err(|why| why.to_string())?;
        if again["differences"] != json!([]) {
            return Err(format!("an applied file still differs: {again}").into());
        }
        if !plan["warnings"].to_string().contains("is not applied") {
            self.check_edits(zone, &edits).await?;
        }
        Ok(true)
    }
}

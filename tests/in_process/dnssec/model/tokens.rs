//! Change sets by a token with a random rule. The model's API has no authentication, so they go straight to central.

use std::time::Duration;

use ordain::actors::central::api::Central;
use ordain::actors::central::api::changes::ApplyChangeset;
use ordain::testing::Failure;
use ordain::transport::Cx;
use ordain_domain::auth::identity::Identity;
use ordain_domain::dns::name::Name;
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::ids::ProjectId;
use ordain_domain::zone::changeset::{Item, Step, Subject};
use ordain_domain::zone::recordset::Recordset;
use rand::RngExt as _;
use rand::seq::IndexedRandom as _;
use serde_json::json;

use super::Model;
use crate::dnssec::family::Hosted;

/// The labels and types that are written. `a` and `d` are zones below the top zone.
const WRITES: [(&str, &str); 5] = [("www", "A"), ("mail", "A"), ("www", "TXT"), ("a", "NS"), ("d", "NS")];

/// An admin, so that nothing but its rule holds it back.
fn holder(project: &str, zone: &str, names: &[String], types: &[&str]) -> Result<Cx, Failure> {
    let types: Vec<RecordType> = types.iter().map(|kind| kind.parse()).collect::<Result<_, _>>()?;
    let rule = format!("rule {zone} {}", json!({"names": names, "types": types}));
    let entries = ["token model", "rules", rule.as_str()].map(|entry| format!("\u{1f}{entry}"));
    let roles = std::iter::once(String::from("admin")).chain(entries).collect();
    let caller = Identity { project: Some(ProjectId::new(project)), roles, ..Identity::default() };
    Ok(Cx::new(caller, Duration::from_secs(60)))
}

/// The data of the recordsets that users own.
fn own_data(sets: &[Recordset]) -> Vec<String> {
    let own = sets.iter().filter(|set| !set.managed);
    own.map(|set| format!("{} {} {:?}", set.name, set.kind, set.records)).collect()
}

impl Model {
    /// Fails if a write outside the rule has an effect, or if the rule is given as the reason to refuse one within it.
    pub(super) async fn write_with_rules(&mut self, zone: &Hosted) -> Result<bool, Failure> {
        let before = self.recordsets(zone).await?;
        let rng = &mut self.rng;
        // Another zone may be the parent, a child, or an earlier zone of the same name.
        let rule_zone = if rng.random_ratio(1, 5) { self.history.choose(rng).unwrap() } else { zone };
        let labels: Vec<&str> =
            ["www", "mail", "a", "d"].into_iter().filter(|_| rng.random_ratio(4, 5)).collect();
        let types: Vec<&str> = ["A", "TXT", "NS"].into_iter().filter(|_| rng.random_ratio(4, 5)).collect();
        let names: Vec<String> = labels.iter().map(|label| format!("{label}.*")).collect();
        let cx = holder(&zone.project, &rule_zone.id, &names, &types)?;
        self.log.push(format!("  rule for {} {}: {names:?} {types:?}", rule_zone.name, rule_zone.id));

        let (count, mut items, mut is_covered) =
            (rng.random_range(1..=2), Vec::new(), rule_zone.id == zone.id);
        for (at, (label, kind)) in (0_u32..).zip(WRITES.sample(rng, count)) {
            is_covered &= labels.contains(label) && types.contains(kind);
            let name = Name::parse(&format!("{label}.{}", zone.name))?;
            let exists = before.iter().any(|set| set.name == name && set.kind.to_string() == *kind);
            let (step, records) = match *kind {
                _ if exists && rng.random_ratio(1, 3) => (Step::Delete, Vec::new()),
                "NS" => (Step::Upsert, vec![String::from("ns.example.net.")]),
                // An address is valid as a text too.
                _ => (Step::Upsert, vec![format!("192.0.2.{}", rng.random::<u8>())]),
            };
            self.log.push(format!("  {step:?} {name} {kind} {records:?}"));
            let subject = Subject::Named(name, kind.parse()?);
            items.push(Item { at, step, subject, ttl: None, description: None, records, if_version: None });
        }
        let message = ApplyChangeset { zone_id: zone.id.parse()?, if_serial: None, dry_run: false, items };
        let refusal = self.family.world().service::<Central>().call(&cx, message).await.err();

        let is_changed = own_data(&self.recordsets(zone).await?) != own_data(&before);
        let is_listed = self.family.zones().await.iter().any(|other| other.id == zone.id);
        let is_wrong = match &refusal {
            None => !is_covered,
            Some(fault) if fault.code.status() >= 500 || (is_changed && is_listed) => true,
            Some(fault) => is_covered && format!("{fault:?}").contains("No rule of this token"),
        };
        if is_wrong {
            return Err(format!("covered: {is_covered}, changed: {is_changed}, refusal: {refusal:?}").into());
        }
        Ok(refusal.is_none())
    }
}

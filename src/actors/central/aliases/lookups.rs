//! Hands the due aliases to a worker, and stores what it found.
//!
//! Invariants:
//! - A lookup applies only to the revision and target that it was made for, so a late or repeated report does nothing
//!   and needs no fencing token.
//! - Addresses are written under the zone's lock, as one change per zone. A lookup that changes none takes no lock.

use std::collections::BTreeMap;

use ordain_domain::dns::name::Name;
use ordain_domain::ids::{RecordsetId, ZoneId};
use ordain_domain::rng;
use ordain_domain::service::periodic::shard_lease::ShardLease;
use ordain_domain::zone::alias::refresh::{Alias, Lookup};
use ordain_store::repo::aliases::Stored;
use ordain_store::repo::{aliases, recordsets, zones};
use ordain_store::{StoreError, Tx};

use super::loops::is_loop;
use crate::actors::central::CentralService;
use crate::actors::central::api::aliases::{DueAliases, DueTarget, FindDueAliases, ReportAliasLookups};
use crate::actors::central::policy::authorize::expect_worker;
use crate::actors::central::writer::ZoneWriter;
use crate::transport::{Cx, Fault, Handle};

/// What a lookup makes of one alias.
struct Outcome {
    id: RecordsetId,
    zone_id: ZoneId,
    before: Alias,
    after: Alias,
    lacks_placeholder: bool,
}

impl Handle<FindDueAliases> for CentralService {
    async fn handle(&self, cx: &Cx, m: FindDueAliases) -> Result<DueAliases, Fault> {
        expect_worker(cx)?;
        if !self.alias.is_enabled() {
            return Ok(DueAliases::default());
        }
        let (ranges, now) = (&m.leases.iter().map(ShardLease::range).collect::<Vec<_>>(), self.clock.now());
        let times = (now, self.alias.intervals().horizon(now));
        let mut due = self.store.read(|tx| Box::pin(aliases::due(tx, ranges, times, m.limit))).await?;
        // Dead targets come last, so that their timeouts delay no others.
        due.sort_by_key(|one| one.failures);
        let mut targets: Vec<DueTarget> = Vec::new();
        for one in due {
            match targets.iter_mut().find(|target| target.name == one.target) {
                Some(target) => target.aliases.push((one.id, one.revision)),
                None => targets.push(DueTarget { name: one.target, aliases: vec![(one.id, one.revision)] }),
            }
        }
        Ok(DueAliases { resolvers: self.alias.resolver_addresses(), targets })
    }
}

impl Handle<ReportAliasLookups> for CentralService {
    async fn handle(&self, cx: &Cx, m: ReportAliasLookups) -> Result<(), Fault> {
        expect_worker(cx)?;
        let outcomes = self.store.read(|tx| Box::pin(self.evaluate_lookups(tx, &m.0))).await;
        let (mut unchanged, mut changed) = (Vec::new(), BTreeMap::<ZoneId, Vec<Outcome>>::new());
        for outcome in outcomes? {
            match outcome.before.addresses == outcome.after.addresses && !outcome.lacks_placeholder {
                true => unchanged.push(outcome),
                false => changed.entry(outcome.zone_id).or_default().push(outcome),
            }
        }
        let mut result = match unchanged.is_empty() {
            true => Ok(()),
            false => self.store.transact(|tx| Box::pin(save_states(tx, &unchanged))).await,
        };
        for (zone, outcomes) in changed {
            match self.store.transact(|tx| Box::pin(self.write_addresses(tx, zone, &outcomes))).await {
                Ok(true) => {
                    outcomes.iter().for_each(log_loss);
                    self.nudge(cx, zone).await;
                }
                Ok(false) => {}
                // The other zones do not wait for this one.
                Err(error) => result = Err(error),
            }
        }
        Ok(result?)
    }
}

impl CentralService {
    async fn evaluate_lookups(
        &self,
        tx: &mut dyn Tx,
        lookups: &[(DueTarget, Lookup)],
    ) -> Result<Vec<Outcome>, StoreError> {
        let ids: Vec<RecordsetId> =
            lookups.iter().flat_map(|(target, _)| &target.aliases).map(|(id, _)| *id).collect();
        let ends: Vec<&Name> = lookups.iter().filter_map(|(_, lookup)| lookup.chain_end()).collect();
        let (mut all, in_use) = (aliases::get_all(tx, &ids).await?, aliases::names_in_use(tx, &ends).await?);
        let (intervals, now, mut outcomes) = (self.alias.intervals(), self.clock.now(), Vec::new());
        for (target, lookup) in lookups {
            // With equal jitter, aliases of one target go on sharing their lookups.
            let jitter: f64 = rng::random();
            for &(id, revision) in &target.aliases {
                let Some(stored) = all.remove(&id) else { continue };
                // After a restore of the database, a revision can stand for another target.
                if stored.alias.state.revision == revision
                    && stored.alias.target.as_ref() == Some(&target.name)
                {
                    let is_loop = is_loop(tx, &stored, lookup, &in_use).await?;
                    let after = stored.alias.after(lookup, is_loop, &intervals, now, jitter);
                    let Stored { zone_id, alias: before, lacks_placeholder, .. } = stored;
                    outcomes.push(Outcome { id, zone_id, before, after, lacks_placeholder });
                }
            }
        }
        Ok(outcomes)
    }

    /// Returns true if the zone changed. An alias that differs from what was evaluated is left to its next lookup.
    async fn write_addresses(
        &self,
        tx: &mut dyn Tx,
        zone: ZoneId,
        outcomes: &[Outcome],
    ) -> Result<bool, StoreError> {
        let Some(locked) = zones::lock(tx, zone).await?.filter(|zone| !zone.progress.is_deleting()) else {
            return Ok(false);
        };
        let ids: Vec<RecordsetId> = outcomes.iter().map(|outcome| outcome.id).collect();
        let (current, now) = (aliases::get_all(tx, &ids).await?, self.clock.now());
        let mut writer = ZoneWriter::new(locked);
        let mut change = writer.change(now);
        for Outcome { id, before, after, .. } in outcomes {
            if current.get(id).is_some_and(|stored| stored.alias == *before)
                && let Some(alias) = recordsets::get(tx, zone, *id).await?
            {
                change.put_addresses(tx, &alias, Some(&after.addresses)).await?;
                aliases::save(tx, *id, &after.state).await?;
            }
        }
        let is_changed = writer.is_changed();
        writer.save(tx, now).await?;
        Ok(is_changed)
    }
}

fn log_loss(Outcome { before, after, .. }: &Outcome) {
    if after.addresses.is_empty() && !before.addresses.is_empty() {
        tracing::warn!(
            alias = %after.name,
            alias_target = after.target.as_ref().map(Name::as_str),
            reason = after.state.error.as_deref(),
            "an ALIAS has lost its addresses"
        );
    }
}

async fn save_states(tx: &mut dyn Tx, outcomes: &[Outcome]) -> Result<(), StoreError> {
    tx.expect_few();
    for outcome in outcomes {
        aliases::save(tx, outcome.id, &outcome.after.state).await?;
    }
    Ok(())
}

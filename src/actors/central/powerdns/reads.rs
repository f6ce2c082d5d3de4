//! Lists zones without paging, and reads a zone whole.
//!
//! Invariants: a reply is complete or refused, never cut short. A zone and its recordsets come from one snapshot.

use std::collections::HashSet;

use ordain_domain::auth::policy::Rule;
use ordain_domain::auth::policy::Target;
use ordain_domain::dns::name::Name;
use ordain_domain::ids::ZoneId;
use ordain_domain::page::{Direction, PageRequest, ZoneFilter, ZoneSortKey};
use ordain_domain::zone::recordset::Recordset;
use ordain_domain::zone::{Zone, alias};
use ordain_store::repo::recordsets::{self, RecordsetKey};
use ordain_store::repo::{Effort, ListError, dnssec, zones};
use ordain_store::{StoreError, Tx};

use super::same_name_zones;
use crate::actors::central::api::powerdns::{
    ChoosePowerdnsZone, FindPowerdnsZones, GetPowerdnsZone, Rrset, Selection, ZoneContent, ZoneSummary,
};
use crate::actors::central::api::zones::FindZones;
use crate::actors::central::error::CentralError;
use crate::actors::central::policy::authorize::has_direct_access;
use crate::actors::central::{CentralService, refusals};
use crate::transport::{Cx, Fault, Handle, Open};

const MAX_ZONES: usize = 20_000;
const MAX_RECORDSETS: u64 = 100_000;
/// Of names, records and descriptions. Half of what a message can hold.
const MAX_TEXT_BYTES: usize = 16 << 20;
/// Reading a larger zone counts as a search, of which only a few run concurrently.
const MAX_RECORDSETS_WITHOUT_SEARCH: u64 = 5000;
/// Rows per statement.
const PAGE_SIZE: u16 = 512;

impl Handle<FindPowerdnsZones> for CentralService {
    async fn handle(&self, cx: &Cx, m: FindPowerdnsZones) -> Result<Vec<ZoneSummary>, Fault> {
        // The filter would read `*` as a wildcard, and scan.
        let name = m.name.as_ref().map(|name| name.key().replace('*', "\\*"));
        let filter = ZoneFilter { name, hide_catalogs: true, ..ZoneFilter::default() };
        let page = PageRequest {
            limit: MAX_ZONES as u64 + 1,
            marker: None,
            sort_key: ZoneSortKey::Name,
            direction: Direction::Ascending,
        };
        let mut found = self.handle(cx, FindZones { filter, page }).await?.items;
        if found.len() > MAX_ZONES {
            let message =
                format!("There are more than {MAX_ZONES} zones; filter with zone=, or use /v2/zones");
            return Err(Fault::too_large("too_many_zones", message));
        }
        found.retain(|zone| !zone.progress.is_deleting());
        found.sort_by_cached_key(|zone| {
            (zone.name.key(), is_shared(cx, zone), zone.pool_id != self.config.default_pool_id)
        });
        found.dedup_by(|later, first| later.name == first.name);
        Ok(self.store.read(|tx| Box::pin(summaries(tx, &found))).await?)
    }
}

impl Handle<GetPowerdnsZone> for CentralService {
    async fn handle(&self, cx: &Cx, m: GetPowerdnsZone) -> Result<ZoneContent, Fault> {
        let m = &m;
        let read = self.searches.list(&self.store, cx, |tx, effort| {
            Box::pin(async move {
                match self.read_by_name(tx, cx, m, effort).await {
                    Ok(content) => content.map(Ok).ok_or(ListError::NeedsSearch),
                    Err(CentralError::Refused(fault)) => Ok(Err(fault)),
                    Err(CentralError::Store(error)) => Err(ListError::Store(error)),
                }
            })
        });
        read.await?
    }
}

impl Handle<ChoosePowerdnsZone> for CentralService {
    async fn handle(&self, cx: &Cx, m: ChoosePowerdnsZone) -> Result<Open<ZoneSummary>, Fault> {
        let name = &m.name;
        let chosen = self.store.read(|tx| {
            Box::pin(async {
                let (zone, count) = self.choose_by_name(tx, cx, name).await?;
                if count > 1 {
                    return Err(ambiguous_write(&m, count).into());
                }
                Ok::<_, CentralError>(summaries(tx, &[zone]).await?.pop())
            })
        });
        chosen.await?.map(Open).ok_or_else(refusals::zone_not_found)
    }
}

impl CentralService {
    /// Returns the zone that a name stands for, and how many zones of that name the caller can see.
    async fn choose_by_name(
        &self,
        tx: &mut dyn Tx,
        cx: &Cx,
        name: &Name,
    ) -> Result<(Zone, usize), CentralError> {
        let mut found = same_name_zones(tx, cx, name).await?;
        found.retain(|zone| !zone.progress.is_deleting());
        // A share needs no consent, so it must not take the place of the caller's own zone.
        if found.iter().any(|zone| !is_shared(cx, zone)) {
            found.retain(|zone| !is_shared(cx, zone));
        }
        let count = found.len();
        let zone = found.into_iter().find(|zone| count == 1 || zone.pool_id == self.config.default_pool_id);
        let zone =
            zone.ok_or_else(|| if count == 0 { refusals::zone_not_found() } else { ambiguous(name) })?;
        self.allow_zone(cx, Rule::GetZone, &zone)?;
        Ok((zone, count))
    }

    /// Returns `None` if the zone is too large for `effort`.
    async fn read_by_name(
        &self,
        tx: &mut dyn Tx,
        cx: &Cx,
        m: &GetPowerdnsZone,
        effort: Effort,
    ) -> Result<Option<ZoneContent>, CentralError> {
        let (zone, _) = &self.choose_by_name(tx, cx, &m.name).await?;
        if m.rrsets != Selection::Nothing {
            self.allow(cx, Rule::FindRecordsets, &Target::owned_by(cx.caller.project.as_ref()))?;
        }
        let sets = match &m.rrsets {
            Selection::Nothing => Vec::new(),
            Selection::At(name) => {
                let found = recordsets::load_at_names(tx, &[(zone.id, vec![name.key()])]).await?;
                let mut sets: Vec<Recordset> = found.into_iter().flatten().map(|(_, set)| set).collect();
                sets.sort_by_key(|set| set.kind.stored_name());
                sets
            }
            Selection::All if zone.recordset_count > MAX_RECORDSETS => return Err(too_large().into()),
            Selection::All
                if zone.recordset_count > MAX_RECORDSETS_WITHOUT_SEARCH && effort == Effort::Indexed =>
            {
                return Ok(None);
            }
            Selection::All => all_recordsets(tx, zone).await?,
        };
        let rrsets = shown(zone, sets);
        let summary = summaries(tx, std::slice::from_ref(zone)).await?.pop();
        Ok(Some(ZoneContent { zone: summary.ok_or_else(refusals::zone_not_found)?, rrsets }))
    }
}

async fn summaries(tx: &mut dyn Tx, found: &[Zone]) -> Result<Vec<ZoneSummary>, StoreError> {
    let mut summaries = Vec::with_capacity(found.len());
    for page in found.chunks(PAGE_SIZE.into()) {
        let ids: Vec<ZoneId> = page.iter().map(|zone| zone.id).collect();
        let mut echoed = zones::powerdns::get_all(tx, &ids).await?;
        let states = dnssec::get_all(tx, &ids).await?;
        let signed: HashSet<ZoneId> =
            states.into_iter().filter(|(_, state)| state.lifecycle.enabled).map(|(id, _)| id).collect();
        summaries.extend(page.iter().map(|zone| ZoneSummary {
            id: zone.id,
            name: zone.name.clone(),
            kind: zone.kind,
            serial: zone.serial,
            masters: zone.masters.clone(),
            dnssec: signed.contains(&zone.id),
            echoed: echoed.remove(&zone.id).unwrap_or_default(),
        }));
    }
    Ok(summaries)
}

async fn all_recordsets(tx: &mut dyn Tx, zone: &Zone) -> Result<Vec<Recordset>, CentralError> {
    let text_bytes = |set: &Recordset| {
        set.name.as_str().len() + set.records.iter().chain(&set.description).map(String::len).sum::<usize>()
    };
    let (mut sets, mut bytes) = (Vec::<Recordset>::new(), 0);
    loop {
        let after = sets.last().map(RecordsetKey::from);
        let page = recordsets::page_after(tx, zone, after.as_ref(), PAGE_SIZE.into()).await?;
        let is_last = page.len() < usize::from(PAGE_SIZE);
        bytes += page.iter().map(text_bytes).sum::<usize>();
        if bytes > MAX_TEXT_BYTES {
            return Err(too_large().into());
        }
        sets.extend(page);
        if is_last {
            return Ok(sets);
        }
    }
}

/// Clients of PowerDNS do not expect to see the addresses of an ALIAS, and would try to delete them.
fn shown(zone: &Zone, sets: Vec<Recordset>) -> Vec<Rrset> {
    let is_hidden =
        |set: &Recordset| set.records.is_empty() || set.kind.is_signing_data() || alias::is_derived(set);
    let rrset = |set: Recordset| Rrset {
        name: set.name,
        kind: set.kind,
        ttl: set.ttl.unwrap_or(zone.ttl),
        records: set.records,
        description: set.description,
        changed_at: set.updated_at.unwrap_or(set.created_at),
    };
    sets.into_iter().filter(|set| !is_hidden(set)).map(rrset).collect()
}

/// Whether the caller sees the zone only through a share.
fn is_shared(cx: &Cx, zone: &Zone) -> bool {
    !has_direct_access(cx, zone.project_id.as_ref())
}

fn ambiguous(name: &Name) -> Fault {
    refusals::bad_request(&format!(
        "The zone {name} exists in several pools, but not in the default pool; use a token whose rules name one"
    ))
}

fn ambiguous_write(m: &ChoosePowerdnsZone, count: usize) -> Fault {
    let advice = match m.is_deletion {
        true => "none was deleted; delete one by its id, with DELETE /v2/zones/ID",
        false => "none was changed; use a token for one of them, from `ordain token create NAME --zone ID`",
    };
    refusals::bad_request(&format!("The zone {} exists in {count} pools, so {advice}", m.name))
}

fn too_large() -> Fault {
    let message = format!(
        "The zone has more than {MAX_RECORDSETS} recordsets or {} MiB of text; read it with rrset_name=, or use /v2",
        MAX_TEXT_BYTES >> 20
    );
    Fault::too_large("zone_too_large", message)
}

//! Copies the zones with their recordsets, a page of zones at a time.
//!
//! Invariants:
//! - Recordsets are streamed, so a zone of any size needs only one batch of memory.
//! - A zone's row is written before its recordsets.

mod dnames;
mod draft;
mod index;
mod page;
mod recordset;
mod serials;
mod verify;

use std::collections::HashMap;

use ordain::internal::actors::master_guard::MasterGuard;
use ordain::internal::dns::client::SocketExchange;
use ordain::internal::dns::client::server_addresses::ServerAddresses;
use ordain_domain::dns::host_port::HostPort;
use ordain_domain::ids::{PoolId, RecordsetId, ZoneId};
use ordain_domain::zone::ZoneKind;
use ordain_domain::zone::generation::Generation;
use ordain_runtime::clock::Clock;
use ordain_store::Value;

use self::draft::Draft;
pub(super) use self::index::ZoneIndex;
use self::recordset::{Converted, MANAGED_COLUMNS, SourceSet};
use self::serials::Poller;
use super::MigrationError;
use super::findings::{Findings, Severity};
use super::keys::Keys;
use super::pools::Pools;
use super::source::Source;
use super::target::{Batch, Output, TableRows};

/// The generation of every migrated zone. The one before it stands for what the name servers already have.
pub(super) const GENERATION: Generation = Generation::FIRST.next();

const ZONES_PER_PAGE: usize = 1000;
/// The transfers of a page are made concurrently, and kept in memory.
const ZONES_PER_VERIFIED_PAGE: usize = 8;
const RECORDS_PER_BATCH: usize = 4096;

pub(super) struct Context<'a> {
    pub(super) pools: &'a Pools,
    pub(super) keys: &'a Keys,
    pub(super) index: &'a ZoneIndex,
    pub(super) masters: &'a MasterGuard,
    pub(super) default_pool: PoolId,
    /// Designate's mdns.
    pub(super) verify: Option<&'a HostPort>,
    pub(super) clock: Clock,
    pub(super) findings: &'a Findings<'a>,
}

pub(super) async fn copy(
    source: &mut Source,
    cx: &Context<'_>,
    output: &Output,
) -> Result<(), MigrationError> {
    for what in ["zones", "recordsets", "records", "zones with a new serial", "zones to propagate"] {
        cx.findings.count(what, 0);
    }
    let exchange = SocketExchange::default();
    let poller = Poller::new(&exchange, cx.pools.all(), cx.keys, cx.clock);
    let size = if cx.verify.is_some() { ZONES_PER_VERIFIED_PAGE } else { ZONES_PER_PAGE };
    let mut writer = Writer { cx, output, batch: Batch::default(), claims: Vec::new(), size: 0, done: 0 };
    let mut after = String::new();
    cx.findings.observer.progress(0, cx.index.len());
    while let Some((last, mut drafts)) = page::read(source, cx, &after, size).await? {
        check_masters(cx, &drafts).await;
        poller.poll_all(&mut drafts).await;
        if let Some(mdns) = cx.verify {
            verify::transfer_all(&exchange, mdns, cx, &mut drafts).await;
        }
        writer.copy_page(source, [&after, &last], drafts).await?;
        after = last;
    }
    for mut catalog in cx.pools.catalogs.iter().cloned() {
        catalog.zone.serial = poller.newest_serial(&catalog.zone).await.next(cx.clock.now().seconds());
        writer.batch.catalogs.push(catalog);
        cx.findings.count("catalog zones", 1);
    }
    writer.flush().await;
    poller.report(cx.findings);
    Ok(())
}

/// Reports each secondary zone that no worker would refresh. That is an error, unless the operator has listed masters.
async fn check_masters(cx: &Context<'_>, drafts: &[Draft]) {
    let zones = Vec::from_iter(
        drafts.iter().map(|draft| &draft.zone).filter(|zone| zone.kind == ZoneKind::Secondary),
    );
    if zones.is_empty() {
        return;
    }
    let rule = cx.masters.rule(cx.pools.all()).await;
    let hosts = zones.iter().flat_map(|zone| &zone.masters).map(|master| master.host.clone());
    let addresses = ServerAddresses::default().of(hosts.collect()).await;
    for zone in zones {
        let of_zone = zone.masters.iter().filter_map(|master| addresses.get(&master.host)).flatten();
        let of_zone = Vec::from_iter(of_zone.copied());
        if rule.refuses_all(&of_zone) {
            let problem =
                format!("would expire, because none of {of_zone:?} may be a master; {}", cx.masters.remedy());
            let severity = if cx.masters.has_list() { Severity::Warning } else { Severity::Error };
            cx.findings.report(severity, format!("zone {}", zone.name), problem);
        }
    }
}

/// Collects rows into batches.
struct Writer<'a> {
    cx: &'a Context<'a>,
    output: &'a Output,
    batch: Batch,
    /// Rows of `managed_records`.
    claims: Vec<Vec<Value>>,
    /// The number of zones and records in the batch.
    size: usize,
    /// The number of finished zones.
    done: u64,
}

impl Writer<'_> {
    /// Reads the recordsets of the zones whose ids are in `range`, which excludes its start.
    async fn copy_page(
        &mut self,
        source: &mut Source,
        range: [&str; 2],
        drafts: Vec<Draft>,
    ) -> Result<(), MigrationError> {
        let mut waiting: HashMap<ZoneId, Draft> =
            drafts.into_iter().map(|draft| (draft.zone.id, draft)).collect();
        let mut rows = source.stream("recordsets", recordset::SELECT, &range).await?;
        let mut next = rows.next().await?;
        let mut current: Option<Draft> = None;
        let mut next_id = next.as_mut().map(|row| row.id::<RecordsetId>("id")).transpose()?;
        while let Some((mut row, id)) = next.take().zip(next_id) {
            let mut set = SourceSet::read(id, &mut row)?;
            loop {
                set.add_record(&mut row)?;
                next = rows.next().await?;
                next_id = next.as_mut().map(|row| row.id("id")).transpose()?;
                match next.take_if(|_| next_id == Some(id)) {
                    Some(same_set) => row = same_set,
                    None => break,
                }
            }
            if let Some(finished) = current.take_if(|draft| draft.zone.id != set.zone_id) {
                self.finish(finished).await;
            }
            // The range includes deleted and refused zones, which have no draft.
            current = current.or_else(|| waiting.remove(&set.zone_id));
            if let Some(draft) = &mut current {
                self.add(draft, set).await;
            }
        }
        for draft in current.into_iter().chain(waiting.into_values()) {
            self.finish(draft).await;
        }
        Ok(())
    }

    async fn add(&mut self, draft: &mut Draft, set: SourceSet) {
        if let Some(converted) = draft.add(set, self.cx) {
            self.push(converted);
        }
        // Batches usually end with a zone. Only the row of a large zone is written twice.
        if self.size >= 2 * RECORDS_PER_BATCH {
            if !std::mem::replace(&mut draft.is_written, true) {
                self.batch.started.push(draft.zone.clone());
            }
            self.flush().await;
        }
    }

    fn push(&mut self, Converted { set, claims, .. }: Converted) {
        self.size += set.records.len().max(1);
        self.cx.findings.count("records", set.records.len() as u64);
        self.batch.recordsets.push(set);
        self.claims.extend(claims);
    }

    async fn finish(&mut self, mut draft: Draft) {
        draft.finish(self.cx).into_iter().for_each(|converted| self.push(converted));
        if draft.zone.kind == ZoneKind::Secondary {
            self.batch.refreshes.push((draft.zone.id, draft.content_differs));
        }
        let list = if draft.is_written { &mut self.batch.completed } else { &mut self.batch.zones };
        list.push(draft.zone);
        self.size += 1;
        self.done += 1;
        self.cx.findings.count("zones", 1);
        self.cx.findings.observer.progress(self.done, self.cx.index.len());
        if self.size >= RECORDS_PER_BATCH {
            self.flush().await;
        }
    }

    async fn flush(&mut self) {
        let (mut batch, rows) = (std::mem::take(&mut self.batch), std::mem::take(&mut self.claims));
        self.cx.findings.count("recordsets", batch.recordsets.len() as u64);
        batch.other = Some(TableRows { table: "managed_records", columns: &MANAGED_COLUMNS, rows });
        self.size = 0;
        self.output.send(batch).await;
    }
}

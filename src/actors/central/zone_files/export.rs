//! Handler for [`crate::actors::central::api::tasks::ReadExport`], which renders a zone file in chunks.
//!
//! Invariants:
//! - The SOA comes first, then recordsets by name and type.
//! - Managed DS records are comments. They name keys that no export contains, so an imported copy could never be right.
//! - An ALIAS is a comment that only Ordain reads, so that any name server loads the file, with the addresses.
//!   Its placeholder is left out, because an import makes a new one.
//! - All chunks show the generation that the first one saw, across concurrent changes and central instances.

use std::fmt::Write as _;

use ordain_domain::auth::policy::Rule;
use ordain_domain::auth::policy::Target;
use ordain_domain::dns::name::Name;
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::dns::zonefile::{ALIAS_COMMENT, to_zone_file, write_header};
use ordain_domain::ids::ZoneId;
use ordain_domain::zone::alias;
use ordain_domain::zone::delta::RrSet;
use ordain_domain::zone::publication::has_unfinished_transfer;
use ordain_domain::zone::task::{TaskKind, TaskStatus};
use ordain_store::repo::recordsets::{self, RecordsetKey};
use ordain_store::repo::zones;

use crate::actors::central::api::tasks::{ExportOf, ExportPart, ExportPlace, ReadExport};
use crate::actors::central::error::CentralError;
use crate::actors::central::policy::authorize::scope;
use crate::actors::central::{CentralService, refusals};
use crate::transport::{Cx, Fault, Handle};

/// A chunk ends with the recordset that reaches this size.
const CHUNK_BYTES: usize = 256 * 1024;
/// Recordsets per query.
const PAGE_SIZE: u32 = 1000;
/// Starts the line of a record that an import must not copy.
const MANAGED: &str = "; managed: ";

impl Handle<ReadExport> for CentralService {
    async fn handle(&self, cx: &Cx, m: ReadExport) -> Result<ExportPart, Fault> {
        self.allow(cx, Rule::ZoneExport, &Target::owned_by(cx.caller.project.as_ref()))?;
        let zone = match m.of {
            ExportOf::Zone(zone) => zone,
            ExportOf::Task(id) => {
                let task = self.task(cx, TaskKind::Export, id).await?;
                if task.status != TaskStatus::Complete {
                    return Err(refusals::bad_request("The export is not complete"));
                }
                task.zone_id.ok_or_else(refusals::zone_not_found)?
            }
        };
        let seen = self.visible_zone(cx, zone).await?;
        self.allow_zone(cx, Rule::GetZone, &seen)?;
        self.read_export_chunk(cx, zone, m).await
    }
}

impl CentralService {
    async fn read_export_chunk(&self, cx: &Cx, id: ZoneId, m: ReadExport) -> Result<ExportPart, Fault> {
        let scope = scope(cx);
        let read = self.store.read(|tx| {
            Box::pin(async {
                let zone = zones::get(tx, id, &scope).await?.ok_or_else(refusals::zone_not_found)?;
                let mut text = String::new();
                let (generation, mut after) = match m.after {
                    Some(ExportPlace { generation, name, kind }) => (generation, Some((name, kind))),
                    None => {
                        let _ = write_header(&mut text, &zone.name, zone.ttl);
                        let soa = recordsets::by_name_type(tx, id, &zone.name, RecordType::Soa).await?;
                        let is_unfinished = has_unfinished_transfer(&zone, soa.as_ref());
                        if let Some(soa) = soa {
                            write(
                                &mut text,
                                "",
                                &soa.name,
                                soa.kind,
                                &RrSet { ttl: soa.ttl, records: soa.records },
                            );
                        }
                        (if is_unfinished { zone.progress.published } else { zone.progress.generation }, None)
                    }
                };
                loop {
                    let cursor = after.as_ref().map(|(name, kind)| RecordsetKey::of(name, *kind));
                    let page = recordsets::page_at(tx, &zone, generation, cursor.as_ref(), PAGE_SIZE).await?;
                    let page = page.ok_or_else(refusals::export_outdated)?;
                    let managed = recordsets::managed_ds_at(tx, &zone, generation, &page).await?;
                    for past in page.sets {
                        if past.kind == RecordType::Soa || alias::is_placeholder(past.kind, &past.set.records)
                        {
                            continue;
                        }
                        let prefix = match past.kind {
                            RecordType::DS if managed.contains(&past.name.key()) => MANAGED,
                            RecordType::ALIAS => ALIAS_COMMENT,
                            _ => "",
                        };
                        write(&mut text, prefix, &past.name, past.kind, &past.set);
                        if text.len() >= CHUNK_BYTES {
                            let next = ExportPlace { generation, name: past.name, kind: past.kind };
                            return Ok(ExportPart { text, next: Some(next) });
                        }
                    }
                    after = page.next;
                    if after.is_none() {
                        return Ok::<_, CentralError>(ExportPart { text, next: None });
                    }
                }
            })
        });
        Ok(read.await?)
    }
}

/// Writes one line per record.
fn write(out: &mut String, prefix: &str, name: &Name, kind: RecordType, set: &RrSet) {
    let ttl = set.ttl.map(|ttl| ttl.to_string()).unwrap_or_default();
    for data in &set.records {
        let _ = writeln!(out, "{prefix}{name} {ttl} IN {kind} {}", to_zone_file(kind, data));
    }
}

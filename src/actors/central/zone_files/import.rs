//! Imports a zone file in batches and makes the zone visible once it is complete.
//!
//! Invariants:
//! - An import is all or nothing: the zone stays hidden until the end and is discarded on failure.
//! - Recordsets are validated by the rules of DNS, and all errors are reported together.
//! - Each batch commits with the job's progress, fenced by the claim number, so a resumed job writes it only once.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use ordain_domain::auth::identity::{Identity, TokenScope};
use ordain_domain::auth::policy::Rule;
use ordain_domain::auth::policy::{Decision, Target};
use ordain_domain::dns::name::Name;
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::dns::soa;
use ordain_domain::dns::zonefile::import::{Apex, Import, ImportedSet, Rules};
use ordain_domain::dns::zonefile::{Finding, Report, decode, needs_conversion};
use ordain_domain::ids::{ProjectId, RecordsetId, TaskId, ZoneId};
use ordain_domain::tenancy::quota::Quotas;
use ordain_domain::tenancy::record_bytes;
use ordain_domain::zone::alias::AliasError;
use ordain_domain::zone::ownership::give_to_alias;
use ordain_domain::zone::parent::key_check::{Answer, HOW_TO_FORCE_IMPORT};
use ordain_domain::zone::recordset::Recordset;
use ordain_domain::zone::task::{TaskOutcome, TaskStatus};
use ordain_domain::zone::{SoaTimers, ZoneKind};
use ordain_runtime::sync::fair_limit::Permit;
use ordain_store::repo::admin::quotas;
use ordain_store::repo::tasks::{self, Held};
use ordain_store::repo::{aliases, imports, recordsets, zones};
use serde::{Deserialize, Serialize};
use tokio::task::spawn_blocking;

use super::alias_addresses::AliasAddresses;
use super::claim::{CLAIM_TTL, taken_over};
use crate::actors::central::api::tasks::CreateImport;
use crate::actors::central::api::zones::CreateZone;
use crate::actors::central::dnssec::parent_check;
use crate::actors::central::error::CentralError;
use crate::actors::central::writer::ns_addresses;
use crate::actors::central::zones::admission::{self, Admitted, Privileges};
use crate::actors::central::zones::creation::{self, Imported, NewZone};
use crate::actors::central::zones::{copied_ptrs, imported};
use crate::actors::central::{CentralService, refusals};
use crate::transport::{Cx, Fault, FaultCode};

/// Maximum number of characters of an error cause shown to the client.
const MAX_CAUSE_CHARS: usize = 130;
/// Recordsets per transaction. Other writers wait while a batch is written.
pub(crate) const BATCH_SIZE: usize = 4000;
/// A batch also ends when its record data reaches this size.
const BATCH_BYTES: usize = 1 << 20;

/// The job's error message for the client.
pub(crate) fn message(fault: &Fault) -> String {
    let cause = fault.message.as_deref().unwrap_or(&fault.kind);
    match fault.kind.as_ref() {
        "duplicate_zone" => "Duplicate zone.".to_owned(),
        _ if fault.code == FaultCode::Internal => {
            let cause: String = cause.chars().take(MAX_CAUSE_CHARS).collect();
            format!("An undefined error occurred. {cause}")
        }
        _ => cause.to_owned(),
    }
}

/// Derives the zone ID from the job ID, so that a resumed import finds the partial zone.
pub(crate) fn zone_of(task: TaskId) -> ZoneId {
    task.uuid().into()
}

/// The stored input of an import job.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct ImportOrder {
    pub(crate) request: CreateImport,
    pub(crate) caller: Identity,
    /// The scope of the caller's token, which is not serialized with `caller`.
    #[serde(default)]
    pub(crate) scope: TokenScope,
    pub(crate) privileges: Privileges,
    /// The zone's name, if the request gives it.
    #[serde(default)]
    pub(crate) name: Option<Name>,
    /// The number of stored parts of the file. With 0, the file is in `request`.
    #[serde(default)]
    pub(crate) parts: u32,
    /// How the zone is signed: see [`super::signing::seal`]. `ordain db seal` finds it by this field's name.
    #[serde(default)]
    pub(crate) signing: Option<String>,
    /// DS records that name none of a zone's keys do not stop the import.
    #[serde(default)]
    pub(crate) force: bool,
}

/// Ends an import whose errors are in its report.
fn refused() -> Fault {
    Fault::invalid("zone_file", "The zone file has errors")
}

/// Converts a file to text. One that is not UTF-8 is in memory twice meanwhile, so the quota limits its size.
fn decode_within(bytes: Vec<u8>, quotas: &Quotas) -> Result<String, Finding> {
    let max_bytes = record_bytes::file_limit(quotas, 0);
    if bytes.len() > max_bytes && needs_conversion(&bytes) {
        let message = format!(
            "the file is not UTF-8, and so may have at most {} MiB with this quota of zone_records; convert it to UTF-8",
            max_bytes >> 20
        );
        return Err(Finding { line: None, message });
    }
    decode(bytes)
}

/// Adds the reason why `zone` may not be created. `line` is where the file names it.
fn report_refusal(report: &mut Report, fault: &Fault, zone: &Name, line: Option<u32>) {
    let cause = message(fault);
    match fault.kind.as_ref() {
        "invalid_zone_name" => {
            report.errors.add(line, format!("the zone's name {zone} is not allowed: {cause}"));
        }
        "illegal_child" | "illegal_parent" => report.errors.add(line, cause),
        _ => report.errors.add(None, cause),
    }
}

impl CentralService {
    /// Runs an import that this instance has claimed. On failure, `report` holds what was found.
    pub(crate) async fn import(
        &self,
        held: &Held,
        order: ImportOrder,
        permit: &mut Option<Permit>,
        report: &mut Report,
    ) -> Result<(), Fault> {
        let ImportOrder {
            request: CreateImport { zonefile, attributes },
            caller,
            scope,
            privileges,
            name,
            parts,
            signing,
            force,
        } = order;
        let caller = Identity { scope, ..caller };
        let project = caller.project.clone().ok_or_else(refusals::missing_project)?;
        let bytes =
            if parts == 0 { zonefile.into_bytes() } else { self.uploaded(held.task.id, parts).await? };
        let (text, apex) = self.find_apex(&project, bytes, name, report).await?;
        self.allow_imported_zone(&caller, apex.name()).await?;
        let mut request = CreateZone {
            name: apex.name().clone(),
            kind: ZoneKind::Primary,
            email: None,
            ttl: None,
            description: None,
            attributes,
            masters: Vec::new(),
        };
        let (admitted, rules) = self.admit_import(&project, privileges, &request).await?;
        let choices = match signing {
            Some(sealed) => Some(self.open_signing(held.task.id, &sealed).await?),
            None => None,
        };
        let (max_bytes, line, now) = (record_bytes::limit(&rules.quotas), apex.line(), self.clock.now());
        let check = move |cancel: &AtomicBool| {
            let rules = Rules { is_signed: choices.is_some(), ..rules };
            let (file, mut report) = Import::check(text, &apex, &rules, cancel);
            let start = choices.zip(file.as_ref()).and_then(|(choices, file)| {
                choices.start_import(apex.name(), file.signing_data(), now, &mut report)
            });
            (file.filter(|_| report.errors.total() == 0), start, report)
        };
        let (file, signing);
        (file, signing, *report) = run_blocking(check).await?;
        let admitted = admitted.inspect_err(|fault| report_refusal(report, fault, &request.name, line))?;
        let file = file.ok_or_else(refused)?;
        if let Some(line) = file.aliases().first_line.filter(|_| !self.alias.is_enabled()) {
            report.errors.add(Some(line), AliasError::SwitchedOff.to_string());
            return Err(refused());
        }
        let (soa, ttl) = file.soa();
        let (serial, email) = (soa.serial, soa::email_of(soa));
        (request.email, request.ttl) = (Some(email.clone()), ttl);
        let mut timers =
            SoaTimers { refresh: soa.refresh, retry: soa.retry, expire: soa.expire, minimum: soa.minimum };
        if self.zones.limit_imported_soa {
            for warning in self.timer_limits(privileges.low_ttl).clamp(&mut timers) {
                report.warnings.add(line, warning);
            }
        }
        let mut new = NewZone {
            id: zone_of(held.task.id),
            project,
            email,
            default_ttl: self.config.default_ttl,
            timers,
            limits: self.limits(),
            privileges,
            now: self.clock.now(),
            request,
            imported: Some(Imported {
                serial,
                size: file.size(),
                address_sets: file.aliases().derived_sets(),
                children: imported::children(&admitted),
                signing,
                has_signatures: !file.signing_data().signers.is_empty(),
            }),
            parent: Answer::NotAsked,
        };
        let unresolved = file.aliases().unresolved.clone();
        self.write_batches(held, &new, &admitted, file, max_bytes).await?;
        let cx = Cx::new(caller, Duration::from_secs(120));
        let addresses = self.resolve_imported(&cx, &new, &admitted, unresolved).await?;
        // The parent is asked last, because writing a large zone takes minutes.
        let (name, limit) = (&new.request.name, parent_check::MAX_WAIT);
        new.parent = self.ask_parent_in_place_of(permit, &cx.detached(2 * limit), name, force, limit).await?;
        new.now = self.clock.now();
        self.complete_import(&cx, held, &new, &addresses, report).await
    }

    /// Decodes the file and finds its zone. `name` is the zone's name, if the request gives it.
    async fn find_apex(
        &self,
        project: &ProjectId,
        bytes: Vec<u8>,
        name: Option<Name>,
        report: &mut Report,
    ) -> Result<(String, Apex), Fault> {
        let allowed = Arc::clone(&self.zones);
        let quotas =
            self.store.read(|tx| Box::pin(quotas::effective(tx, project, self.limits().quotas))).await?;
        let named = run_blocking(move |_| {
            let text = decode_within(bytes, &quotas)?;
            Apex::find_allowing(&text, name.as_ref(), |name| allowed.lists(name)).map(|apex| (text, apex))
        });
        named.await?.map_err(|Finding { line, message }| {
            report.errors.add(line, message);
            refused()
        })
    }

    /// Fails unless the rule `create_zone` allows the zone. A job is no message handler, so it asks a policy server
    /// itself. If that fails, the job is resumed later.
    async fn allow_imported_zone(&self, caller: &Identity, name: &Name) -> Result<(), Fault> {
        let target = Target {
            zone_name: Some(name.as_str()),
            zone_type: Some(ZoneKind::Primary.as_str()),
            ..Target::owned_by(caller.project.as_ref())
        };
        match self.policy.decide(Rule::CreateZone, caller, &target).await {
            Ok(Decision::Allowed) => Ok(()),
            Ok(Decision::Forbidden) => Err(refusals::forbidden()
                .with_message(format!("The policy rule create_zone does not allow you to create {name}"))),
            Ok(Decision::WrongScope) => Err(refusals::wrong_scope()),
            Err(error) => {
                tracing::warn!(%error, "policy server query failed");
                Err(refusals::policy_unavailable())
            }
        }
    }

    /// Checks the zone itself, and returns the rules for its file. A refusal is a value, so that the file's errors can
    /// be reported with it.
    async fn admit_import(
        &self,
        project: &ProjectId,
        privileges: Privileges,
        request: &CreateZone,
    ) -> Result<(Result<Admitted, Fault>, Rules), Fault> {
        let limits = self.limits();
        let read = self.store.read(|tx| {
            Box::pin(async {
                let admitted = match admission::admit(tx, &limits, privileges, project, request, false).await
                {
                    Ok(admitted) => Ok(admitted),
                    Err(CentralError::Refused(fault)) => Err(fault),
                    Err(error) => return Err(error),
                };
                Ok((admitted, quotas::effective(tx, project, limits.quotas).await?))
            })
        });
        let (admitted, quotas) = read.await?;
        let servers = admitted.iter().flat_map(|admitted| admitted.pool.ns_in_order());
        let rules = Rules {
            supported: self.config.supported_record_type.clone(),
            quotas,
            min_ttl: if privileges.low_ttl { 0 } else { limits.min_ttl },
            max_name_len: self.config.max_recordset_name_len,
            children: admitted.iter().flat_map(imported::children).collect(),
            servers: servers.map(|ns| ns.hostname.clone()).collect(),
            ..Rules::default()
        };
        Ok((admitted, rules))
    }

    /// Writes the recordsets, skipping those that an earlier attempt committed.
    async fn write_batches(
        &self,
        held: &Held,
        new: &NewZone,
        admitted: &Admitted,
        mut file: Import,
        max_bytes: Option<u64>,
    ) -> Result<(), Fault> {
        let zone = creation::new_zone(new, admitted, file.soa().0.serial, 0);
        let (mut skip, mut done, mut bytes) = (held.progress, held.progress, 0);
        loop {
            let batch;
            (batch, file) =
                run_blocking(move |_| (file.read_sets(BATCH_SIZE, BATCH_BYTES, true), file)).await?;
            if batch.is_empty() {
                return Ok(());
            }
            if let Some(limit) = max_bytes {
                bytes += batch.iter().map(|(set, _)| record_bytes::of(&set.records)).sum::<u64>();
                if bytes > limit {
                    return Err(refusals::too_many_record_bytes(limit));
                }
            }
            let count = batch.len() as u64;
            let skipped = count.min(skip);
            skip -= skipped;
            let skipped = usize::try_from(skipped).unwrap_or(usize::MAX);
            let ids = RecordsetId::ascending(self.clock.now(), batch.len());
            let rows: Vec<_> = batch
                .into_iter()
                .skip(skipped)
                .zip(ids)
                .map(|((set, description), id)| match file.aliases().ttl_for(&set) {
                    Some(ttl) => give_to_alias(imported::row(ImportedSet { ttl, ..set }, new, &zone, id)),
                    None => Recordset { description, ..imported::row(set, new, &zone, id) },
                })
                .collect();
            if rows.is_empty() {
                continue;
            }
            let progress = done + rows.len() as u64;
            let until = self.clock.now().plus(CLAIM_TTL);
            self.store
                .transact(|tx| {
                    Box::pin(async {
                        if !tasks::save_progress(tx, held.task.id, held.hold, progress, until).await? {
                            return Err(taken_over().into());
                        }
                        if done == 0 {
                            zones::hide(tx, &zone, new.now).await?;
                        }
                        recordsets::insert_many(tx, &rows).await?;
                        for set in rows.iter().filter(|set| set.kind == RecordType::ALIAS) {
                            aliases::schedule(tx, set, new.now).await?;
                        }
                        Ok::<_, CentralError>(())
                    })
                })
                .await?;
            done = progress;
        }
    }

    /// Makes the zone visible and completes the job.
    async fn complete_import(
        &self,
        cx: &Cx,
        held: &Held,
        new: &NewZone,
        addresses: &AliasAddresses,
        report: &Report,
    ) -> Result<(), Fault> {
        let created = self
            .store
            .transact(|tx| {
                Box::pin(async {
                    let new = &addresses.write(tx, new).await?;
                    let created = creation::create(tx, new).await?;
                    if new.parent != Answer::Forced {
                        parent_check::expect_valid_children(tx, &created.zone, HOW_TO_FORCE_IMPORT).await?;
                    }
                    self.admit_aliases(tx, &new.project, new.id, 0).await?;
                    // A resumed import skips by count, which is only right if the child zones stayed the same.
                    if held.progress > 0
                        && recordsets::count_of_project(tx, new.id, &new.project).await?
                            != created.zone.recordset_count
                    {
                        return Err(imported::tree_changed().into());
                    }
                    self.after_create(tx, cx, &created.zone, new.now).await?;
                    let (mut report, zone) = (report.clone(), &created.zone);
                    if let Some(own) =
                        new.imported.as_ref().map(|file| file.serial).filter(|own| *own != zone.serial)
                    {
                        let reason = "because a name server may still have an earlier copy of the zone";
                        report
                            .warnings
                            .add_last(None, format!("the serial {own} becomes {}, {reason}", zone.serial));
                    }
                    for warning in ns_addresses::warnings(tx, zone).await? {
                        report.warnings.add_first(warning);
                    }
                    if let Some(warning) = copied_ptrs::warning(tx, zone).await? {
                        report.warnings.add_first(warning);
                    }
                    if let Answer::Unknown(reason) = &new.parent {
                        let advice = "so look for a DS record at the registrar yourself";
                        report.warnings.add_last(
                            None,
                            format!("the parent zone could not be asked ({reason}), {advice}"),
                        );
                    }
                    imports::set_report(tx, held.task.id, &report).await?;
                    let warning =
                        report.warnings.summary("warning").map(|text| text + "; ").unwrap_or_default();
                    let outcome = TaskOutcome {
                        status: TaskStatus::Complete,
                        message: Some(format!("{warning}{} imported", zone.name)),
                        zone_id: Some(created.zone.id),
                        location: None,
                    };
                    self.finish_job(tx, cx, held, &outcome).await?;
                    Ok::<_, CentralError>(created)
                })
            })
            .await?;
        for id in &created.touched {
            self.nudge(cx, *id).await;
        }
        Ok(())
    }
}

/// Sets a cancellation flag when dropped.
#[derive(Default)]
struct CancelOnDrop(Arc<AtomicBool>);

impl Drop for CancelOnDrop {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}

/// Runs `work` on the blocking pool. It should poll the flag, which is set when the caller is cancelled.
async fn run_blocking<T: Send + 'static>(
    work: impl FnOnce(&AtomicBool) -> T + Send + 'static,
) -> Result<T, Fault> {
    let cancel = CancelOnDrop::default();
    let flag = Arc::clone(&cancel.0);
    spawn_blocking(move || work(&flag)).await.map_err(|error| Fault::internal("unknown", error.to_string()))
}

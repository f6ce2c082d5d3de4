//! The one validator of recordset writes: single calls, change sets, rollbacks, dynamic updates, the PowerDNS API, the
//! sink and floating IPs.
//!
//! A caller turns its request into [`Write`]s, and [`CentralService::validate`] runs the rules below on them. To add a
//! rule, add it to one of the lists, at the rank that its error should have.
//!
//! Invariants:
//! - The order of the rules is Designate's order of errors, so a single call reports the first one.
//! - A write gets at most one error. One that breaks a rule by itself is no part of the state that the others are
//!   checked against.
//! - Nothing is written, except that the writer may be flushed.
//!
//! # Adding a rule or a warning for records
//!
//! A rule refuses a write, so refusing what a release has accepted is a breaking change. Add a function to one of the lists in
//! this file, at the rank of its error. Every way to write then follows it.
//!
//! For a warning, add a code to `crates/domain/src/zone/check/warning.rs`, the check beside it, a mistaken and a healthy
//! zone to its `tests.rs`, and a row to `docs/reference/zone-checks.md`.

mod name_servers;
mod own;
mod result;
mod rivals;

use ordain_domain::dns::name::Name;
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::zone::Zone;
use ordain_domain::zone::ownership::Editor;
use ordain_domain::zone::recordset::Recordset;
use ordain_domain::zone::recordset_rules::PlacementError;
use ordain_store::Tx;
use ordain_store::repo::recordsets::ChangeContext;

use self::result::Resulting;
pub(crate) use self::result::Surroundings;
use self::rivals::Objection;
use super::prepared::{Prepared, more_needed};
use super::{occlusion, pushed_ds, record_bytes};
use crate::actors::central::error::CentralError;
use crate::actors::central::writer::ZoneWriter;
use crate::actors::central::{CentralService, refusals};
use crate::transport::{Cx, Fault};

/// Checks one write without regard to the zone's other recordsets.
type OwnRule = fn(&Judge<'_>, &Write<'_>) -> Result<(), Fault>;

/// The rules that judge each write of a caller without regard to the other recordsets.
const OWN_RULES: [OwnRule; 10] = [
    own::token_rules,
    own::precondition,
    own::protected_recordset,
    own::writable_zone,
    own::policy,
    own::managed_recordset,
    own::new_name,
    own::minimum_ttl,
    own::pool_ns,
    own::record_data,
];

/// Checks the state after all writes.
enum ResultRule {
    /// Checks the change as a whole, so its error names no single write.
    Whole(fn(&Resulting<'_>) -> Result<(), Fault>),
    /// Checks the recordset that one write leaves.
    Each(fn(&Resulting<'_>, &Write<'_>, &Recordset) -> Result<(), Objection>),
}

const RESULT_RULES: [ResultRule; 8] = [
    ResultRule::Whole(result::recordset_quota),
    ResultRule::Each(result::ds_at_apex),
    ResultRule::Each(result::placement),
    ResultRule::Each(result::alias),
    ResultRule::Each(result::pool_ns),
    ResultRule::Each(result::recordset_size),
    ResultRule::Whole(result::record_quota),
    ResultRule::Each(result::duplicate),
];

/// Where writes come from. That decides which names and data they may have.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Source {
    /// A call for one recordset, whose name and records the API has checked.
    Call,
    /// A client's change set, or a request of the PowerDNS API.
    Client,
    /// A change set that was made from a zone file. It may have the names and records that an import accepts.
    File,
    /// A dynamic update, whose evaluation has checked names and records by the rules of DNS.
    Update,
    /// A rollback. It restores earlier data, which may include what only an import could create.
    Rollback,
    /// The sink or a floating IP. The service writes its own recordsets, so [`OWN_RULES`] do not apply.
    Service,
}

/// One recordset before and after a request.
#[derive(Debug, Default)]
pub(crate) struct Write<'a> {
    pub(crate) before: Option<Recordset>,
    pub(crate) after: Option<Recordset>,
    /// The records as the request has them, with any repetitions.
    pub(crate) given: &'a [String],
    /// Why the request does not fit what is stored, such as a wrong version. Such a write has no `after`.
    pub(crate) unmet: Option<Fault>,
    /// The request creates a recordset that already exists. The policy is checked first, so that only a caller who may
    /// create recordsets learns of it.
    pub(crate) is_second_creation: bool,
    /// The error of a single creation whose recordset exists. It ranks last, as in Designate.
    pub(crate) duplicate: Option<Fault>,
    /// The name and type in the request, for a recordset that does not exist.
    pub(crate) named: Option<(&'a Name, RecordType)>,
}

impl Write<'_> {
    pub(crate) fn new(before: Option<Recordset>, after: Option<Recordset>) -> Self {
        Self { before, after, ..Self::default() }
    }

    fn duplicate_error(&self) -> Fault {
        self.duplicate.clone().unwrap_or_else(refusals::duplicate_recordset)
    }

    const fn sides(&self) -> (Option<&Recordset>, Option<&Recordset>) {
        (self.before.as_ref(), self.after.as_ref())
    }
}

/// The writes of one request, and what they are checked against.
pub(crate) struct Request<'a> {
    pub(crate) cx: &'a Cx,
    pub(crate) prepared: &'a Prepared,
    pub(crate) source: Source,
    pub(crate) writes: &'a [Write<'a>],
    pub(crate) around: &'a Surroundings<'a>,
}

/// A broken rule, with the index of its write, or `None` for the change as a whole.
pub(crate) type Breach = (Option<usize>, Fault);

/// What every rule can read.
struct Judge<'a> {
    central: &'a CentralService,
    zone: &'a Zone,
    editor: Editor,
    request: &'a Request<'a>,
}

impl CentralService {
    /// Returns the broken rules, in the order of their rank.
    pub(crate) async fn validate(
        &self,
        tx: &mut dyn Tx,
        writer: &mut ZoneWriter,
        request: &Request<'_>,
    ) -> Result<Vec<Breach>, CentralError> {
        let editor = Editor::of(&request.cx.caller, writer.zone());
        let is_guest = editor.is_guest() && request.source != Source::Service;
        let objections = Judge { central: self, zone: writer.zone(), editor, request }.objections();
        if !objections.is_empty() {
            // Boxed, because few writes are refused and the future of each would hold this one.
            return Ok(Box::pin(rivals::explain(tx, writer, request, objections)).await?);
        }
        // The remaining rules may have to read the database, so they run only for a change that is otherwise valid.
        let Request { cx, prepared, writes, around, .. } = *request;
        if is_guest {
            let breaches = Box::pin(name_servers::redirected(tx, cx, writer.zone(), writes)).await?;
            if !breaches.is_empty() {
                return Ok(breaches);
            }
        }
        if request.source != Source::Service
            && writes.iter().any(|write| name_servers::vacated(write).is_some())
        {
            let breaches = Box::pin(name_servers::without_address(tx, writer.zone(), writes)).await?;
            if !breaches.is_empty() {
                return Ok(breaches);
            }
        }
        if request.source == Source::File && prepared.undoes.is_none() {
            let breaches = Box::pin(pushed_ds::ds_of_children(tx, writer.zone(), writes)).await?;
            if !breaches.is_empty() {
                return Ok(breaches);
            }
        }
        let released = around.released.iter().map(|set| (Some(*set), None));
        let sides: Vec<_> = writes.iter().map(Write::sides).chain(released).collect();
        let conflicts = occlusion::conflicts(tx, cx, &prepared.scan, writer, &sides).await?;
        if !conflicts.is_empty() {
            return Ok(conflicts.into_iter().map(|(at, fault)| (Some(at), fault)).collect());
        }
        self.check_added_aliases(tx, writer.zone(), &sides).await?;
        record_bytes::check(tx, writer, around.quotas, &sides).await?;
        let includes_new_names = prepared.looks_up_all_aliases(writer.zone());
        prepared.targets.plan(tx, writer, &sides, includes_new_names).await?;
        if prepared.wants_more() { Err(more_needed().into()) } else { Ok(Vec::new()) }
    }

    /// Like [`Self::validate`], for a request that reports only its first error.
    pub(crate) async fn validate_one(
        &self,
        tx: &mut dyn Tx,
        writer: &mut ZoneWriter,
        request: &Request<'_>,
    ) -> Result<(), CentralError> {
        let first = self.validate(tx, writer, request).await?.into_iter().next();
        first.map_or(Ok(()), |(_, fault)| Err(fault.into()))
    }

    /// Checks that the service may put one of its own recordsets in the place of the context's. No quota applies.
    pub(crate) async fn validate_managed(
        &self,
        tx: &mut dyn Tx,
        cx: &Cx,
        writer: &mut ZoneWriter,
        context: &ChangeContext,
        set: &Recordset,
    ) -> Result<(), CentralError> {
        let mut around = Surroundings::of_name(tx, context, &set.name).await?;
        around.quotas = None;
        let request = Request {
            cx,
            prepared: &Prepared::for_service(cx, set.zone_id),
            source: Source::Service,
            writes: &[Write::new(context.set.clone(), Some(set.clone()))],
            around: &around,
        };
        self.validate_one(tx, writer, &request).await
    }
}

impl Judge<'_> {
    /// Runs the rules that need no database.
    fn objections(&self) -> Vec<(Option<usize>, Objection)> {
        let own_rules = if self.request.source == Source::Service { &[][..] } else { &OWN_RULES };
        let mut objections = Vec::new();
        let mut valid = Vec::new();
        for (at, write) in self.request.writes.iter().enumerate() {
            match own_rules.iter().try_for_each(|rule| rule(self, write)) {
                Ok(()) => valid.push((at, write)),
                Err(fault) => objections.push((Some(at), Objection::from(fault))),
            }
        }
        let resulting = Resulting::of(self, valid.iter().map(|(_, write)| *write).collect());
        let mut is_whole_valid = true;
        for rule in &RESULT_RULES {
            match rule {
                ResultRule::Whole(rule) if is_whole_valid => {
                    let fault = rule(&resulting).err();
                    is_whole_valid = fault.is_none();
                    objections.extend(fault.map(|fault| (None, Objection::from(fault))));
                }
                ResultRule::Whole(_) => {}
                ResultRule::Each(rule) => valid.retain(|(at, write)| {
                    let objection = write.after.as_ref().and_then(|set| rule(&resulting, write, set).err());
                    let is_valid = objection.is_none();
                    objections.extend(objection.map(|objection| (Some(*at), objection)));
                    is_valid
                }),
            }
        }
        objections
    }
}

/// Converts a placement error to an API fault.
pub(crate) fn refused(error: &PlacementError) -> Fault {
    Fault::invalid(error.kind(), error.to_string())
}

//! The text of a refusal: Designate's sentence, and then the recordset, its holder and the remedy.

use std::fmt;

use super::{Holder, Operation};
use crate::dns::name::Name;
use crate::dns::record_type::RecordType;
use crate::ids::{ProjectId, RecordsetId};
use crate::zone::recordset::Recordset;
use crate::zone::recordset_rules::PlacementError;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Refusal {
    name: Name,
    kind: RecordType,
    id: RecordsetId,
    holder: Holder,
    operation: Operation,
    /// The recordset is not managed, or the caller may edit managed ones.
    is_open: bool,
}

impl Refusal {
    pub(super) fn new(set: &Recordset, holder: Holder, operation: Operation, is_open: bool) -> Self {
        Self { name: set.name.clone(), kind: set.kind, id: set.id, holder, operation, is_open }
    }

    /// Refuses to replace `set` with the PTR record of a floating IP of `project`. That project need not have access to
    /// the reverse zone, so the text names no other project.
    pub fn of_floating_ip(set: &Recordset, project: &ProjectId) -> Self {
        let holder = if set.managed {
            Holder::OtherFloatingIp
        } else if set.project_id.as_ref() == Some(project) {
            Holder::Project(set.project_id.clone())
        } else {
            Holder::UnnamedProject
        };
        Self::new(set, holder, Operation::Create { has_records: true }, !set.managed)
    }

    pub const fn is_duplicate(&self) -> bool {
        matches!(self.operation, Operation::Create { .. })
    }

    /// Names the recordset, its holder and the remedy.
    pub fn explanation(&self) -> String {
        let Self { name, kind, id, .. } = self;
        format!("{name} {kind} (id {id}) {}; {}", self.holder(), self.remedy())
    }

    fn holder(&self) -> String {
        let text = match &self.holder {
            Holder::Project(Some(project)) | Holder::OtherProject(Some(project)) => {
                return format!("belongs to the project {project}");
            }
            Holder::Project(None) | Holder::OtherProject(None) => "belongs to the zone's owner",
            Holder::UnnamedProject => "belongs to another project",
            Holder::OtherFloatingIp => "belongs to another project's floating IP",
            Holder::Soa => "is made from the zone's settings",
            Holder::ApexNs => "lists the name servers of the zone's pool",
            Holder::Masters => "comes from the masters of this secondary zone",
            Holder::Signer => "is made by DNSSEC signing",
            Holder::Resource => "belongs to an instance or a floating IP",
            Holder::NameServerAddress => "is the pool's address of a name server",
            Holder::Delegation => "is the delegation of a child zone that is hosted here",
            Holder::ChildKeys => "follows the keys of a child zone that is hosted here",
            Holder::Alias => "belongs to an ALIAS, which provides the A and AAAA records of its name",
        };
        text.to_owned()
    }

    const fn remedy(&self) -> &'static str {
        match self.holder {
            Holder::Project(_) if self.is_duplicate() => {
                "update that recordset, or import it into your tool's state"
            }
            Holder::Project(_) => "delete it first, or in the same change set",
            Holder::OtherProject(_) => "ask that project to change it",
            Holder::UnnamedProject => "ask the cloud's operator to have it removed",
            Holder::OtherFloatingIp => "try again, and then ask the cloud's operator to have it removed",
            Holder::Soa => "change the zone's email, TTL or timers instead",
            Holder::ApexNs => "add name servers with `ordain zone ns`, or change the pool",
            Holder::Masters => "change it on the primary server",
            Holder::Signer => "change the zone's DNSSEC settings instead",
            Holder::Resource => "change or delete that resource instead",
            Holder::NameServerAddress | Holder::Delegation => {
                "it cannot be removed, but the zone's owner can replace its records"
            }
            Holder::ChildKeys => "leave it out of what you declare, or change the child's DNSSEC settings",
            Holder::Alias => "change the ALIAS, or replace it by addresses in one change set",
        }
    }
}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (self.operation, &self.holder) {
            (Operation::Create { .. }, _) => f.write_str("Duplicate RecordSet"),
            (Operation::Update { .. }, Holder::Soa) if self.is_open => PlacementError::SoaReserved.fmt(f),
            (Operation::Update { .. }, Holder::ApexNs) if self.is_open => {
                f.write_str("The NS recordset at the apex may not be updated")
            }
            (Operation::Update { .. } | Operation::Push, _) => {
                f.write_str("Managed records may not be updated")
            }
            (_, Holder::Soa) => f.write_str("Deleting a SOA recordset is not allowed"),
            _ => f.write_str("Managed records may not be changed"),
        }?;
        write!(f, ": {}", self.explanation())
    }
}

//! Who holds a recordset, and who may change or replace it. Every way to write asks [`Editor::decide`], and
//! [`Editor::may_create`] for a new one.
//!
//! Invariants:
//! - What an administrator writes into another project's zone belongs to that project.
//! - What the service adds only so that a zone works, yields to the zone's owner and fails no tool that pushes the whole
//!   zone. The recordsets that Designate manages too keep Designate's rules.
//! - Whether a caller may write in a zone at all is for the policy to decide.

mod refusal;
mod source;
#[cfg(test)]
mod tests;

use serde::{Deserialize, Serialize};

pub use self::refusal::Refusal;
pub use self::source::Source;
pub use self::source::{Manager, give_to_alias};
pub(crate) use self::source::{give_to_pool, is_open_to_pool, release_from_pool, with_source_after_write};
use super::recordset::Recordset;
use super::{Zone, ZoneKind};
use crate::auth::identity::Identity;
use crate::dns::name::Name;
use crate::dns::record_type::RecordType;
use crate::ids::{ProjectId, RecordsetId};

/// The project that owns a recordset, or the source from which the service derives it.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Holder {
    /// The caller has the recordset, which names this project.
    Project(Option<ProjectId>),
    OtherProject(Option<ProjectId>),
    /// Another project, in a zone that the caller need not be allowed to read.
    UnnamedProject,
    OtherFloatingIp,
    Soa,
    ApexNs,
    Masters,
    Signer,
    /// The sink or a floating IP.
    Resource,
    NameServerAddress,
    /// The NS records of a hosted child zone.
    Delegation,
    /// The DS records of a hosted child zone.
    ChildKeys,
    Alias,
}

/// What a request wants of a recordset that exists.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Operation {
    Create {
        has_records: bool,
    },
    Update {
        has_records: bool,
    },
    Delete,
    /// A deletion through a protocol of tools that push whole zones: they delete whatever their source lacks.
    Omit,
    /// An update with records through such a protocol. The tool's source may have an old value of the service's.
    Push,
}

impl Operation {
    pub const fn create(records: &[String]) -> Self {
        Self::Create { has_records: !records.is_empty() }
    }

    pub const fn update(records: &[String]) -> Self {
        Self::Update { has_records: !records.is_empty() }
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Verdict {
    /// The recordset is written, and keeps its holder.
    Write,
    /// Like `Write` if the policy allows it, but the recordset is another project's. Plans leave it alone.
    Foreign(Refusal),
    /// The owner's recordset takes the place of one that the service has added.
    TakeOver,
    /// The recordset stays as it is, and the request succeeds.
    Ignore,
    Refuse(Refusal),
}

/// A caller in a zone.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Editor {
    /// The project for which the caller writes.
    project: Option<ProjectId>,
    zone_project: Option<ProjectId>,
    is_primary: bool,
    is_shared: bool,
    edits_managed: bool,
}

impl Editor {
    pub fn of(caller: &Identity, zone: &Zone) -> Self {
        let acts_for_owner = caller.flags.all_projects && zone.project_id.is_some();
        let project = caller.project.as_ref().filter(|_| !acts_for_owner);
        Self { edits_managed: caller.flags.edit_managed_records, ..Self::for_project(project, zone) }
    }

    /// A caller without privileges. `None` stands for the zone's owner.
    pub(crate) fn for_project(project: Option<&ProjectId>, zone: &Zone) -> Self {
        Self {
            project: project.or(zone.project_id.as_ref()).cloned(),
            zone_project: zone.project_id.clone(),
            is_primary: zone.kind == ZoneKind::Primary,
            is_shared: zone.shared,
            edits_managed: false,
        }
    }

    /// The owner of a primary zone, as the holder of an update key is.
    pub(crate) const OWNER: Self =
        Self { project: None, zone_project: None, is_primary: true, is_shared: false, edits_managed: false };

    /// The project for which the caller writes.
    pub const fn project(&self) -> Option<&ProjectId> {
        self.project.as_ref()
    }

    pub fn decide(&self, set: &Recordset, operation: Operation) -> Verdict {
        use Holder::{Alias, ApexNs, ChildKeys, Delegation, NameServerAddress, OtherProject, Soa};
        use Operation::{Create, Delete, Omit, Push, Update};

        let is_owner = self.project == self.zone_project;
        let refusal = || self.refusal(set, operation);
        match (self.holder(set), operation) {
            (NameServerAddress | Delegation, Create { has_records: true }) if is_owner => Verdict::TakeOver,
            (Soa, _) | (_, Create { .. }) | (ApexNs, Update { .. } | Push) => Verdict::Refuse(refusal()),
            (OtherProject(_), _) => Verdict::Foreign(refusal()),
            _ if self.is_open(set) => Verdict::Write,
            (NameServerAddress | Delegation, Update { has_records: true } | Push) if is_owner => {
                Verdict::TakeOver
            }
            (NameServerAddress | Delegation | ChildKeys | Alias, Omit) | (ChildKeys | Alias, Push) => {
                Verdict::Ignore
            }
            (_, Update { .. } | Delete | Omit | Push) => Verdict::Refuse(refusal()),
        }
    }

    /// Whether the caller writes through a share, without privileges.
    pub fn is_guest(&self) -> bool {
        self.is_shared && self.project != self.zone_project && !self.edits_managed
    }

    /// Decides about a recordset that does not exist yet. A guest may not say where one of the pool's `name_servers` is,
    /// because resolvers would go there for the zones of every project.
    pub fn may_create(&self, set: &Recordset, name_servers: &[Name]) -> bool {
        let redirects = |server: &Name| match set.kind {
            RecordType::A | RecordType::Aaaa | RecordType::ALIAS | RecordType::Cname => *server == set.name,
            RecordType::Ns => server.is_within(&set.name),
            RecordType::DNAME => server.is_below(&set.name),
            _ => false,
        };
        !self.is_guest() || !name_servers.iter().any(redirects)
    }

    /// The holder as the API names it. Of the service's sources, a user interface needs to know only the ALIAS.
    pub fn holder_name(&self, set: &Recordset) -> &'static str {
        match self.holder(set) {
            Holder::Project(_) => "project",
            Holder::OtherProject(_) => "other_project",
            Holder::Alias => "alias",
            _ => "service",
        }
    }

    /// Names a recordset that is in the way of a write, with its holder and the remedy.
    pub fn explain(&self, set: &Recordset) -> String {
        self.refusal(set, Operation::Delete).explanation()
    }

    fn refusal(&self, set: &Recordset, operation: Operation) -> Refusal {
        Refusal::new(set, self.holder(set), operation, self.is_open(set))
    }

    const fn is_open(&self, set: &Recordset) -> bool {
        !set.managed || self.edits_managed
    }

    fn holder(&self, set: &Recordset) -> Holder {
        match set.kind {
            RecordType::Soa => Holder::Soa,
            RecordType::Ns if set.name == set.zone_name => Holder::ApexNs,
            _ if !set.managed => {
                let project = set.project_id.clone().or_else(|| self.zone_project.clone());
                // Another project has access only through a share, so the owner of an unshared zone holds everything.
                let holds_all = !self.is_shared && self.project == self.zone_project;
                if project == self.project || holds_all {
                    Holder::Project(project)
                } else {
                    Holder::OtherProject(project)
                }
            }
            _ if !self.is_primary => Holder::Masters,
            RecordType::Ns => Holder::Delegation,
            RecordType::DS => Holder::ChildKeys,
            kind if kind.is_signing_data() => Holder::Signer,
            _ => match Manager::of(set) {
                Manager::Alias => Holder::Alias,
                Manager::Pool => Holder::NameServerAddress,
                Manager::User | Manager::Other => Holder::Resource,
            },
        }
    }

    /// Gives a new recordset to the caller's project. The apex NS recordset stays managed.
    pub fn own(&self, set: Recordset) -> Recordset {
        let managed = self.is_primary && self.holder(&set) == Holder::ApexNs;
        Recordset { managed, project_id: self.project.clone(), ..set }
    }

    /// Returns `new`, which `operation` has made of `old`, with its holder. A recordset that is taken over loses the
    /// service's description.
    pub fn written(&self, old: &Recordset, operation: Operation, new: Recordset) -> Recordset {
        if self.decide(old, operation) != Verdict::TakeOver {
            return new;
        }
        let description = new.description.clone().filter(|text| old.description.as_ref() != Some(text));
        self.own(Recordset { description, ..new })
    }
}

/// What a recordset was besides its data. The journal keeps it, so that the same recordset can be restored.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FormerSet {
    id: RecordsetId,
    pub project_id: Option<ProjectId>,
    pub description: Option<String>,
    version: u64,
}

impl FormerSet {
    /// `None` unless the write deletes a user's recordset. Managed ones are never restored.
    pub fn lost_by(before: Option<&Recordset>, after: Option<&Recordset>) -> Option<Self> {
        before.filter(|old| !old.managed && after.is_none()).map(|old| Self {
            id: old.id,
            project_id: old.project_id.clone(),
            description: old.description.clone(),
            version: old.version,
        })
    }

    /// Takes note of a later loss at the same name and type.
    pub fn followed_by(&mut self, later: &Self) {
        if later.id == self.id {
            self.version = later.version;
        }
    }

    /// Returns `new` as the recordset that was. The version goes on counting, so that no precondition from before the
    /// deletion holds.
    pub fn restore(&self, new: Recordset) -> Recordset {
        let Self { id, project_id, description, version } = self.clone();
        let description = new.description.clone().or(description);
        Recordset { id, project_id, description, version: version + 2, ..new }
    }
}

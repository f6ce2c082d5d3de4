//! What a name server's local copy of the zones keeps for an import, and its problems.

use std::path::Path;

use crate::dns::host_port::HostPort;
use crate::dns::name::Name;
use crate::dns::record_type::RecordType;
use crate::dns::ttl::Ttl;
use crate::dns::zonefile::{ALIAS_COMMENT, PROJECT_COMMENT, to_zone_file};
use crate::ids::ProjectId;
use crate::service::problems::check::Check;
use crate::service::problems::finding::Finding;
use crate::zone::delta::RrSet;

const MASTER_COMMENT: &str = "; ordain-master: ";

/// What an import needs beside a zone's served records.
#[derive(Debug, Default)]
pub struct Unserved {
    pub project: Option<ProjectId>,
    pub aliases: Vec<(Name, RrSet)>,
    pub masters: Vec<HostPort>,
}

impl Unserved {
    /// The lines for the zone's file.
    pub fn comments(&self) -> String {
        let mut lines = Vec::new();
        for (name, set) in &self.aliases {
            let ttl = set.ttl.map(|ttl| format!(" {ttl}")).unwrap_or_default();
            for target in &set.records {
                let target = to_zone_file(RecordType::ALIAS, target);
                lines.push(format!("{ALIAS_COMMENT}{name}{ttl} IN ALIAS {target}\n"));
            }
        }
        lines.extend(self.masters.iter().map(|at| format!("{MASTER_COMMENT}{} {}\n", at.host, at.port)));
        // A line break would end the comment.
        let project = self.project.as_ref().filter(|id| !id.as_str().contains(char::is_control));
        lines.extend(project.map(|id| format!("{PROJECT_COMMENT}{id}\n")));
        lines.concat()
    }

    /// The inverse of [`Self::comments`].
    pub fn from_comments(text: &str) -> Self {
        let alias = |line: &str| {
            let (owner, target) = line.strip_prefix(ALIAS_COMMENT)?.split_once(" IN ALIAS ")?;
            let (name, ttl) = owner.split_once(' ').unzip();
            let ttl = ttl.and_then(|ttl| ttl.parse().ok()).map(Ttl::from_wire);
            Some((Name::parse(name.unwrap_or(owner)).ok()?, RrSet { ttl, records: vec![target.to_owned()] }))
        };
        let master = |line: &str| {
            let (host, port) = line.strip_prefix(MASTER_COMMENT)?.split_once(' ')?;
            Some(HostPort::new(host.to_owned(), port.parse().ok()?))
        };
        Self {
            masters: text.lines().filter_map(master).collect(),
            project: text.lines().find_map(|line| line.strip_prefix(PROJECT_COMMENT)).map(ProjectId::new),
            aliases: text.lines().filter_map(alias).collect(),
        }
    }
}

/// Why importing a zone's file does not bring the zone back as it was.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Caveat {
    Signed,
    Secondary,
}

impl Caveat {
    pub const ALL: [Self; 2] = [Self::Signed, Self::Secondary];

    pub const fn advice(self) -> &'static str {
        match self {
            Self::Signed => "A signed zone returns unsigned, so first remove its DS records at the parent",
            Self::Secondary => "Do not import a secondary zone, but create it again with its masters",
        }
    }
}

pub fn failure_finding(file: &Path, error: &str) -> Finding {
    let problem = format!(
        "the local copy {} is not kept current, so DNS depends on the database: {error}",
        file.display()
    );
    let fix =
        "free or repair its disk, and let the service's user write to its folder; Ordain resumes by itself";
    Finding::new(Check::LocalCopy, problem, fix)
}

pub fn damage_finding() -> Finding {
    let problem = "the local copy is damaged, so some zones can get SERVFAIL without the database";
    let fix = "bring the database back, and Ordain rebuilds the copy; check the disk. Meanwhile, stop this host only \
               if others answer for all zones";
    Finding::new(Check::LocalCopy, problem, fix)
}

pub fn rebuilt_finding(file: &Path, reason: &str) -> Finding {
    let problem = format!("the local copy {} was unusable, and has been made anew: {reason}", file.display());
    let fix = "check its disk, unless the file was replaced or is from another release. The old file has the extension \
               .former, and you can delete it. This warning ends after ten minutes";
    Finding::new(Check::LocalCopy, problem, fix)
}

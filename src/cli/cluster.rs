//! `ordain cluster`: manages the Raft cluster of coordinators.

use std::fmt::Write as _;
use std::path::PathBuf;

use anyhow::Context;
use clap::{Args, Subcommand};
use ordain::deployment::ServiceName;
use ordain::internal::deployment::operator::{GroupLine, Operation, OperationOutcome, Operator, Overview};
use ordain_config::CoordinatorKind;
use ordain_config::designate::Needs;
use serde::{Deserialize, Serialize};

use super::Configured;
use super::init::HostCommand;

#[derive(Debug, Subcommand)]
pub(super) enum Cluster {
    #[command(flatten)]
    Raft(ClusterCommand),
    #[command(flatten)]
    Hosts(HostCommand),
}

impl Cluster {
    pub(super) fn run(self) -> anyhow::Result<()> {
        match self {
            Self::Raft(command) => command.run(),
            Self::Hosts(command) => command.run(),
        }
    }
}

#[derive(Debug, Subcommand)]
pub(super) enum ClusterCommand {
    /// Show the cluster's members, leader, groups and their shards, locks, and refused connections.
    Status(Common),
    /// Bootstrap a cluster from all configured nodes, none of which may belong to one. This happens automatically once
    /// all nodes are up.
    Init(Common),
    /// Add a new node as a learner (non-voting member).
    Add(Address),
    /// Promote a learner to voter.
    Promote(Named),
    /// Remove a member.
    Remove(Named),
    /// Replace a permanently lost member with a new node.
    Replace(Replace),
    /// Transfer leadership to another member.
    TransferLeader(Transfer),
    /// Write the cluster's committed state to a backup file.
    Backup(InFile),
    /// Restore from a backup. New fencing tokens will exceed all tokens of the backed-up cluster.
    Restore(Restore),
}

/// Options shared by all cluster commands.
#[derive(Debug, Args)]
pub(super) struct Common {
    #[command(flatten)]
    from: Configured,
    /// Node to contact in addition to, and before, the configured peers (host:port).
    #[arg(long, value_name = "ADDRESS")]
    at: Option<String>,
    /// Print the result as JSON.
    #[arg(long)]
    json: bool,
}

#[derive(Debug, Args)]
pub(super) struct Address {
    #[command(flatten)]
    common: Common,
    /// Address of the new node (host:port).
    #[arg(value_name = "ADDRESS")]
    address: String,
}

#[derive(Debug, Args)]
pub(super) struct Named {
    #[command(flatten)]
    common: Common,
    /// Name, address or id of the member.
    #[arg(value_name = "MEMBER")]
    member: String,
}

#[derive(Debug, Args)]
pub(super) struct Replace {
    #[command(flatten)]
    common: Common,
    /// Name, address or id of the lost member.
    #[arg(value_name = "MEMBER")]
    member: String,
    /// Address of the new node (host:port).
    #[arg(value_name = "ADDRESS")]
    address: String,
}

#[derive(Debug, Args)]
pub(super) struct Transfer {
    #[command(flatten)]
    common: Common,
    /// Name, address or id of the new leader. Defaults to any member other than the current leader.
    #[arg(value_name = "MEMBER")]
    member: Option<String>,
}

#[derive(Debug, Args)]
pub(super) struct InFile {
    #[command(flatten)]
    common: Common,
    /// Backup file to write.
    #[arg(value_name = "FILE")]
    file: PathBuf,
}

#[derive(Debug, Args)]
pub(super) struct Restore {
    #[command(flatten)]
    common: Common,
    /// Backup file to read.
    #[arg(value_name = "FILE")]
    file: PathBuf,
}

impl ClusterCommand {
    const fn common(&self) -> &Common {
        match self {
            Self::Status(common) | Self::Init(common) => common,
            Self::Add(args) => &args.common,
            Self::Promote(args) | Self::Remove(args) => &args.common,
            Self::Replace(args) => &args.common,
            Self::TransferLeader(args) => &args.common,
            Self::Backup(args) => &args.common,
            Self::Restore(args) => &args.common,
        }
    }

    fn run(self) -> anyhow::Result<()> {
        let mut from = self.common().from.clone();
        from.prefer_files_of(&[ServiceName::Producer]);
        let mut config = from.settings(Needs::CLUSTER)?;
        let has_credentials =
            config.coordinator.raft.secret.is_some() || config.coordinator.raft.ca_file.is_some();
        // Only a query: `init` without the list of peers would bootstrap a cluster of one node.
        if matches!(&self, Self::Status(common) if common.at.is_some()) && has_credentials {
            config.coordinator.kind = CoordinatorKind::Raft;
        }
        super::run_in_system(async move {
            let common = self.common();
            let operator = Operator::new(&config, common.at.clone()).await?;
            if let Self::Status(_) = self {
                let overview = operator.overview().await?;
                return if common.json {
                    json(&overview)
                } else {
                    super::print_stdout(format_overview(&overview))
                };
            }
            let outcome = self.execute(&operator).await?;
            if common.json {
                return json(&outcome);
            }
            let leader = match outcome {
                OperationOutcome::Transferred(node) => operator.overview().await.ok().and_then(|overview| {
                    let members = overview.status.members;
                    members.into_iter().find(|member| member.node == node).map(|member| member.peer.name)
                }),
                _ => None,
            };
            super::print_stdout(
                leader.map_or_else(|| format_outcome(&outcome), |name| format!("{name} is now the leader\n")),
            )
        })
    }

    async fn execute(&self, operator: &Operator) -> anyhow::Result<OperationOutcome> {
        let operation = match self {
            Self::Status(_) => Operation::Status,
            Self::Init(_) => return Ok(operator.init().await?),
            Self::Add(args) => Operation::Add { peer: operator.peer_at(&args.address).await },
            Self::Promote(args) => Operation::Promote { node: operator.member(&args.member).await? },
            Self::Remove(args) => Operation::Remove { node: operator.member_to_go(&args.member).await? },
            Self::Replace(args) => Operation::Replace {
                dead: operator.member_to_go(&args.member).await?,
                peer: operator.peer_at(&args.address).await,
            },
            Self::TransferLeader(args) => {
                let to = match &args.member {
                    Some(member) => Some(operator.member(member).await?),
                    None => None,
                };
                Operation::TransferLeader { to }
            }
            Self::Backup(args) => {
                let outcome = operator.operate(&Operation::Backup).await?;
                let OperationOutcome::Backup(bytes) = &outcome else {
                    anyhow::bail!("unexpected response from the cluster")
                };
                std::fs::write(&args.file, bytes)
                    .with_context(|| format!("failed to write {}", args.file.display()))?;
                return Ok(OperationOutcome::Done);
            }
            Self::Restore(args) => {
                let backup = std::fs::read(&args.file)
                    .with_context(|| format!("failed to read {}", args.file.display()))?;
                Operation::Restore { backup, floor: None }
            }
        };
        Ok(operator.operate(&operation).await?)
    }
}

fn json(value: &impl Serialize) -> anyhow::Result<()> {
    super::print_stdout(format_args!("{}\n", serde_json::to_string_pretty(value)?))
}

fn format_outcome(outcome: &OperationOutcome) -> String {
    match outcome {
        OperationOutcome::Done | OperationOutcome::Status(_) | OperationOutcome::Backup(_) => {
            "done\n".to_owned()
        }
        OperationOutcome::Initialized(cluster) => format!("cluster {cluster} initialized\n"),
        OperationOutcome::Added(node) => format!("added with id {node}\n"),
        OperationOutcome::Transferred(node) => format!("{node} is now the leader\n"),
        OperationOutcome::Restored(incarnation) => {
            format!("restored: tokens now use incarnation {incarnation}\n")
        }
    }
}

fn format_overview(overview: &Overview) -> String {
    let status = &overview.status;
    let mut text = String::new();
    let cluster = status.cluster.map_or_else(|| "none yet".to_owned(), |cluster| cluster.to_string());
    let leader = status.members.iter().find(|member| Some(member.node) == status.leader);
    let leader = leader.map_or("none", |leader| leader.peer.name.as_str());
    // Writing to a `String` cannot fail.
    let _ = writeln!(
        text,
        "cluster {cluster}, leader {leader}, term {}, index {}, incarnation {}, {} sessions (reported by {})",
        status.term, status.index, status.incarnation, status.sessions, status.peer.name
    );
    if let Some(trouble) = &status.trouble {
        let _ = writeln!(text, "trouble: {trouble}");
    }
    let _ = writeln!(text, "\nmembers");
    for member in &status.members {
        let role = match (member.voter, member.leader) {
            (_, true) => "leader",
            (true, false) => "voter",
            (false, false) => "learner",
        };
        let answers = overview
            .answering
            .iter()
            .any(|one| one.identity.as_ref().is_some_and(|identity| identity.node == member.node));
        let lag = match (status.last_log, member.matched) {
            (Some(last), Some(matched)) => format!("{} behind", last.saturating_sub(matched)),
            _ => String::from("-"),
        };
        let answers = if answers { "answers" } else { "SILENT" };
        let (name, address) = (&member.peer.name, &member.peer.address);
        let _ = writeln!(text, "  {name:<20} {address:<24} {role:<8} {answers:<8} {lag:<10} {}", member.node);
    }
    for one in &overview.answering {
        let id = one.identity.as_ref().map(|identity| identity.node);
        if !status.members.iter().any(|member| member.peer.address == one.address || Some(member.node) == id)
        {
            let state = if one.identity.is_some() { "answers, not a member" } else { "SILENT, not a member" };
            let _ = writeln!(text, "  {:<20} {:<24} {state}", "", one.address);
        }
    }
    for group in &status.groups {
        write_group(&mut text, group);
    }
    if !status.locks.is_empty() {
        let _ = writeln!(text, "\nlocks");
        for lock in &status.locks {
            let _ = writeln!(
                text,
                "  {:<20} held by session {}, token {}, {} waiting",
                lock.lock, lock.holder, lock.token, lock.waiting
            );
        }
    }
    if let Some(counts) = &status.network {
        let refused = [
            ("other cluster", counts.refused_cluster),
            ("wrong secret", counts.refused_secret),
            ("wrong certificate", counts.refused_certificate),
            ("other version", counts.refused_version),
            ("other node", counts.refused_node),
            ("not the protocol", counts.malformed),
            ("too slow", counts.refused_slow),
            ("too many", counts.refused_busy),
        ];
        let refused: Vec<String> = refused.iter().map(|(why, count)| format!("{why} {count}")).collect();
        let _ = writeln!(text, "\nrefused by {}: {}", status.peer.name, refused.join(", "));
    }
    text
}

/// The database that a host announces. A member of the group `databases` has it, as JSON, for its id.
#[derive(Deserialize)]
struct AnnouncedDatabase {
    deployment: Option<String>,
    system: String,
    timeline: u32,
}

fn describe_member(id: &str) -> String {
    let Ok(AnnouncedDatabase { deployment, system, timeline }) = serde_json::from_str(id) else {
        return id.to_owned();
    };
    format!(
        "database {system} (timeline {timeline}, deployment {})",
        deployment.as_deref().unwrap_or("none yet")
    )
}

fn write_group(text: &mut String, group: &GroupLine) {
    let _ = writeln!(text, "\ngroup {}, epoch {}", group.group, group.epoch);
    for member in &group.members {
        let spans: Vec<String> = member.spans.iter().map(|(first, last)| format!("{first}-{last}")).collect();
        let shards = match member.shards {
            0 => String::new(),
            count => format!("{count} shards: {}", spans.join(" ")),
        };
        let _ = writeln!(text, "  {} on {} {shards}", describe_member(member.member.as_str()), member.node);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn announced_database_is_described_in_words() {
        let announced =
            r#"{"node":"1f","deployment":"d7","system":"5e","url":"9c","timeline":2,"has_zones":true}"#;
        assert_eq!(describe_member(announced), "database 5e (timeline 2, deployment d7)");
        assert_eq!(describe_member("ns1:42"), "ns1:42");
    }
}

//! Messages by which processes and operators check that the deployment agrees with itself.

use ordain_domain::service::guards::database::{ProcessDatabase, Timeline};
use ordain_domain::service::problems::finding::Finding;
use serde::{Deserialize, Serialize};

use super::Central;
use crate::rpcs;
use crate::transport::Open;

rpcs! { @visibility pub(crate), Central;
    "describe_database" DescribeDatabase => ProcessDatabase, repeatable;
    "get_timeline"      GetTimeline      => Open<Option<Timeline>>, repeatable;
    "get_findings"      GetFindings      => Vec<Finding>, repeatable;
}

/// Returns which database the answering central uses. Only services may send it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct DescribeDatabase;

/// Returns the deployment's problems, the gravest first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct GetFindings;

/// Returns the timeline of the answering central's database, if it has one. Only services may send it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct GetTimeline;

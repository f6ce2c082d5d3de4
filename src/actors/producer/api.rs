//! Messages handled by the producer.

pub(crate) mod cluster;

use serde::{Deserialize, Serialize};

use crate::actors::tables::tables;
use crate::rpcs;
use crate::transport::Service;

/// Marker type that addresses the producer service.
#[derive(Debug, Clone, Copy)]
pub struct Producer;

impl Service for Producer {
    const NAME: &'static str = "producer";
}

tables!(self, cluster);

rpcs! { @visibility pub(crate), Producer;
    "run_task" RunTask => (), repeatable;
}

/// Triggers a periodic task before its next tick. Replies without waiting for the run.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct RunTask {
    /// Task name as in the configuration, such as `recovery`.
    pub task: String,
}

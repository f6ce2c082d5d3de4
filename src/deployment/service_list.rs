//! The list of services, and the selection that one process runs.

use super::SinkOptions;
use super::controls::Controls;
use crate::actors::sink::Handlers;

/// A service that a process can run.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum ServiceName {
    /// The REST API.
    Api,
    /// Business rules and database writes.
    Central,
    /// The built-in name server.
    Mdns,
    /// Propagation of zones to name servers.
    Worker,
    /// Periodic tasks.
    Producer,
    /// Records from the notifications of other services.
    Sink,
}

impl ServiceName {
    /// All services.
    pub const ALL: &[Self] =
        &[Self::Api, Self::Central, Self::Mdns, Self::Worker, Self::Producer, Self::Sink];

    /// All services except the sink, which only a deployment with notification handlers needs.
    pub const WITHOUT_SINK: &[Self] = &[Self::Api, Self::Central, Self::Mdns, Self::Worker, Self::Producer];

    /// True for the services that open the database. A process without any of them ignores `[database]`.
    #[must_use]
    pub const fn needs_database(self) -> bool {
        matches!(self, Self::Central | Self::Mdns)
    }

    /// Returns the name used on the command line and in service statuses.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Api => "api",
            Self::Central => "central",
            Self::Mdns => "mdns",
            Self::Worker => "worker",
            Self::Producer => "producer",
            Self::Sink => "sink",
        }
    }
}

/// The services of one process.
#[derive(Debug, Clone)]
pub struct Services {
    pub(super) names: Vec<ServiceName>,
    /// Set if `names` has the sink.
    pub(super) sink: Option<SinkOptions>,
    pub(super) controls: Option<Controls>,
}

impl Services {
    /// These services. A sink among them has the built-in handlers and consumes from the broker.
    #[must_use]
    pub fn of(names: &[ServiceName]) -> Self {
        let sink = names.contains(&ServiceName::Sink).then(|| SinkOptions::new(Handlers::standard()));
        Self { names: names.to_vec(), sink, controls: None }
    }

    /// Puts the services under a test's control. The API then has one thread.
    pub(crate) fn with_controls(self, controls: Controls) -> Self {
        Self { controls: Some(controls), ..self }
    }

    /// Adds the sink, or replaces its options.
    #[must_use]
    pub fn with_sink(mut self, options: SinkOptions) -> Self {
        if self.sink.replace(options).is_none() {
            self.names.push(ServiceName::Sink);
        }
        self
    }
}

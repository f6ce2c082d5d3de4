//! The list of services, and the selection that one process runs.

use std::str::FromStr;

use super::SinkOptions;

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

/// A service that needs no options: every [`ServiceName`] but the sink, which [`Services::with_sink`] adds.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum ServiceKind {
    /// [`ServiceName::Api`].
    Api,
    /// [`ServiceName::Central`].
    Central,
    /// [`ServiceName::Mdns`].
    Mdns,
    /// [`ServiceName::Worker`].
    Worker,
    /// [`ServiceName::Producer`].
    Producer,
}

impl ServiceKind {
    /// All services except the sink.
    pub const ALL: [Self; 5] = [Self::Api, Self::Central, Self::Mdns, Self::Worker, Self::Producer];

    pub(crate) const fn name(self) -> ServiceName {
        match self {
            Self::Api => ServiceName::Api,
            Self::Central => ServiceName::Central,
            Self::Mdns => ServiceName::Mdns,
            Self::Worker => ServiceName::Worker,
            Self::Producer => ServiceName::Producer,
        }
    }
}

impl FromStr for ServiceKind {
    type Err = UnknownService;

    fn from_str(name: &str) -> Result<Self, Self::Err> {
        let found = Self::ALL.into_iter().find(|kind| kind.name().as_str() == name);
        found.ok_or_else(|| UnknownService { name: name.to_owned() })
    }
}

/// Error returned when a name is not that of a [`ServiceKind`].
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("unknown service {name}; known: api, central, mdns, worker, producer")]
pub struct UnknownService {
    /// The rejected name.
    pub name: String,
}

/// The services of one process.
#[derive(Debug, Clone)]
pub struct Services {
    pub(super) names: Vec<ServiceName>,
    /// Set if `names` has the sink.
    pub(super) sink: Option<SinkOptions>,
}

impl Services {
    /// These services, without the sink.
    #[must_use]
    pub fn new(kinds: &[ServiceKind]) -> Self {
        Self { names: kinds.iter().map(|kind| kind.name()).collect(), sink: None }
    }

    /// Adds the sink.
    #[must_use]
    pub fn with_sink(mut self, options: SinkOptions) -> Self {
        if self.sink.replace(options).is_none() {
            self.names.push(ServiceName::Sink);
        }
        self
    }
}

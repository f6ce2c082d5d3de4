//! The entry points that take the frozen [`Config`] and the five services of [`ServiceKind`].

use std::net::SocketAddr;
use std::str::FromStr;

use crate::config::Config;
use crate::deployment::{Dependencies, Deployment, ServiceName, Services, StartError};

impl Deployment {
    /// Like [`Self::launch`], and waits until all services are ready.
    ///
    /// # Errors
    /// See [`Self::launch_with`] and [`Self::ready`].
    #[doc(hidden)]
    pub async fn start(
        config: Config,
        services: &[ServiceKind],
        dependencies: Dependencies,
    ) -> Result<Self, StartError> {
        let mut deployment = Self::launch(config, services, dependencies).await?;
        deployment.ready().await?;
        Ok(deployment)
    }

    /// Like [`Self::launch_with`], without the sink and with defaults for the keys that [`Config`] lacks.
    ///
    /// # Errors
    /// See [`Self::launch_with`].
    #[doc(hidden)]
    pub async fn launch(
        config: Config,
        services: &[ServiceKind],
        dependencies: Dependencies,
    ) -> Result<Self, StartError> {
        Self::launch_with(config.into(), &Services::new(services), dependencies).await
    }

    /// Returns the first address of the dedicated health check listener, if any.
    #[must_use]
    pub fn health_address(&self) -> Option<SocketAddr> {
        self.health_addresses.first().copied()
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

    /// True for the services that open the database.
    #[must_use]
    pub const fn needs_database(self) -> bool {
        self.name().needs_database()
    }

    /// Returns the name used on the command line and in service statuses.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        self.name().as_str()
    }

    const fn name(self) -> ServiceName {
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

impl Services {
    /// These services, without the sink.
    #[doc(hidden)]
    #[must_use]
    pub fn new(kinds: &[ServiceKind]) -> Self {
        Self::of(&names(kinds))
    }
}

#[cfg(feature = "testing")]
impl crate::testing::Spec {
    /// Runs only these services.
    #[doc(hidden)]
    #[must_use]
    pub fn services(self, services: &[ServiceKind]) -> Self {
        self.only(&names(services))
    }
}

fn names(kinds: &[ServiceKind]) -> Vec<ServiceName> {
    kinds.iter().map(|kind| kind.name()).collect()
}

//! The entry points that take the frozen [`Config`] and the five services of [`ServiceKind`].

use std::net::SocketAddr;

use crate::config::Config;
use crate::deployment::{Dependencies, Deployment, ServiceKind, Services, StartError};

impl Deployment {
    /// Like [`Self::launch`], and waits until all services are ready.
    ///
    /// # Errors
    /// See [`Self::launch_with`] and [`Self::ready`].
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

impl ServiceKind {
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
}

//! The deployment of `ordain dev --ephemeral`, which carries out the commands of its control port.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use futures::future::LocalBoxFuture;
use ordain_config::Settings;
use ordain_runtime::clock::Clock;
use ordain_store::Store;

use super::controls::{Controls, await_free_ports, keep_ports};
use super::{Dependencies, Deployment, Services, StartError, open_store};
use crate::actors::worker::backends::Backends;
use crate::http::control::{self, Command, Commands};

/// A deployment with controls.
#[derive(Debug)]
#[non_exhaustive]
pub struct EphemeralServer {
    settings: Settings,
    services: Services,
    /// Gets the database of each reset.
    folder: PathBuf,
    controls: Controls,
    store: Store,
    /// `None` after a reset has failed.
    deployment: Option<Deployment>,
    control_address: SocketAddr,
    commands: Commands,
}

impl EphemeralServer {
    /// Starts the services, and waits until they are ready. Must be called inside an actix system.
    #[inline(never)] // See `Deployment::launch_boxed`.
    pub fn start(
        settings: Settings,
        services: Services,
        folder: &Path,
    ) -> LocalBoxFuture<'_, Result<Self, StartError>> {
        Box::pin(async move {
            let controls = Controls::new();
            let (control_address, commands) = control::serve(controls.interceptor.clone())
                .map_err(|source| StartError::Api { addresses: String::from("a control port"), source })?;
            let mut server = Self {
                store: open_store(&settings).await?,
                settings,
                services: services.with_controls(controls.clone()),
                folder: folder.to_owned(),
                controls,
                deployment: None,
                control_address,
                commands,
            };
            server.launch().await?;
            Ok(server)
        })
    }

    /// The running deployment.
    #[must_use]
    pub const fn deployment(&self) -> Option<&Deployment> {
        self.deployment.as_ref()
    }

    /// Where the controls listen.
    #[must_use]
    pub const fn control_address(&self) -> SocketAddr {
        self.control_address
    }

    /// Makes the present data that of every reset, and forgets the requests that have created it.
    #[inline(never)]
    pub fn save_seed(&self) -> LocalBoxFuture<'_, Result<(), String>> {
        self.controls.interceptor.clear_requests();
        Box::pin(self.controls.save_seed(&self.store))
    }

    /// Carries out commands, one at a time, until the future is dropped.
    #[inline(never)]
    pub fn serve(&mut self) -> LocalBoxFuture<'_, ()> {
        Box::pin(async move {
            while let Some((command, done)) = self.commands.recv().await {
                let outcome = match command {
                    Command::SetPublishing(mode) => self.controls.set_publishing(mode).await,
                    Command::SkipTime(time) => self.controls.skip_time(&self.store, self.clock(), time).await,
                    Command::Reset => self.reset().await,
                };
                // The client may have gone.
                drop(done.send(outcome.map(|()| self.clock().now())));
            }
        })
    }

    const fn clock(&self) -> Clock {
        Clock::system().shifted(self.controls.shift)
    }

    async fn launch(&mut self) -> Result<(), StartError> {
        let clock = self.clock();
        let dependencies = Dependencies {
            clock,
            backends: Backends::standard(clock),
            store: Some(self.store.clone()),
            ..Dependencies::real()
        };
        let mut deployment =
            Deployment::launch_with(self.settings.clone(), &self.services, dependencies).await?;
        deployment.ready().await?;
        keep_ports(&mut self.settings, &deployment);
        self.deployment = Some(deployment);
        Ok(())
    }

    /// Restarts the services, so that no cache can keep anything of the last test.
    async fn reset(&mut self) -> Result<(), String> {
        if let Some(deployment) = self.deployment.take() {
            for server in deployment.http_servers() {
                server.stop(false).await;
            }
        }
        self.store = self.controls.reset(&self.settings, &self.store, &self.folder).await?;
        await_free_ports(&self.settings).await;
        self.launch().await.map_err(|error| format!("{:#}", anyhow::Error::from(error)))
    }
}

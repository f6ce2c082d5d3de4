//! The deployment of `ordain dev --ephemeral`, which carries out the commands of its control port.

use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use futures::future::LocalBoxFuture;
use ordain_config::Settings;
use ordain_domain::auth::static_token::SecretToken;
use ordain_domain::dns::host_port::HostPort;
use ordain_runtime::clock::Clock;
use ordain_store::Store;

use super::controls::Controls;
use super::fake_pool::FakePool;
use super::kept_ports::keep_ports;
use super::{Dependencies, Deployment, Services, StartError, open_store};
use crate::actors::central::pools::apply::{self, Options};
use crate::actors::worker::backends::Backends;
use crate::http::control::{self, Command, Commands};

/// What an ephemeral server has beyond its settings.
#[derive(Debug)]
pub struct EphemeralOptions {
    /// Where the controls listen and the token that they then need. The default is a free port of loopback.
    pub control: Option<(SocketAddr, SecretToken)>,
    /// The number of fake name servers. With none, the built-in name server is the pool.
    pub nameservers: u8,
}

/// A deployment with controls.
#[derive(Debug)]
#[non_exhaustive]
pub struct EphemeralServer {
    settings: Settings,
    services: Services,
    /// Gets the database of each reset.
    folder: PathBuf,
    controls: Controls,
    fakes: FakePool,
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
        options: EphemeralOptions,
        folder: &Path,
    ) -> LocalBoxFuture<'_, anyhow::Result<Self>> {
        Box::pin(async move {
            let controls = Controls::new();
            let dns_host = settings.mdns.listen.first().map_or(Ipv4Addr::LOCALHOST.into(), SocketAddr::ip);
            let fakes = FakePool::listen(dns_host, options.nameservers).await;
            let fakes =
                fakes.with_context(|| format!("failed to start the fake name servers on {dns_host}"))?;
            let place =
                options.control.as_ref().map_or_else(|| String::from("loopback"), |(at, _)| at.to_string());
            let (control_address, commands) =
                control::serve(controls.interceptor.clone(), fakes.servers(), options.control)
                    .with_context(|| format!("failed to serve the controls on {place}"))?;
            let mut server = Self {
                store: open_store(&settings).await?,
                settings,
                services: services.with_controls(controls.clone()),
                folder: folder.to_owned(),
                controls,
                fakes,
                deployment: None,
                control_address,
                commands,
            };
            server.launch().await?;
            if let Some(pool) = server.fakes.spec(&server.settings) {
                apply::apply(&server.store, server.clock(), &[pool], Options::default()).await?;
            }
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

    /// Where the fake name servers answer.
    #[must_use]
    pub fn nameservers(&self) -> &[HostPort] {
        &self.fakes.addresses
    }

    /// Makes the present data that of every reset.
    #[inline(never)]
    pub fn save_seed(&self) -> LocalBoxFuture<'_, Result<(), String>> {
        Box::pin(async move {
            self.controls.await_served_briefly(&self.store).await;
            self.controls.save_seed(&self.store).await?;
            self.fakes.net.save_seed();
            Ok(())
        })
    }

    /// Empties the list of requests.
    pub fn clear_requests(&self) {
        self.controls.interceptor.clear_requests();
    }

    /// Carries out commands, one at a time, until the future is dropped.
    #[inline(never)]
    pub fn serve(&mut self) -> LocalBoxFuture<'_, ()> {
        Box::pin(async move {
            while let Some((command, done)) = self.commands.recv().await {
                let outcome = match command {
                    Command::SetPublishing(mode) => self.controls.set_publishing(&self.store, mode).await,
                    Command::AwaitServed => self.controls.await_served(&self.store).await,
                    Command::Settle => {
                        self.controls.await_served_briefly(&self.store).await;
                        Ok(())
                    }
                    Command::SaveSeed => self.save_seed().await,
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
            Deployment::launch_with(self.settings.clone(), &self.services, self.fakes.connect(dependencies))
                .await?;
        deployment.ready().await?;
        self.fakes.mdns.put(deployment.responder());
        keep_ports(&mut self.settings, &deployment);
        self.deployment = Some(deployment);
        Ok(())
    }

    /// Restarts the services, so that no cache can keep anything of the last test.
    async fn reset(&mut self) -> Result<(), String> {
        self.fakes.mdns.put(None);
        if let Some(deployment) = self.deployment.take() {
            for server in deployment.http_servers() {
                server.stop(false).await;
            }
        }
        self.store = self.controls.reset(&self.settings, &self.store, &self.folder).await?;
        self.fakes.net.reset();
        self.launch().await.map_err(|error| format!("{:#}", anyhow::Error::from(error)))?;
        self.controls.publish_seed(&self.store).await;
        Ok(())
    }
}

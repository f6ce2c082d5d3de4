//! `ordain serve`: runs all or some of the services in this process.

use clap::Args;
use ordain::deployment::{Deployment, Edges, ServiceKind, check_files};
use ordain::telemetry;

use super::Configured;
use super::stop::{SignalAction, Signals};

/// Run all or some of the services from a configuration file.
#[derive(Debug, Args)]
pub(super) struct Serve {
    #[command(flatten)]
    from: Configured,
    /// Services to run in this process. Defaults to all.
    #[arg(long, value_name = "NAMES", value_delimiter = ',')]
    services: Vec<ServiceKind>,
}

impl Serve {
    pub(super) fn run(self) -> anyhow::Result<()> {
        let config = self.from.load()?;
        let _logging = telemetry::init(&config.log)?;
        check_files(&config).map_err(super::InvalidConfigFile)?;
        let services = if self.services.is_empty() { ServiceKind::ALL.to_vec() } else { self.services };
        super::run_in_system(async move {
            let signals = Signals::new()?;
            let deployment = Deployment::launch(config, &services, Edges::real()).await?;
            run_until_stopped(deployment, signals).await
        })
    }
}

/// Runs until a stop signal arrives or start-up fails, then drains. A stop signal during the drain aborts it.
pub(super) async fn run_until_stopped(
    mut deployment: Deployment,
    mut signals: Signals,
) -> anyhow::Result<()> {
    let mut ready = false;
    let outcome = loop {
        let action = tokio::select! {
            started = deployment.ready(), if !ready => {
                if let Err(error) = started {
                    break Err(error);
                }
                ready = true;
                let (api, dns) = (deployment.api_address(), deployment.dns_address());
                tracing::info!(?api, ?dns, "ready");
                continue;
            }
            action = signals.next() => action,
        };
        match action {
            SignalAction::Stop => break Ok(()),
            SignalAction::Reload => match deployment.reload().await {
                Ok(()) => tracing::info!("policy and pools reloaded"),
                Err(error) => {
                    let error = format!("{:#}", anyhow::Error::from(error));
                    tracing::error!(
                        error,
                        "reload failed; keeping the previous settings for what could not be loaded"
                    );
                }
            },
        }
    };
    tracing::info!("draining; a second signal stops immediately");
    tokio::select! {
        () = deployment.drain() => tracing::info!("drained"),
        () = signals.stop() => tracing::warn!("stopped without draining"),
    }
    Ok(outcome?)
}

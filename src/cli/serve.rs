//! `ordain serve`: runs all or some of the services in this process.

use std::time::Duration;

use clap::Args;
use ordain::actors::sink::Handlers;
use ordain::deployment::{Dependencies, Deployment, ServiceName, Services, SinkOptions};
use ordain::internal::deployment::check_files;
use ordain_config::{Settings, TransportKind};

use super::daily_backups::DailyBackups;
use super::designate::LogOptions;
use super::stop::{SignalAction, Signals};
use super::{Configured, notify};

/// Run all or some of the services from a configuration file.
#[derive(Debug, Args)]
pub(super) struct Serve {
    #[command(flatten)]
    from: Configured,
    /// Services to run in this process: api, central, mdns, worker, producer, sink. Defaults to all, the sink only if a
    /// notification handler is enabled.
    #[arg(long, value_name = "NAMES", value_delimiter = ',', value_parser = service_name)]
    services: Vec<ServiceName>,
    #[arg(skip)]
    log: LogOptions,
    /// The command of Designate that this one stands in for.
    #[arg(skip)]
    program: Option<String>,
}

/// Interval at which the service manager learns what start-up is waiting for.
const STATUS_INTERVAL: Duration = Duration::from_secs(2);

pub(super) fn service_name(name: &str) -> Result<ServiceName, String> {
    let found = ServiceName::ALL.iter().copied().find(|service| service.as_str() == name);
    found.ok_or_else(|| {
        let known: Vec<_> = ServiceName::ALL.iter().map(|service| service.as_str()).collect();
        format!("unknown service {name}; known: {}", known.join(", "))
    })
}

impl Serve {
    pub(super) fn one(service: ServiceName, from: Configured, log: LogOptions) -> Self {
        Self { from, services: vec![service], log, program: Some(format!("designate-{}", service.as_str())) }
    }

    pub(super) fn run(mut self) -> anyhow::Result<()> {
        self.from.ignore_init_file();
        let all = self.services.is_empty();
        let names: Vec<ServiceName> = if all { ServiceName::WITHOUT_SINK.to_vec() } else { self.services };
        let (mut settings, warnings) = self.from.of_services(&names)?;
        settings.system_resolvers = super::resolvers::of_system();
        self.log.apply(&mut settings.log);
        let program = self.program.as_deref().unwrap_or("ordain");
        let _logging = super::logging::start(&settings, program)?;
        if names.iter().any(|name| name.needs_database()) {
            super::database_name::log(&settings.database.url);
        }
        for warning in warnings {
            tracing::warn!(warning, "Designate option not applied as written");
        }
        let has_file = settings.log.path(program).is_some();
        let backups = DailyBackups::of_image(&settings, self.from.toml_file());
        let backups = backups.filter(|_| names.contains(&ServiceName::Central));
        Self::launch(settings, &names, all, backups).inspect_err(|error| {
            // The caller prints it to standard error only.
            if has_file {
                tracing::error!(error = super::format_error_chain(error), "exiting after an error");
            }
        })
    }

    fn launch(
        mut settings: Settings,
        names: &[ServiceName],
        all: bool,
        backups: Option<DailyBackups>,
    ) -> anyhow::Result<()> {
        check_files(&settings).map_err(super::InvalidConfigFile)?;
        let mut services = Services::of(names);
        if names.contains(&ServiceName::Sink) || (all && !settings.sink.handlers.is_empty()) {
            let sink = SinkOptions::new(Handlers::standard());
            sink.planner(&settings).map_err(super::InvalidConfigFile)?;
            services = services.with_sink(sink);
        }
        let _folder_lock = super::state_folder::provide(&mut settings, names);
        let isolation = isolation(settings.transport.kind, names);
        super::run_in_system(async move {
            let mut signals = Signals::new()?;
            let launch = Deployment::launch_with(settings, &services, Dependencies::real());
            let Some(deployment) = signals.unless_stopped(launch).await else { return Ok(()) };
            let deployment = deployment?;
            match isolation {
                Some(Isolation::Useless(reason)) => {
                    deployment.health().condition("[transport] kind").set_unhealthy(reason);
                }
                Some(Isolation::Partial(warning)) => {
                    tracing::warn!(warning, "[transport] kind is not \"amqp\"");
                }
                None => {}
            }
            run_until_stopped(deployment, signals, backups).await
        })
    }
}

/// What a process lacks because it runs only some services and has no broker. Each holds the operator's message.
enum Isolation {
    /// It has no central, or a central that nothing can call.
    Useless(String),
    /// Its services can use their central.
    Partial(String),
}

fn isolation(transport: TransportKind, services: &[ServiceName]) -> Option<Isolation> {
    let absent = ServiceName::WITHOUT_SINK.iter().filter(|name| !services.contains(name));
    let absent: Vec<_> = absent.map(|name| name.as_str()).collect();
    if transport == TransportKind::Amqp || absent.is_empty() {
        return None;
    }
    let message = format!(
        "this process does not run {}, and the in-process transport reaches no other process; in a split deployment, \
         set [transport] kind = \"amqp\"",
        absent.join(", ")
    );
    let is_central = |name: &ServiceName| *name == ServiceName::Central;
    let is_usable = services.iter().any(is_central) && !services.iter().all(is_central);
    Some(if is_usable { Isolation::Partial(message) } else { Isolation::Useless(message) })
}

/// Runs until a stop signal arrives or start-up fails, then drains. A stop signal during the drain aborts it.
pub(super) async fn run_until_stopped(
    mut deployment: Deployment,
    mut signals: Signals,
    mut backups: Option<DailyBackups>,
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
                notify::ready();
                // A process that waits for its database must not back that up.
                if let Some(backups) = backups.take() {
                    std::thread::spawn(|| backups.run());
                }
                continue;
            }
            () = tokio::time::sleep(STATUS_INTERVAL), if !ready => {
                notify::waiting(deployment.health());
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
    notify::stopping();
    tracing::info!("draining; a second signal stops immediately");
    tokio::select! {
        () = deployment.drain() => tracing::info!("drained"),
        () = signals.stop() => tracing::warn!("stopped without draining"),
    }
    Ok(outcome?)
}

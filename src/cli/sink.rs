//! `ordain sink`: tries a notification on the configured handlers.

use std::fmt::Write as _;
use std::io::Read as _;
use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context as _;
use clap::{Args, Subcommand};
use ordain::actors::sink::Handlers;
use ordain::actors::sink::api::{Effect, Report};
use ordain::deployment::{ServiceName, SinkOptions};
use ordain::internal::actors::sink::{Planner, SinkService};
use ordain::internal::deployment::start_local_central;
use ordain::internal::transport::Amqp;
use ordain::transport::{Cx, ServiceRef};
use ordain_config::designate::Needs;
use ordain_config::{DatabaseUrl, Settings, TransportKind};
use ordain_domain::dns::hostname::parse_domain;
use ordain_domain::dns::name::Name;
use ordain_domain::sink::Record;
use ordain_runtime::clock::Clock;

use super::Configured;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
const CALL_TIMEOUT: Duration = Duration::from_secs(15);
/// Stands for a zone whose name could not be looked up.
const UNKNOWN_ZONE: &str = "zone.invalid.";

#[derive(Debug, Subcommand)]
pub(super) enum SinkCommand {
    /// Show what a notification would do, without changing anything. Exits with 1 if it would be dead-lettered.
    Test(Test),
}

#[derive(Debug, Args)]
pub(super) struct Test {
    /// JSON file with one notification, with or without the oslo.messaging envelope; - is standard input.
    file: PathBuf,
    /// Use this name for the handlers' zones and do not contact central, which also finds conflicts.
    #[arg(long, value_name = "NAME", value_parser = zone_name)]
    zone: Option<Name>,
    #[command(flatten)]
    from: Configured,
}

fn zone_name(text: &str) -> anyhow::Result<Name> {
    Ok(parse_domain(&format!("{}.", text.trim_end_matches('.')), "zone")?)
}

impl SinkCommand {
    pub(super) fn run(self) -> anyhow::Result<ExitCode> {
        let Self::Test(Test { file, zone, mut from }) = self;
        from.prefer_files_of(&[ServiceName::Sink]);
        let settings = from.settings(Needs::NOTHING)?;
        let planner =
            SinkOptions::new(Handlers::standard()).planner(&settings).map_err(super::InvalidConfigFile)?;
        let mut text = String::new();
        if file.as_os_str() == "-" {
            std::io::stdin().read_to_string(&mut text).context("failed to read standard input")?;
        } else {
            text = super::read(&file)?;
        }
        let body = text.strip_prefix('\u{feff}').unwrap_or(&text).as_bytes();
        let offline = |zone: Name| planner.plan(body, Clock::system().now(), |_| Ok(zone.clone()));
        let mut report = Report::default();
        super::run_in_system(async {
            report = match zone {
                Some(zone) => offline(zone),
                None if settings.sink.handlers.is_empty() => offline(zone_name(UNKNOWN_ZONE)?),
                None => match dry_run(&settings, planner.clone(), body).await {
                    Ok(report) => report,
                    Err(error) => {
                        super::warn(format_args!(
                            "cannot look up the zones ({error:#}); {UNKNOWN_ZONE} stands for them, or use --zone"
                        ));
                        offline(zone_name(UNKNOWN_ZONE)?)
                    }
                },
            };
            Ok(())
        })?;
        super::print_stdout(format_report(&report)?)?;
        Ok(if report.problems.is_empty() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
    }
}

/// Has central apply the notification in a transaction that it rolls back.
async fn dry_run(settings: &Settings, planner: Planner, body: &[u8]) -> anyhow::Result<Report> {
    let (central, _serving) = if settings.transport.kind == TransportKind::Amqp {
        let amqp = Amqp::start(settings.transport.amqp.clone()).await?;
        amqp.ready(CONNECT_TIMEOUT).await.context("failed to connect to the broker")?;
        (ServiceRef::new(Arc::new(amqp)), None)
    } else {
        super::database_name::print(&settings.database.url);
        if let DatabaseUrl::SqliteFile(path) = &settings.database.url {
            anyhow::ensure!(path.exists(), "there is no database {}", path.display());
        }
        let (central, serving) = start_local_central(settings).await?;
        (central, Some(serving))
    };
    let sink = SinkService::from_settings(settings, planner, central, Clock::system()).dry_run();
    Ok(sink.process(&Cx::system(CALL_TIMEOUT), &[body]).await?.pop().unwrap_or_default())
}

fn format_report(Report { event_type, effects, problems }: &Report) -> Result<String, std::fmt::Error> {
    let mut text = String::new();
    if !event_type.is_empty() {
        writeln!(text, "event {}", event_type.escape_debug())?;
    }
    for Effect { zone_name, state, outcome } in effects {
        let resource = &state.resource;
        writeln!(text, "{}: {} {} in {}", resource.handler, resource.kind, resource.id, zone_name.as_str())?;
        let wanted = state.records.as_deref().unwrap_or_default();
        let lines: Vec<(&str, &Record)> = match outcome {
            Some(outcome) if outcome.superseded => {
                writeln!(text, "  no change: the resource is deleted or has a newer event")?;
                continue;
            }
            Some(outcome) => {
                let removed = outcome.removed.iter().map(|record| ("remove", record));
                removed.chain(outcome.added.iter().map(|record| ("add", record))).collect()
            }
            None if wanted.is_empty() => {
                writeln!(text, "  remove all its records")?;
                continue;
            }
            None => wanted.iter().map(|record| ("add", record)).collect(),
        };
        if lines.is_empty() {
            writeln!(text, "  no change")?;
        }
        for (verb, Record { name, kind, data }) in lines {
            writeln!(text, "  {verb} {} {kind} {data}", name.as_str())?;
        }
    }
    if effects.is_empty() && problems.is_empty() {
        writeln!(text, "ignored: no enabled handler processes this event")?;
    }
    for problem in problems {
        writeln!(text, "dead letter: {problem}")?;
    }
    Ok(text)
}

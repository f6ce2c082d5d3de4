//! `ordain config`: validates, prints and converts the configuration.

use clap::Subcommand;
use ordain::actors::sink::Handlers;
use ordain::deployment::{ServiceName, SinkOptions};
use ordain::internal::deployment::former_defaults::{self, Checked};
use ordain::internal::deployment::{check_certificate, check_files, doctor};
use ordain_config::Settings;
use ordain_config::designate::Needs;

use super::serve::service_name;
use super::{Configured, InvalidConfigFile, default_files};

#[derive(Debug, Subcommand)]
pub(super) enum ConfigCommand {
    /// Validate the configuration, the policy files and the pool file, and report all errors and warnings. Before
    /// an upgrade, it also reads the database for zones that need a further line.
    Check {
        #[command(flatten)]
        from: Configured,
        /// Check only what these services use, as for `ordain serve`. Defaults to the whole configuration.
        #[arg(long, value_name = "NAMES", value_delimiter = ',', value_parser = service_name)]
        services: Vec<ServiceName>,
    },
    /// Print the effective configuration, without secrets.
    Show(Configured),
    /// Print a sample file with every key commented out at its default value.
    Sample,
    /// Print the TOML equivalent of Designate's configuration files, including passwords.
    Convert(Configured),
}

impl ConfigCommand {
    pub(super) fn run(self) -> anyhow::Result<()> {
        match self {
            Self::Check { from, services } => {
                let mut warnings = Vec::new();
                for (from, services) in from.per_process(services) {
                    warnings
                        .extend(check(&from, Some(services.as_slice()).filter(|names| !names.is_empty()))?);
                }
                warnings.iter().for_each(super::warn);
                super::print_stdout(match warnings.len() {
                    0 => "the configuration is valid\n".to_owned(),
                    1 => "the configuration loads with 1 warning\n".to_owned(),
                    count => format!("the configuration loads with {count} warnings\n"),
                })
            }
            Self::Show(from) => super::print_stdout(from.show()?),
            Self::Convert(from) => super::secret_output::print(from.convert()?),
            Self::Sample => super::print_stdout(Settings::sample()),
        }
    }
}

/// Returns what the site relies on that an upgrade would close. A file may be checked far from its database.
fn check_database(settings: &Settings, services: Option<&[ServiceName]>) -> anyhow::Result<Vec<String>> {
    let checked = super::run_in_system(async {
        Ok(former_defaults::check_database(settings, services).await.map_err(InvalidConfigFile)?)
    })?;
    match checked {
        Checked::Warnings(warnings) => Ok(warnings),
        Checked::Unread(reason) => {
            super::database_name::print_as("database not compared with the configuration", reason);
            Ok(Vec::new())
        }
    }
}

/// Returns the warnings. Without `services`, it checks what any service would use.
fn check(from: &Configured, services: Option<&[ServiceName]>) -> anyhow::Result<Vec<String>> {
    let (mut settings, ignored_options) = match services {
        Some(services) => from.of_services(services)?,
        None => (from.settings(Needs::CHECK)?, Vec::new()),
    };
    ignored_options.iter().for_each(super::warn);
    check_files(&settings).map_err(InvalidConfigFile)?;
    let upgrade = check_database(&settings, services);
    // The host need not have the certificates of other services.
    let (lacks, unset) = (|one| services.is_some_and(|all| !all.contains(&one)), Settings::default());
    if lacks(ServiceName::Api) {
        settings.api.tls = unset.api.tls;
    }
    if lacks(ServiceName::Mdns) {
        settings.mdns.tls = unset.mdns.tls;
    }
    if lacks(ServiceName::Worker) {
        settings.worker.xfr = unset.worker.xfr;
    }
    check_certificate(&settings).map_err(InvalidConfigFile)?;
    if !lacks(ServiceName::Sink) {
        SinkOptions::new(Handlers::standard()).planner(&settings).map_err(InvalidConfigFile)?;
    }
    let mut warnings = doctor::warnings(&settings, services).map_err(InvalidConfigFile)?;
    // One run must name all lines, also if it ends with an error.
    let upgrade = upgrade.inspect_err(|_| warnings.iter().for_each(super::warn))?;
    warnings.extend(upgrade);
    // A pipe cannot be opened again.
    let file = from.own_file().filter(|file| file.is_file());
    let installed = file.as_deref().filter(|file| default_files::is_installed(file));
    doctor::check_file_access(&settings, services.unwrap_or(ServiceName::ALL), installed)?;
    // A file elsewhere may be a draft, which the service never reads.
    if let Some(file) = file
        && let Err(error) = std::fs::File::open(&file)
    {
        warnings.push(format!("the service's user cannot read {}: {error}", file.display()));
    }
    Ok(warnings)
}

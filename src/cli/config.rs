//! `ordain config`: validates, prints and converts the configuration.

use clap::Subcommand;
use ordain::actors::sink::Handlers;
use ordain::config::Config;
use ordain::config::designate::Needs;
use ordain::deployment::{SinkOptions, check_certificate, check_files, file_warnings, open_api_warning};

use super::Configured;

#[derive(Debug, Subcommand)]
pub(super) enum ConfigCommand {
    /// Validate the configuration, the policy files and the pool file, and report all errors and warnings.
    Check(Configured),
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
            Self::Check(from) => {
                let settings = from.settings(Needs::CHECK)?;
                check_files(&settings).map_err(super::InvalidConfigFile)?;
                check_certificate(&settings).map_err(super::InvalidConfigFile)?;
                SinkOptions::new(Handlers::standard())
                    .planner(&settings)
                    .map_err(super::InvalidConfigFile)?;
                let mut warnings = file_warnings(&settings).map_err(super::InvalidConfigFile)?;
                warnings.extend(open_api_warning(&settings));
                warnings.iter().for_each(super::warn);
                super::print_stdout(match warnings.len() {
                    0 => "the configuration is valid\n".to_owned(),
                    1 => "the configuration loads with 1 warning\n".to_owned(),
                    count => format!("the configuration loads with {count} warnings\n"),
                })
            }
            Self::Show(from) => super::print_stdout(from.show()?),
            Self::Convert(from) => super::print_stdout(from.convert()?),
            Self::Sample => super::print_stdout(Config::sample()),
        }
    }
}

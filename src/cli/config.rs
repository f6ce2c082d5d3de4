//! `ordain config`: validates and prints the configuration.

use clap::Subcommand;
use ordain::config::Config;
use ordain::deployment::check_files;

use super::Configured;

#[derive(Debug, Subcommand)]
pub(super) enum ConfigCommand {
    /// Validate the configuration, the policy files and the pool file, and report all configuration errors.
    Check(Configured),
    /// Print the effective configuration, without secrets.
    Show(Configured),
    /// Print a sample file with every key commented out at its default value.
    Sample,
}

impl ConfigCommand {
    pub(super) fn run(self) -> anyhow::Result<()> {
        match self {
            Self::Check(from) => {
                check_files(&from.load()?).map_err(super::InvalidConfigFile)?;
                super::print_stdout("the configuration is valid\n")
            }
            Self::Show(from) => super::print_stdout(from.sources().show()?),
            Self::Sample => super::print_stdout(Config::sample()),
        }
    }
}

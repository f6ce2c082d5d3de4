//! `ordain doctor`: checks what the services of one process need, and changes nothing.

use std::process::ExitCode;

use clap::Args;
use ordain::deployment::{ServiceName, doctor};

use super::Configured;
use super::serve::service_name;

#[derive(Debug, Args)]
pub(super) struct Doctor {
    #[command(flatten)]
    from: Configured,
    /// Services that the process runs, as for `ordain serve`. Defaults to all.
    #[arg(long, value_name = "NAMES", value_delimiter = ',', value_parser = service_name)]
    services: Vec<ServiceName>,
    /// Print the result as JSON.
    #[arg(long)]
    json: bool,
}

impl Doctor {
    pub(super) fn run(mut self) -> anyhow::Result<ExitCode> {
        self.from.prefer_files_of(&self.services);
        if self.services.is_empty() {
            self.from.prefer_files_of(&[&[ServiceName::Central], ServiceName::ALL].concat());
            self.services.extend(self.from.implied_service());
        }
        let services = if self.services.is_empty() { ServiceName::ALL } else { &self.services };
        let (settings, warnings) = self.from.of_services(services)?;
        warnings.iter().for_each(super::warn);
        let user = doctor::become_service_user(&settings, services, self.from.own_file().as_deref());
        let mut code = ExitCode::SUCCESS;
        super::run_in_system(async {
            let report = doctor::Report::from_iter([user, doctor::examine(&settings, services).await]);
            if !report.is_clean() {
                code = ExitCode::FAILURE;
            }
            match self.json {
                true => super::print_stdout(format_args!("{}\n", serde_json::to_string_pretty(&report)?)),
                false => super::print_stdout(report),
            }
        })?;
        Ok(code)
    }
}

//! `ordain doctor`: checks what the services of one process need, and changes nothing.

use std::process::ExitCode;

use clap::Args;
use ordain::deployment::ServiceName;
use ordain::internal::deployment::doctor;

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
    pub(super) fn run(self) -> anyhow::Result<ExitCode> {
        let mut processes = Vec::new();
        for (from, services) in self.from.per_process(self.services) {
            let services = if services.is_empty() { ServiceName::ALL.to_vec() } else { services };
            let (mut settings, warnings) = from.of_services(&services)?;
            super::state_folder::find_for(&mut settings, &services, from.own_file().as_deref());
            super::configured::warn_of_effective_options(&warnings);
            processes.push((settings, services, from.own_file()));
        }
        let mut reports = Vec::new();
        for (settings, services, file) in &processes {
            reports.push(doctor::become_service_user(settings, services, file.as_deref()));
            // Once one service's data has shown the user, all checks run as that user.
            if !nix::unistd::geteuid().is_root() {
                reports = Vec::from_iter(reports.pop());
                break;
            }
        }
        let mut code = ExitCode::SUCCESS;
        super::run_in_system(async {
            for (settings, services, _) in &processes {
                reports.push(doctor::examine(settings, services).await);
            }
            let report = doctor::Report::from_iter(reports);
            if !report.is_clean() {
                code = ExitCode::FAILURE;
            }
            match self.json {
                true => super::print_stdout(super::client::output::pretty_json(&report)?),
                false => super::print_stdout(report),
            }
        })?;
        Ok(code)
    }
}

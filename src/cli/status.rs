//! `ordain status`: prints the state of a deployment, and exits as a Nagios plugin does.

use std::process::ExitCode;

use clap::Args;
use ordain::internal::deployment::status::{self, Status};

use super::Configured;
use super::client::status::OverApi;

#[derive(Debug, Args)]
pub(super) struct StatusCommand {
    #[command(flatten)]
    from: Configured,
    /// Print the result as JSON.
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    api: OverApi,
}

impl StatusCommand {
    pub(super) fn run(self) -> anyhow::Result<ExitCode> {
        let is_json = self.json;
        // A failure becomes the status unknown. The usual exit codes of a failed command, 1 and 2, would mean warning
        // and critical to Nagios.
        let found = self.read().unwrap_or_else(|error| Status::unknown(super::format_error_chain(&error)));
        match is_json {
            true => super::print_stdout(super::client::output::pretty_json(&found)?)?,
            false => super::print_stdout(&found)?,
        }
        Ok(ExitCode::from(found.exit_code()))
    }

    fn read(self) -> anyhow::Result<Status> {
        let mut found = None;
        super::run_in_system(async {
            found = Some(match self.api.url.clone() {
                Some(url) => self.api.read(url).await?,
                None => status::read(&self.from.for_status()?).await,
            });
            Ok(())
        })?;
        found.ok_or_else(|| anyhow::anyhow!("the status was not read"))
    }
}

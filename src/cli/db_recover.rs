//! `ordain db recover`.

use clap::Args;
use ordain::internal::deployment::recovery::{Request, recover};
use ordain_domain::dns::name::Name;

use super::{Configured, state_folder};

#[derive(Debug, Args)]
pub(super) struct Recover {
    /// Show how the saved version of this zone differs from the database's.
    #[arg(value_parser = absolute)]
    zone: Option<Name>,
    /// Give the zone the records of its saved version.
    #[arg(long, requires = "zone", conflicts_with = "dismiss")]
    apply: bool,
    /// Delete the zone's saved version. Without a zone, end the report of all that needs no decision.
    #[arg(long)]
    dismiss: bool,
    /// Let the hosts use a former primary of PostgreSQL, because the promoted server is lost.
    #[arg(long, conflicts_with_all = ["zone", "dismiss"])]
    former_primary: bool,
    #[command(flatten)]
    from: Configured,
}

fn absolute(text: &str) -> Result<Name, String> {
    Name::parse(&format!("{}.", text.strip_suffix('.').unwrap_or(text))).map_err(|error| error.to_string())
}

impl Recover {
    pub(super) fn run(self) -> anyhow::Result<()> {
        let mut settings = self.from.load()?;
        state_folder::find(&mut settings);
        let request = match self.zone {
            zone if self.dismiss => Request::Dismiss(zone),
            Some(zone) if self.apply => Request::Apply(zone),
            Some(zone) => Request::Show(zone),
            None if self.former_primary => Request::AcceptFormerPrimary,
            None => Request::List,
        };
        let print = |line: &str| drop(super::print_stdout(format_args!("{line}\n")));
        super::run_in_system(async { Ok(recover(&settings, request, &print).await?) })
    }
}

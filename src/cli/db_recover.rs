//! `ordain db recover`.

use clap::{ArgGroup, Args};
use ordain::internal::deployment::recovery::{Choice, Request, recover};
use ordain_domain::dns::name::Name;
use ordain_domain::ids::ProjectId;

use super::{Configured, state_folder};

#[derive(Debug, Args)]
#[command(group(ArgGroup::new("zones")), group(ArgGroup::new("decision")))]
pub(super) struct Recover {
    /// Show how the saved version of this zone differs from the database's.
    #[arg(value_parser = absolute, group = "zones")]
    zone: Option<Name>,
    /// Apply or dismiss the versions of all zones.
    #[arg(long, group = "zones", requires = "decision")]
    all: bool,
    /// Give the zone the records of its saved version, except those written since.
    #[arg(long, requires = "zones", group = "decision")]
    apply: bool,
    /// Give up the zone's version. Without a zone, end the report of all that needs no decision.
    #[arg(long, group = "decision")]
    dismiss: bool,
    /// The owner of an unsigned zone that only an outside name server had. Without other projects, the default is admin.
    #[arg(long, requires = "apply")]
    project: Option<String>,
    /// Apply a signed version although its keys are lost. The zone fails validation while its parent has their DS records.
    #[arg(long, requires = "apply")]
    key_loss: bool,
    /// Revoke all tokens, update keys, shares and transfer offers, after a restore that no ledger has survived.
    #[arg(long, conflicts_with_all = ["zones", "decision", "former_primary"])]
    revoke_credentials: bool,
    /// Use a former primary of PostgreSQL, or a replaced first server, because its successor is lost.
    #[arg(long, conflicts_with_all = ["zones", "decision"])]
    former_primary: bool,
    /// Use another deployment's dump that has replaced the database.
    #[arg(long, conflicts_with_all = ["zones", "decision", "former_primary", "revoke_credentials"])]
    other_database: bool,
    /// Let a copy of the database take the place of its original, which you have stopped for good.
    #[arg(long, conflicts_with_all = ["zones", "decision", "former_primary", "revoke_credentials", "other_database"])]
    replace_original: bool,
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
            _ if self.dismiss && self.all => Request::DismissAll,
            zone if self.dismiss => Request::Dismiss(zone),
            zone if self.apply => {
                let project = self.project.map(ProjectId::new);
                Request::Apply(Choice { zone, project, accepts_key_loss: self.key_loss })
            }
            Some(zone) => Request::Show(zone),
            None if self.former_primary => Request::AcceptFormerPrimary,
            None if self.revoke_credentials => Request::RevokeCredentials,
            None if self.other_database => Request::AcceptOtherDatabase,
            None if self.replace_original => Request::ReplaceOriginal,
            None => Request::List,
        };
        let print = |line: &str| drop(super::print_stdout(format_args!("{line}\n")));
        super::run_in_system(async { Ok(recover(&settings, request, &print).await?) })
    }
}

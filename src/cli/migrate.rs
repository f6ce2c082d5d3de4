//! `ordain migrate`: copies the data of another DNS service into Ordain's database.

use std::fmt::Write as _;
use std::io::Write as _;
use std::path::PathBuf;

use anyhow::{Context as _, anyhow, ensure};
use clap::{Args, Subcommand};
use indicatif::{ProgressBar, ProgressStyle};
use ordain_domain::dns::host_port::HostPort;

use super::Configured;
use crate::cli::migration::{self, Finding, Observer, Options, SourceUrl, Summary};

#[derive(Debug, Subcommand)]
pub(super) enum MigrateCommand {
    /// Copy a Designate database (Yoga to 23) with all ids, owners and timestamps.
    Designate(Designate),
}

#[derive(Debug, Args)]
pub(super) struct Designate {
    /// Designate's database, as in its `connection` option: mysql://USER:PASSWORD@HOST/DATABASE. It is only read.
    #[arg(long, env = "ORDAIN_MIGRATE_FROM", hide_env_values = true, value_name = "URL")]
    from: String,
    #[command(flatten)]
    target: Configured,
    /// List what would be refused or served differently, and write nothing.
    #[arg(long)]
    dry_run: bool,
    /// Compare every zone with an AXFR from Designate's mdns at this address.
    #[arg(long, value_name = "HOST:PORT")]
    verify: Option<HostPort>,
    /// Pool file whose keys replace those of Designate's pools of the same names.
    #[arg(long, value_name = "FILE")]
    pools: Option<PathBuf>,
    /// Migrate in spite of errors, without what is refused.
    #[arg(long)]
    force: bool,
}

impl MigrateCommand {
    pub(super) fn run(self) -> anyhow::Result<()> {
        let Self::Designate(command) = self;
        let config = command.target.load()?;
        // Not parsed by clap, whose error would quote the password.
        let from: SourceUrl =
            command.from.parse().map_err(|problem: String| anyhow!(problem)).context("invalid --from")?;
        super::database_name::print_as("source", format_args!("{from:?}"));
        let mut options = Options::new(from);
        options.dry_run = command.dry_run;
        options.force = command.force;
        options.verify = command.verify;
        options.pools = command.pools.as_deref().map(super::read).transpose()?;
        super::run_in_system(async move {
            let terminal = Terminal::new()?;
            let summary = migration::from_designate(&config, &options, &terminal).await;
            terminal.0.finish_and_clear();
            let summary = summary?;
            super::print_stdout(describe(&summary, options.dry_run))?;
            ensure!(
                summary.errors == 0 || options.force,
                "nothing was migrated: correct the errors above, or pass --force to leave out what is refused"
            );
            Ok(())
        })
    }
}

fn describe(summary: &Summary, dry_run: bool) -> String {
    let totals = [("warnings", summary.warnings), ("errors", summary.errors)];
    let mut text = String::new();
    for (what, count) in summary.counts.iter().chain(&totals) {
        let _never_fails = writeln!(text, "{count:>9} {what}");
    }
    text + match (summary.committed, dry_run) {
        (true, _) => "migrated\n",
        (false, true) => "dry run: nothing was written\n",
        (false, false) => "",
    }
}

/// Prints findings to stdout, and progress to stderr: a bar on a terminal, otherwise a line every 10 000 zones.
struct Terminal(ProgressBar);

impl Terminal {
    fn new() -> anyhow::Result<Self> {
        let style = ProgressStyle::with_template("{wide_bar} {pos}/{len} zones, {eta} left")?;
        Ok(Self(ProgressBar::no_length().with_style(style)))
    }
}

impl Observer for Terminal {
    fn finding(&self, finding: &Finding) {
        // A failure shows when the summary is printed.
        drop(self.0.suspend(|| super::print_stdout(format_args!("{finding}\n"))));
    }

    fn progress(&self, done: u64, total: u64) {
        self.0.set_length(total);
        self.0.set_position(done);
        if self.0.is_hidden() && done > 0 && done.is_multiple_of(10_000) {
            drop(writeln!(std::io::stderr(), "{done}/{total} zones"));
        }
    }
}

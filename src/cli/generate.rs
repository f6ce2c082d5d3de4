//! `ordain completions` and `ordain man`: shell completions and manual pages, generated from the command line's
//! definition.

use std::path::Path;

use anyhow::Context as _;
use clap::CommandFactory as _;
use clap_complete::Shell;

use super::Cli;

pub(super) fn completions(shell: Shell) -> anyhow::Result<()> {
    // The generator panics on a write error, such as a closed pipe.
    let mut script = Vec::new();
    clap_complete::generate(shell, &mut Cli::command(), "ordain", &mut script);
    super::print_stdout(String::from_utf8_lossy(&script))
}

pub(super) fn man_pages(folder: &Path) -> anyhow::Result<()> {
    std::fs::create_dir_all(folder)
        .and_then(|()| clap_mangen::generate_to(Cli::command(), folder))
        .with_context(|| format!("failed to write the manual pages to {}", folder.display()))
}

//! Designate's command names. The binary takes on one of them when it is called through a link of that name.

mod manage;

use std::ffi::OsStr;
use std::path::{Path, PathBuf};

use clap::{CommandFactory as _, FromArgMatches as _, Parser};
use ordain::deployment::ServiceName;

use super::Configured;
use super::serve::{Serve, service_name};

/// Run one of Ordain's services in place of Designate's, by default from /etc/designate/designate.conf.
#[derive(Debug, Parser)]
#[command(version, max_term_width = 110)]
struct Service {
    #[command(flatten)]
    from: Configured,
    /// Has no effect: the log goes to standard error.
    #[arg(long, visible_aliases = ["logfile", "log-dir", "logdir"], value_name = "PATH")]
    log_file: Vec<PathBuf>,
}

/// Runs the command that the program's name stands for, or returns `None` if that is not one of Designate's.
pub(super) fn run(program: &OsStr) -> Option<anyhow::Result<()>> {
    match Path::new(program).file_name()?.to_str()?.strip_prefix("designate-")? {
        "manage" => Some(manage::Manage::parse().run()),
        name => Some(service_name(name).map_err(anyhow::Error::msg).and_then(serve)),
    }
}

fn serve(service: ServiceName) -> anyhow::Result<()> {
    let name = service.as_str();
    let matches = Service::command().display_name(format!("designate-{name} (Ordain)")).get_matches();
    let Service { from, log_file } = Service::from_arg_matches(&matches)?;
    if !log_file.is_empty() {
        super::warn("--log-file and --log-dir have no effect: the log goes to standard error");
    }
    Serve::one(service, from.with_designate_defaults()).run()
}

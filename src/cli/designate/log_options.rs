//! The logging options that oslo.log gives all of Designate's commands.

use clap::Args;
use ordain_config::{LogConfig, LogFormat};

use crate::cli::{self, Configured};

/// Logging.
#[derive(Debug, Default, Args)]
pub(in crate::cli) struct LogOptions {
    /// Log at the debug level.
    #[arg(long, short, overrides_with = "nodebug")]
    debug: bool,
    /// Log at the info level.
    #[arg(long)]
    nodebug: bool,
    /// Log in JSON.
    #[arg(long)]
    use_json: bool,
    /// Append the log to this file instead of standard error.
    #[arg(long, alias = "logfile", value_name = "FILE")]
    log_file: Vec<String>,
    /// Directory of a relative --log-file. Without that, the log is COMMAND.log there.
    #[arg(long, alias = "logdir", value_name = "DIR")]
    log_dir: Vec<String>,
    #[arg(long, hide = true, aliases = ["log-config", "log_config", "log-date-format", "syslog-log-facility"])]
    log_config_append: Vec<String>,
    #[arg(long, hide = true, action = clap::ArgAction::Count, alias = "use-journal")]
    use_syslog: u8,
    #[arg(long = "nouse-syslog", hide = true, action = clap::ArgAction::Count)]
    #[arg(aliases = ["nouse-journal", "nouse-json", "nowatch-log-file", "watch-log-file"])]
    _defaults: u8,
}

impl LogOptions {
    /// Passes the log file on to the configuration, and warns of the options that have no effect.
    pub(super) fn configure(&self, mut from: Configured) -> Configured {
        if !self.log_config_append.is_empty() || self.use_syslog > 0 {
            cli::warn("--use-syslog, --use-journal, --log-config-append and the like have no effect");
        }
        for (key, values) in [("log.file", &self.log_file), ("log.dir", &self.log_dir)] {
            if let Some(value) = values.last() {
                from.set(key, value.clone());
            }
        }
        from
    }

    pub(super) const fn is_debug(&self) -> bool {
        self.debug
    }

    /// Overrides the configuration.
    pub(in crate::cli) fn apply(&self, log: &mut LogConfig) {
        if self.debug {
            log.level = String::from("info,ordain=debug");
        } else if self.nodebug {
            log.level = String::from("info");
        }
        if self.use_json {
            log.format = LogFormat::Json;
        }
    }
}

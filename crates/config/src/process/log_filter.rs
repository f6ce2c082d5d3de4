//! The syntax of `[log] level` and `RUST_LOG`.

use tracing_subscriber::EnvFilter;

/// A text that is not a log filter.
#[derive(Debug, thiserror::Error)]
#[error("\"{directives}\" is not a log level or a list of per-module levels: {reason}")]
pub struct InvalidLogFilter {
    directives: String,
    reason: String,
}

/// Parses a level, or a list of per-module levels.
///
/// # Errors
/// If `directives` cannot be parsed.
pub fn log_filter(directives: &str) -> Result<EnvFilter, InvalidLogFilter> {
    // openraft logs every step, and lapin whole returned messages; their callers log what matters. Later directives take
    // precedence.
    let quiet = "openraft=off,lapin::returned_messages=off";
    EnvFilter::builder()
        .parse(format!("{quiet},{directives}"))
        .map_err(|error| InvalidLogFilter { directives: directives.to_owned(), reason: error.to_string() })
}

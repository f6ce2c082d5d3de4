//! Logging, in human-readable or JSON format, and the metrics and traces of a deployment.
//!
//! Invariants:
//! - Only [`init`] and [`init_with_writer`] set the global subscriber, and only the binary calls them, so tests can
//!   install their own.
//! - An invalid level is rejected before the first line is written.

mod buffer;
mod journal;
mod json;
pub mod metrics;
pub mod operation;
pub mod traces;

use std::io::{self, IsTerminal};

use ordain_config::{InvalidLogFilter, LogConfig, LogFormat, log_filter};
use tracing::subscriber::SetGlobalDefaultError;
use tracing::{Level, Subscriber};
use tracing_subscriber::filter::{FilterExt as _, filter_fn};
use tracing_subscriber::fmt::MakeWriter;
use tracing_subscriber::fmt::format::FmtSpan;
use tracing_subscriber::layer::SubscriberExt;
use tracing_subscriber::{Layer, Registry, fmt};

use self::buffer::LogBuffer;
pub use self::buffer::Logging;

/// The AMQP client logs whole messages and, at trace level, credentials, so it is always filtered out.
const SUPPRESSED_TARGET: &str = "lapin";
/// The target of the lines by which a request can be followed through central and a worker.
pub const REQUEST_LOG: &str = "ordain::request";

/// Where a deployment records metrics and spans. Cheap to clone. The default records nothing.
#[derive(Debug, Clone, Default)]
pub struct Telemetry {
    pub metrics: metrics::Metrics,
    pub tracer: traces::Tracer,
}

/// Logging could not be set up.
#[derive(Debug, thiserror::Error)]
pub enum TelemetryError {
    /// `log.level` or `RUST_LOG` is not a valid filter.
    #[error(transparent)]
    Level(#[from] InvalidLogFilter),
    #[error("failed to start the log writer thread")]
    Thread(#[source] io::Error),
    #[error("logging is already set up")]
    Twice(#[from] SetGlobalDefaultError),
}

/// Sets up logging for the process. Keep the returned guard until exit. `RUST_LOG` overrides the configured level.
///
/// # Errors
/// If the level is invalid, the writer thread cannot be started or logging is already set up.
pub fn init(log: &LogConfig) -> Result<Logging, TelemetryError> {
    let pretty = match log.format {
        LogFormat::Pretty => true,
        LogFormat::Json => false,
        LogFormat::Auto => io::stderr().is_terminal(),
    };
    if journal::is_stderr() {
        let (lines, logging) = LogBuffer::start(io::stderr()).map_err(TelemetryError::Thread)?;
        let lines = journal::Priorities(lines);
        tracing::subscriber::set_global_default(subscriber(pretty, false, &directives(log), lines)?)?;
        return Ok(logging);
    }
    if !pretty {
        return init_with_writer(log, io::stderr());
    }
    let colours = io::stderr().is_terminal();
    tracing::subscriber::set_global_default(subscriber(true, colours, &directives(log), io::stderr)?)?;
    Ok(Logging::unbuffered())
}

/// Like [`init`], for a `writer` that is not a terminal. It is given whole lines.
///
/// # Errors
/// See [`init`].
pub fn init_with_writer(
    log: &LogConfig,
    writer: impl io::Write + Send + 'static,
) -> Result<Logging, TelemetryError> {
    let (lines, logging) = LogBuffer::start(writer).map_err(TelemetryError::Thread)?;
    let pretty = log.format == LogFormat::Pretty;
    tracing::subscriber::set_global_default(subscriber(pretty, false, &directives(log), lines)?)?;
    Ok(logging)
}

/// Writes a line to standard error, with the priority of `level` if that is the journal. A failure is ignored.
pub fn print_stderr(level: Level, line: &str) {
    let line = format!("{line}\n").into_bytes();
    let line = if journal::is_stderr() { journal::with_priority(level, &line) } else { line };
    drop(io::Write::write_all(&mut io::stderr(), &line));
}

fn directives(log: &LogConfig) -> String {
    let rust_log = std::env::var("RUST_LOG").ok().filter(|directives| !directives.is_empty());
    rust_log.unwrap_or_else(|| log.level.clone())
}

fn subscriber<W>(
    pretty: bool,
    colours: bool,
    directives: &str,
    writer: W,
) -> Result<impl Subscriber + use<W>, TelemetryError>
where
    W: for<'w> MakeWriter<'w> + Send + Sync + 'static,
{
    let filter = log_filter(directives)?.and(filter_fn(|line| !line.target().starts_with(SUPPRESSED_TARGET)));
    let lines = fmt::layer().with_writer(writer).with_ansi(colours).with_span_events(FmtSpan::NONE);
    let lines: Box<dyn Layer<Registry> + Send + Sync> = if pretty {
        lines.with_filter(filter).boxed()
    } else {
        lines.fmt_fields(json::JsonFields).event_format(json::JsonEvent).with_filter(filter).boxed()
    };
    Ok(Registry::default().with(lines))
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use parking_lot::Mutex;

    use super::*;

    #[derive(Clone, Default)]
    struct Written(Arc<Mutex<Vec<u8>>>);

    impl io::Write for Written {
        fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
            self.0.lock().extend_from_slice(bytes);
            Ok(bytes.len())
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    fn logged(pretty: bool, directives: &str) -> String {
        logged_by(pretty, directives, || {
            let _span = tracing::info_span!("request", request_id = "req-1").entered();
            tracing::info!(zone_id = "z", "zone created");
            tracing::debug!("not shown at info");
        })
    }

    fn logged_by(pretty: bool, directives: &str, work: impl FnOnce()) -> String {
        let written = Written::default();
        let writer = written.clone();
        let subscriber = subscriber(pretty, false, directives, move || writer.clone()).unwrap();
        tracing::subscriber::with_default(subscriber, work);
        String::from_utf8(written.0.lock().clone()).unwrap()
    }

    #[test]
    fn json_lines_hold_message_fields_and_span() {
        let text = logged(false, "info");
        let line: serde_json::Value = serde_json::from_str(text.trim_end()).unwrap();
        assert_eq!(line["message"], "zone created");
        assert_eq!(line["zone_id"], "z");
        assert_eq!(line["span"]["request_id"], "req-1");
    }

    #[test]
    fn json_lines_hold_any_value() {
        let text = logged_by(false, "info", || {
            let _outer = tracing::info_span!("outer", hidden = true).entered();
            let _inner = tracing::info_span!("inner", of = "a\\b", none = tracing::field::Empty).entered();
            let words = "\"quoted\"\r\n\u{1}ü\u{7f}";
            tracing::warn!(words, shown = %words, debug = ?Some(words), less = -1, more = u64::MAX, is = true, "{words}");
            tracing::info!(part = 0.5, none = f64::NAN);
        });
        let lines: Vec<serde_json::Value> =
            text.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
        let [first, second] = lines.as_slice() else { panic!("{text}") };
        let words = "\"quoted\"\r\n\u{1}ü\u{7f}";
        assert_eq!(
            (&first["words"], &first["shown"], &first["message"]),
            (&words.into(), &words.into(), &words.into())
        );
        assert_eq!(first["debug"], format!("{:?}", Some(words)));
        assert_eq!(
            (&first["less"], &first["more"], &first["is"]),
            (&(-1).into(), &u64::MAX.into(), &true.into())
        );
        assert_eq!((&first["level"], &first["target"]), (&"WARN".into(), &module_path!().into()));
        assert_eq!(first["span"], serde_json::json!({ "name": "inner", "of": "a\\b" }));
        let time = first["timestamp"].as_str().unwrap();
        assert!(time.len() == "2026-12-23T20:44:19.381804Z".len() && time.ends_with('Z'), "{time}");
        assert_eq!((&second["part"], &second["none"]), (&0.5.into(), &"NaN".into()));
    }

    #[test]
    fn pretty_format_is_not_json() {
        let text = logged(true, "info");
        assert!(text.contains("zone created") && serde_json::from_str::<serde_json::Value>(&text).is_err());
    }

    #[test]
    fn amqp_client_logs_are_suppressed() {
        let written = Written::default();
        let writer = written.clone();
        let subscriber =
            subscriber(false, false, "trace,lapin::io_loop=trace", move || writer.clone()).unwrap();
        tracing::subscriber::with_default(subscriber, || {
            tracing::error!(target: "lapin::io_loop", "a password");
        });
        assert!(written.0.lock().is_empty());
    }

    #[test]
    fn directives_filter_log_lines() {
        assert_eq!(logged(false, "warn"), "");
        assert_eq!(logged(false, "warn,ordain_runtime::telemetry=debug").lines().count(), 2);
        let error = subscriber(true, false, "info,ordain=loud", io::sink).err().unwrap();
        assert!(error.to_string().contains("info,ordain=loud"));
    }
}

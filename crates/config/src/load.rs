//! Loads the configuration in layers of increasing precedence: host name, command presets, file, environment.
//!
//! Invariants: the environment is passed in, so two deployments in one process can differ; an empty variable counts as
//! set.

use std::collections::HashMap;
use std::path::{Path, PathBuf};

use ::config::{Config as Layers, Environment, File, FileFormat};
use serde_json::Value;

use crate::designate::Needs;
use crate::parse::reader::read_tree;
use crate::{Settings, ValidationError, format_errors};

/// Only the API logs in to Keystone.
const KEYSTONE_CREDENTIALS: [&str; 2] =
    ["auth.keystone.password", "auth.keystone.application_credential_secret"];

/// A failure to load the configuration.
#[derive(Debug, thiserror::Error)]
pub enum ConfigError {
    /// The file cannot be read.
    #[error("cannot read {}", path.display())]
    Unreadable {
        /// The file's path.
        path: PathBuf,
        /// The I/O error.
        source: std::io::Error,
    },
    /// The file is not valid TOML, or an environment variable name is not a valid key.
    #[error("failed to parse the configuration: {message}")]
    Syntax {
        /// The parser's message, including the position.
        message: String,
    },
    /// One or more keys or values are invalid.
    #[error("the configuration has {} error(s):{}", mistakes.len(), format_errors(mistakes))]
    Mistakes {
        /// All errors, in section order.
        mistakes: Vec<ValidationError>,
    },
}

/// The sources of a configuration.
#[derive(Debug, Clone, Default)]
pub struct Sources {
    /// The optional TOML file.
    pub file: Option<PathBuf>,
    /// Key-value defaults that the file and the environment override.
    pub presets: Vec<(&'static str, String)>,
    /// Environment variables. Only those prefixed with `ORDAIN__` are used.
    pub environment: HashMap<String, String>,
}

impl Sources {
    /// Uses the given file and this process's environment.
    #[must_use]
    pub fn of_process(file: Option<&Path>) -> Self {
        let variables = std::env::vars_os();
        let environment = variables.filter_map(|(k, v)| Some((k.into_string().ok()?, v.into_string().ok()?)));
        Self { file: file.map(Path::to_owned), presets: Vec::new(), environment: environment.collect() }
    }

    /// The presets of `ordain dev`: loopback listeners, all data under one directory, a raised zone quota and metrics
    /// on the API's port. Environment variables override them.
    #[must_use]
    pub fn dev(data_dir: &Path) -> Self {
        let inside = |name: &str| data_dir.join(name).to_string_lossy().into_owned();
        let presets = vec![
            ("api.listen", String::from("127.0.0.1:9001")),
            ("api.console", String::from("true")),
            ("mdns.listen", String::from("127.0.0.1:5354")),
            ("database.url", format!("sqlite:{}", inside("ordain.db"))),
            ("coordinator.state_path", inside("coordinator")),
            ("central.quotas.zones", String::from("1000")),
            ("metrics.on_api", String::from("true")),
        ];
        Self { presets, ..Self::of_process(None) }
    }

    /// Merges all layers and validates the result. Keystone's credentials are required only if the process `needs`
    /// them.
    ///
    /// # Errors
    /// See [`ConfigError`].
    pub fn settings(&self, needs: Needs) -> Result<Settings, ConfigError> {
        let mut tree = self.tree()?;
        if let Some(sections) = tree.as_object_mut().filter(|_| needs.ignores_database) {
            sections.remove("database");
        }
        let (settings, findings) = read_tree(tree, Settings::read);
        let mut errors = findings.errors;
        errors.retain(|error| needs.login || !KEYSTONE_CREDENTIALS.contains(&error.path.as_str()));
        if errors.is_empty() { Ok(settings) } else { Err(ConfigError::Mistakes { mistakes: errors }) }
    }

    /// Renders the effective configuration as TOML, for `config show`.
    ///
    /// # Errors
    /// See [`ConfigError`]. An invalid configuration is not rendered.
    pub fn show(&self) -> Result<String, ConfigError> {
        self.settings(Needs::EVERYTHING)?;
        Ok(Settings::show(self.tree()?))
    }

    fn tree(&self) -> Result<Value, ConfigError> {
        self.tree_on(host_name())
    }

    /// Merges the layers, with `host` as the default of `node.host`.
    pub(super) fn tree_on(&self, host: Option<String>) -> Result<Value, ConfigError> {
        let mut layers = Layers::builder();
        if let Some(host) = host {
            layers = layers.set_default("node.host", host).map_err(syntax)?;
        }
        for (key, value) in &self.presets {
            layers = layers.set_default(*key, value.as_str()).map_err(syntax)?;
        }
        if let Some(path) = &self.file {
            let text = std::fs::read_to_string(path)
                .map_err(|source| ConfigError::Unreadable { path: path.clone(), source })?;
            layers = layers.add_source(File::from_str(&text, FileFormat::Toml));
        }
        let environment = Environment::with_prefix("ORDAIN")
            .prefix_separator("__")
            .separator("__")
            .source(Some(self.environment.clone()));
        layers.add_source(environment).build().and_then(Layers::try_deserialize).map_err(syntax)
    }
}

/// Converts a parser error, dropping the source excerpt, which may contain a password.
#[expect(clippy::needless_pass_by_value, reason = "signature required by map_err")]
fn syntax(error: ::config::ConfigError) -> ConfigError {
    let message = error.to_string();
    let is_quoted = |line: &&str| {
        line.split_once('|')
            .is_some_and(|(number, _)| number.trim().parse::<u32>().is_ok() || number.trim().is_empty())
    };
    let other_lines: Vec<&str> = message.lines().filter(|line| !is_quoted(line)).map(str::trim).collect();
    ConfigError::Syntax { message: other_lines.join(", ") }
}

pub(super) fn host_name() -> Option<String> {
    let name = nix::unistd::gethostname().ok()?.into_string().ok()?;
    let name = name.trim();
    (!name.is_empty()).then(|| name.to_owned())
}

#[cfg(test)]
mod tests {
    use std::io::Write;
    use std::time::Duration;

    use super::*;
    use crate::DatabaseUrl;

    #[test]
    fn syntax_error_omits_source_line() {
        for file in [
            "[database]\nurl = \"postgresql://u:hunter2@h/d\nx = 1\n",
            "[a]\nb = [\"amqp://u:hunter2@h\" c\n",
        ] {
            let (sources, _temp) = sources(file, &[]);
            let message = sources.settings(Needs::EVERYTHING).unwrap_err().to_string();
            assert!(message.contains("line 2"), "{message}");
            assert!(!message.contains("hunter2"), "{message}");
        }
    }

    fn sources(file: &str, environment: &[(&str, &str)]) -> (Sources, tempfile::NamedTempFile) {
        let mut temp = tempfile::NamedTempFile::new().unwrap();
        temp.write_all(file.as_bytes()).unwrap();
        let environment = environment.iter().map(|(k, v)| ((*k).to_owned(), (*v).to_owned())).collect();
        (Sources { file: Some(temp.path().to_owned()), environment, ..Sources::default() }, temp)
    }

    #[test]
    fn environment_overrides_file_overrides_defaults() {
        let file =
            "[worker]\nbatch_window = \"2s\"\nthreshold_percentage = 50\n[central.quotas]\nzones = 7\n";
        let (sources, _file) = sources(
            file,
            &[
                ("ORDAIN__WORKER__BATCH_WINDOW", "250ms"),
                ("ORDAIN__PRODUCER__ZONE_PURGE__BATCH_SIZE", "5"),
                ("ORDAIN__MDNS__LISTEN", "127.0.0.1:53,[::1]:53"),
                ("ORDAIN_CONFIG", "not a key"),
                ("PATH", "/bin"),
            ],
        );
        let config = sources.settings(Needs::EVERYTHING).unwrap();
        assert_eq!(config.worker.batch_window, Duration::from_millis(250));
        assert_eq!(config.worker.threshold_percentage, 50);
        assert_eq!(config.central.quotas.zones, 7);
        assert_eq!(config.central.quotas.zone_records, 500);
        assert_eq!(config.producer.zone_purge.batch_size, 5);
        assert_eq!(config.mdns.listen.len(), 2);
    }

    #[test]
    fn reports_errors_from_all_layers() {
        let (sources, _file) = sources(
            "[api]\nlisten = 5\ncolour = 1\n",
            &[("ORDAIN__LOG__FORMAT", "xml"), ("ORDAIN__LGO__LEVEL", "x")],
        );
        let error = sources.settings(Needs::EVERYTHING).unwrap_err().to_string();
        for part in ["4 error(s)", "api.listen", "api.colour", "log.format", "lgo"] {
            assert!(error.contains(part), "{error}");
        }
        assert!(sources.show().is_err());
    }

    #[test]
    fn malformed_and_missing_files_have_distinct_errors() {
        let (broken, _file) = sources("[api\n", &[]);
        assert!(matches!(broken.settings(Needs::EVERYTHING), Err(ConfigError::Syntax { .. })));
        let absent = Sources { file: Some(PathBuf::from("/nonexistent/ordain.toml")), ..Sources::default() };
        assert!(matches!(absent.settings(Needs::EVERYTHING), Err(ConfigError::Unreadable { .. })));
    }

    #[test]
    fn empty_sources_set_only_host_name() {
        let config = Sources::default().settings(Needs::EVERYTHING).unwrap();
        assert!(!config.node.host.is_empty());
        assert_eq!(Settings { node: Settings::default().node, ..config }, Settings::default());
    }

    #[test]
    fn dev_presets_use_loopback_and_can_be_overridden() {
        let mut sources = Sources { environment: HashMap::new(), ..Sources::dev(Path::new("data")) };
        let config = sources.settings(Needs::EVERYTHING).unwrap();
        assert!(
            config.api.listen.iter().chain(&config.mdns.listen).all(|address| address.ip().is_loopback())
        );
        assert_eq!(config.database.url, DatabaseUrl::SqliteFile(PathBuf::from("data/ordain.db")));
        assert_eq!(config.central.quotas.zones, 1000);
        sources.environment.insert("ORDAIN__CENTRAL__QUOTAS__ZONES".into(), "10".into());
        assert_eq!(sources.settings(Needs::EVERYTHING).unwrap().central.quotas.zones, 10);
    }

    #[test]
    fn show_prints_effective_values() {
        let (sources, _file) = sources("[worker]\nbatch_window = \"2s\"\n", &[]);
        assert!(sources.show().unwrap().contains("batch_window = \"2s\""));
    }
}

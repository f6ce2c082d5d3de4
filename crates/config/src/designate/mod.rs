//! Reads Designate's configuration files, and maps their options to Ordain's keys.
//!
//! Invariants:
//! - Running from these files and converting them use one mapping.
//! - Every option in a file is mapped or reported in a warning.
//! - A problem stops only the processes that need the option, since one file usually serves all services.
//! - Errors and warnings name the file, line and option, and never quote a secret.

mod connections;
mod coordination;
mod keystone;
mod mapper;
mod options;
mod services;
mod table;
#[cfg(test)]
mod tests;

use std::path::{Path, PathBuf};

use serde_json::Value;

use self::mapper::{Mapper, Problem};
use self::options::Options;
pub(super) use self::services::own_option;
use super::load::{ConfigError, Sources, host_name};
use super::parse::reader::read_tree;
use super::{Settings, ValidationError};

/// The name of the producers' `[coordinator] state_path` in Designate's `state_path`.
pub const COORDINATOR_FOLDER: &str = "ordain-coordinator";

/// One argument of the command line.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Input {
    /// `--config-file`
    File(PathBuf),
    /// `--config-dir`: the directory's `*.conf` files in name order.
    Directory(PathBuf),
}

/// The parts of the configuration that a command uses. A problem in another part is only a warning.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Needs {
    api: bool,
    /// Keystone's service user must have a password.
    pub(super) login: bool,
    database: bool,
    /// `[database]` is not even validated.
    pub(super) ignores_database: bool,
    coordinator: Role,
}

/// How a command uses the Raft cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Role {
    Unused,
    /// It shows or checks the settings.
    Inspector,
    Client,
    Node,
}

impl Needs {
    /// For a command that uses at most the broker.
    pub const NOTHING: Self = Self {
        api: false,
        login: false,
        database: false,
        ignores_database: false,
        coordinator: Role::Unused,
    };
    /// For a command that opens the database.
    pub const DATABASE: Self = Self { database: true, ..Self::NOTHING };
    /// For a command that manages the Raft cluster.
    pub const CLUSTER: Self = Self { coordinator: Role::Client, ..Self::NOTHING };
    /// For printing the configuration.
    pub const PRINT: Self = Self { api: true, coordinator: Role::Inspector, ..Self::DATABASE };
    /// For a process that may use every part of the configuration.
    pub const EVERYTHING: Self = Self { login: true, ..Self::PRINT };
    /// For checking the configuration.
    pub const CHECK: Self = Self::EVERYTHING;

    /// For a process that runs the services with these names.
    #[must_use]
    pub fn of_services(names: &[&str]) -> Self {
        Self {
            api: names.contains(&"api"),
            login: names.contains(&"api"),
            database: names.contains(&"central") || names.contains(&"mdns"),
            ignores_database: false,
            coordinator: if names.contains(&"producer") { Role::Node } else { Role::Unused },
        }
    }

    /// For a process that opens no database. [`Sources::settings`] then leaves `[database]` at its defaults, so an
    /// error in that section does not stop the process.
    #[must_use]
    pub const fn ignoring_database(self) -> Self {
        Self { ignores_database: true, ..self }
    }

    fn includes(self, key: &str) -> bool {
        match key.split('.').next() {
            Some("api" | "auth" | "cors" | "neutron") => self.api,
            Some("database") => self.database,
            Some("coordinator") => match self.coordinator {
                Role::Node => true,
                Role::Client => key != coordination::LISTEN,
                Role::Inspector => ![coordination::KIND, coordination::LISTEN].contains(&key),
                Role::Unused => false,
            },
            _ => true,
        }
    }
}

/// Designate's configuration files.
#[derive(Debug, Clone)]
pub struct Files {
    /// The files and directories, from the lowest precedence to the highest.
    pub inputs: Vec<Input>,
    /// Where `designate.conf` is found if no input is a file, and `designate.conf.d` if none is a directory.
    pub default_directory: PathBuf,
}

/// A configuration read from Designate's files.
#[derive(Clone)]
pub struct Loaded {
    /// The configuration.
    pub settings: Settings,
    /// Options that have no effect, or another one than in Designate.
    pub warnings: Vec<String>,
    /// `[DEFAULT] state_path`, unless its value is invalid.
    pub state_path: Option<PathBuf>,
    /// The keys that are set, including secrets.
    tree: Value,
}

impl std::fmt::Debug for Loaded {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Loaded").field("warnings", &self.warnings).finish_non_exhaustive()
    }
}

impl Files {
    /// Uses `/etc/designate` as the default directory.
    #[must_use]
    pub fn new(inputs: Vec<Input>) -> Self {
        Self { inputs, default_directory: PathBuf::from("/etc/designate") }
    }

    /// Reads the files and the `OS_SECTION__KEY` variables in the environment of `overrides`. Ordain's own keys in
    /// `overrides` take precedence over both.
    ///
    /// # Errors
    /// If a file is unreadable or malformed, or an option that the command `needs` is invalid.
    pub fn load(&self, overrides: &Sources, needs: Needs) -> Result<Loaded, ConfigError> {
        self.load_over(None, overrides, needs)
    }

    /// Like [`Self::load`]. The TOML file `base` supplies the keys that no option sets, in place of Designate's defaults.
    ///
    /// # Errors
    /// See [`Self::load`].
    pub fn load_over(
        &self,
        base: Option<&Path>,
        overrides: &Sources,
        needs: Needs,
    ) -> Result<Loaded, ConfigError> {
        let above = overrides.tree_on(None)?;
        let mut overridden =
            Sources { file: base.map(Path::to_owned), ..Sources::default() }.tree_on(None)?;
        let mut mapper = Mapper::new(Options::read(self, &overrides.environment)?);
        table::map(&mut mapper);
        connections::map(&mut mapper);
        keystone::map(&mut mapper);
        services::map(&mut mapper);
        coordination::map(&mut mapper, needs.coordinator, |key| has(&above, key) || has(&overridden, key));
        let state_path = connections::optional_state_path(&mut mapper).map(PathBuf::from);
        let Mapper { options, mut tree, origins, mut problems, mut warnings } = mapper;
        if let Some(base) = base {
            let failed = problems.iter().map(|problem| (&problem.key, &problem.place));
            for (key, place) in origins.iter().chain(failed) {
                if remove(&mut overridden, key).is_some() {
                    warnings.push(format!("{place} overrides {key} of {}", base.display()));
                }
            }
        }
        merge(&mut overridden, above);
        let is_overridden = |key: &str| has(&overridden, key);
        problems.retain(|problem| !is_overridden(&problem.key));
        merge(&mut tree, overridden.clone());
        let (mut settings, findings) = read_tree(with_host(tree.clone()), Settings::read);
        settings.written.is_designate = true;
        for ValidationError { path: key, problem } in findings.errors {
            if problems.iter().all(|known| known.key != key) {
                let origin = origins.get(&key).filter(|_| !is_overridden(&key));
                let place = origin.map_or_else(|| key.clone(), |origin| format!("{origin} ({key})"));
                // The file of a service other than the API need not have the password.
                if key != keystone::PASSWORD_KEY || needs.login {
                    problems.push(Problem { key, place, problem });
                } else if needs.api {
                    warnings.push(format!("{place}: {problem}"));
                }
            }
        }
        let mut errors = Vec::new();
        for Problem { key, place, problem } in problems {
            match needs.includes(&key) {
                true => errors.push(ValidationError { path: place, problem }),
                false => warnings.push(format!("{place}: {problem}")),
            }
        }
        if !errors.is_empty() {
            return Err(ConfigError::Mistakes { mistakes: errors });
        }
        warnings.extend(options.unused().map(|(section, key, place)| match table::hint(section, key) {
            Some(hint) => format!("{place} has no effect: {hint}"),
            None => format!("{place} has no effect"),
        }));
        Ok(Loaded { settings, warnings, state_path, tree })
    }
}

impl Loaded {
    /// Renders the equivalent TOML file, including passwords.
    #[must_use]
    pub fn to_toml(&self) -> String {
        // The tree has only strings, integers, booleans, lists and tables.
        toml::to_string(&self.tree).unwrap_or_default()
    }

    /// Renders the effective value of every key, without secrets.
    #[must_use]
    pub fn show(&self) -> String {
        Settings::show(with_host(self.tree.clone()))
    }
}

/// Adds the system's host name, which a converted file must not contain.
fn with_host(tree: Value) -> Value {
    let mut base = serde_json::json!({"node": {"host": host_name()}});
    merge(&mut base, tree);
    base
}

/// The JSON pointer of a dotted path.
fn pointer(key: &str) -> String {
    format!("/{}", key.replace('.', "/"))
}

fn has(tree: &Value, key: &str) -> bool {
    tree.pointer(&pointer(key)).is_some()
}

fn remove(tree: &mut Value, key: &str) -> Option<Value> {
    let (section, name) = key.rsplit_once('.')?;
    tree.pointer_mut(&pointer(section))?.as_object_mut()?.remove(name)
}

fn merge(base: &mut Value, over: Value) {
    match (base, over) {
        (Value::Object(base), Value::Object(over)) => {
            for (key, value) in over {
                merge(base.entry(key).or_insert(Value::Null), value);
            }
        }
        (base, over) => *base = over,
    }
}

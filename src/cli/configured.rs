//! The options that locate the configuration: Ordain's TOML file, and Designate's files and directories.
//!
//! Invariants:
//! - A configuration that the command line names wins over a file that the environment names.
//! - Outside the container image, a unit's file is searched for only if no option or variable configures anything.
//! - A command that reads a unit's file also gets the unit's variables, unless its own environment overrides them.

use std::path::{Path, PathBuf};

use clap::builder::{OsStringValueParser, TypedValueParser as _};
use clap::error::ErrorKind;
use clap::parser::ValueSource;
use clap::{Arg, ArgAction, ArgMatches, Args, Command, FromArgMatches, value_parser};
use ordain::deployment::ServiceName;
use ordain_config::designate::{Files, Input, Loaded, Needs};
use ordain_config::load::{ConfigError, Sources};
use ordain_config::{DatabaseUrl, Settings, ValidationError};
use ordain_store::Store;

use super::{default_files, unit_files};

/// The services whose configuration names the database.
const WITH_DATABASE: &[ServiceName] = &[ServiceName::Central, ServiceName::Mdns];
const WITHOUT_DATABASE: &[ServiceName] =
    &[ServiceName::Producer, ServiceName::Api, ServiceName::Worker, ServiceName::Sink];

/// Location of the configuration.
#[derive(Debug, Clone, Args)]
pub(super) struct Configured {
    // First, because the other fields remove their values from the matches.
    #[command(flatten)]
    origin: Origin,
    /// Configuration file (TOML); every key can also be set as `ORDAIN__SECTION__KEY`.
    #[arg(long, env = "ORDAIN_CONFIG", value_name = "FILE")]
    #[arg(value_parser = OsStringValueParser::new().map(PathBuf::from))]
    config: Option<PathBuf>,
    /// Data directory of `ordain dev`, in place of a configuration file.
    #[arg(long, value_name = "DIR", value_parser = super::dev::existing_data_dir)]
    data_dir: Option<PathBuf>,
    #[command(flatten)]
    designate: DesignateInputs,
    /// Variables that take precedence over the environment.
    #[arg(skip)]
    overrides: Vec<(String, String)>,
    /// Without any configuration, the built-in defaults apply instead of the file of `ordain init`.
    #[arg(skip)]
    ignores_init_file: bool,
    /// The services whose file may apply on a host that has one for each, in the order of preference.
    #[arg(skip = [WITH_DATABASE, WITHOUT_DATABASE].concat())]
    services: Vec<ServiceName>,
}

impl Configured {
    /// Overrides the key with this dotted path, whatever else sets it.
    pub(super) fn set(&mut self, key: &str, value: String) {
        self.overrides.push((format!("ORDAIN__{}", key.replace('.', "__").to_uppercase()), value));
    }

    /// For a command that must not depend on a server that is set up on this host.
    pub(super) const fn ignore_init_file(&mut self) {
        self.ignores_init_file = true;
    }

    /// For a command about these services: without any configuration, the file of the first one on this host applies.
    pub(super) fn prefer_files_of(&mut self, services: &[ServiceName]) {
        if !services.is_empty() {
            self.services = services.to_vec();
        }
    }

    /// Returns the configurations to check, each with its services. That is `services` with this configuration or, if
    /// nothing names one on a host with a file for each service, each of those files. No services means all.
    pub(super) fn per_process(mut self, services: Vec<ServiceName>) -> Vec<(Self, Vec<ServiceName>)> {
        self.prefer_files_of(&services);
        let mut processes = Vec::new();
        if unit_files::is_split_host() && default_files::of_image().is_none() {
            for service in &self.services {
                let own = Self { services: vec![*service], ..self.clone() };
                if own.default_file().is_some() {
                    processes.push((own, vec![*service]));
                }
            }
        }
        if processes.is_empty() { vec![(self, services)] } else { processes }
    }

    /// Reads /etc/designate even if no option names one of Designate's files.
    pub(super) fn with_designate_defaults(mut self) -> Self {
        if self.designate.0.is_empty() && self.data_dir.is_none() {
            self.designate.0 =
                default_inputs(&Files::new(Vec::new()).default_directory, self.config.is_some());
            // Nothing named these files, so ORDAIN_CONFIG overrides them.
            self.origin.is_variable = false;
        }
        self
    }

    /// Loads the configuration for a command that opens the database, and prints which database that is.
    pub(super) fn load(&self) -> Result<Settings, ConfigError> {
        let (settings, warnings) = self.read(Needs::DATABASE, true)?;
        super::database_name::print(&settings.database.url);
        warnings.iter().for_each(super::warn);
        Ok(settings)
    }

    /// Loads the configuration and prints its warnings.
    pub(super) fn settings(&self, needs: Needs) -> Result<Settings, ConfigError> {
        let (settings, warnings) = self.read(needs, true)?;
        warnings.iter().for_each(super::warn);
        Ok(settings)
    }

    /// Loads the configuration for `ordain status`.
    pub(super) fn for_status(&self) -> Result<Settings, ConfigError> {
        let (settings, warnings) = self.read(Needs::DATABASE, true)?;
        warn_of_effective_options(&warnings);
        Ok(settings)
    }

    /// Loads the configuration for these services, and returns its warnings.
    pub(super) fn of_services(
        &self,
        services: &[ServiceName],
    ) -> Result<(Settings, Vec<String>), ConfigError> {
        let needs_database = services.iter().any(|service| service.needs_database());
        let names: Vec<_> = services.iter().map(|service| service.as_str()).collect();
        self.read(Needs::of_services(&names), needs_database)
    }

    fn read(&self, needs: Needs, with_database: bool) -> Result<(Settings, Vec<String>), ConfigError> {
        self.announce()?;
        let (mut settings, warnings) = match self.designate(self.base_file(), needs)? {
            Some(mut loaded) => {
                loaded.settings.designate_state_path = loaded.state_path;
                (loaded.settings, loaded.warnings)
            }
            None if with_database => (self.sources().settings(needs)?, Vec::new()),
            None => (self.sources().settings(needs.ignoring_database())?, Vec::new()),
        };
        settings.is_for_testing = self.data_dir.is_some();
        if !with_database {
            settings.database = Settings::default().database;
        }
        if let DatabaseUrl::Postgres(url) = &settings.database.url
            && let Some(problem) = Store::url_problem(url.secret())
        {
            return Err(ConfigError::Mistakes {
                mistakes: vec![ValidationError { path: "database.url".into(), problem }],
            });
        }
        if needs == Needs::DATABASE && !self.ignores_init_file {
            self.expect_cluster_database(&settings)?;
        }
        Ok((settings, warnings))
    }

    /// Fails if a command on a cluster's host would fall back to the built-in database, which no service there uses.
    fn expect_cluster_database(&self, settings: &Settings) -> Result<(), ConfigError> {
        let is_built_in = settings.database.url == Settings::default().database.url;
        let is_meant = self.own_file().is_some_and(|file| !unit_files::is_read_by(&file, ServiceName::ALL));
        let is_in_use = self.own_file().is_some_and(|file| unit_files::is_read_by(&file, WITH_DATABASE));
        if !is_built_in
            || is_meant
            || is_in_use
            || !self.designate.0.is_empty()
            || !unit_files::is_cluster_host()
        {
            return Ok(());
        }
        let problem = "is not set, although this host runs services of a cluster; run this command on a host of central, \
                       and name its file with --config";
        let mistake = ValidationError { path: "database.url".into(), problem: problem.into() };
        Err(ConfigError::Mistakes { mistakes: vec![mistake] })
    }

    pub(super) fn show(&self) -> Result<String, ConfigError> {
        self.announce()?;
        let Some(loaded) = self.designate(self.base_file(), Needs::PRINT)? else {
            return self.sources().show();
        };
        loaded.warnings.iter().for_each(super::warn);
        Ok(loaded.show())
    }

    /// The TOML file that is the whole configuration, if there is one.
    pub(super) fn toml_file(&self) -> Option<PathBuf> {
        self.sources().file.filter(|_| self.designate.0.is_empty() && self.data_dir.is_none())
    }

    pub(super) fn convert(&self) -> anyhow::Result<String> {
        let Some(loaded) = self.designate(None, Needs::PRINT)? else {
            anyhow::bail!("name the files to convert with --config-file or --config-dir");
        };
        loaded.warnings.iter().for_each(super::warn);
        Ok(loaded.to_toml())
    }

    /// The file of `ORDAIN_CONFIG`, which Designate's files override if the command line names them.
    fn base_file(&self) -> Option<&Path> {
        let applies = self.origin.is_variable && self.data_dir.is_none();
        self.config.as_deref().filter(|path| applies && !path.as_os_str().is_empty())
    }

    /// The TOML file that overrides Designate's files, or that is the whole configuration.
    pub(super) fn own_file(&self) -> Option<PathBuf> {
        let is_overridden = self.origin.is_variable && !self.designate.0.is_empty();
        let is_used = self.data_dir.is_none() && !is_overridden;
        self.default_file().or_else(|| self.config.clone().filter(|_| is_used))
    }

    /// The file that applies because nothing names a configuration.
    fn default_file(&self) -> Option<PathBuf> {
        let is_variable = self.origin.is_variable;
        let is_unset = self.config.as_ref().is_none_or(|path| is_variable && path.as_os_str().is_empty());
        if !is_unset || !self.designate.0.is_empty() || self.data_dir.is_some() {
            return None;
        }
        let searches = !self.ignores_init_file && self.config.is_none() && !unit_files::has_other_variables();
        default_files::of_image().or_else(|| if searches { unit_files::find(&self.services) } else { None })
    }

    /// A service's stderr is a log, so it gets no plain line.
    fn announce(&self) -> Result<(), ConfigError> {
        if let Some(file) = self.default_file()
            && !self.ignores_init_file
        {
            default_files::announce(&file)?;
        }
        // A command that systemd starts has the variables already, even if only root may read their file.
        if let Err(error) = self.unit_variables()
            && !default_files::has_key_variables()
        {
            let file = default_files::of_init().with_file_name("environment");
            super::warn(format_args!(
                "the service also gets the variables of {}, which this command cannot read: {error}",
                file.display()
            ));
        }
        Ok(())
    }

    /// The variables that systemd adds, if a unit reads this command's file. Any other file may be another deployment's.
    fn unit_variables(&self) -> std::io::Result<Vec<(String, String)>> {
        match self.own_file() {
            Some(file) if !self.ignores_init_file && unit_files::is_read_by(&file, ServiceName::ALL) => {
                unit_files::variables_beside(&file)
            }
            _ => Ok(Vec::new()),
        }
    }

    fn sources(&self) -> Sources {
        let mut sources = self
            .data_dir
            .as_deref()
            .map_or_else(|| Sources::of_process(self.own_file().as_deref()), Sources::dev);
        // Backwards, because the last line for a variable wins.
        for (name, value) in self.unit_variables().unwrap_or_default().into_iter().rev() {
            sources.environment.entry(name).or_insert(value);
        }
        sources.environment.extend(self.overrides.iter().cloned());
        sources
    }

    fn designate(&self, base: Option<&Path>, needs: Needs) -> Result<Option<Loaded>, ConfigError> {
        let inputs = &self.designate.0;
        (!inputs.is_empty())
            .then(|| Files::new(inputs.clone()).load_over(base, &self.sources(), needs))
            .transpose()
    }
}

/// Prints the warnings that a diagnosis needs. `config check` and each start list the options without effect, of which
/// a real `designate.conf` has dozens.
pub(super) fn warn_of_effective_options(warnings: &[String]) {
    warnings.iter().filter(|warning| !warning.contains("has no effect")).for_each(super::warn);
}

/// Where the value of `--config` came from, which a derived parser would lose. It adds no options.
#[derive(Debug, Clone)]
struct Origin {
    is_variable: bool,
}

impl Args for Origin {
    fn augment_args(command: Command) -> Command {
        command
    }

    fn augment_args_for_update(command: Command) -> Command {
        command
    }
}

impl FromArgMatches for Origin {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let source = matches.value_source("config");
        // `conflicts_with` would also refuse the variable.
        if source == Some(ValueSource::CommandLine) && matches.contains_id("data_dir") {
            let message = "the argument '--data-dir <DIR>' cannot be used with '--config <FILE>'";
            return Err(clap::Error::raw(ErrorKind::ArgumentConflict, message));
        }
        Ok(Self { is_variable: source == Some(ValueSource::EnvVariable) })
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        *self = Self::from_arg_matches(matches)?;
        Ok(())
    }
}

/// The default file and directory. The file may be missing only if there is other configuration, so that a service
/// never starts on Designate's defaults alone.
fn default_inputs(directory: &Path, has_own_file: bool) -> Vec<Input> {
    let (file, more) = (directory.join("designate.conf"), directory.join("designate.conf.d"));
    let file = (file.exists() || !(has_own_file || more.exists())).then_some(Input::File(file));
    file.into_iter().chain(more.exists().then_some(Input::Directory(more))).collect()
}

/// `--config-file` and `--config-dir` in the order given, which a derived parser would lose.
#[derive(Debug, Clone)]
struct DesignateInputs(Vec<Input>);

impl Args for DesignateInputs {
    fn augment_args(command: Command) -> Command {
        let path = |name: &'static str, value: &'static str, help: &'static str| {
            let argument = Arg::new(name).long(name).value_name(value).help(help);
            argument.action(ArgAction::Append).value_parser(value_parser!(PathBuf))
        };
        command
            .arg(path(
                "config-file",
                "FILE",
                "Designate configuration file (INI); repeatable. --config overrides it",
            ))
            .arg(path("config-dir", "DIR", "Directory of Designate *.conf files; repeatable"))
    }

    fn augment_args_for_update(command: Command) -> Command {
        Self::augment_args(command)
    }
}

impl FromArgMatches for DesignateInputs {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let given = |name, input: fn(PathBuf) -> Input| {
            let paths = matches.get_many::<PathBuf>(name).into_iter().flatten().cloned();
            matches.indices_of(name).into_iter().flatten().zip(paths.map(input))
        };
        let mut inputs: Vec<_> =
            given("config-file", Input::File).chain(given("config-dir", Input::Directory)).collect();
        inputs.sort_by_key(|(position, _)| *position);
        Ok(Self(inputs.into_iter().map(|(_, input)| input).collect()))
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        *self = Self::from_arg_matches(matches)?;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn default_file_is_required_unless_there_is_other_configuration() {
        let folder = tempfile::tempdir().unwrap();
        let (file, more) = (folder.path().join("designate.conf"), folder.path().join("designate.conf.d"));
        assert_eq!(default_inputs(folder.path(), false), [Input::File(file.clone())]);
        assert_eq!(default_inputs(folder.path(), true), []);
        std::fs::create_dir(&more).unwrap();
        assert_eq!(default_inputs(folder.path(), false), [Input::Directory(more.clone())]);
        std::fs::write(&file, "").unwrap();
        assert_eq!(default_inputs(folder.path(), true), [Input::File(file), Input::Directory(more)]);
    }
}

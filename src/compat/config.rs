//! The released ways to load a configuration, which [`Sources::settings`] and [`Settings::from_tree`] replace.

use serde_json::Value;

use crate::config::designate::Needs;
use crate::config::load::{ConfigError, Sources};
use crate::config::{Config, Settings, ValidationError};

impl Sources {
    /// Merges all layers, validates the result and returns the keys of [`Config`].
    ///
    /// # Errors
    /// See [`ConfigError`].
    #[doc(hidden)]
    pub fn load(&self) -> Result<Config, ConfigError> {
        self.load_settings().map(|settings| settings.config)
    }

    /// Merges all layers and validates the result.
    ///
    /// # Errors
    /// See [`ConfigError`].
    #[doc(hidden)]
    pub fn load_settings(&self) -> Result<Settings, ConfigError> {
        self.settings(Needs::EVERYTHING)
    }

    /// Loads the settings of a process that opens no database: `[database]` is not read.
    ///
    /// # Errors
    /// See [`ConfigError`].
    #[doc(hidden)]
    pub fn load_without_database(&self) -> Result<Settings, ConfigError> {
        self.settings(Needs::EVERYTHING.ignoring_database())
    }

    /// Loads the settings for `needs`, and reads `[database]` only `with_database`.
    ///
    /// # Errors
    /// See [`ConfigError`].
    #[doc(hidden)]
    pub fn load_for(&self, needs: Needs, with_database: bool) -> Result<Settings, ConfigError> {
        self.settings(if with_database { needs } else { needs.ignoring_database() })
    }
}

impl Config {
    /// Parses and validates a tree of sections and keys.
    ///
    /// # Errors
    /// Returns all validation errors.
    #[doc(hidden)]
    pub fn from_tree(tree: Value) -> Result<Self, Vec<ValidationError>> {
        Settings::from_tree(tree).map(|settings| settings.config)
    }
}

//! Edits the pool of a site that `ordain init` set up, wherever that site keeps it.
//!
//! Invariant: nothing changes before [`PoolEditor::save`].

use std::path::{Path, PathBuf};

use anyhow::Context as _;
use ordain::internal::deployment::{read_pools, stored_pools};
use ordain_config::files::pool_file::PoolSpec;
use ordain_config::{DatabaseUrl, Settings};

use super::{edit, files, remove};
use crate::cli::{inspect, pool, read, run_in_system};

const NO_FILE: &str = "the configuration has no [pools] file, and neither it nor its file `environment` names a cluster's database";

pub(super) enum PoolEditor {
    /// The only pool of a file, whose comments stay.
    File { path: PathBuf, before: String, text: String },
    /// The default pool of a database that alone keeps the pools.
    Database { before: Box<PoolSpec>, spec: Box<PoolSpec> },
}

/// Returns the pool file, or `None` if the database alone keeps the pools. A site with a file can be edited while its
/// database is down.
pub(super) fn file_of(config: &Settings) -> anyhow::Result<Option<&Path>> {
    let file = config.pools_file.as_deref();
    if matches!(config.database.url, DatabaseUrl::Postgres(_)) {
        let ignores_files = run_in_system(async {
            Ok(stored_pools::ignores_files(&inspect::open_unchecked(config).await?).await?)
        });
        match ignores_files {
            Ok(true) => return Ok(None),
            Err(error) if file.is_none() => {
                return Err(error.context("cannot read the pool from the database"));
            }
            _ => {}
        }
    }
    file.context(NO_FILE).map(Some)
}

impl PoolEditor {
    pub(super) fn open(config: &Settings) -> anyhow::Result<Self> {
        if let Some(path) = file_of(config)? {
            return Self::of_file(path);
        }
        let id = config.central.default_pool_id;
        let specs = read_pools(&run_in_system(pool::generate(config))?)?;
        let spec = specs.into_iter().find(|spec| spec.id == Some(id));
        let spec = Box::new(spec.with_context(|| format!("there is no pool {id}"))?);
        Ok(Self::Database { before: spec.clone(), spec })
    }

    pub(super) fn of_file(path: &Path) -> anyhow::Result<Self> {
        let text = read(path)?;
        Ok(Self::File { path: path.to_owned(), before: text.clone(), text })
    }

    pub(super) fn file(&self) -> Option<&Path> {
        match self {
            Self::File { path, .. } => Some(path),
            Self::Database { .. } => None,
        }
    }

    /// Names the pool's place, for messages.
    pub(super) fn place(&self) -> String {
        self.file().map_or_else(|| String::from("the pool"), |path| path.display().to_string())
    }

    pub(super) fn spec(&self) -> anyhow::Result<PoolSpec> {
        match self {
            Self::File { text, .. } => edit::only_pool(text),
            Self::Database { spec, .. } => Ok((**spec).clone()),
        }
    }

    pub(super) fn is_changed(&self) -> bool {
        match self {
            Self::File { before, text, .. } => before != text,
            Self::Database { before, spec } => before != spec,
        }
    }

    /// Adds entries, each with the key of the pool file that it belongs below. `host` is for the error.
    pub(super) fn add(&mut self, additions: &edit::Additions, host: &str) -> anyhow::Result<()> {
        match self {
            Self::File { text, .. } => *text = edit::with_entries(text, additions, host)?,
            Self::Database { spec, .. } => **spec = edit::merged((**spec).clone(), additions)?,
        }
        Ok(())
    }

    /// Takes out the entries that `remove` takes out of a pool. `host` is for the error.
    pub(super) fn remove(&mut self, host: &str, remove: impl Fn(&mut PoolSpec)) -> anyhow::Result<()> {
        match self {
            Self::File { text, .. } => *text = remove::without_entries(text, host, remove)?,
            Self::Database { spec, .. } => remove(spec),
        }
        Ok(())
    }

    /// The pool, if it can take any change. A file takes only whole entries.
    pub(super) fn in_database(&mut self) -> Option<&mut PoolSpec> {
        match self {
            Self::File { .. } => None,
            Self::Database { spec, .. } => Some(spec),
        }
    }

    /// A pool in the database takes effect at once, and a file at the next reload.
    pub(super) fn save(&self, config: &Settings) -> anyhow::Result<()> {
        match self {
            _ if !self.is_changed() => Ok(()),
            Self::File { path, text, .. } => files::write_like(path, text, path),
            Self::Database { spec, .. } => {
                run_in_system(pool::apply_specs(config, None, std::slice::from_ref(&**spec), false, false))
                    .map(drop)
            }
        }
    }
}

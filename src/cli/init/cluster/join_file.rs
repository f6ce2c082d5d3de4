//! The join file: all that a further host needs to become a part of the cluster.
//!
//! Invariants:
//! - It has no API token, and no host's TLS key. But it has the database's password and the secrets keys.
//! - An error never quotes its content.

use std::collections::BTreeMap;
use std::io;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, anyhow, ensure};
use serde::{Deserialize, Serialize};

use super::hosts::Hosts;
use crate::cli::archive::{self, Archive};
use crate::cli::config_file::ConfigFile;
use crate::cli::init::pool_editor;
use crate::cli::{read, read_text, warn};

const FORMAT: u32 = 1;
const RELEASE: &str = env!("CARGO_PKG_VERSION");
pub(super) const RENEW: &str = "write a current one on a running host, with `ordain cluster join-file FILE`";

/// The part that every format has.
#[derive(Serialize, Deserialize)]
struct Header {
    ordain_join_file: u32,
    release: String,
}

#[derive(Serialize, Deserialize)]
pub(super) struct JoinFile {
    #[serde(flatten)]
    header: Header,
    /// The id in the cluster's database.
    pub(super) deployment: String,
    #[serde(flatten)]
    pub(super) hosts: Hosts,
    /// The folder of the configuration on the host that wrote the join file.
    pub(super) folder: PathBuf,
    pub(super) config: String,
    /// The files that the configuration or the pool file names, by their absolute paths.
    pub(super) files: BTreeMap<PathBuf, String>,
}

impl JoinFile {
    /// Collects this host's files. The result also lists the `added` hosts.
    pub(super) fn collect(config_file: &Path, deployment: String, added: Hosts) -> anyhow::Result<Self> {
        let present = Hosts::read_beside(config_file)?;
        let mut hosts = present.clone();
        for host in added.all {
            hosts.add(host)?;
        }
        let mut config = ConfigFile::read_with_environment(config_file)?;
        config.change_hosts(&present, &hosts)?;
        if pool_editor::file_of(&config.settings()?)?.is_none() {
            config.remove_pool_file();
        }
        let settings = config.settings()?;
        let archive = Archive::collect(config_file, &settings)?;
        ensure!(archive.problems.is_empty(), "cannot make a join file: {}", archive.problems.join("; "));
        let mut files = BTreeMap::new();
        let ca_file = config.database_ca_file();
        for path in archive.named_paths().chain(ca_file.as_deref()) {
            if config.own_files().all(|(_, own)| Path::new(own) != path) {
                files.insert(path.to_owned(), read(path)?);
            }
        }
        Ok(Self {
            header: Header { ordain_join_file: FORMAT, release: RELEASE.to_owned() },
            deployment,
            hosts,
            folder: config_file.with_file_name(""),
            config: config.text(),
            files,
        })
    }

    pub(super) fn to_text(&self) -> anyhow::Result<String> {
        Ok(serde_json::to_string_pretty(self)? + "\n")
    }

    /// Reads a file, or standard input for `-`.
    pub(super) fn read(file: &Path) -> anyhow::Result<Self> {
        let text = if file == Path::new("-") {
            io::read_to_string(io::stdin()).context("failed to read the join file from standard input")?
        } else {
            warn_if_exposed(file);
            read_text(file)?
        };
        let invalid = |error: serde_json::Error| {
            anyhow!("{} is not a whole join file (line {}); {RENEW}", file.display(), error.line())
        };
        let header: Header = serde_json::from_str(&text).map_err(invalid)?;
        // A saved file outlasts upgrades. The join itself checks that this release has the database's schema.
        ensure!(
            header.ordain_join_file == FORMAT,
            "the join file is from release {}, and this is {RELEASE}; install the cluster's release here or, if \
             the file is stale, {RENEW}",
            header.release.escape_debug()
        );
        let join: Self = serde_json::from_str(&text).map_err(invalid)?;
        let are_plain = join.files.keys().chain([&join.folder]).all(|path| archive::is_plain(path));
        ensure!(are_plain, "the join file has a path that is relative or contains `..`");
        Ok(join)
    }
}

fn warn_if_exposed(file: &Path) {
    if file.metadata().is_ok_and(|found| found.is_file() && found.permissions().mode() & 0o044 != 0) {
        warn(format_args!(
            "other users can read {}, which holds the database's password and the secrets key; give it the mode 600, \
             and delete it after the join",
            file.display()
        ));
    }
}

//! `ordain init --from-backup` and `--from-second-server`: sets up a lost server again, from an archive and its key.
//!
//! Invariants:
//! - The backup and the key are checked on a private copy before any file is created, and no file is replaced.
//! - The service's user wrote the archive, so it alone cannot make root create files outside the two folders.

use std::cell::RefCell;
use std::fs::File;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, ensure};
use ordain::internal::deployment::backups::{RestoreOptions, fetch_backup, restore};
use ordain_config::{DatabaseUrl, Settings};
use ordain_domain::auth::static_token::SecretToken;
use ordain_domain::suggestion::suggest;

use super::files::{Access, NewFiles};
use super::join_code::JoinCode;
use super::name_server::LocalAddresses;
use super::{Init, database, edit, prompt};
use crate::cli::config_file::ConfigFile;
use crate::cli::{archive, run_in_system, warn};

const KEY_QUESTION: &str = "Secrets key of the lost server: ";

/// An archive on this machine.
struct Source<'a> {
    file: &'a Path,
    /// Where it was fetched from, if it was.
    origin: Option<String>,
    /// The secrets keys, if they were asked for already.
    keys: Option<Vec<String>>,
}

pub(super) fn from_file(init: &Init, file: &Path) -> anyhow::Result<String> {
    run(init, Source { file, origin: None, keys: None })
}

pub(super) fn from_second_server(init: &Init) -> anyhow::Result<String> {
    let code = JoinCode::decode(&prompt("Join code, from /etc/ordain/join-code on the second server: ")?)?;
    let keys = keys(&prompt(KEY_QUESTION)?);
    let with_keys = ConfigFile::parse(&archive::with_keys("", &keys)?)?.settings()?;
    let folder = database::private_folder()?;
    let file = folder.path().join("backup.db");
    let made_at = run_in_system(fetch_backup(&with_keys, &code.target(), File::create_new(&file)?))
        .with_context(|| format!("cannot fetch the backup from the second server at {}", code.api))?;
    let origin = format!("the second server's backup of {}", made_at.to_text());
    let fetched = format!("Fetched {origin}.\n");
    Ok(fetched + &run(init, Source { file: &file, origin: Some(origin), keys: Some(keys) })?)
}

/// Creates the files. Returns the text for the operator.
fn run(init: &Init, source: Source<'_>) -> anyhow::Result<String> {
    let backup = source.file;
    let (own, mut others) =
        archive::read(backup).with_context(|| format!("cannot use the backup {}", backup.display()))?;
    ensure!(own.path == init.config, "the backup's configuration is {:?}; pass that as --config", own.path);
    let is_inside = |path: &Path| init.config.parent().is_some_and(|folder| path.starts_with(folder));
    // A file outside the configuration's folder is skipped if it already exists, such as a certificate that was issued
    // again on this machine.
    others.retain(|entry| is_inside(&entry.path) || entry.path.symlink_metadata().is_err());
    let outside: Vec<&PathBuf> =
        others.iter().map(|entry| &entry.path).filter(|path| !is_inside(path)).collect();
    ensure!(
        outside.is_empty() || init.outside_files,
        "the backup has files outside the configuration's folder; provide them, or pass --outside-files to create \
         them: {outside:?}"
    );

    let text = String::from_utf8(own.content).context("the backup's configuration is not UTF-8")?;
    let keys = match source.keys {
        Some(keys) => keys,
        None => keys(&prompt(KEY_QUESTION)?),
    };
    let text = archive::with_keys(&text, &keys)?;
    let config = ConfigFile::parse(&text)?.settings()?;
    let file = match &config.database.url {
        DatabaseUrl::SqliteFile(file) if file.parent() == Some(init.data_dir.as_path()) => file.clone(),
        DatabaseUrl::Postgres(_) => anyhow::bail!(
            "that is a backup of PostgreSQL; rebuild a host with --join, and its database with `ordain db restore`"
        ),
        other => {
            let name = crate::cli::database_name::of(other);
            anyhow::bail!("the backup's database is {name:?}; pass its folder as --data-dir")
        }
    };
    let (token, token_file) = (SecretToken::of(rand::random()), init.config.with_file_name("admin.token"));
    let (content, recovered) = restored(&config, backup, source.origin, &others, init, &token)?;

    let mut files = NewFiles::new(&init.data_dir);
    files.add(file, content, Access::ServiceOwns);
    files.add(token_file.clone(), format!("{}\n", token.reveal()), Access::Operator);
    for entry in others {
        files.add(entry.path, entry.content, Access::ServiceReads);
    }
    // The configuration is written last, so that the service cannot start without the other files.
    files.add(own.path, text, Access::ServiceReads);
    let written = files.summary();
    let local = LocalAddresses::read()?;
    let mut listened = config.mdns.listen.iter().map(std::net::SocketAddr::ip);
    let lacking = listened.find(|ip| !ip.is_unspecified() && !local.has(*ip));
    if let Some(ip) = lacking {
        ensure!(
            !init.start,
            "this host lacks {ip}; add that address, or leave out --start and change it afterwards"
        );
    }
    files.create()?;
    if let Some(ip) = lacking {
        warn(format_args!(
            "this host lacks {ip}; before the start, run `{}`",
            suggest("ordain pool change-address {} NEW", &[&ip])
        ));
    }
    Ok(format!(
        "{written}{} has a new admin token. The database has the records of the backup.\n{recovered}\n{}\
         This server does not start while the old one runs. Stop the old one, and then start or restart this one.\n\
         If the start does not return, press Ctrl-C and run `ordain status`.\n\n",
        token_file.display(),
        name_servers(&config).unwrap_or_default()
    ))
}

/// A server that joined after the backup would get no changes, and nothing could notice that.
fn name_servers(config: &Settings) -> Option<String> {
    let pool = edit::only_pool(&crate::cli::read(config.pools_file.as_ref()?).ok()?).ok()?;
    let names = Vec::from_iter(pool.ns_records?.iter().map(|ns| ns.hostname.to_string())).join(" ");
    Some(format!(
        "The backup's name servers: {names}\nJoin any other one again with `ordain pool add-server`.\n\n"
    ))
}

/// Reads the line `keys = ["NAME:KEY", …]` of the configuration, or the keys alone.
fn keys(line: &str) -> Vec<String> {
    let words = line.split(['"', '\'', ',', ' ', '[', ']']);
    words.filter(|word| word.contains(':')).map(String::from).collect()
}

/// Returns the content of the new database, which also accepts `token`, and the lines about the recovered zones.
fn restored(
    config: &Settings,
    backup: &Path,
    origin: Option<String>,
    files: &[archive::Entry],
    init: &Init,
    token: &SecretToken,
) -> anyhow::Result<(Vec<u8>, String)> {
    let folder = database::private_folder()?;
    let (draft, mut config, mut options) =
        (folder.path().join("draft.db"), config.clone(), RestoreOptions::default());
    config.database.url = DatabaseUrl::SqliteFile(draft.clone());
    options.origin = origin;
    options.ignores_secrets = init.ignore_secrets;
    options.revokes_credentials = init.revoke_credentials;
    options.pending_files = files.iter().map(|file| (file.path.clone(), file.content.clone())).collect();
    let recovered = RefCell::new(Vec::new());
    // The restore's other lines compare the backup with a database that does not exist here.
    let print = |line: &str| {
        if let Some(problem) = line.strip_prefix("problem: ").or_else(|| line.strip_prefix("warning: ")) {
            warn(problem);
        } else if line.starts_with("recovered ") {
            recovered.borrow_mut().push(format!("{line}\n"));
        }
    };
    run_in_system(async { Ok(restore(&config, backup, options, &print).await?) })?;
    let name = format!("admin-{:08x}", rand::random::<u32>());
    Ok((database::with_token(&draft, &name, "admin", token)?, recovered.take().concat()))
}

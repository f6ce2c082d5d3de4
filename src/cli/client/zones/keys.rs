//! The options that bring the DNSSEC keys of another signer.

use std::path::{Path, PathBuf};

use anyhow::Context as _;
use clap::Args;
use ordain_domain::dns::name::Name;
use serde_json::{Map, Value, json};

use crate::cli::read_text;

#[derive(Debug, Default, Args)]
pub(in crate::cli) struct ForeignKeys {
    /// A key of the previous signer in BIND's format: its .key or .private file, with the other beside it. Or a .pem
    /// file of Knot, whose DNSKEY record is in the zone file or in a .key file beside it. Repeat it for all keys.
    #[arg(long = "key", value_name = "FILE")]
    keys: Vec<PathBuf>,
    /// A DNSKEY record of another signer, to publish with the zone's own. Repeat it for all of them.
    #[arg(long = "extra-dnskey", value_name = "RECORD")]
    extra_dnskeys: Vec<String>,
}

impl ForeignKeys {
    /// The members of a request body, for the options that were given.
    pub(in crate::cli::client) fn members(&self) -> anyhow::Result<Map<String, Value>> {
        let mut members = Map::new();
        if !self.keys.is_empty() {
            let keys = self.keys.iter().map(|path| files(path)).collect::<anyhow::Result<_>>()?;
            members.insert("keys".into(), Value::Array(keys));
        }
        if !self.extra_dnskeys.is_empty() {
            members.insert("extra_dnskeys".into(), json!(self.extra_dnskeys));
        }
        Ok(members)
    }
}

/// Reads the keys that BIND has for `zone` in its key directory.
pub(in crate::cli::client) fn in_folder(folder: &Path, zone: &Name) -> anyhow::Result<Vec<Value>> {
    // BIND escapes the slash of an RFC 2317 zone.
    let (prefix, mut paths) = (format!("k{}+", zone.key().replace('/', "%2f")), Vec::new());
    for entry in std::fs::read_dir(folder).with_context(|| format!("failed to read {}", folder.display()))? {
        let path = entry?.path();
        let is_own =
            crate::cli::client::zone_files::local::file_name(&path).to_ascii_lowercase().starts_with(&prefix);
        if is_own && path.extension().is_some_and(|suffix| suffix == "private") {
            paths.push(path);
        }
    }
    paths.sort();
    paths.iter().map(|path| files(path)).collect()
}

/// Reads the files of a key. `path` may also be their common stem, which `dnssec-keygen` prints.
fn files(path: &Path) -> anyhow::Result<Value> {
    let has_suffix =
        path.extension().is_some_and(|suffix| ["key", "private", "pem"].iter().any(|known| suffix == *known));
    let stem = if has_suffix { path.with_extension("") } else { path.to_owned() };
    let [public, private, pem] = [".key", ".private", ".pem"].map(|suffix| {
        let mut file = stem.clone().into_os_string();
        file.push(suffix);
        PathBuf::from(file)
    });
    if path == pem || !private.exists() && pem.exists() {
        let dnskey = if public.exists() { read_text(&public)? } else { String::new() };
        let private = read_text(&pem)?;
        anyhow::ensure!(private.contains("-----BEGIN "), "{} is not in PEM format", pem.display());
        return Ok(json!({"dnskey": dnskey, "private": private}));
    }
    Ok(json!({"dnskey": read_text(&public)?, "private": read_text(&private)?}))
}

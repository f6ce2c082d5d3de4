//! Reads a TSIG key from a file in BIND's format, as `tsig-keygen` writes it.
//!
//! Invariant: no error shows a secret.

use std::path::Path;

use anyhow::{Context as _, bail};
use ordain::internal::actors::worker::backends::rndc::key_statements;
use ordain::internal::dns::tsig::Key;
use ordain_domain::dns::tsig_key::{TsigAlgorithm, TsigSecret};

use crate::cli::client::absolute;
use crate::cli::client::output::printable;
use crate::cli::read_text;

pub(in crate::cli::client) struct TsigFile {
    pub(in crate::cli::client) name: String,
    pub(in crate::cli::client) algorithm: TsigAlgorithm,
    pub(in crate::cli::client) secret: TsigSecret,
}

impl TsigFile {
    /// Reads the key of this `name`, or else the file's only key.
    pub(in crate::cli::client) fn read(path: &Path, name: Option<&str>) -> anyhow::Result<Self> {
        Self::parse(&read_text(path)?, name)
            .with_context(|| format!("failed to read a TSIG key from {}", path.display()))
    }

    fn parse(text: &str, wanted: Option<&str>) -> anyhow::Result<Self> {
        const FORM: &str = "expected key \"NAME\" { algorithm ALGORITHM; secret \"BASE64\"; };";
        let mut keys = key_statements(text).map_err(|error| anyhow::anyhow!("{error}; {FORM}"))?;
        keys.retain(|(name, ..)| {
            wanted.is_none_or(|wanted| absolute(wanted).eq_ignore_ascii_case(&absolute(name)))
        });
        let (name, algorithm, secret) = match (keys.as_slice(), wanted) {
            ([only], _) => only,
            ([], Some(wanted)) => bail!("it has no key {}", printable(wanted)),
            ([], None) => bail!("it has no key; {FORM}"),
            _ => bail!("it has {} keys; copy the right one into a file of its own", keys.len()),
        };
        // Old configurations have the algorithm's name on the wire.
        let algorithm = algorithm.to_ascii_lowercase();
        let algorithm =
            TsigAlgorithm::from_text(algorithm.trim_end_matches('.').trim_end_matches(".sig-alg.reg.int"))
                .with_context(|| {
                    format!(
                        "its algorithm is none of {}",
                        TsigAlgorithm::ALL.map(TsigAlgorithm::as_str).join(", ")
                    )
                })?;
        let secret = TsigSecret::new(secret.reveal().split_whitespace().collect::<String>());
        let file = Self { name: name.clone(), algorithm, secret };
        file.key()?;
        Ok(file)
    }

    pub(in crate::cli::client) fn key(&self) -> anyhow::Result<Key> {
        Ok(Key::new(&self.name, self.algorithm, self.secret.reveal())?)
    }
}

//! Where `zone import` and `zone apply` get their zones: from files, or by transfer from a running server.

use std::collections::HashSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use anyhow::anyhow;
use clap::Args;
use ordain::internal::dns::client::{SocketExchange, TransferError, TransferLimits, Transfers as _};
use ordain::internal::dns::tsig::SignedBy;
use ordain_domain::dns::host_port::HostPort;
use ordain_domain::dns::name::Name;
use ordain_domain::dns::rdata::RData;
use ordain_domain::dns::zonefile::write_record;
use ordain_runtime::clock::Clock;

use super::local::{LocalZone, Reading, without_parts};
use crate::cli::client::access::tsig_file::TsigFile;
use crate::cli::client::{Client, names, note};

/// The time limit for the connection, and for each message.
const MAX_SILENCE: Duration = Duration::from_secs(10);
const MAX_OCTETS: usize = 1 << 30;
const MAX_RECORDS: usize = 10_000_000;

#[derive(Debug, Args)]
pub(in crate::cli::client) struct SourceOptions {
    /// Take the zones from this name server by zone transfer. The arguments are then names of zones.
    #[arg(long, value_name = "ADDRESS[:PORT]", value_parser = HostPort::parse_master, conflicts_with = "include_root")]
    from: Option<HostPort>,
    /// Sign the transfers with the TSIG key in this file, which is in BIND's format.
    #[arg(long, value_name = "FILE", requires = "from")]
    tsig_key: Option<PathBuf>,
}

pub(in crate::cli::client) enum Source {
    Files,
    Server(HostPort, Option<SignedBy>),
}

impl SourceOptions {
    pub(in crate::cli::client) fn open(&self) -> anyhow::Result<Source> {
        let Some(server) = &self.from else { return Ok(Source::Files) };
        let key = self.tsig_key.as_deref().map(|path| TsigFile::read(path, None)?.key()).transpose()?;
        Ok(Source::Server(server.clone(), key.map(|key| SignedBy::new(Arc::new(key), Clock::system()))))
    }
}

impl Source {
    /// The arguments that are zones, in the order in which to take them.
    pub(in crate::cli::client) fn subjects(&self, arguments: &[PathBuf], reading: &Reading) -> Vec<PathBuf> {
        if matches!(self, Self::Files) {
            return without_parts(arguments, reading);
        }
        let (mut zones, mut seen) = (arguments.to_vec(), HashSet::new());
        zones.retain(|zone| zone_name(zone).map_or(true, |name| seen.insert(name)));
        // Parents come first, so that the import of a child is checked against its parent's DS records.
        zones.sort_by_cached_key(|zone| zone_name(zone).map_or(0, |name| name.label_count()));
        zones
    }

    pub(super) const fn is_files(&self) -> bool {
        matches!(self, Self::Files)
    }

    /// Announces the subject with this index, if it is one of several transfers.
    pub(in crate::cli::client) fn show_progress(&self, client: &Client, index: usize, subjects: &[PathBuf]) {
        if let (Self::Server(..), Some(zone)) = (self, subjects.get(index))
            && subjects.len() > 1
            && !client.json
        {
            note(format_args!("[{}/{}] {}", index + 1, subjects.len(), zone.display()));
        }
    }

    /// `name` is the zone of a file, if an option gives it.
    pub(in crate::cli::client) async fn read<'a>(
        &self,
        client: &Client,
        subject: &'a Path,
        name: Option<Name>,
        reading: &'a Reading,
    ) -> anyhow::Result<LocalZone<'a>> {
        let Self::Server(server, key) = self else { return LocalZone::read(subject, name, reading) };
        let zone = zone_name(subject)?;
        let limits = TransferLimits {
            wait: MAX_SILENCE,
            total: client.api.timeout(),
            octets: MAX_OCTETS,
            records: MAX_RECORDS,
        };
        let arrived = SocketExchange::default().transfer(server, &zone, &limits, key.as_ref()).await.map_err(|error| {
            let hint = match error {
                TransferError::RefusedFrom { .. } => {
                    "; it must have this zone, and allow the transfer to this machine or to the key of --tsig-key"
                }
                _ => "",
            };
            anyhow!("the transfer from {server} failed: {error}{hint}")
        })?;
        let mut text = String::new();
        write_record(&mut text, &zone, Some(arrived.soa_ttl), &RData::Soa(arrived.soa))?;
        for set in arrived.sets {
            set.records
                .iter()
                .try_for_each(|data| write_record(&mut text, &set.name, Some(set.ttl), data))?;
        }
        LocalZone::transferred(subject, name.unwrap_or(zone), text, reading)
    }
}

/// A list that was saved on Windows leaves a CR after each name.
fn zone_name(argument: &Path) -> anyhow::Result<Name> {
    names::new_zone(argument.to_string_lossy().trim_start_matches('\u{feff}').trim())
}

//! A first server's newest backup on each second server, from where a rebuild fetches it.
//!
//! The file is compressed, cut into pieces and encrypted with the secrets key. The pieces are the entries of a deposit
//! of their own, whose head describes them. A rebuild does not know the deployment's id, so another deposit lists the ids.
//!
//! Invariants:
//! - The previous backup stays whole until the write that completes the next one.
//! - A database that its second server knows to be replaced or older sends nothing.
//! - Each piece opens only at its place in its own backup.

use std::fs::File;
use std::io::{Read as _, Write as _};
use std::path::Path;

use anyhow::{Context as _, bail, ensure};
use flate2::Compression;
use flate2::read::ZlibEncoder;
use flate2::write::ZlibDecoder;
use futures::future::LocalBoxFuture;
use ordain_config::Settings;
use ordain_domain::pool::Target;
use ordain_domain::service::deposit::{BACKUP_PREFIX, Change, Entry};
use ordain_domain::service::guards::identity::{Age, age_by_deposit};
use ordain_domain::time::Timestamp;
use ordain_runtime::clock::Clock;
use ordain_store::repo::recovery;
use ordain_store::vault::Vault;
use ordain_store::{Store, StoreError};
use serde::{Deserialize, Serialize};

use super::{PendingFiles, SecondServer, second_servers};
use crate::actors::worker::backends::DepositClient;

/// The deposit whose entries name the deployments that have left a backup.
const LIST: &str = "backups";
/// A second server returns 200 entries at once.
const PIECE_BYTES: u64 = 16 << 10;
/// Well within the limit of a request's body.
const PIECES_PER_WRITE: usize = 16;
/// 1 GiB.
const MAX_PIECES: u32 = 65_536;

/// A deposit's head. It is stored data, so a new field needs a default.
#[derive(Default, Serialize, Deserialize)]
struct Head {
    /// Counts the attempts to send a backup, so that a new one makes the next write of a running one fail.
    attempt: i64,
    /// Counts the complete backups. It serves as the expiry of their pieces, so completing one deletes the previous one.
    number: i64,
    /// An encrypted [`Manifest`].
    complete: Option<String>,
}

#[derive(Serialize, Deserialize)]
struct Manifest {
    number: i64,
    pieces: u32,
    made_at: Timestamp,
}

impl Manifest {
    /// Sorts after the pieces of earlier backups, and before its own.
    fn prefix(&self) -> String {
        format!("{:020}", self.number)
    }

    fn piece_name(&self, piece: u32) -> String {
        format!("{} {piece:010}", self.prefix())
    }

    fn piece_context(&self, id: &str, piece: u32) -> String {
        format!("{id} {} {}", self.made_at.micros(), self.piece_name(piece))
    }
}

/// Sends `file` to each second server. Returns their names, with the outcomes.
pub(in crate::deployment) async fn send(
    store: &Store,
    clock: Clock,
    file: &Path,
) -> Result<Vec<(String, anyhow::Result<()>)>, StoreError> {
    let mut outcomes = Vec::new();
    for server in second_servers(store, clock, &PendingFiles::new()).await? {
        outcomes.push((server.name(), send_to(&server, store, clock, file).await));
    }
    Ok(outcomes)
}

async fn send_to(server: &SecondServer, store: &Store, clock: Clock, file: &Path) -> anyhow::Result<()> {
    let shown = server.head().await?.context("its release keeps none, so upgrade it")?;
    let incarnation = store.read(|tx| Box::pin(recovery::incarnation(tx, clock.now()))).await?;
    let marks = store.read(|tx| Box::pin(recovery::compare(tx, shown.head.mark))).await?;
    ensure!(
        age_by_deposit(incarnation, shown.head, marks.is_none_or(|(_, has_mark)| has_mark)) == Age::Current,
        "it knows a later state of the database than this one, and keeps its backup"
    );
    let id = format!("{BACKUP_PREFIX}{}", server.id);
    let mut list = Upload::open(&server.target, LIST, clock).await?;
    let listed = Entry { name: id.clone(), sealed: Some(String::new()), expires_at: None };
    list.write(&Head::default(), 0, vec![listed]).await?;

    let mut upload = Upload::open(&server.target, &id, clock).await?;
    let previous: Head = serde_json::from_str(&upload.stored).unwrap_or_default();
    let head = Head { attempt: previous.attempt.saturating_add(1), ..previous };
    let number = head.number.saturating_add(1);
    let mut manifest = Manifest { number, pieces: 0, made_at: clock.now() };
    upload.delete_after(&head, &manifest.prefix()).await?;
    let mut compressed = ZlibEncoder::new(File::open(file)?, Compression::default());
    let mut entries = Vec::new();
    loop {
        let mut piece = Vec::new();
        if (&mut compressed).take(PIECE_BYTES).read_to_end(&mut piece)? == 0 {
            break;
        }
        ensure!(manifest.pieces < MAX_PIECES, "it takes at most 1 GiB of a compressed backup");
        let sealed = server.vault.seal_bytes(&manifest.piece_context(&id, manifest.pieces), &piece)?;
        let name = manifest.piece_name(manifest.pieces);
        entries.push(Entry { name, sealed: Some(sealed), expires_at: Some(number) });
        manifest.pieces += 1;
        if entries.len() == PIECES_PER_WRITE {
            upload.write(&head, 0, std::mem::take(&mut entries)).await?;
        }
    }
    let complete = Some(server.vault.seal_bytes(&id, &serde_json::to_vec(&manifest)?)?);
    upload.write(&Head { number, complete, ..head }, number, entries).await
}

struct Upload {
    client: DepositClient,
    /// The head that the server has.
    stored: String,
}

impl Upload {
    async fn open(target: &Target, id: &str, clock: Clock) -> anyhow::Result<Self> {
        let client = DepositClient::new(target, id, clock)?;
        let stored = client.read(None).await?.unwrap_or_default().head;
        Ok(Self { client, stored })
    }

    /// Deletes what an attempt that has failed has left, which could otherwise take the room of the next.
    async fn delete_after(&mut self, head: &Head, prefix: &str) -> anyhow::Result<()> {
        for _ in 0..MAX_PIECES {
            let left = self.client.read(Some(prefix)).await?.unwrap_or_default().entries;
            if left.is_empty() {
                break;
            }
            self.write(head, 0, left.into_iter().map(|entry| Entry { sealed: None, ..entry }).collect())
                .await?;
        }
        Ok(())
    }

    /// Also deletes the pieces of the backups before `oldest_kept`.
    async fn write(&mut self, head: &Head, oldest_kept: i64, entries: Vec<Entry>) -> anyhow::Result<()> {
        let head = serde_json::to_string(head)?;
        let change = Change { expected_head: self.stored.clone(), head, time: oldest_kept, entries };
        ensure!(self.client.write(&change).await?, "another backup is being sent");
        self.stored = change.head;
        Ok(())
    }
}

/// Writes the newest backup on a second server that the secrets keys of `config` open. Returns when it was made.
///
/// # Errors
/// If the server fails, has no such backup, or returns a damaged one.
#[inline(never)]
pub fn fetch_backup<'a>(
    config: &'a Settings,
    server: &'a Target,
    file: File,
) -> LocalBoxFuture<'a, anyhow::Result<Timestamp>> {
    Box::pin(async move {
        let clock = Clock::system();
        let vault = Vault::new(config.secrets.keys.iter().map(|key| (key.name.clone(), key.octets)));
        let list = DepositClient::new(server, LIST, clock)?.read(Some("")).await?.unwrap_or_default();
        let mut found = Vec::new();
        let mut has_any = false;
        for Entry { name: id, .. } in list.entries {
            let upload = Upload::open(server, &id, clock).await?;
            let Some(complete) = serde_json::from_str::<Head>(&upload.stored).unwrap_or_default().complete
            else {
                continue;
            };
            has_any = true;
            if let Some(manifest) = vault.open_bytes(&id, &complete) {
                found.push((serde_json::from_slice::<Manifest>(&manifest)?, id, upload.client));
            }
        }
        let Some((manifest, id, client)) = found.into_iter().max_by_key(|(manifest, ..)| manifest.made_at)
        else {
            ensure!(!has_any, "that secrets key does not open it");
            bail!("it has none; use a copy of your own, with --from-backup");
        };
        download(&client, &id, &manifest, &vault, file).await?;
        Ok(manifest.made_at)
    })
}

async fn download(
    client: &DepositClient,
    id: &str,
    manifest: &Manifest,
    vault: &Vault,
    file: File,
) -> anyhow::Result<()> {
    const DAMAGED: &str = "it is damaged";
    let mut decoder = ZlibDecoder::new(file);
    let mut after = manifest.prefix();
    let mut number = 0;
    while number < manifest.pieces {
        let entries = client.read(Some(&after)).await?.unwrap_or_default().entries;
        ensure!(!entries.is_empty(), DAMAGED);
        for entry in entries.into_iter().take((manifest.pieces - number) as usize) {
            let piece = entry
                .sealed
                .and_then(|sealed| vault.open_bytes(&manifest.piece_context(id, number), &sealed));
            decoder.write_all(&piece.context(DAMAGED)?)?;
            after = entry.name;
            number += 1;
        }
    }
    decoder.finish()?;
    Ok(())
}

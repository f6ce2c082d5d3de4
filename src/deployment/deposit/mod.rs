//! A first server's side of its [deposit](ordain_domain::service::deposit) on each second server.
//!
//! Only a server on SQLite has deposits, because a cluster's hosts remember for each other. It also needs a secrets key.
//!
//! Invariant: what a second server returns enters the database only if this deployment has encrypted it, under the same
//! name.

pub(crate) mod backup;
mod sender;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

use ordain_domain::pool::Target;
use ordain_domain::service::deposit::{Entry, Head, ZoneNote};
use ordain_domain::service::ledger::{Kind, Stamp, Subject};
use ordain_domain::service::problems::setup::digest;
use ordain_domain::time::Timestamp;
use ordain_runtime::clock::Clock;
use ordain_store::repo::ledger::{self, Fact};
use ordain_store::repo::pools;
use ordain_store::vault::Vault;
use ordain_store::{Store, StoreError};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tokio::time::timeout;
use uuid::Uuid;

pub(super) use self::sender::{SendError, Sender};
use crate::actors::worker::backends::{BackendError, DepositClient, is_second_server};

/// What a silent second server adds to a start.
const HEAD_TIMEOUT: Duration = Duration::from_secs(2);
const HEAD: &str = "head";
/// A second server that repeats its pages must not keep a recovery busy for good.
const MAX_PAGES: usize = 100_000;

#[derive(Debug)]
pub(super) struct SecondServer {
    pub(super) target: Target,
    client: DepositClient,
    id: String,
    vault: Vault,
}

/// What the second servers have of a deployment.
#[derive(Debug, Default)]
pub(super) struct Deposit {
    pub(super) head: Head,
    pub(super) facts: Vec<Fact>,
    pub(super) notes: Vec<ZoneNote>,
}

/// A deposit's head, as a second server shows it.
#[derive(Debug)]
pub(super) struct ShownHead {
    /// The head in plain text and encrypted, or nothing. The former is for a server that lacks a newer secrets key.
    pub(super) stored: String,
    pub(super) head: Head,
    /// `head` is the encrypted one.
    pub(super) is_genuine: bool,
}

/// The text of an entry. It is stored data, so a new field needs a default.
#[derive(Serialize, Deserialize)]
enum Content {
    Fact {
        kind: String,
        id: Uuid,
        position: i64,
        revision: i64,
        expires_at: Option<Timestamp>,
        body: Option<String>,
    },
    Zone(ZoneNote),
}

/// The contents of files that a rebuild has yet to create, by their paths.
pub(super) type PendingFiles = BTreeMap<PathBuf, Vec<u8>>;

/// The second servers of the database's pools.
pub(super) async fn second_servers(
    store: &Store,
    clock: Clock,
    files: &PendingFiles,
) -> Result<Vec<SecondServer>, StoreError> {
    if store.is_remote() || !store.vault().has_keys() {
        return Ok(Vec::new());
    }
    let (_, Some(deployment)) = store.read(|tx| Box::pin(ledger::newest(tx))).await? else {
        return Ok(Vec::new());
    };
    // The database's id is the key of the beacon, so it stays secret.
    let id = digest(&format!("deposit {deployment}"));
    let mut servers = Vec::<SecondServer>::new();
    let targets = store.read(|tx| Box::pin(pools::list(tx))).await?.into_iter().flat_map(|pool| pool.targets);
    for mut target in targets.filter(is_second_server) {
        if let Some(certificate) =
            target.options.get("api_ca_cert").and_then(|path| files.get(Path::new(path)))
        {
            target.options.remove("api_ca_cert");
            target.options.insert(String::from("ca_pem"), String::from_utf8_lossy(certificate).into_owned());
        }
        // Two pools can share a server. The workers report a target with invalid options.
        let is_listed =
            servers.iter().any(|one| one.target.options.get("endpoint") == target.options.get("endpoint"));
        if !is_listed && let Ok(client) = DepositClient::new(&target, &id, clock) {
            servers.push(SecondServer { target, client, id: id.clone(), vault: store.vault().clone() });
        }
    }
    Ok(servers)
}

/// Returns the newest deposit, and why the other second servers have given none.
pub(super) async fn newest(
    store: &Store,
    clock: Clock,
    files: &PendingFiles,
) -> Result<(Deposit, Vec<String>), StoreError> {
    let mut newest = Deposit::default();
    let mut failures = Vec::new();
    for server in second_servers(store, clock, files).await? {
        let read = match server.head().await {
            Ok(Some(shown)) if shown.is_genuine => server.read().await.map_err(|error| error.to_string()),
            Ok(Some(shown)) if !shown.stored.is_empty() => {
                Err(String::from("[secrets] keys does not open it"))
            }
            Ok(_) => Err(String::from("it has none")),
            Err(error) => Err(error.to_string()),
        };
        match read {
            Ok(deposit) if order(deposit.head) >= order(newest.head) => newest = deposit,
            Ok(_) => {}
            Err(reason) => failures.push(format!("cannot read the ledger on {}: {reason}", server.name())),
        }
    }
    Ok((newest, failures))
}

const fn order(head: Head) -> (i64, i64) {
    (head.incarnation, head.mark)
}

impl SecondServer {
    pub(super) fn name(&self) -> String {
        self.target.notify_at().to_string()
    }

    /// Returns `None` if the server keeps no deposits.
    pub(super) async fn head(&self) -> Result<Option<ShownHead>, BackendError> {
        let read = timeout(HEAD_TIMEOUT, self.client.read(None)).await;
        let page =
            read.map_err(|_| BackendError::Unreachable { reason: String::from("it does not answer") })??;
        Ok(page.map(|page| self.open_head(page.head)))
    }

    fn seal_head(&self, head: Head) -> Result<String, StoreError> {
        let plain = serde_json::to_string(&head).map_err(|error| StoreError::corrupt("deposit", &error))?;
        Ok(format!("{plain} {}", self.seal(HEAD, &head)?))
    }

    fn open_head(&self, stored: String) -> ShownHead {
        let (plain, sealed) = stored.split_once(' ').unwrap_or_default();
        let genuine = self.open(HEAD, sealed);
        let head = genuine.or_else(|| serde_json::from_str(plain).ok()).unwrap_or_default();
        ShownHead { head, is_genuine: genuine.is_some(), stored }
    }

    pub(super) async fn read(&self) -> Result<Deposit, BackendError> {
        let mut deposit = Deposit::default();
        let mut after = String::new();
        for _ in 0..MAX_PAGES {
            let page = self.client.read(Some(&after)).await?.unwrap_or_default();
            let shown = self.open_head(page.head);
            if shown.is_genuine {
                deposit.head = shown.head;
            }
            let start = after.clone();
            for Entry { name, sealed, .. } in page.entries.into_iter().filter(|entry| entry.name > start) {
                if let Some(content) = sealed.and_then(|sealed| self.open(&name, &sealed)) {
                    deposit.add(content);
                }
                after = after.max(name);
            }
            if after == start {
                break;
            }
        }
        Ok(deposit)
    }

    fn seal(&self, name: &str, content: &impl Serialize) -> Result<String, StoreError> {
        let text = serde_json::to_string(content).map_err(|error| StoreError::corrupt("deposit", &error))?;
        self.vault.seal(&self.context(name), &text)
    }

    fn open<T: DeserializeOwned>(&self, name: &str, sealed: &str) -> Option<T> {
        serde_json::from_str(&self.vault.open_encrypted(&self.context(name), sealed)?).ok()
    }

    fn context(&self, name: &str) -> String {
        format!("deposit {} {name}", self.id)
    }
}

impl Deposit {
    fn add(&mut self, content: Content) {
        match content {
            Content::Zone(note) => self.notes.push(note),
            Content::Fact { kind, id, position, revision, expires_at, body } => {
                let stamp = Stamp { position, revision };
                let fact = |kind| Fact { subject: Subject { kind, id }, stamp, expires_at, body };
                self.facts.extend(Kind::from_text(&kind).map(fact));
            }
        }
    }
}

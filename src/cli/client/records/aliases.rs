//! `--wait` for changed recordsets, and for the addresses of aliases. The server adds those in a later change of the
//! zone, once it has looked up the target.

use std::time::Duration;

use anyhow::ensure;
use ordain_client::Status;
use tokio::time::{Instant, sleep};

use super::edit::is_forbidden;
use super::record::alias_note;
use crate::cli::client::Client;
use crate::cli::client::api::resources::{AppliedChange, Recordset};
use crate::cli::client::output::printable;

const FIRST_POLL_DELAY: Duration = Duration::from_millis(10);
const MAX_POLL_DELAY: Duration = Duration::from_secs(1);

impl Client {
    /// Returns true once each changed recordset is ACTIVE, and false if they cannot show that their change is served: a
    /// deleted one is gone at once, and an emptied one is ACTIVE at once.
    async fn until_all_active(&self, zone: &str, changes: &[AppliedChange]) -> bool {
        // Most zones are ACTIVE by then, which saves the requests.
        sleep(MAX_POLL_DELAY * 2).await;
        for change in changes {
            let path = format!("{zone}/recordsets/{}", change.recordset.id);
            let Ok(Some(set)) = self.poll::<Recordset>(&path).await else { return false };
            if set.records.is_empty() || set.status != Status::Active {
                return false;
            }
        }
        !changes.is_empty()
    }

    /// Waits until the name servers have a zone's changes, and the addresses of the aliases that `changes` have
    /// written. If `changes` is `None`, it waits for all aliases of the zone.
    pub(in crate::cli::client) async fn until_served(
        &self,
        zone: &str,
        changes: Option<&[AppliedChange]>,
    ) -> anyhow::Result<()> {
        // With a server that does not show generations, only the recordsets show that a busy zone has the changes.
        tokio::select! {
            biased;
            active = self.until_propagated(zone) => drop(active?),
            true = self.until_all_active(zone, changes.unwrap_or_default()) => {}
        }
        let is_alias =
            |change: &&AppliedChange| change.recordset.kind == "ALIAS" && change.result != "deleted";
        let ids: Option<Vec<String>> = changes
            .map(|all| all.iter().filter(is_alias).map(|change| change.recordset.id.clone()).collect());
        if ids.as_ref().is_some_and(Vec::is_empty) {
            return Ok(());
        }
        let (deadline, mut delay) = (Instant::now() + self.api.timeout(), FIRST_POLL_DELAY);
        let aliases = loop {
            let mut aliases = match self
                .list::<Recordset>(&format!("{zone}/recordsets"), &[("type", Some("ALIAS"))], "recordsets")
                .await
            {
                // Policy may let the token write recordsets but not list them. It then cannot wait for their addresses.
                Err(error) if is_forbidden(&error) => return Ok(()),
                listed => listed?,
            };
            aliases.retain(|set| ids.as_ref().is_none_or(|ids| ids.contains(&set.id)));
            if aliases.iter().all(|set| set.alias.as_ref().is_none_or(|alias| alias.state != "pending")) {
                break aliases;
            }
            ensure!(
                Instant::now() < deadline,
                "accepted, but an ALIAS was not looked up in {} s",
                self.api.timeout().as_secs()
            );
            sleep(delay).await;
            delay = MAX_POLL_DELAY.min(delay * 2);
        };
        aliases.iter().filter_map(|set| alias_note(set)).for_each(|note| crate::cli::warn(printable(&note)));
        self.until_propagated(zone).await?;
        let empty =
            aliases.iter().find(|set| set.alias.as_ref().is_none_or(|alias| alias.addresses.is_empty()));
        ensure!(
            empty.is_none(),
            "accepted, but the ALIAS at {} has no addresses",
            empty.map(|set| set.name.as_str()).unwrap_or_default()
        );
        Ok(())
    }
}

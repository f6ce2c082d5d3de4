//! Makes `--wait` cover the addresses of aliases, which follow a change after their lookup.

use anyhow::ensure;
use serde_json::Value;
use tokio::time::{Instant, sleep};

use super::edit::is_forbidden;
use super::output::{items, printable, text};
use super::record::alias_note;
use super::{Client, FIRST_POLL_DELAY, MAX_POLL_DELAY};

impl Client {
    /// Waits until the name servers have a zone's changes, and the addresses of the aliases that the change set `done`
    /// has written. Without one, that means all aliases of the zone.
    pub(super) async fn until_served(&self, zone: &str, done: Option<&Value>) -> anyhow::Result<()> {
        self.until_active(zone).await?;
        let is_alias = |change: &&Value| {
            text(change, "recordset/type") == "ALIAS" && text(change, "result") != "deleted"
        };
        let written = done.map(|done| items(done, "changes").iter().filter(is_alias));
        let ids: Option<Vec<String>> =
            written.map(|all| all.map(|change| text(change, "recordset/id")).collect());
        if ids.as_ref().is_some_and(Vec::is_empty) {
            return Ok(());
        }
        let (deadline, mut delay) = (Instant::now() + self.timeout, FIRST_POLL_DELAY);
        let aliases = loop {
            let mut aliases = match self
                .list(&format!("{zone}/recordsets"), &[("type", Some("ALIAS"))], ("recordsets", "id"))
                .await
            {
                // Policy may allow the write and not the list.
                Err(error) if is_forbidden(&error) => return Ok(()),
                listed => listed?,
            };
            aliases.retain(|set| ids.as_ref().is_none_or(|ids| ids.contains(&text(set, "id"))));
            if aliases.iter().all(|set| text(set, "alias/state") != "pending") {
                break aliases;
            }
            ensure!(
                Instant::now() < deadline,
                "accepted, but an ALIAS was not looked up in {} s",
                self.timeout.as_secs()
            );
            sleep(delay).await;
            delay = MAX_POLL_DELAY.min(delay * 2);
        };
        aliases.iter().filter_map(alias_note).for_each(|note| crate::cli::warn(printable(&note)));
        self.until_active(zone).await?;
        let empty = aliases.iter().find(|set| items(set, "alias/addresses").is_empty());
        ensure!(
            empty.is_none(),
            "accepted, but the ALIAS at {} has no addresses",
            empty.map(|set| text(set, "name")).unwrap_or_default()
        );
        Ok(())
    }
}

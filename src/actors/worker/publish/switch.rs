//! The switch by which a test holds publishing, or makes it fail.

use ordain_domain::zone::publishing::Publishing;
use tokio::sync::watch;

/// Clones share the mode. Outside a test, nothing sets it.
#[derive(Debug, Clone, Default)]
pub(crate) struct PublishingSwitch(watch::Sender<Publishing>);

impl PublishingSwitch {
    pub(crate) fn set(&self, mode: Publishing) {
        self.0.send_replace(mode);
    }

    pub(crate) fn is(&self, mode: Publishing) -> bool {
        *self.0.borrow() == mode
    }

    /// Waits while the switch is at `mode`.
    pub(crate) async fn wait_while(&self, mode: Publishing) {
        if self.is(mode) {
            // The wait cannot fail, because `self` is a sender.
            drop(self.0.subscribe().wait_for(|current| *current != mode).await);
        }
    }
}

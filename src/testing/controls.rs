//! Lets a test hold publishing, skip time, and keep a state to return to.

use std::time::Duration;

use super::{Failure, Publishing, World};

impl World {
    /// Holds the publishing of all changes, makes it fail, or releases it. The mode outlasts a restart, but
    /// the name server then starts with the zones that were created or deleted during a hold. A release waits up to three
    /// seconds until the changes are served.
    ///
    /// # Errors
    /// In a [held](super::Spec::held) world, which has no worker.
    pub async fn set_publishing(&self, mode: Publishing) -> Result<(), Failure> {
        if self.spec.held {
            return Err("a world of Spec::held publishes nothing; use report".into());
        }
        Ok(self.net.controls.set_publishing(self.store(), mode).await?)
    }

    /// Waits until the name servers serve the changes of all zones, for a client that has no status to poll.
    ///
    /// # Errors
    /// If a change remains after a minute, or publishing is held or failing.
    pub async fn wait_until_served(&self) -> Result<(), Failure> {
        Ok(self.net.controls.await_served(self.store()).await?)
    }

    /// Advances the wall clock at once, and runs each periodic task, so that tokens expire and zones are purged.
    /// Unlike [`Self::advance`], it works in real time, and runs no timers or timeouts.
    ///
    /// It first waits up to three seconds for pending changes. It then waits as long for what the tasks publish, such
    /// as new signatures, but not for the refresh of a secondary zone. A skip ends one DNSSEC wait.
    ///
    /// # Errors
    /// If the tasks do not finish.
    pub async fn skip_time(&self, time: Duration) -> Result<(), Failure> {
        Ok(self.net.controls.skip_time(self.store(), self.clock(), time).await?)
    }

    /// Keeps the present data, the skipped time and the zones of the fake name servers, for [`Self::reset`]. A token outlasts a reset
    /// only if it was created before this call, so [sign in](Self::sign_in) first.
    ///
    /// # Errors
    /// On PostgreSQL.
    pub async fn save_seed(&self) -> Result<(), Failure> {
        if !self.spec.held {
            self.net.controls.await_served_briefly(self.store()).await;
        }
        self.net.controls.save_seed(self.store()).await?;
        self.net.fakes.save_seed();
        Ok(())
    }
}

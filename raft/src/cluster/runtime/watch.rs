//! openraft's watch channel: tokio's, which wakes its receivers in a random order, with a fixed order.
//!
//! Invariant: receivers are woken in FIFO order, which keeps simulations deterministic.
use std::sync::Arc;

use openraft::async_runtime::watch::{RecvError, SendError, Watch, WatchReceiver, WatchSender};
use tokio::sync::{Notify, watch};

/// The kind of channel.
#[derive(Debug)]
pub struct Ordered;

/// The sending half.
#[derive(Debug)]
pub struct Sender<T> {
    value: watch::Sender<T>,
    /// Dropped after `value`, so that the woken receivers find the channel closed.
    changed: WakeOnDrop,
}

/// The receiving half.
#[derive(Debug)]
pub struct Receiver<T> {
    value: watch::Receiver<T>,
    changed: Arc<Notify>,
}

#[derive(Debug, Clone, Default)]
struct WakeOnDrop(Arc<Notify>);

impl Drop for WakeOnDrop {
    fn drop(&mut self) {
        self.0.notify_waiters();
    }
}

impl Watch for Ordered {
    type Sender<T: Send + Sync> = Sender<T>;
    type Receiver<T: Send + Sync> = Receiver<T>;
    type Ref<'a, T: Send + 'a> = watch::Ref<'a, T>;

    fn channel<T: Send + Sync>(init: T) -> (Sender<T>, Receiver<T>) {
        let sender = Sender { value: watch::Sender::new(init), changed: WakeOnDrop::default() };
        let receiver = sender.subscribe();
        (sender, receiver)
    }
}

impl<T> Clone for Sender<T> {
    fn clone(&self) -> Self {
        Self { value: self.value.clone(), changed: self.changed.clone() }
    }
}

impl<T: Send + Sync> WatchSender<Ordered, T> for Sender<T> {
    fn send(&self, value: T) -> Result<(), SendError<T>> {
        self.value.send(value).map_err(|unsent| SendError(unsent.0))?;
        self.changed.0.notify_waiters();
        Ok(())
    }

    fn send_if_modified<F: FnOnce(&mut T) -> bool>(&self, modify: F) -> bool {
        let is_modified = self.value.send_if_modified(modify);
        if is_modified {
            self.changed.0.notify_waiters();
        }
        is_modified
    }

    fn borrow_watched(&self) -> watch::Ref<'_, T> {
        self.value.borrow()
    }

    fn subscribe(&self) -> Receiver<T> {
        Receiver { value: self.value.subscribe(), changed: self.changed.0.clone() }
    }
}

impl<T> Receiver<T> {
    /// Whether all senders are gone.
    pub(crate) fn is_closed(&self) -> bool {
        self.value.has_changed().is_err()
    }
}

impl<T> Clone for Receiver<T> {
    fn clone(&self) -> Self {
        Self { value: self.value.clone(), changed: self.changed.clone() }
    }
}

impl<T: Send + Sync> WatchReceiver<Ordered, T> for Receiver<T> {
    async fn changed(&mut self) -> Result<(), RecvError> {
        loop {
            // Subscribe before checking, so that no change is missed.
            let changed = self.changed.notified();
            if !matches!(self.value.has_changed(), Ok(false)) {
                // There is a new value or the channel is closed, so this does not wait.
                return self.value.changed().await.map_err(|_| RecvError(()));
            }
            changed.await;
        }
    }

    fn borrow_watched(&self) -> watch::Ref<'_, T> {
        self.value.borrow()
    }

    fn borrow_and_update(&mut self) -> watch::Ref<'_, T> {
        self.value.borrow_and_update()
    }
}

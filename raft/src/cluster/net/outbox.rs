//! Send queue of one connection.
//!
//! Invariants: the queue is bounded in count and bytes, and rejects overflow immediately. All queued payloads are
//! written together.
use std::{
    collections::VecDeque,
    sync::{Mutex, MutexGuard, PoisonError},
};

use bytes::Bytes;
use tokio::sync::{Notify, watch};

/// Capacity of a send queue.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Bound {
    pub(crate) count: usize,
    pub(crate) bytes: usize,
}

#[derive(Debug, Default)]
struct Queue {
    payloads: VecDeque<Bytes>,
    bytes: usize,
    closed: bool,
}

/// A bounded queue of payloads.
#[derive(Debug)]
pub(crate) struct Outbox {
    queue: Mutex<Queue>,
    filled: Notify,
    over: watch::Sender<bool>,
    bound: Bound,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum PutError {
    Full,
    Closed,
}

impl Outbox {
    pub(crate) fn new(bound: Bound) -> Self {
        Self { queue: Mutex::default(), filled: Notify::new(), over: watch::Sender::new(false), bound }
    }

    pub(crate) fn put(&self, payload: Bytes) -> Result<(), PutError> {
        let mut queue = self.lock();
        if queue.closed {
            return Err(PutError::Closed);
        }
        let bytes = queue.bytes + payload.len();
        // An empty queue accepts any payload; the frame limit bounds its size.
        let fits = queue.payloads.len() < self.bound.count && bytes <= self.bound.bytes;
        if !fits && !queue.payloads.is_empty() {
            return Err(PutError::Full);
        }
        queue.bytes = bytes;
        queue.payloads.push_back(payload);
        drop(queue);
        self.filled.notify_one();
        Ok(())
    }

    /// Waits for a payload, then drains the queue. Returns `None` once the queue is closed.
    pub(crate) async fn take(&self) -> Option<VecDeque<Bytes>> {
        loop {
            {
                let mut queue = self.lock();
                if queue.closed {
                    return None;
                }
                if !queue.payloads.is_empty() {
                    queue.bytes = 0;
                    return Some(std::mem::take(&mut queue.payloads));
                }
            }
            self.filled.notified().await;
        }
    }

    /// Closes the queue and drops its contents.
    pub(crate) fn close(&self) {
        let mut queue = self.lock();
        queue.closed = true;
        queue.payloads.clear();
        queue.bytes = 0;
        drop(queue);
        self.over.send_replace(true);
        self.filled.notify_one();
    }

    /// Resolves once the queue is closed.
    pub(crate) async fn closed(&self) {
        // Cannot fail: `self` owns the sender.
        let _ = self.over.subscribe().wait_for(|over| *over).await;
    }

    fn lock(&self) -> MutexGuard<'_, Queue> {
        self.queue.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn enforces_limits_and_drains_in_one_take() {
        let outbox = Outbox::new(Bound { count: 2, bytes: 10 });
        let payload = |length| Bytes::from(vec![0; length]);
        assert_eq!(outbox.put(payload(4)), Ok(()));
        assert_eq!(outbox.put(payload(7)), Err(PutError::Full));
        assert_eq!(outbox.put(payload(6)), Ok(()));
        assert_eq!(outbox.put(payload(0)), Err(PutError::Full));
        assert_eq!(outbox.take().await.unwrap().len(), 2);
        assert_eq!(outbox.put(payload(100)), Ok(()), "an empty queue accepts a payload of any size");
        outbox.close();
        assert_eq!(outbox.put(payload(1)), Err(PutError::Closed));
        assert_eq!(outbox.take().await, None);
    }
}

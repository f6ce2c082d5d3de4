//! Collects the parts of large messages in memory until the last one arrives.
//!
//! Invariants:
//! - Parts are accepted only in order, so a completed upload has no gap and no duplicate.
//! - The number of uploads, the size of each and their total size are bounded. The oldest upload may exceed the total,
//!   so that competing uploads cannot starve each other.
//! - An upload that gets no part for [`IDLE_TIMEOUT`] is dropped.

use std::sync::{Arc, Weak};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;
use uuid::Uuid;

use crate::sync::spawn::spawn_boxed;

const IDLE_TIMEOUT: Duration = Duration::from_secs(60);
const MAX_UPLOADS: usize = 256;

/// Why a part was refused. The upload is dropped with it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum UploadError {
    /// The earlier parts are not here.
    Missing,
    /// The upload exceeds the size limit.
    TooLarge,
    /// Other uploads occupy the memory.
    Busy,
}

/// The unfinished uploads of one receiver, oldest first.
#[derive(Debug)]
pub struct Uploads<T> {
    open: Arc<Mutex<Vec<Upload<T>>>>,
    max_bytes: usize,
    max_total_bytes: usize,
}

#[derive(Debug)]
struct Upload<T> {
    id: Uuid,
    parts: Vec<T>,
    bytes: usize,
    touched: Instant,
}

impl<T: Send + 'static> Uploads<T> {
    pub fn new(max_bytes: usize, max_total_bytes: usize) -> Self {
        Self { open: Arc::default(), max_bytes, max_total_bytes }
    }

    /// Adds part number `index`, counted from 0. Requires a tokio runtime.
    pub fn add(&self, id: Uuid, index: u32, part: T, bytes: usize) -> Result<(), UploadError> {
        let mut open = self.open.lock();
        if index == 0 && open.iter().all(|upload| upload.id != id) {
            if open.len() >= MAX_UPLOADS {
                return Err(UploadError::Busy);
            }
            open.push(Upload { id, parts: Vec::new(), bytes: 0, touched: Instant::now() });
            drop(spawn_boxed(drop_when_idle(Arc::downgrade(&self.open), id)));
        }
        let total = open.iter().map(|upload| upload.bytes).fold(bytes, usize::saturating_add);
        let found = open.iter_mut().enumerate().find(|(_, upload)| upload.id == id);
        let (position, upload) = found.ok_or(UploadError::Missing)?;
        let error = if u32::try_from(upload.parts.len()) != Ok(index) {
            UploadError::Missing
        } else if upload.bytes.saturating_add(bytes) > self.max_bytes {
            UploadError::TooLarge
        } else if position > 0 && total > self.max_total_bytes {
            UploadError::Busy
        } else {
            upload.parts.push(part);
            upload.bytes += bytes;
            upload.touched = Instant::now();
            return Ok(());
        };
        open.remove(position);
        Err(error)
    }

    /// Removes an upload and returns its parts, of which there must be `count`.
    pub fn take(&self, id: Uuid, count: u32) -> Result<Vec<T>, UploadError> {
        let mut open = self.open.lock();
        let parts = open.iter().position(|upload| upload.id == id).map(|at| open.remove(at).parts);
        Some(parts.unwrap_or_default())
            .filter(|parts| u32::try_from(parts.len()) == Ok(count))
            .ok_or(UploadError::Missing)
    }
}

async fn drop_when_idle<T>(open: Weak<Mutex<Vec<Upload<T>>>>, id: Uuid) {
    loop {
        tokio::time::sleep(IDLE_TIMEOUT).await;
        let Some(open) = open.upgrade() else { return };
        let mut open = open.lock();
        open.retain(|upload| upload.id != id || upload.touched.elapsed() < IDLE_TIMEOUT);
        if open.iter().all(|upload| upload.id != id) {
            return;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const A: Uuid = Uuid::from_u128(1);
    const B: Uuid = Uuid::from_u128(2);

    #[tokio::test]
    async fn only_a_complete_sequence_is_returned() {
        let uploads = Uploads::new(100, 100);
        assert_eq!(uploads.add(A, 1, 'b', 1), Err(UploadError::Missing));
        for (index, part) in [(0, 'a'), (1, 'b')] {
            uploads.add(A, index, part, 1).unwrap();
            uploads.add(B, index, part, 1).unwrap();
        }
        assert_eq!(uploads.take(A, 2), Ok(vec!['a', 'b']));
        assert_eq!(uploads.take(A, 2), Err(UploadError::Missing));
        assert_eq!(uploads.add(B, 1, 'b', 1), Err(UploadError::Missing), "a duplicate");
        assert_eq!(uploads.take(B, 2), Err(UploadError::Missing));
    }

    #[tokio::test]
    async fn only_the_oldest_upload_may_exceed_the_total() {
        let uploads = Uploads::new(30, 10);
        uploads.add(A, 0, (), 4).unwrap();
        uploads.add(B, 0, (), 4).unwrap();
        assert_eq!(uploads.add(A, 1, (), 20), Ok(()));
        assert_eq!(uploads.add(B, 1, (), 1), Err(UploadError::Busy));
        assert_eq!(uploads.add(A, 2, (), 7), Err(UploadError::TooLarge));
        assert!(uploads.open.lock().is_empty());
    }

    #[tokio::test(start_paused = true)]
    async fn abandoned_upload_is_dropped() {
        let uploads = Uploads::new(100, 100);
        uploads.add(A, 0, (), 1).unwrap();
        for index in 0..6 {
            uploads.add(B, index, (), 1).unwrap();
            tokio::time::sleep(IDLE_TIMEOUT / 2).await;
        }
        assert_eq!((uploads.take(A, 1), uploads.take(B, 6)), (Err(UploadError::Missing), Ok(vec![(); 6])));
    }
}

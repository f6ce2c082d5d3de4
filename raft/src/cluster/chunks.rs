//! Receives a snapshot from the leader, chunk by chunk.
//!
//! Invariant: a snapshot is installed only if its chunks leave no gap, and have one leader and one id.
use std::sync::PoisonError;

use openraft::Snapshot;

use super::messages::{
    InstallSnapshotError, InstallSnapshotRequest, InstallSnapshotResponse, RaftError, SnapshotSegment,
};
use super::node::Node;
use super::types::Vote;

/// The part of a snapshot that has arrived.
#[derive(Debug, Default)]
pub(super) struct Chunks {
    /// The leader's vote and the snapshot's id.
    of: Option<(Vote, String)>,
    data: Vec<u8>,
}

impl Chunks {
    /// Adds a chunk, which may be a repeated one. Returns the snapshot after its last chunk.
    pub(super) fn add(
        &mut self,
        chunk: &InstallSnapshotRequest,
    ) -> Result<Option<Vec<u8>>, InstallSnapshotError> {
        let id = &chunk.meta.snapshot_id;
        let of = Some((chunk.vote, id.clone()));
        let fits = |offset: &usize| *offset == 0 || (self.of == of && *offset <= self.data.len());
        let Some(offset) = usize::try_from(chunk.offset).ok().filter(fits) else {
            let at = |offset| SnapshotSegment { id: id.clone(), offset };
            return Err(InstallSnapshotError::Mismatch { expect: at(0), got: at(chunk.offset) });
        };
        self.of = of;
        self.data.truncate(offset);
        self.data.extend_from_slice(&chunk.data);
        Ok(chunk.done.then(|| std::mem::take(self).data))
    }
}

impl Node {
    /// Takes one chunk, and installs the snapshot if it is then complete.
    pub(super) async fn receive_chunk(
        &self,
        chunk: InstallSnapshotRequest,
    ) -> Result<InstallSnapshotResponse, RaftError<InstallSnapshotError>> {
        let vote = self.raft.with_raft_state(|state| *state.vote_ref()).await?;
        // A deposed leader must not disturb its successor's transfer.
        if chunk.vote < vote {
            return Ok(InstallSnapshotResponse { vote });
        }
        let added = self.chunks.lock().unwrap_or_else(PoisonError::into_inner).add(&chunk);
        let Some(snapshot) = added.map_err(RaftError::Rejected)? else {
            return Ok(InstallSnapshotResponse { vote });
        };
        let snapshot = Snapshot { meta: chunk.meta.into(), snapshot };
        let installed = self.raft.install_full_snapshot(chunk.vote, snapshot).await?;
        Ok(InstallSnapshotResponse { vote: installed.vote })
    }
}

//! Backup file format: the cluster id and a snapshot of the state machine in one frame.
//!
//! Invariant: a backup with a bad length, checksum or schema version is rejected.
use serde::{Deserialize, Serialize};

use super::operation::OperateError;
use crate::cluster::storage::wal::{decode, read_frame, write_frame};
use crate::cluster::types::{ClusterId, SCHEMA};
use crate::machine::{self, State};

#[derive(Debug, Serialize, Deserialize)]
struct Backup {
    cluster: Option<ClusterId>,
    snapshot: machine::Snapshot,
}

pub(crate) fn write(cluster: Option<ClusterId>, state: State) -> Result<Vec<u8>, String> {
    write_frame(SCHEMA, 0, &Backup { cluster, snapshot: state.into() })
}

pub(crate) fn read(bytes: &[u8]) -> Result<State, OperateError> {
    let bad = |reason: &str| OperateError::BadBackup { reason: reason.to_owned() };
    let frame = read_frame(bytes).map_err(bad)?.filter(|frame| frame.length() == bytes.len());
    let frame = frame.ok_or_else(|| bad("its length is wrong"))?;
    if frame.schema != SCHEMA {
        return Err(bad("it was written by another version"));
    }
    let backup: Backup = decode(frame.record).map_err(|reason| bad(&reason))?;
    Ok(backup.snapshot.state)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Index, Token};

    #[test]
    fn corrupt_backup_is_rejected() {
        let state = State::after(Token::new(3, Index(77)));
        let good = write(None, state.clone()).unwrap();
        assert_eq!(read(&good).unwrap(), state);
        for at in 0..good.len() {
            assert!(read(&good[..at]).is_err(), "cut at {at}");
            let mut flipped = good.clone();
            flipped[at] ^= 1;
            assert!(read(&flipped).is_err(), "flipped at {at}");
        }
    }
}

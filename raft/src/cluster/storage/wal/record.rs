//! Write-ahead log records and the state that replaying them produces.
//!
//! Invariants:
//! - Only [`Contents::apply`] interprets records, so a running node and a restarted one agree.
//! - Entry indexes strictly increase. Gaps are detected by the frames' sequence numbers, not here.
use std::collections::VecDeque;

use openraft::EntryPayload;
use serde::{Deserialize, Serialize};

use crate::cluster::types::{ClusterId, LogId, NodeId, TypeConfig, Vote};

pub(crate) type LogEntry = openraft::type_config::alias::EntryOf<TypeConfig>;

/// One change to the log.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) enum Record {
    /// First record of each segment: the summary of all earlier segments.
    Start(Summary),
    /// The node's cluster id was set or cleared.
    Cluster(Option<ClusterId>),
    /// The node's vote changed.
    Vote(Vote),
    /// Appended entries, with the commit index known at the time.
    Entries { committed: Option<LogId>, entries: Vec<LogEntry> },
    /// Entries from this index on conflicted with the leader's and were removed.
    Truncate(u64),
    /// Entries up to and including this one are in a snapshot.
    Purge(LogId),
}

impl Record {
    /// Schema version of the record: the highest among its commands.
    pub(crate) fn schema(&self) -> u16 {
        let Self::Entries { entries, .. } = self else { return 1 };
        let batches = entries.iter().filter_map(|entry| match &entry.payload {
            EntryPayload::Normal(batch) => Some(batch.entries()),
            EntryPayload::Blank | EntryPayload::Membership(_) => None,
        });
        batches.flatten().map(|entry| entry.schema).max().unwrap_or(1)
    }
}

/// Log metadata: everything except the entries.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Summary {
    pub(crate) node: NodeId,
    pub(crate) cluster: Option<ClusterId>,
    pub(crate) vote: Option<Vote>,
    pub(crate) committed: Option<LogId>,
    pub(crate) purged: Option<LogId>,
    pub(crate) last: Option<LogId>,
}

#[derive(Debug, Default)]
pub(crate) struct Contents {
    pub(crate) summary: Summary,
    entries: VecDeque<LogEntry>,
}

impl Contents {
    /// Applies a record. `Err` describes an inconsistency.
    pub(crate) fn apply(&mut self, record: Record) -> Result<(), &'static str> {
        match record {
            Record::Start(summary) if self.summary == Summary::default() => {
                self.summary = summary;
                self.summary.purged = self.summary.purged.max(self.summary.last);
            }
            Record::Start(summary) => {
                let fits = |one: &Summary| (one.node, one.cluster, one.vote, one.last);
                if fits(&summary) != fits(&self.summary) {
                    return Err("segment does not continue the previous one");
                }
                self.summary.committed = self.summary.committed.max(summary.committed);
            }
            Record::Cluster(cluster) => self.summary.cluster = cluster,
            Record::Vote(vote) => self.summary.vote = Some(vote),
            Record::Entries { committed, entries } => {
                self.summary.committed = self.summary.committed.max(committed);
                for entry in entries {
                    self.append(entry)?;
                }
            }
            Record::Truncate(since) => {
                self.entries.truncate(self.position(since));
                self.summary.last = self.entries.back().map(|entry| entry.log_id).or(self.summary.purged);
            }
            Record::Purge(upto) => {
                // If the snapshot's last entry is not in this log, any entries after it conflict with the leader's.
                if self.summary.last.is_some_and(|last| last < upto) {
                    self.entries.clear();
                }
                while self.entries.front().is_some_and(|entry| entry.log_id.index <= upto.index) {
                    self.entries.pop_front();
                }
                self.summary.purged = self.summary.purged.max(Some(upto));
                self.summary.last = self.summary.last.max(self.summary.purged);
                if self.entries.is_empty() {
                    self.summary.last = self.summary.purged;
                }
            }
        }
        Ok(())
    }

    fn append(&mut self, entry: LogEntry) -> Result<(), &'static str> {
        if self.summary.purged.is_some_and(|purged| entry.log_id.index <= purged.index) {
            return Ok(()); // Already in the snapshot.
        }
        if self.summary.last.is_some_and(|last| entry.log_id.index <= last.index) {
            return Err("duplicate entry index");
        }
        self.summary.last = Some(entry.log_id);
        self.entries.push_back(entry);
        Ok(())
    }

    /// Position of the first entry at or after `index`.
    fn position(&self, index: u64) -> usize {
        self.entries.partition_point(|entry| entry.log_id.index < index)
    }

    /// Returns the available entries in `from..until`.
    pub(crate) fn range(&self, from: u64, until: u64) -> Vec<LogEntry> {
        let (from, until) = (self.position(from), self.position(until));
        self.entries.iter().skip(from).take(until.saturating_sub(from)).cloned().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::types::LeaderId;

    fn entry(term: u64, index: u64) -> LogEntry {
        let log_id = LogId::new(LeaderId { term, node_id: 1 }, index);
        LogEntry { log_id, payload: EntryPayload::Blank }
    }

    #[test]
    fn purge_drops_conflicting_entries() {
        let mut contents = Contents::default();
        let mut add = |entries: Vec<LogEntry>| {
            contents.apply(Record::Entries { committed: None, entries }).unwrap();
            contents.range(0, u64::MAX).len()
        };
        assert_eq!(add((1..=8).map(|index| entry(1, index)).collect()), 8);
        // A snapshot was installed, and power was lost before the conflicting entries were truncated.
        contents.apply(Record::Purge(entry(2, 3).log_id)).unwrap();
        assert_eq!(contents.range(0, u64::MAX), []);
        assert_eq!(contents.summary.last, Some(entry(2, 3).log_id));
        contents.apply(Record::Entries { committed: None, entries: vec![entry(2, 4)] }).unwrap();
        contents.apply(Record::Purge(entry(2, 3).log_id)).unwrap();
        assert_eq!(contents.range(0, u64::MAX), [entry(2, 4)]);
    }
}

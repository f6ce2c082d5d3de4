//! One client's model of the expected state, built from API responses.
//!
//! Changes are made one at a time. After an unknown outcome, the item is not changed again and both results are
//! accepted.

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ZoneState {
    Exists,
    /// The deletion was acknowledged.
    Deleted,
    /// The outcome of the create or delete request is unknown.
    Unknown,
}

/// An A recordset with one record.
#[derive(Debug, Clone)]
pub(super) struct Set {
    pub(super) name: String,
    pub(super) id: Option<String>,
    /// Possible values of the record: one if all changes were acknowledged, two after an unknown outcome.
    pub(super) states: Vec<Option<String>>,
}

#[derive(Debug, Clone)]
pub(super) struct Zone {
    pub(super) name: String,
    pub(super) id: Option<String>,
    pub(super) existence: ZoneState,
    pub(super) sets: Vec<Set>,
    /// The last serial returned by the API.
    pub(super) serial: Option<u32>,
}

/// A recordset change request and its outcome.
#[derive(Debug, Clone)]
pub(super) struct Request {
    /// The request id from the response.
    pub(super) id: String,
    /// The zone id.
    pub(super) zone: String,
    pub(super) verdict: Verdict,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Verdict {
    Done,
    Refused,
    Unknown,
}

impl Set {
    pub(super) const fn new(name: String) -> Self {
        Self { name, id: None, states: Vec::new() }
    }

    /// Whether the record's value is certain.
    pub(super) fn is_certain(&self) -> bool {
        self.states.len() <= 1
    }

    /// Returns the record. Meaningful only if its value is certain.
    pub(super) fn record(&self) -> Option<&str> {
        self.states.first().and_then(|state| state.as_deref())
    }

    /// Whether `record` is one of the possible values.
    pub(super) fn allows(&self, record: Option<&str>) -> bool {
        self.states.iter().any(|state| state.as_deref() == record)
            || (self.states.is_empty() && record.is_none())
    }

    /// Updates the model with the outcome of a change to `record`.
    pub(super) fn settle(&mut self, verdict: Verdict, record: Option<String>) {
        match verdict {
            Verdict::Done => self.states = vec![record],
            Verdict::Refused => {}
            Verdict::Unknown => {
                if self.states.is_empty() {
                    self.states.push(None);
                }
                self.states.push(record);
            }
        }
    }
}

impl Zone {
    pub(super) const fn of(name: String, id: String) -> Self {
        Self { name, id: Some(id), existence: ZoneState::Exists, sets: Vec::new(), serial: None }
    }
}

//! Simulated database that receives guarded writes.
//!
//! Invariant: it rejects a write whose token is lower than one accepted for the same key, unless a mutant disables
//! fencing.
use std::{
    collections::BTreeMap,
    sync::{Mutex, PoisonError},
};

use super::trace::Trace;
use crate::Token;

/// The greatest accepted token per key.
#[derive(Debug, Default)]
pub(super) struct Database(Mutex<BTreeMap<String, Token>>);

impl Database {
    pub(super) fn write(&self, key: &str, token: Token, fenced: bool, trace: &Trace) {
        let mut rows = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let greatest = rows.get(key).copied().unwrap_or_default();
        if fenced && token < greatest {
            trace.note(format_args!("database: {key} refuses {token}, it has seen {greatest}"));
            return;
        }
        if token < greatest {
            trace.violation("S6", format_args!("{key} accepted {token} after {greatest}"));
        }
        rows.insert(key.to_owned(), token.max(greatest));
        drop(rows);
        trace.operation(format_args!("database: {key} written under {token}"));
    }
}

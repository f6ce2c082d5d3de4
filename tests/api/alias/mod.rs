//! ALIAS records, with a fake resolver. `tests/in_process/alias` tests their lookups over time.

mod apply;
mod existence;
mod features;
mod planned;
mod powerdns;
mod rules;

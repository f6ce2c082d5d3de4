//! What owners set at a zone's apex, and zones of one label.

mod extra_ns;
mod one_label;
mod timers;

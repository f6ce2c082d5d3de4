//! Checks of the repository itself: import layers, file sizes, dependencies, and the code that the docs name.
#![allow(clippy::unwrap_used, clippy::indexing_slicing, clippy::panic, reason = "tests may panic")]

mod alerts;
mod dependencies;
mod layers;
mod manual;
mod tour;
mod validation_table;

//! Zones: creation, changes, deletion, undeletion, moves between pools and propagation status.
//!
//! # Adding a per-zone setting
//!
//! `Zone` is part of many messages, whose layouts are fixed, so a setting gets a table of its own. A setting `example`
//! with `GET` and `PUT /v2/zones/{zone_id}/example` takes **13 files**: two migrations and 11 Rust files, of which
//! four are new. The third column names the code of a zone's extra NS records, which you can follow.
//!
//! | File | Add | Follow |
//! |---|---|---|
//! | `migrations/sqlite/V00NN__example.sql` | The table, with the next free number. Its primary key is `zone_id`, with `REFERENCES zones (id) ON DELETE CASCADE`, so the row goes when the zone is purged. | `V0028__extra_ns.sql` |
//! | `migrations/postgres/V00NN__example.sql` | The same names, with PostgreSQL's types. | `V0028__extra_ns.sql` |
//! | `crates/store/src/migration_files.rs` | The migration's name, at the end of `ALL`. | |
//! | `crates/store/src/repo/zones/example.rs` | `get`, which returns the default if there is no row, and `put`. The column readers, such as `text`, are in `crates/store/src/row.rs`. | `extra_ns.rs` |
//! | `crates/store/src/repo/zones/mod.rs` | `pub(crate) mod example;` | |
//! | `crates/domain/src/auth/policy/rules.rs` | A rule for writing, with the default `rule:update_zone`. Reading uses `Rule::GetZone`. | `UpdateZoneNs` |
//! | `src/actors/central/api/zone/example.rs` | An `rpcs!` table with two messages, and their structs. Mark the read `repeatable`, and the write `once, key = zone_id`. Wrap the reply in `Open`. | `apex.rs`; `zone_status.rs` for `Open` |
//! | `src/actors/central/api/zone/mod.rs` | `pub(crate) mod example;` | |
//! | `src/actors/central/api/mod.rs` | `example` in `pub(crate) use self::zone::{…}` and in `tables!`. | |
//! | `src/actors/central/zones/example.rs` | Two `Handle` impls. The read calls `visible_zone` and `allow_zone`. The write runs in `self.once`, and calls `lock_visible`, `allow_zone` and `writable` before the store. Both return `Open(reply)`, which HTTP unwraps with `into_inner`. | `apex_ns.rs`: `GetZoneNs` for the read and `UpdateZoneNs` for the write, but neither has `Open` |
//! | this file | `mod example;` | |
//! | `src/http/v2/zones/example.rs` | A `FieldSet`, the response, two handlers and `routes`. Leave out `within_rules`, and answer 200 unless the setting changes records. `src/http/v2/mod.rs` shows a text field. | `apex.rs` |
//! | `src/http/v2/zones/mod.rs` | `mod example;`, and `example::routes(routes);` before the catch-all paths. | |
//!
//! With the tests and the manual, the change has **22 files**:
//!
//! - Add both operations to `tests/in_process/policy_matrix/table.txt` by copying the rows of `/soa`, with your
//!   method and a valid body.
//! - Copy the lines of `/soa` in `benches/measure/neighbours/inputs.rs`, with your status and your largest valid
//!   body. Otherwise a test in `src/http/routes.rs` fails.
//! - Add your own test to `tests/api/`, following `soa.rs`, and declare it in `main.rs` there.
//! - Add the routes to `docs/reference/api-extensions.md`, and the setting to `CHANGELOG.md`.
//! - This command corrects the status codes in the matrix, and updates `tests/api/operations.txt`, `schemas.txt` and
//!   `tests/golden/wire_shapes.txt`:
//!
//! ```sh
//! ORDAIN_BLESS=1 cargo nextest run --test in_process --test api \
//!     -E 'test(/^(policy_matrix|wire_shapes|openapi::typed)::/)'
//! ```
//!
//! That stores and shows the setting. Acting on it takes more: `git grep -ilE 'extra_?ns' src` shows where the extra
//! NS records are used. If a setting changes the zone's records, write them with a `ZoneWriter` in the same
//! transaction, and call `nudge` after the commit, as `apex_ns.rs` does.

pub(crate) mod admission;
pub(crate) mod apex_ns;
pub(crate) mod copied_ptrs;
pub(crate) mod create_batch;
pub(crate) mod creation;
pub(crate) mod handlers;
pub(crate) mod imported;
pub(crate) mod journal_trim;
pub(crate) mod lag;
mod make_primary;
pub(crate) mod propagation;
pub(crate) mod relocate;
pub(crate) mod secondary;
pub(crate) mod status;
mod timers;
mod undelete;
mod update_keys;
pub(crate) mod writes;

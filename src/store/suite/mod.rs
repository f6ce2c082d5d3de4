//! Conformance suite that checks a database engine against the contract of [`crate::store`].
//!
//! ```ignore
//! ordain::store_suite!(sqlite_in_memory, ordain::store::suite::Rig::new(|| async {
//!     ordain::store::suite::Bench::new(Store::open("sqlite::memory:").await.unwrap())
//! }));
//! ```
//! This generates a module `sqlite_in_memory` in which each test uses a fresh database.
//!
//! Invariants: tests use only the store's public API. They run multi-threaded and in real time, since an engine may be
//! behind a socket.
#![expect(
    clippy::unwrap_used,
    clippy::indexing_slicing,
    clippy::missing_panics_doc,
    reason = "conformance tests report failure by panicking"
)]

pub mod batches;
pub mod fixtures;
pub mod handover;
pub mod journal;
pub mod maintenance;
pub mod names;
pub mod order;
pub mod pools;
pub mod recordsets;
pub mod refreshes;
pub mod secrets;
pub mod tasks;
pub mod transactions;
pub mod transfer;
pub mod tree;
pub mod types;
pub mod zones;

// Module paths of release 0.1.0.
#[doc(hidden)]
pub use self::maintenance as upkeep;

use std::any::Any;
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt as _;
use futures::future::BoxFuture;

use super::repo::zones::{Published, published_after};
use super::{Store, StoreError, Tx};
use crate::domain::ids::ZoneId;

const TEST_TIMEOUT: Duration = Duration::from_secs(120);

type Open<T> = Box<dyn Fn() -> BoxFuture<'static, T> + Send + Sync>;

/// A factory for empty test databases.
pub struct Rig(Open<Bench>);

impl std::fmt::Debug for Rig {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Rig")
    }
}

impl Rig {
    /// `open` must create an empty database. The rig migrates it.
    pub fn new<F>(open: impl Fn() -> F + Send + Sync + 'static) -> Self
    where
        F: Future<Output = Bench> + Send + 'static,
    {
        Self(Box::new(move || open().boxed()))
    }

    /// Runs one test on a fresh database.
    pub fn run<F: Future<Output = ()>>(&self, point: impl FnOnce(Bench) -> F) {
        let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build();
        runtime.unwrap().block_on(async {
            let bench = (self.0)().await;
            bench.store.migrate().await.unwrap();
            let finished = tokio::time::timeout(TEST_TIMEOUT, point(bench)).await;
            assert!(finished.is_ok(), "the test timed out");
        });
    }
}

/// A database under test.
#[derive(Clone)]
pub struct Bench {
    /// The store under test.
    pub store: Store,
    reopen: Option<Arc<Open<Store>>>,
    keep_alive: Option<Arc<dyn Any + Send + Sync>>,
}

impl std::fmt::Debug for Bench {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Bench")
            .field("store", &self.store)
            .field("keep_alive", &self.keep_alive.is_some())
            .finish()
    }
}

/// Returns the first change feed entries after `position`.
async fn published_since(tx: &mut dyn Tx, position: i64, limit: u32) -> Result<Vec<Published>, StoreError> {
    published_after(tx, position, ZoneId::from(uuid::Uuid::max()), limit).await
}

impl Bench {
    /// Wraps a database that is deleted with its store.
    #[must_use]
    pub const fn new(store: Store) -> Self {
        Self { store, reopen: None, keep_alive: None }
    }

    /// Declares that the database outlives its store. `reopen` opens it again, as another process would. `keep_alive`
    /// is held until the test ends, for example a temporary directory.
    #[must_use]
    pub fn lasting<F>(
        self,
        reopen: impl Fn() -> F + Send + Sync + 'static,
        keep_alive: impl Any + Send + Sync,
    ) -> Self
    where
        F: Future<Output = Store> + Send + 'static,
    {
        let reopen: Open<Store> = Box::new(move || reopen().boxed());
        Self { reopen: Some(Arc::new(reopen)), keep_alive: Some(Arc::new(keep_alive)), ..self }
    }

    /// Opens the database again, or returns `None` if it is deleted with its store.
    pub(crate) async fn reopen(&self) -> Option<Store> {
        match &self.reopen {
            Some(reopen) => Some(reopen().await),
            None => None,
        }
    }

    /// Runs `work` in a write transaction and panics on error.
    pub(crate) async fn write<'a, T: Send>(
        &self,
        work: impl for<'t> Fn(&'t mut (dyn Tx + 'a)) -> BoxFuture<'t, Result<T, StoreError>> + Send,
    ) -> T {
        self.store.transact(work).await.unwrap()
    }

    /// Runs `work` in a read transaction and panics on error.
    pub(crate) async fn read<'a, T: Send>(
        &self,
        work: impl for<'t> FnOnce(&'t mut (dyn Tx + 'a)) -> BoxFuture<'t, Result<T, StoreError>> + Send,
    ) -> T {
        self.store.read(work).await.unwrap()
    }
}

/// Generates a module `$name` that runs each conformance test on a database from `$rig`.
#[macro_export]
macro_rules! store_suite {
    ($name:ident, $rig:expr) => {
        $crate::store_suite!(@points $name, $rig;
            types: values_come_back_as_they_went_in, arguments_go_by_number, wrong_types_are_told_not_guessed,
                migrating_again_changes_nothing;
            transactions: a_commit_is_seen_by_later_readers,
                the_next_may_write_before_a_commit_is_kept, a_turn_ends_with_its_work, an_error_rolls_back,
                a_dropped_transaction_leaves_no_trace, a_dropped_statement_leaves_no_trace,
                a_failed_transaction_cannot_be_committed, a_reader_sees_one_state, a_reader_cannot_write,
                a_taken_key_is_named, a_missing_reference_is_told, concurrent_writers_lose_nothing,
                a_collision_runs_the_whole_again, collisions_without_end_are_given_up,
                what_was_committed_outlives_the_store;
            batches: statements_keep_their_order, many_statements_are_done_though_nobody_waits,
                what_must_change_a_row_undoes_all_if_it_does_not, a_failure_nobody_waited_for_undoes_all,
                a_value_that_does_not_fit_undoes_all, what_waits_goes_with_its_transaction, a_reader_writes_nothing_later,
                the_ground_of_a_change, an_advance_is_written, zones_come_further_together, several_publishers_sights_are_one_look, a_publish_is_written, the_sight_of_a_publisher,
                zones_that_come_together_are_in_the_feed_one_by_one;
            zones: every_field_comes_back, a_name_is_taken_once_per_pool_without_case, who_sees_a_zone,
                an_update_writes_every_field_and_the_next_version, an_outdated_zone_is_not_written,
                a_gone_zone_frees_its_name, zones_are_counted_per_project_and_pool, filters_select,
                only_the_star_is_a_wildcard, a_filter_may_be_too_much, a_shared_zone_is_listed_once;
            tree: ancestors_are_nearest_first, descendants_end_at_label_borders, descendants_are_found_beyond_a_batch,
                children_are_counted_and_moved;
            order: zones_page_in_a_total_order, recordsets_page_in_a_total_order, rows_never_updated_come_first,
                an_unknown_marker_is_told, a_marker_need_not_match_the_filter, a_deleted_marker_keeps_its_position;
            recordsets: every_field_of_a_set_comes_back, a_name_and_type_are_taken_once_per_zone,
                status_follows_the_zone, filters_select_sets, data_is_found_once_per_set, owners_list_their_sets,
                sets_are_located, an_outdated_set_is_not_written, types_at_a_name, going_through_a_zone_misses_nothing,
                generated_sets_stay_the_same_row, many_sets_are_written_at_once, a_ptr_is_of_one_floating_ip;
            journal: lines_keep_their_order, lines_of_many_zones_are_added_at_once, generations_are_cut_out, trimming_forgets_versions_it_breaks,
                unpublished_lines_are_not_trimmed, the_newest_lines_have_a_horizon, another_default_ttl_forgets_versions,
                a_serial_of_two_versions_leads_nowhere;
            transfer: changes_after_the_publish_are_undone, a_past_state_comes_by_pages, a_publish_shows_them, the_default_ttl_is_that_of_the_publish,
                the_soa_comes_apart, small_zones_come_together, a_transfer_is_of_one_state, names_find_their_zones;
            pools: a_pool_comes_back, unchanged_parts_keep_their_ids, the_version_grows_only_with_changes,
                pool_names_are_taken_once, a_removed_pool_takes_its_parts_along, another_ns_set_is_work, other_targets_are_work;
            upkeep: lagging_zones_come_longest_due_first, the_feed_tells_what_dns_shows, the_feed_outlives_clocks_that_go_back,
                zones_at_one_position_are_all_told,
                purging_takes_everything_along, quotas_fall_back_to_defaults, statuses_follow_heartbeats,
                older_tokens_are_fenced, an_outcome_is_kept_once, notifications_wait_in_order, notifications_of_a_priority_leave_room_to_others, a_zone_is_claimed_by_one_worker,
                newest_observations_count, shares_are_once_per_project;
            refreshes: a_refresh_is_asked_for_once, what_is_due_comes_longest_due_first,
                a_due_time_is_moved_by_who_set_it, a_zone_from_elsewhere_is_withheld_until_it_came,
                text_size_counts_one_zone;
            names: tlds_are_kept, patterns_are_kept, tsig_keys_are_kept, a_plot_has_all_that_a_new_zone_is_decided_on;
            tasks: jobs_are_seen_by_their_project, a_job_is_held_by_one, a_hidden_zone_is_shown_whole_or_not_at_all,
                pools_come_by_pages;
            handover: who_sees_a_share, a_zone_has_one_active_offer, an_acceptance_goes_with_its_offer, recordsets_change_hands;
            secrets: a_static_token_is_found_by_its_hash, secrets_are_sealed_and_keys_exchanged;
        );
    };
    (@points $name:ident, $rig:expr; $($group:ident: $($point:ident),+;)+) => {
        mod $name {
            use super::*;
            $($(
                #[test]
                fn $point() {
                    ($rig).run($crate::store::suite::$group::$point);
                }
            )+)+
        }
    };
}

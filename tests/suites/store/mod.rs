//! Conformance suite that checks a database engine against the contract of [`ordain_store`].
//!
//! `store_suite!(name, rig)` generates the module `name`, in which each test uses a fresh database.
//!
//! Invariants: tests use only the store's public API. They run multi-threaded and in real time, since an engine may be
//! behind a socket.

pub(crate) mod alarms;
pub(crate) mod batches;
pub(crate) mod handover;
pub(crate) mod journal;
pub(crate) mod ledger;
pub(crate) mod maintenance;
pub(crate) mod merged;
pub(crate) mod names;
pub(crate) mod order;
pub(crate) mod pools;
pub(crate) mod recordsets;
pub(crate) mod refreshes;
pub(crate) mod secrets;
pub(crate) mod shorthands;
pub(crate) mod tasks;
pub(crate) mod transactions;
pub(crate) mod transfer;
pub(crate) mod tree;
pub(crate) mod types;
pub(crate) mod zones;

use std::any::Any;
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt as _;
use futures::future::BoxFuture;
use ordain_domain::ids::ZoneId;
use ordain_store::repo::zones::Published;
use ordain_store::{Store, StoreError, Tx};

use self::shorthands::published_after;

const TEST_TIMEOUT: Duration = Duration::from_secs(120);

type Open<T> = Box<dyn Fn() -> BoxFuture<'static, T> + Send + Sync>;

/// A factory for empty test databases.
pub(crate) struct Rig(Open<Bench>);

impl std::fmt::Debug for Rig {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Rig")
    }
}

impl Rig {
    /// `open` must create an empty database. The rig migrates it.
    pub(crate) fn new<F>(open: impl Fn() -> F + Send + Sync + 'static) -> Self
    where
        F: Future<Output = Bench> + Send + 'static,
    {
        Self(Box::new(move || open().boxed()))
    }

    /// Runs one test on a fresh database.
    pub(crate) fn run<F: Future<Output = ()>>(&self, point: impl FnOnce(Bench) -> F) {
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
pub(crate) struct Bench {
    /// The store under test.
    pub(crate) store: Store,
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
    pub(crate) const fn new(store: Store) -> Self {
        Self { store, reopen: None, keep_alive: None }
    }

    /// Declares that the database outlives its store. `reopen` opens it again, as another process would. `keep_alive`
    /// is held until the test ends, for example a temporary directory.
    #[must_use]
    pub(crate) fn lasting<F>(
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
            types: values_round_trip, arguments_are_bound_by_number, wrong_column_types_are_errors,
                migrating_again_changes_nothing;
            transactions: a_commit_is_seen_by_later_readers, next_writer_starts_before_a_commit_is_durable,
                batch_guard_is_released_when_the_work_ends, an_error_rolls_back,
                a_dropped_transaction_leaves_no_trace, a_dropped_statement_leaves_no_trace,
                a_failed_transaction_cannot_be_committed, a_reader_sees_one_state, a_reader_cannot_write,
                unique_violation_names_its_constraint, foreign_key_violation_is_reported,
                concurrent_writers_lose_nothing, conflict_retries_the_transaction, retries_are_limited,
                commits_survive_reopening;
            batches: statements_keep_their_order, deferred_statements_are_all_executed,
                checked_statement_that_changes_no_row_rolls_back, failed_deferred_statement_rolls_back,
                invalid_deferred_argument_rolls_back, rollback_discards_deferred_statements,
                reader_cannot_defer_writes, change_context_is_loaded, an_advance_is_written,
                zones_advance_in_one_batch, publish_contexts_are_loaded_in_one_batch, a_publish_is_written,
                publish_context_is_loaded, zones_of_one_insert_get_distinct_feed_positions;
            merged: merged_queries_return_the_rows_of_each, one_outdated_zone_fails_a_merged_update,
                zones_are_published_and_read_back_together;
            zones: zone_round_trips, name_is_unique_per_pool_ignoring_case, zone_visibility_follows_the_scope,
                an_update_writes_every_field_and_the_next_version, an_outdated_zone_is_not_written,
                deleted_zone_releases_its_name, zones_are_counted_per_project_and_pool, filters_select,
                only_the_star_is_a_wildcard, oversized_filters_are_handled, a_shared_zone_is_listed_once;
            tree: ancestors_are_nearest_first, descendants_match_whole_labels,
                descendants_are_found_beyond_a_batch, children_are_counted_and_moved;
            order: zones_page_in_a_total_order, recordsets_page_in_a_total_order,
                rows_never_updated_come_first, unknown_marker_is_an_error, a_marker_need_not_match_the_filter,
                a_deleted_marker_keeps_its_position;
            recordsets: recordset_round_trips, name_and_type_are_unique_per_zone, status_follows_the_zone,
                filters_select_sets, data_is_found_once_per_set, owners_list_their_sets, sets_are_located,
                an_outdated_set_is_not_written, types_at_a_name,
                paging_through_a_zone_returns_every_recordset, generated_sets_stay_the_same_row,
                many_sets_are_written_at_once, ptr_belongs_to_one_floating_ip;
            journal: entries_keep_their_order, entries_of_many_zones_are_added_in_one_batch,
                entries_are_selected_by_generation, trimming_deletes_unreachable_versions,
                unpublished_entries_are_not_trimmed,
                new_default_ttl_ends_ixfr_from_older_versions, ambiguous_serial_is_not_found,
                lowered_ttl_runs_out_after_its_propagation;
            transfer: changes_after_the_publish_are_undone, past_state_is_paginated,
                publishing_makes_changes_visible, the_default_ttl_is_that_of_the_publish,
                soa_is_returned_separately, small_zones_are_loaded_in_one_batch, transfer_reads_one_snapshot,
                names_find_their_zones;
            pools: pool_round_trips, unchanged_parts_keep_their_ids, the_version_grows_only_with_changes,
                pool_names_are_unique, deleting_a_pool_deletes_its_parts, new_ns_set_starts_a_rollout,
                new_targets_start_a_rollout;
            maintenance: lagging_zones_are_ordered_by_due_time, feed_reports_published_changes,
                feed_advances_when_the_clock_goes_back, feed_returns_all_zones_at_one_position,
                purge_deletes_dependent_rows, quotas_fall_back_to_defaults, statuses_follow_heartbeats,
                older_tokens_are_fenced, reply_is_stored_once_per_key, outbox_keeps_its_order,
                outbox_limit_applies_per_priority, a_zone_is_claimed_by_one_worker,
                newest_nameserver_state_wins, share_is_unique_per_project;
            refreshes: refresh_is_scheduled_once, refreshes_are_ordered_by_due_time,
                only_the_lease_holder_moves_the_due_time, secondary_zone_is_withheld_until_transferred,
                text_size_counts_one_zone, zone_that_becomes_primary_keeps_its_published_version;
            names: tlds_are_stored, blacklist_patterns_are_stored, tsig_keys_are_stored,
                create_context_is_loaded;
            tasks: jobs_are_seen_by_their_project, job_has_one_lease_holder,
                hidden_zone_is_revealed_atomically, pools_are_paginated;
            handover: share_visibility_follows_the_scope, zone_has_one_active_transfer_request,
                accept_is_deleted_with_its_request, recordsets_are_reassigned;
            alarms: alarm_is_raised_and_cleared_once, parent_verdict_is_replaced;
            ledger: revocation_is_a_fact_until_the_token_expires, only_keys_and_owners_of_zones_are_facts,
                merged_fact_keeps_its_position, pending_pool_is_sealed_with_a_new_key;
            secrets: a_static_token_is_found_by_its_hash, secrets_are_encrypted_and_keys_rotated;
        );
    };
    (@points $name:ident, $rig:expr; $($group:ident: $($point:ident),+;)+) => {
        mod $name {
            use super::*;
            $($(
                #[test]
                fn $point() {
                    ($rig).run($crate::suites::store::$group::$point);
                }
            )+)+
        }
    };
}

//! The former names of store items, and the paths of those in [`super::uncalled`]. Each module is re-exported by the one
//! that had the names.

pub(crate) mod recordsets {
    pub use crate::compat::uncalled::{
        reassign_all, set_generated, try_load_change_contexts, try_load_change_contexts as free_grounds,
    };
    pub use crate::store::repo::recordsets::{
        ChangeContext as Ground, ChangesetContext as Spread, RecordsetKey as Place,
        delete_deferred as take_away, load_change_context as ground, load_change_contexts as grounds,
        load_changeset_context as spread, reassign_all as give_all,
    };
}

pub(crate) mod zones {
    pub use crate::compat::uncalled::{load_create_contexts, load_create_contexts as plots, published_after};
    pub use crate::store::repo::zones::{
        CreateContext as Plot, CreateRequest as Wish, append_to_feed as tell_feed, mark_pending as doubt,
    };
}

pub(crate) mod publishing {
    pub use crate::compat::uncalled::{
        load_context, load_context as sight, try_load_contexts, try_load_contexts as free_sights,
    };
    pub use crate::store::repo::publishing::PublishContext as Sight;
}

pub(crate) mod pool_work {
    pub use crate::store::repo::pool_work::{TAKEOVER_DELAY as LEFT_TO_ONE, is_unfinished as is_left};
}

pub(crate) mod tasks {
    pub use crate::store::repo::tasks::{extend_lease as hold_on, save_progress as proceed};
}

pub(crate) mod refreshes {
    pub use crate::store::repo::refreshes::extend_lease as hold_on;
}

pub(crate) mod claims {
    pub use crate::store::repo::claims::take_over as seize;
}

/// The cases of the conformance suite.
#[cfg(feature = "testing")]
pub(crate) mod suite {
    pub(crate) mod types {
        pub use crate::store::suite::types::{
            arguments_are_bound_by_number as arguments_go_by_number,
            values_round_trip as values_come_back_as_they_went_in,
            wrong_column_types_are_errors as wrong_types_are_told_not_guessed,
        };
    }

    pub(crate) mod transactions {
        pub use crate::store::suite::transactions::{
            batch_guard_is_released_when_the_work_ends as a_turn_ends_with_its_work,
            commits_survive_reopening as what_was_committed_outlives_the_store,
            conflict_retries_the_transaction as a_collision_runs_the_whole_again,
            foreign_key_violation_is_reported as a_missing_reference_is_told,
            next_writer_starts_before_a_commit_is_durable as the_next_may_write_before_a_commit_is_kept,
            retries_are_limited as collisions_without_end_are_given_up,
            unique_violation_names_its_constraint as a_taken_key_is_named,
        };
    }

    pub(crate) mod batches {
        pub use crate::store::suite::batches::{
            change_context_is_loaded as the_ground_of_a_change,
            checked_statement_that_changes_no_row_rolls_back as what_must_change_a_row_undoes_all_if_it_does_not,
            deferred_statements_are_all_executed as many_statements_are_done_though_nobody_waits,
            failed_deferred_statement_rolls_back as a_failure_nobody_waited_for_undoes_all,
            invalid_deferred_argument_rolls_back as a_value_that_does_not_fit_undoes_all,
            publish_context_is_loaded as the_sight_of_a_publisher,
            publish_contexts_are_loaded_in_one_batch as several_publishers_sights_are_one_look,
            reader_cannot_defer_writes as a_reader_writes_nothing_later,
            rollback_discards_deferred_statements as what_waits_goes_with_its_transaction,
            zones_advance_in_one_batch as zones_come_further_together,
            zones_of_one_insert_get_distinct_feed_positions as zones_that_come_together_are_in_the_feed_one_by_one,
        };
    }

    pub(crate) mod zones {
        pub use crate::store::suite::zones::{
            deleted_zone_releases_its_name as a_gone_zone_frees_its_name,
            name_is_unique_per_pool_ignoring_case as a_name_is_taken_once_per_pool_without_case,
            oversized_filters_are_handled as a_filter_may_be_too_much,
            zone_round_trips as every_field_comes_back, zone_visibility_follows_the_scope as who_sees_a_zone,
        };
    }

    pub(crate) mod tree {
        pub use crate::store::suite::tree::descendants_match_whole_labels as descendants_end_at_label_borders;
    }

    pub(crate) mod order {
        pub use crate::store::suite::order::unknown_marker_is_an_error as an_unknown_marker_is_told;
    }

    pub(crate) mod recordsets {
        pub use crate::store::suite::recordsets::{
            name_and_type_are_unique_per_zone as a_name_and_type_are_taken_once_per_zone,
            paging_through_a_zone_returns_every_recordset as going_through_a_zone_misses_nothing,
            ptr_belongs_to_one_floating_ip as a_ptr_is_of_one_floating_ip,
            recordset_round_trips as every_field_of_a_set_comes_back,
        };
    }

    pub(crate) mod journal {
        pub use crate::store::suite::journal::{
            ambiguous_serial_is_not_found as a_serial_of_two_versions_leads_nowhere,
            entries_are_selected_by_generation as generations_are_cut_out,
            entries_keep_their_order as lines_keep_their_order,
            entries_of_many_zones_are_added_in_one_batch as lines_of_many_zones_are_added_at_once,
            new_default_ttl_ends_ixfr_from_older_versions as another_default_ttl_forgets_versions,
            trimming_deletes_unreachable_versions as trimming_forgets_versions_it_breaks,
            unpublished_entries_are_not_trimmed as unpublished_lines_are_not_trimmed,
        };
    }

    pub(crate) mod transfer {
        pub use crate::store::suite::transfer::{
            past_state_is_paginated as a_past_state_comes_by_pages,
            publishing_makes_changes_visible as a_publish_shows_them,
            small_zones_are_loaded_in_one_batch as small_zones_come_together,
            soa_is_returned_separately as the_soa_comes_apart,
            transfer_reads_one_snapshot as a_transfer_is_of_one_state,
        };
    }

    pub(crate) mod pools {
        pub use crate::store::suite::pools::{
            deleting_a_pool_deletes_its_parts as a_removed_pool_takes_its_parts_along,
            new_ns_set_starts_a_rollout as another_ns_set_is_work,
            new_targets_start_a_rollout as other_targets_are_work,
            pool_names_are_unique as pool_names_are_taken_once, pool_round_trips as a_pool_comes_back,
        };
    }

    pub(crate) mod maintenance {
        pub use crate::store::suite::maintenance::{
            feed_advances_when_the_clock_goes_back as the_feed_outlives_clocks_that_go_back,
            feed_reports_published_changes as the_feed_tells_what_dns_shows,
            feed_returns_all_zones_at_one_position as zones_at_one_position_are_all_told,
            lagging_zones_are_ordered_by_due_time as lagging_zones_come_longest_due_first,
            newest_nameserver_state_wins as newest_observations_count,
            outbox_keeps_its_order as notifications_wait_in_order,
            outbox_limit_applies_per_priority as notifications_of_a_priority_leave_room_to_others,
            purge_deletes_dependent_rows as purging_takes_everything_along,
            reply_is_stored_once_per_key as an_outcome_is_kept_once,
            share_is_unique_per_project as shares_are_once_per_project,
        };
    }

    pub(crate) mod refreshes {
        pub use crate::store::suite::refreshes::{
            only_the_lease_holder_moves_the_due_time as a_due_time_is_moved_by_who_set_it,
            refresh_is_scheduled_once as a_refresh_is_asked_for_once,
            refreshes_are_ordered_by_due_time as what_is_due_comes_longest_due_first,
            secondary_zone_is_withheld_until_transferred as a_zone_from_elsewhere_is_withheld_until_it_came,
        };
    }

    pub(crate) mod names {
        pub use crate::store::suite::names::{
            blacklist_patterns_are_stored as patterns_are_kept,
            create_context_is_loaded as a_plot_has_all_that_a_new_zone_is_decided_on,
            tlds_are_stored as tlds_are_kept, tsig_keys_are_stored as tsig_keys_are_kept,
        };
    }

    pub(crate) mod tasks {
        pub use crate::store::suite::tasks::{
            hidden_zone_is_revealed_atomically as a_hidden_zone_is_shown_whole_or_not_at_all,
            job_has_one_lease_holder as a_job_is_held_by_one, pools_are_paginated as pools_come_by_pages,
        };
    }

    pub(crate) mod handover {
        pub use crate::store::suite::handover::{
            accept_is_deleted_with_its_request as an_acceptance_goes_with_its_offer,
            recordsets_are_reassigned as recordsets_change_hands,
            share_visibility_follows_the_scope as who_sees_a_share,
            zone_has_one_active_transfer_request as a_zone_has_one_active_offer,
        };
    }

    pub(crate) mod secrets {
        pub use crate::store::suite::secrets::secrets_are_encrypted_and_keys_rotated as secrets_are_sealed_and_keys_exchanged;
    }
}

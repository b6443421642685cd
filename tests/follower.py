"""Runs tests that were written for an exclusive open through a member of a shared or distributed cluster."""

import contextlib
import itertools
from pathlib import Path

import pytest

import aurora_engine as au
from tests.distributed.in_process import Storage
from tests.support import PATIENCE_S, QUICK

QUICK_MODULES = ("transactions/test_transaction.py", "transactions/test_locks.py", "transactions/test_isolation.py")
FULL_MODULES = (
    *("transactions/", "aio/", "schema/", "load/test_load.py"),
    *("history/test_backtrack.py", "history/test_clone.py", "history/test_view.py"),
    *("query/test_range.py", "query/test_index_scan.py", "query/test_scan.py"),
)

EXCLUSIVE_ONLY = {
    # They use replicas within the process.
    "test_views_of_any_moment_and_of_replicas",
    "test_instances_nodes_and_backups_are_looked_after_from_a_loop",
    "test_the_count_of_rows_is_exact_whatever_has_happened",
    "test_a_replica_has_them_when_it_writes",
    "test_a_held_error_follows_the_fate_of_its_cause",
    # They expect auto-increment values without gaps.
    "test_it_continues_after_a_close",
    "test_clones_continue_independently",
    "test_a_crash_after_a_clean_close_reuses_no_value",
    "test_a_load_keeps_checks_and_numbers",
    "test_rows_are_numbered_and_get_defaults",
    # They count the descriptors or the page reads of one engine.
    "test_a_closed_cluster_does_not_wait_for_the_garbage_collector",
    "test_rows_come_back_by_a_condition_that_bounds_what_is_read",
    "test_cold_ranges_and_index_scans_fetch_what_comes",
    # It expects an insert to fail at once. A follower asks the owner for the lock first.
    "test_an_error_that_nobody_awaits_keeps_the_transaction_from_committing",
}

QUICK_DISTRIBUTED = ("transactions/test_transaction.py", "api/test_exact_values.py")
FULL_DISTRIBUTED = (
    *(*FULL_MODULES, "api/"),
    *("query/test_scan_query.py", "query/test_scan_computed.py", "query/test_scan_join.py"),
)
EMBEDDED_ONLY = {
    # They use the cluster's directory.
    "test_large_and_small_commits_in_one_table_lose_nothing",
    "test_staged_commits_are_atomic_beside_writers_and_schema_changes",
    "test_a_conflict_in_a_large_commit_leaves_no_row_and_no_page",
    "test_a_process_that_is_killed_in_the_middle_of_a_build_leaves_nothing_of_it",
    "test_what_does_not_fit_into_memory_is_sorted_in_files_that_are_gone",
    "test_kill_in_the_middle",
    "test_changes_of_a_definition_survive_kills",
    "test_a_dropped_cluster_leaves_a_final_snapshot",
    "test_options_that_cannot_be",
    "test_nodes_are_fixed_when_the_cluster_is_made",
    "test_what_a_failed_creation_has_marked_may_be_another_cluster_by_now",
    "test_directories_that_are_no_cluster",
    "test_a_cluster_whose_directory_was_moved_away_harms_nobody_in_its_place",
    "test_dropping_a_cluster_leaves_what_others_have_beside_its_nodes",
    "test_a_copy_of_the_home_directory_is_refused_once_the_cluster_went_on",
    "test_read_only_reads_and_refuses_writes",
    "test_a_region_replica_applies_rows_that_take_each_others_place",
    "test_a_rollback_frees_the_file",
    "test_an_index_keeps_the_newest_of_its_unsorted_entries",
    "test_new_readers_see_all_of_it_and_old_readers_none",
    "test_a_commit_that_fails_in_its_last_step_leaves_no_blobs",
    "test_the_pages_that_it_replaces_are_collected",
    # They compare a text with the cluster's path.
    "test_what_was_committed_is_there_after_reopening",
    "test_everything_on_a_closed_cluster_says_so",
    "test_what_a_prompt_shows",
    "test_status_is_readable",
    "test_the_status_shows_instances_and_nodes",
    # They need an exclusive open.
    "test_one_owner",
    "test_a_takeover_ends_the_owner",
    "test_a_fork_is_refused_and_the_parent_goes_on",
    "test_a_fork_may_open_a_cluster_of_its_own",
    "test_a_fork_is_refused_clearly_and_leaves_the_parent_alone",
    "test_reads",
    # It opens no cluster, and is slow.
    "test_stub_and_binary_are_equal",
    # They clone into a directory or into memory, which only the owner can.
    "test_a_clone_goes_its_own_way",
    "test_a_clone_of_the_past_reuses_no_value",
    "test_a_moment_that_a_backtrack_has_left",
    "test_a_clone_has_tables_of_its_own",
    "test_on_disk",
    "test_changes_and_preview",
    "test_for_asyncio",
    "test_a_clone_in_memory_has_clones_of_what_was_loaded",
    "test_a_clone_in_memory_outlives_the_directory_of_its_source",
    # They expect a transaction or a statement to begin without a wait.
    "test_a_transaction_without_a_loop_still_answers",
    "test_a_held_error_needs_no_thread",
    "test_waiting_transactions_get_the_lock_in_their_order",
    "test_a_cancelled_wait_gives_its_place_up",
    "test_an_index_is_read_by_column_from_everywhere",
    "test_two_that_wait_for_each_other_for_unique_values_are_a_deadlock",
    # It injects a fault into the nodes' disks.
    "test_nobody_is_told_that_nothing_happened_when_something_did",
    # They would start six nodes for each of their many examples.
    "test_an_index_is_read_by_condition_columns_and_limit",
    "test_index_and_table_agree",
    "test_loads_do_what_a_dict_does",
    "test_calls_in_any_order_do_what_a_dict_does",
}


def ways_to_open(test_id: str) -> list[str]:
    """The kinds of cluster that a test runs on."""
    path, name = test_id.removeprefix("tests/"), test_id.rpartition("::")[2]
    is_follower = path.startswith(QUICK_MODULES if QUICK else FULL_MODULES)
    is_distributed = path.startswith(QUICK_DISTRIBUTED if QUICK else FULL_DISTRIBUTED) and name not in EMBEDDED_ONLY
    others = ["follower", "owner"] * is_follower + ["distributed"] * is_distributed
    return ["exclusive"] if name in EXCLUSIVE_ONLY else ["exclusive", *others]


@contextlib.contextmanager
def opening_followers(patch: pytest.MonkeyPatch, scratch: Path, storage: Storage | None = None, *, owns=False):
    """Makes ``au.open`` return a second member of a shared cluster. The first one owns it, and closes with it.

    With ``owns`` it returns the first one, whose threads serve their own requests.
    """
    real_open, numbers, opened = au.open, itertools.count(), []

    def open_follower(path=None, *, memory=False, **options):
        if options.get("read_only") or (path is None) != memory:
            return real_open(path, memory=memory, **options)
        path = scratch / f"memory-{next(numbers)}" if memory else path
        if storage is not None:
            path, options["tls"] = storage.url_for(path), storage.tls
        # No lease ends, however busy the machine is.
        options.setdefault("lease", PATIENCE_S)
        options["shared"] = True
        owner = real_open(path, **options)
        opened.append(owner)
        if owns:
            return owner
        follower = real_open(path, **options)
        opened.append(follower)
        close = follower.close

        def close_both():
            close()
            owner.close()

        follower.close = close_both
        return follower

    patch.setattr(au, "open", open_follower)
    try:
        yield
    finally:
        for cluster in reversed(opened):
            cluster.close()

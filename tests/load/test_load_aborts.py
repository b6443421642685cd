"""A load that is canceled or fails leaves no blobs."""

import pytest

import aurora_engine as au
from tests.load.aborts import OPTIONS, check_freed, each_abort


@each_abort
@pytest.mark.parametrize("shared", [False, True])
def test_an_aborted_load_leaves_no_blobs(cluster_dir, shared, abort):
    with au.open(cluster_dir, shared=shared, **OPTIONS) as db:
        check_freed(db, abort, cluster_dir)

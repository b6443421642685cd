"""The rate limit and the second peer's check, on a storage server that is refilled."""

from __future__ import annotations

import pytest

import aurora_engine as au
from tests.distributed.deployment import (
    Deployment,
    check_big,
    check_wide,
    fill_wide,
    insert,
    load_big,
    wait_for_event,
    wait_until_whole,
)
from tests.support import eventually

pytestmark = pytest.mark.crash


def is_complete(db: au.Cluster, address: str) -> bool:
    status = db.status()
    return any(node.path == address and node.complete_to == status.points.vdl for node in status.nodes)


def test_the_limit_delays_a_refill_but_not_a_node_that_missed_records(cluster: Deployment) -> None:
    with cluster.open() as db:
        load_big(db)
        fill_wide(db)
        wait_until_whole(db)
    with cluster.open(repair_bytes_per_s=1) as db:
        wait_until_whole(db)
        cluster.wipe("az1-a")
        wait_for_event(db, "node replaced")
        for key in range(3):
            cluster.kill("az2-a")
            insert(db, range(key, key + 1))
            cluster.start("az2-a")
            assert eventually(lambda: is_complete(db, cluster.addresses["az2-a"]), every_s=0.05)
        assert not is_complete(db, cluster.addresses["az1-a"])
    with cluster.open() as db:
        wait_until_whole(db)
        check_big(db)
        check_wide(db)
    for warning in ("differs", "read back"):
        assert warning not in cluster.log("az1-a")

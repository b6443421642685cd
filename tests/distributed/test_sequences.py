"""Writers that share no memory draw their values from the owner."""

from __future__ import annotations

from tests.distributed.deployment import Deployment
from tests.sql.schema.test_sequence_order import (
    check_concurrent_draws,
    check_consecutive_lists,
    check_explicit_values,
    check_turns,
    draw,
)


def test_values_ascend_across_writers_and_a_failover(cluster: Deployment) -> None:
    writers = [cluster.open(shared=True, writers=3) for _ in range(3)]
    check_turns(writers)
    check_explicit_values(writers)
    check_consecutive_lists(writers)
    check_concurrent_draws(writers)
    last = draw(writers[1])
    writers[0].close()
    values = [draw(db) for db in writers[1:] * 2]
    assert last < values[0]
    assert values == list(range(values[0], values[0] + 4))

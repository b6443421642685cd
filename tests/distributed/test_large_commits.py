"""Commits that stage their pages on the storage servers, or upload them as blobs."""

from concurrent.futures import ThreadPoolExecutor

import pytest

from aurora_engine.exceptions import Retryable
from tests.distributed.deployment import NAMES, Deployment, insert, keys, wait_until_whole
from tests.spilling import AFTER, BEFORE, SPILLING, begin_change, fill, pairs

ROWS = 5_000

pytestmark = pytest.mark.crash


def test_staged_commits_of_the_owner_and_a_member_survive_the_loss_of_a_zone(cluster: Deployment) -> None:
    owner, member = cluster.open(shared=True), cluster.open(shared=True)
    owner.sql("CREATE TABLE big (id int PRIMARY KEY, body text)")
    insert(owner, range(1))

    def fill_big(db, first):
        db.insert_many(db.table("big"), [(key, f"{key:01000}") for key in range(first, first + ROWS)])

    with ThreadPoolExecutor(2) as pool:
        commits, small = [pool.submit(fill_big, owner, 0), pool.submit(fill_big, member, ROWS)], 1
        cluster.kill(*(name for name in NAMES if name.startswith("az3")))
        while not all(commit.done() for commit in commits):
            insert(owner, range(small, small + 1))
            small += 1
            assert owner.scan("big").count() % ROWS == 0
        for commit in commits:
            commit.result()
    member.close()
    owner.close()
    reopened = cluster.open()
    assert keys(reopened) == list(range(small))
    assert reopened.sql("SELECT count(*) FROM big WHERE body = lpad(id::text, 1000, '0')").to_list() == [(2 * ROWS,)]


@pytest.mark.parametrize("by", ["owner", "member"])
def test_a_spilled_commit_survives_the_loss_of_one_zone_after_another(cluster: Deployment, by: str) -> None:
    owner, member = (cluster.open(shared=True, **SPILLING) for _ in range(2))
    fill(owner)
    assert pairs(owner) == pairs(member) == BEFORE
    with begin_change(owner if by == "owner" else member) as session, ThreadPoolExecutor(1) as pool:
        commit = pool.submit(session.sql, "COMMIT")
        cluster.kill("az3-a", "az3-b")
        commit.result()
    assert pairs(owner) == pairs(member) == AFTER
    cluster.start("az3-a", "az3-b")
    wait_until_whole(owner)
    member.close()
    owner.close()
    cluster.kill("az1-a", "az1-b")
    assert pairs(cluster.open()) == AFTER


def test_a_spilled_commit_happens_at_most_once_across_a_failover(cluster: Deployment) -> None:
    owner, member = (cluster.open(shared=True, **SPILLING) for _ in range(2))
    fill(owner)
    with begin_change(member) as session, ThreadPoolExecutor(1) as pool:
        commit = pool.submit(session.sql, "COMMIT")
        owner.failover()
        error = commit.exception()
    assert error is None or isinstance(error, Retryable)
    assert pairs(owner) == pairs(member) == (BEFORE if error else AFTER)

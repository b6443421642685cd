"""A commit that stages its pages on the storage servers."""

from concurrent.futures import ThreadPoolExecutor

import pytest

from tests.distributed.deployment import NAMES, Deployment, insert, keys

ROWS = 5_000

pytestmark = pytest.mark.crash


def test_staged_commits_of_the_owner_and_a_member_survive_the_loss_of_a_zone(cluster: Deployment) -> None:
    owner, member = cluster.open(shared=True), cluster.open(shared=True)
    owner.sql("CREATE TABLE big (id int PRIMARY KEY, body text)")
    insert(owner, range(1))

    def fill(db, first):
        db.insert_many(db.table("big"), [(key, f"{key:01000}") for key in range(first, first + ROWS)])

    with ThreadPoolExecutor(2) as pool:
        commits, small = [pool.submit(fill, owner, 0), pool.submit(fill, member, ROWS)], 1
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

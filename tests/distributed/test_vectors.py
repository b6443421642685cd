"""Storage servers compute distances, and hold vector indexes."""

from tests.distributed.deployment import Deployment
from tests.sql.search.vectors import INDEXES, SEARCH, check_recall, create, plan, points, wait_until_linked


def test_searches_with_and_without_an_index(cluster: Deployment) -> None:
    owner, member = (cluster.open(shared=True, parallel_query="force") for _ in range(2))
    create(owner, 1000)
    assert "Storage Node" in plan(member, SEARCH, points([0])[0])
    check_recall(member)
    member.sql(INDEXES["hnsw"])
    member.sql("DELETE FROM items WHERE id % 2 = 0")
    wait_until_linked(member)
    check_recall(member)

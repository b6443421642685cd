"""Storage servers compute distances, and hold search indexes."""

from tests.cli.serving import serving
from tests.distributed.deployment import Deployment
from tests.sql.search.racing import FLAGS, race_through_failovers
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


def test_writers_race_and_are_killed(cluster: Deployment) -> None:
    with serving(cluster.url, *FLAGS, "--tls", str(cluster.tls), "--direct-commits") as served:
        race_through_failovers(served)

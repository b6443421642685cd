"""``aurora-engine wait-for-node`` succeeds only for a node that has the commits that it missed."""

import json
from types import SimpleNamespace

import pytest

from aurora_engine.cli import main
from aurora_engine.cli.wait_for_node import _catching_up
from tests.distributed.deployment import Deployment, insert, keys, under_load
from tests.support import PATIENCE_S


@pytest.fixture
def reason(cluster: Deployment, capsys):
    """Runs the command for a node, and returns why it is not ready."""

    def run(name: str, timeout_s: float = 0) -> str | None:
        capsys.readouterr()
        flags = ["--tls", str(cluster.tls), "--timeout", str(timeout_s), "--json"]
        status = main(["wait-for-node", cluster.url, cluster.addresses.get(name, name), *flags])
        result = json.loads(capsys.readouterr().out)
        assert status == (0 if result["ready"] else 1)
        return result["reason"]

    return run


@pytest.mark.crash
def test_a_restarted_node_is_ready_once_it_has_caught_up(cluster, reason):
    db = cluster.open(shared=True)

    def check(name: str, missed: int) -> None:
        assert reason(name, PATIENCE_S) is None
        (node,) = (one for one in db.status().nodes if one.path == cluster.addresses[name])
        assert node.complete_to >= missed

    cluster.kill("az1-a")
    db.sql("CREATE TABLE missed AS SELECT generate_series(1, 1000) AS n")
    assert "unreachable" in reason("az1-a")
    with under_load(db) as committed:
        cluster.start("az1-a", moved=True)
        check("az1-a", db.vdl)
        cluster.wipe("az2-a")
        check("az2-a", db.vdl)
    assert keys(db) == committed


@pytest.mark.crash
def test_only_a_spare_that_is_not_needed_is_ready_without_a_writer(cluster, reason):
    assert reason("az1-a", PATIENCE_S) is None
    assert "no node is registered" in reason("127.0.0.1:1")
    with cluster.open() as db:
        insert(db, range(1))
        assert reason("az1-a", PATIENCE_S) is None
    assert reason("az1-a") is not None
    cluster.start("az1-c")
    assert reason("az1-c", PATIENCE_S) is None
    cluster.kill("az1-a")
    assert reason("az1-c") is not None


def test_the_goal_does_not_move_with_later_commits():
    node = SimpleNamespace(id=0, path="node:1", state="healthy", complete_to=99)
    status = SimpleNamespace(points=SimpleNamespace(vdl=100), nodes=[node])
    steps = _catching_up(SimpleNamespace(status=lambda: status), node.id, node.path)
    assert next(steps) == "it is catching up to LSN 100"
    node.state, node.complete_to, status.points.vdl = "repairing", 100, 200
    assert next(steps) == "it is catching up to LSN 100"
    node.state = "healthy"
    with pytest.raises(StopIteration, match="True"):
        next(steps)

"""The status, the metrics and the errors call a thing by one name."""

import dataclasses
import pickle

import pytest

import aurora_engine as au
from aurora_engine import exceptions as ex
from aurora_engine.__main__ import main


def test_the_kind_of_an_event_is_what_happened():
    with au.open(memory=True) as db:
        db.add_replica("reports")
        assert ("replica added", "replica added") in [(event.what, event.kind) for event in db.events()]


def test_status_and_metrics_agree_on_their_names(monkeypatch):
    with au.open(memory=True) as db:
        real = db.status()
        node = dataclasses.replace(real.nodes[0], state="unresponsive", tail=True)
        background = dataclasses.replace(real.background, mended_parts=3)
        status = dataclasses.replace(real, nodes=(node, *real.nodes[1:]), background=background)
        monkeypatch.setattr(db, "status", lambda: status)
        metrics = {metric.name.removeprefix("aurora_engine_"): metric for metric in db.metrics()}
    assert node.health == "unresponsive"
    assert (status.nodes[1].health, status.nodes[1].log_only) == ("healthy", False)
    assert "unresponsive" in repr(status)
    assert status.points.gc_horizon <= status.points.vdl
    assert metrics["nodes"].values["unresponsive"] == 1
    assert metrics["nodes_unresponsive"].values == {"": 1}
    assert (metrics["repaired_parts"].values, metrics["repaired_parts"].total) == ({"": 3}, True)


def test_an_unknown_instance_lists_the_available_ones():
    with au.open(memory=True) as db, pytest.raises(ex.UnknownInstance) as raised:
        db.failover("nobody")
    assert pickle.loads(pickle.dumps(raised.value)).available == ["instance-1"]


def test_watch_stops_after_a_count(tmp_path, capsys):
    assert main(["status", str(tmp_path), "--watch", "--interval", "0", "--count", "2"]) == 0
    assert " ".join(capsys.readouterr().out.split()).count("the cluster is not open") == 2

"""Names that programs match on keep their values, and each has a standard alias."""

import dataclasses
import datetime as dt
import pickle

import pytest

import aurora_engine as au
from aurora_engine import exceptions as ex
from aurora_engine.__main__ import main


@pytest.mark.parametrize(
    ("what", "kind"),
    [
        ("backup damaged", "backup corrupt"),
        ("backup found damage", "backup found corruption"),
        ("backup goes on", "backup resumed"),
        ("backup mended", "backup repaired"),
        ("copies back", "copies returned"),
        ("damage found", "corruption found"),
        ("damage mended", "corruption repaired"),
        ("instances not kept", "instance list not saved"),
        ("instances not read", "instance list unreadable"),
        ("node back", "node responsive"),
        ("node drains", "node drain started"),
        ("node silent", "node unresponsive"),
        ("node stays", "node drain cancelled"),
        ("zone back", "zone included"),
        ("zone out", "zone excluded"),
        ("failover", "failover"),
    ],
)
def test_an_event_has_both_names(what, kind):
    event = au.Event(dt.datetime.now(dt.UTC), what, "az1/node1", None, None)
    assert (event.what, event.kind) == (what, kind)


def test_status_and_metrics_have_both_names(monkeypatch):
    with au.open(memory=True) as db:
        real = db.status()
        node = dataclasses.replace(real.nodes[0], state="silent", tail=True)
        background = dataclasses.replace(real.background, mended_parts=3)
        status = dataclasses.replace(real, nodes=(node, *real.nodes[1:]), background=background)
        monkeypatch.setattr(db, "status", lambda: status)
        metrics = {metric.name.removeprefix("aurora_engine_"): metric for metric in db.metrics()}
    assert (node.state, node.health, node.log_only) == ("silent", "unresponsive", True)
    assert (status.nodes[1].health, status.nodes[1].log_only) == ("healthy", False)
    assert "unresponsive" in repr(status)
    assert background.repaired_parts == 3
    assert status.points.gc_horizon == status.points.floor
    assert metrics["nodes"].values["silent"] == 1
    assert metrics["nodes_silent"].values == metrics["nodes_unresponsive"].values == {"": 1}
    assert metrics["mended_parts"].values == metrics["repaired_parts"].values == {"": 3}
    assert (metrics["mended_parts"].total, metrics["repaired_parts"].total) == (True, True)


def test_an_unknown_instance_lists_the_others_under_both_names():
    with au.open(memory=True) as db, pytest.raises(ex.UnknownInstance) as raised:
        db.failover("nobody")
    error = pickle.loads(pickle.dumps(raised.value))
    assert error.there == error.available == ["instance-1"]


@pytest.mark.parametrize("flag", ["--looks", "--count"])
def test_watch_takes_both_flags(tmp_path, capsys, flag):
    assert main(["status", str(tmp_path), "--watch", "--interval", "0", flag, "2"]) == 0
    assert " ".join(capsys.readouterr().out.split()).count("the cluster is not open") == 2

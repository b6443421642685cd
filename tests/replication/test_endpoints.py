"""Endpoints: cluster, reader, instance, custom."""

from __future__ import annotations

import collections
import datetime as dt
import itertools
import math
from pathlib import Path

import numpy as np
import pytest

import aurora_engine as au
from aurora_engine import exceptions as ex
from tests.readings import Reading
from tests.support import PATIENCE_S


def names(endpoint: au.Endpoint, picks: int = 60) -> collections.Counter[str]:
    return collections.Counter(endpoint.pick().name for _ in range(picks))


def test_the_reader_falls_back_to_the_writer_and_shares_the_load(db: au.Cluster) -> None:
    assert names(db.reader) == {"instance-1": 60}
    for _ in range(3):
        db.add_replica()
    assert names(db.reader) == {"instance-2": 20, "instance-3": 20, "instance-4": 20}
    with db.reader.view(), db.reader.view():
        # Two of three have a connection.
        assert len(names(db.reader)) == 1
    db.create_table("readings", Reading)
    db._instance("instance-2")._crash()
    assert "instance-2" not in names(db.reader)


def test_an_instance_endpoint_stays_with_its_instance(db: au.Cluster) -> None:
    db.add_replica("r")
    assert names(db.instance("r")) == {"r": 60}
    db.failover("r")
    assert db.instance("r").pick().role == "writer"
    with pytest.raises(ex.UnknownInstance, match="does not exist; the instances are r, instance-1"):
        db.instance("x").view()


def test_custom_endpoints_by_list_and_by_exclusion(db: au.Cluster) -> None:
    for name in ("a", "b", "c"):
        db.add_replica(name)
    pair = db.endpoints.create("pair", static=["a", "b"])
    rest = db.endpoints.create("rest", exclude=["a"], kind="ANY")
    writer = db.endpoints.create("writer", exclude=(), kind="WRITER")
    assert set(names(pair)) == {"a", "b"}
    assert set(names(rest)) == {"instance-1", "b", "c"}
    assert set(names(writer)) == {"instance-1"}
    db.add_replica("d")
    assert set(names(pair)) == {"a", "b"}
    assert set(names(rest)) == {"instance-1", "b", "c", "d"}
    db.failover("a")
    assert set(names(pair)) == {"b"}  # A reader endpoint leaves its members out while they write.
    assert set(names(writer)) == {"a"}
    db.remove_replica("b")
    with pytest.raises(ex.UnknownInstance, match=r".pair. has no usable .* replica among a, b, .* has a .writer."):
        db.endpoints["pair"].view()
    assert list(db.endpoints) == ["pair", "rest", "writer"]
    assert db.endpoints.rule("pair").static == ("a", "b")
    db.endpoints.drop("pair")
    with pytest.raises(ex.UnknownEndpoint):
        db.endpoints["pair"]


def test_custom_endpoints_belong_to_the_cluster(cluster_dir: Path) -> None:
    def rules(db: au.Cluster) -> dict[str, object]:
        return {name: db.endpoints.rule(name) for name in db.endpoints}

    with au.open(cluster_dir) as db:
        db.add_replica("a")
        db.endpoints.create("listed", static=["a"])
        db.endpoints.create("dropped", static=["a"])
        db.endpoints.create("rest", exclude=["a"], kind="ANY")
        db.endpoints.drop("dropped")
        before = rules(db)
        assert list(before) == ["listed", "rest"]
        with db.clone(memory=True) as clone:
            assert rules(clone) == {}
    with au.open(cluster_dir, read_only=True) as db:
        assert rules(db) == before
        db.endpoints.drop("listed")  # Who only reads changes it for nobody else.
    with au.open(cluster_dir) as db:
        assert rules(db) == before
        assert set(names(db.endpoints["listed"])) == {"a"}
        db.remove_replica("a")
    with au.open(cluster_dir) as db, pytest.raises(ex.UnknownInstance):
        db.endpoints["listed"].view()


def test_at_most_five_custom_endpoints_and_wrong_ones_are_refused(db: au.Cluster) -> None:
    db.add_replica("a")
    for n in range(5):
        db.endpoints.create(f"e{n}", static=["a"])
    with pytest.raises(ex.InvalidOption, match="expected at most 5, got 6"):
        db.endpoints.create("e5", static=["a"])
    db.endpoints.drop("e0")
    with pytest.raises(ex.UnknownInstance):
        db.endpoints.create("e5", static=["nobody"])
    for arguments, option in (
        ({"static": ["a"], "exclude": ["a"]}, "static"),
        ({"static": []}, "static"),
        ({"static": ["a"], "kind": "BOTH"}, "kind"),
    ):
        with pytest.raises(ex.InvalidOption) as refused:
            db.endpoints.create("e5", **arguments)  # type: ignore[arg-type]
        assert refused.value.option == option
    with pytest.raises(ex.InvalidOption):
        db.endpoints.create("e1", static=["a"])
    # A program that is started again asks for the same.
    assert db.add_replica("a", exist_ok=True) == "a"
    assert set(names(db.endpoints.create("e1", exclude=["a"], kind="ANY", exist_ok=True))) == {"instance-1"}


def test_endpoints_are_a_mapping(db: au.Cluster) -> None:
    """Asking whether there is one of a name raised."""
    assert "reports" not in db.endpoints
    assert db.endpoints.get("reports") is None
    with pytest.raises(ex.UnknownEndpoint, match=r"^endpoint 'reports'"):
        db.endpoints["reports"]


def test_every_wait_for_a_replica_takes_a_timeout(db: au.Cluster) -> None:
    """Only a view did: the others waited for as long as the replica stood still."""
    readings = db.create_table("readings", Reading)
    db.add_replica("slow")
    db._instance("slow")._pause(True)
    with db.transaction() as tx:
        tx.insert(readings, Reading(1, 1))
    with pytest.raises(ex.ReplicaLag):
        db.reader.get(readings, 1, after=tx.committed, timeout=0.01)
    with pytest.raises(ex.ReplicaLag):
        db.reader.get_many(readings, [1], after=tx.committed, timeout=0.01)
    session = db.endpoints.create("session", static=[db.instances[0]], kind="ANY")
    assert session.get(readings, 1) == Reading(1, 1)
    db.endpoints.create("session", static=["slow"], exist_ok=True)
    with pytest.raises(ex.ReplicaLag), session.transaction(timeout=0.01):
        pass


def test_who_reads_its_writes_is_not_sent_to_a_replica_that_stands_still(db: au.Cluster) -> None:
    """For its first second a stalled replica passed for one that keeps up, and who got it waited there for good."""
    readings = db.create_table("readings", Reading)
    for name in ("slow", "quick", "outside"):
        db.add_replica(name)
    db._instance("slow")._pause(True)
    for endpoint in (db.reader, db.endpoints.create("pair", static=["slow", "quick"])):
        for value in range(6):
            with db.transaction() as tx:
                tx.upsert(readings, Reading(1, value))
            assert endpoint.get(readings, 1, after=tx.committed, timeout=PATIENCE_S) == Reading(1, value)
            with endpoint.view(at=tx.committed) as view:
                assert view.get(readings, 1) == Reading(1, value)
            with endpoint.transaction(timeout=0) as reading:
                assert reading.get(readings, 1) == Reading(1, value)
    db._instance("quick")._pause(True)
    with db.transaction() as tx:
        tx.delete(readings, 1)
    assert db.reader.get(readings, 1, after=tx.committed, timeout=PATIENCE_S) is None
    with pytest.raises(ex.ReplicaLag):
        db.endpoints["pair"].view(after=tx.committed, timeout=dt.timedelta(milliseconds=50))
    with pytest.raises(ex.ReplicaLag):
        db.endpoints["pair"].view(after=np.int64(db.vdl), timeout=np.float32(0))  # type: ignore[arg-type]


def test_a_wait_at_a_replica_that_stands_still_ends_when_another_has_the_commit(
    db: au.Cluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    readings = db.create_table("readings", Reading)
    slow, late = (db._instance(db.add_replica(name)) for name in ("slow", "late"))
    for replica in (slow, late):
        replica._pause(True)
    with db.transaction() as tx:
        tx.insert(readings, Reading(1, 1))
    picks = itertools.count()

    def pick(_endpoint: au.Endpoint) -> object:
        late._pause(next(picks) == 0)
        return slow

    monkeypatch.setattr(au.Endpoint, "pick", pick)
    assert db.reader.get(readings, 1, after=tx.committed, timeout=PATIENCE_S) == Reading(1, 1)


@pytest.mark.parametrize("timeout", [-1, math.nan, "1", True, dt.timedelta(seconds=-1)])
def test_a_timeout_is_a_time(db: au.Cluster, timeout: float) -> None:
    db.reader.view(timeout=math.inf).close()
    with pytest.raises(ex.InvalidOption, match="timeout: expected non-negative seconds or a timedelta"):
        db.reader.view(timeout=timeout)


def test_an_endpoint_whose_instances_have_crashed_can_be_asked_again() -> None:
    """It raised a `UsageError`, after which nobody tries again, for the second until its replica was back."""
    with au.open(memory=True, detection=dt.timedelta(minutes=1)) as db:
        reports = db.endpoints.create("reports", static=[db.add_replica("only")])
        db.faults.crash_replica("only")
        for at in (None, db.vdl):
            with pytest.raises(ex.InstanceGone, match=r"only \(crashed\)"):
                reports.view(at=at)

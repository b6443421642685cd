"""Short runs of `tests/soak`: they are clean, they kill, and they say so if a check does not hold."""

from __future__ import annotations

import copy
import dataclasses
from collections.abc import Callable
from pathlib import Path

import pytest

import aurora_engine as au
from tests import support
from tests.soak import parent
from tests.soak.breaker import within_promise


@pytest.mark.slow
@pytest.mark.crash
def test_a_short_soak_is_clean(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    minutes = support.count(quick=0.15, full=0.5)
    assert parent.main(["--minutes", str(minutes), "--seed", "11", "--folder", str(tmp_path)]) == 0
    verdict = capsys.readouterr().out.splitlines()[-1]
    assert verdict.startswith("clean: ")
    assert verdict.endswith("with seed 11")


@pytest.fixture(scope="module")
def soaked(tmp_path_factory: pytest.TempPathFactory) -> parent.Soak:
    """A cluster on which every workload has done something that must be there."""
    soak = parent.Soak(tmp_path_factory.mktemp("soak"), seed=3, quiet=True)
    soak.live(1.0, kill=False, inject=False)
    assert soak.problems == []
    assert set(soak.done) == {*parent.NAMES, "look"}
    return soak


def spoil_large(db: au.Cluster) -> None:
    table = db.table("large")
    db.run(lambda tx: tx.insert(table, {"id": 1_000, "version": 1, "body": b"of another row"}))


def spoil_load(db: au.Cluster) -> None:
    """One of the two rows that a load says it has. (All that the loads have brought may just have been removed.)"""
    half = {"load": 1 << 40, "id": 0, "rows": 2, "padding": ""}
    db.run(lambda tx: tx.insert(db.table("loaded"), half))


SPOILT: dict[str, tuple[Callable[[au.Cluster], object], str]] = {
    "bank": (lambda db: db.run(lambda tx: tx.update(db.table("accounts"), 0, balance=-1)), "bank: 30 accounts with"),
    "ring": (lambda db: db.run(lambda tx: tx.delete(db.table("ring"), 7)), "ring: after leads through"),
    "register": (lambda db: db.run(lambda tx: tx.delete(db.table("registers"), 0)), "register: 0 is 0, and should be"),
    "large": (spoil_large, "large: row 1000 has 14 bytes that are not of version 1"),
    "ddl": (
        lambda db: db.create_table("ddl_nobody", db.table("own").schema, key="owner"),
        "ddl: tables {'ddl_nobody'} are there",
    ),
    "load": (spoil_load, "load: at LSN "),
    "replicas": (lambda db: db.run(lambda tx: tx.update(db.table("own"), 1, n=0)), "replicas: 1 is 0, and should be"),
}


@pytest.mark.crash
@pytest.mark.parametrize("workload", SPOILT)
def test_a_check_that_does_not_hold_is_a_verdict(soaked: parent.Soak, workload: str) -> None:
    spoil, story = SPOILT[workload]
    notes = copy.deepcopy(soaked.notes)
    with au.open(soaked.folder / "cluster") as db:
        spoil(db)
    again = dataclasses.replace(soaked, workloads=(workload,), notes=notes, problems=[])
    again.live(0.1, kill=False, inject=False)
    assert story in again.problems[0]


@pytest.mark.crash
def test_what_was_acknowledged_and_is_not_there_is_a_verdict(soaked: parent.Soak) -> None:
    there = soaked.notes["indexes"].get("by_tag", [False])[0]
    for workload, notes, story in (
        ("append", {"0": [0, 1, "snapshot", [], [[5, 7]]]}, "append: lost: T0 has appended 7 to list 5"),
        ("indexes", {"by_tag": [not there]}, f"indexes: by_tag is {there}, and should be {not there}"),
    ):
        again = dataclasses.replace(soaked, workloads=(workload,), notes={workload: notes}, problems=[])
        again.live(0.1, kill=False, inject=False)
        assert story in again.problems[0]


def test_a_zone_and_one_node_more_may_go() -> None:
    assert within_promise(frozenset())
    assert within_promise(frozenset({"az1-a", "az1-b", "az3-a"}))
    assert within_promise(frozenset({"az1-a", "az2-b"}))
    assert not within_promise(frozenset({"az1-a", "az2-b", "az3-a"}))
    assert not within_promise(frozenset({"az1-a", "az1-b", "az3-a", "az3-b"}))

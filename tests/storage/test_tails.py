"""Volumes with three full copies and three tails: the same promises with about half the bytes.

A tail keeps the end of the log and no pages. What must hold: it belongs to the volume, also to one that is cloned or
restored from it; everything that was acknowledged is there after `kill -9` and without any zone and one node more; and
the bytes that are stored are about half of those of six full copies.
"""

from __future__ import annotations

import itertools
import os
import random
import shutil
import signal
import subprocess
import sys
import textwrap
from pathlib import Path

import pytest

import aurora_engine as au
from aurora_engine.exceptions import InvalidOption, QuorumLost
from tests.support import eventually

NODES = ["az1/node1", "az1/node2", "az2/node3", "az2/node4", "az3/node5", "az3/node6"]
FULL, TAILS = NODES[::2], NODES[1::2]
ZONES_AND_ONE = [
    (*zone, other) for zone in zip(FULL, TAILS, strict=True) for other in NODES if other not in zone
]  # fmt: skip


class Row(au.Row, key="id"):
    id: int
    payload: bytes


def payload_of(number: int) -> bytes:
    """Bytes that do not shrink."""
    return random.Random(number).randbytes(800)


def write(db: au.Cluster, ids: range) -> None:
    table = db.create_table("rows", Row, exist_ok=True)
    for first in range(ids.start, ids.stop, 100):
        with db.transaction() as tx:
            tx.insert_many(table, [Row(i, payload_of(i)) for i in range(first, min(first + 100, ids.stop))])


def check(db: au.Cluster, count: int) -> None:
    assert {row.id: row.payload for row in db.scan(db.table("rows", Row))} == {i: payload_of(i) for i in range(count)}


def tail_bytes(db: au.Cluster) -> int:
    return sum(node.bytes for node in db.status().nodes if node.log_only)


def test_it_belongs_to_the_volume(tmp_path: Path) -> None:
    with au.open(tmp_path / "c", tails=True) as db:
        write(db, range(300))
        assert [node.path for node in db.status().nodes if node.log_only] == TAILS
        assert "log-only" in repr(db.status())
        with db.clone(memory=True) as clone:
            assert [node.path for node in clone.status().nodes if node.log_only] == TAILS
            check(clone, 300)
    with au.open(tmp_path / "c") as db:
        assert [node.log_only for node in db.status().nodes] == [False, True] * 3
        check(db, 300)
    with pytest.raises(InvalidOption, match=r"tails: expected True \(fixed when the cluster was created\), got False"):
        au.open(tmp_path / "c", tails=False)
    with pytest.raises(InvalidOption, match="tails: expected True or False"):
        au.open(memory=True, tails="yes")  # type: ignore[arg-type]
    with au.open(memory=True) as db:
        assert not any(node.log_only for node in db.status().nodes)


def test_a_restored_cluster_has_them_too(tmp_path: Path) -> None:
    with au.open(tmp_path / "c", tails=True, backup=tmp_path / "b") as db:
        write(db, range(300))
    shutil.rmtree(tmp_path / "c")
    with au.restore(tmp_path / "b", tmp_path / "r") as db:
        check(db, 300)
        assert [node.path for node in db.status().nodes if node.log_only] == TAILS


def test_its_directory_can_be_verified(tmp_path: Path) -> None:
    """The reader refused the manifest, and the states of tails that had given something up."""
    with au.open(tmp_path / "c", tails=True) as db:
        table = db.create_table("rows", Row)
        db.load(table, (Row(i, payload_of(i)) for i in range(2_000)))
        write(db, range(2_000, 2_300))
        assert eventually(lambda: tail_bytes(db) == 0)
    report = au.verify(tmp_path / "c")
    assert not report.problems, report
    assert [row["id"] for row in report.rows("rows")] == list(range(2_300))
    assert f"tables were rebuilt from node {FULL[0]}" in report.notes
    tail = au.verify(tmp_path / "c" / TAILS[0])
    assert not tail.problems, tail
    assert not tail.tables
    assert "no table can be rebuilt from it" in tail.notes[0]


PROGRAM = """
    import sys
    import aurora_engine as au
    from tests.storage.test_tails import Row, payload_of

    with au.open(sys.argv[1], tails=True, background_bytes_per_s=1 << 30) as db:
        table = db.create_table("rows", Row, exist_ok=True)
        for first in range(0, 1 << 30, 50):
            with db.transaction() as tx:
                tx.insert_many(table, [Row(i, payload_of(i)) for i in range(first, first + 50)])
            print(first + 50, flush=True)
"""


def test_killed_and_without_a_zone_and_one_more(tmp_path: Path) -> None:
    """The log is put into layers several times, and the tails give them up, before the process is killed."""
    path = tmp_path / "c"
    environment = {**os.environ, "PYTHONPATH": os.pathsep.join(sys.path)}
    command = [sys.executable, "-c", textwrap.dedent(PROGRAM), str(path)]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True, env=environment) as child:
        assert child.stdout is not None
        for line in child.stdout:
            if int(line) >= 20_000:
                break
        child.send_signal(signal.SIGKILL)
        rest = [int(line) for line in child.stdout if line.endswith("\n")]
        count = rest[-1] if rest else int(line)
    for number, lost in enumerate(itertools.islice(ZONES_AND_ONE, 0, None, 4)):
        copy = tmp_path / str(number)
        shutil.copytree(path, copy, ignore=shutil.ignore_patterns("*.sock"))
        for node in lost:
            shutil.rmtree(copy / node)
        with au.open(copy) as db:
            table = db.table("rows", Row)
            found = {row.id for row in db.scan(table)}
            # A commit whose answer was on its way may be there.
            assert set(range(count)) <= found, lost
            assert db.get(table, 0) == Row(0, payload_of(0))
        shutil.rmtree(copy)


def test_tails_alone_are_refused(tmp_path: Path) -> None:
    with au.open(tmp_path / "c", tails=True) as db:
        write(db, range(100))
    for node in FULL:
        shutil.move(tmp_path / "c" / node, tmp_path / node.replace("/", "-"))
    with pytest.raises(QuorumLost, match=r"log-only nodes .* store no pages"):
        au.open(tmp_path / "c")
    shutil.move(tmp_path / FULL[0].replace("/", "-"), tmp_path / "c" / FULL[0])
    with au.open(tmp_path / "c") as db:
        check(db, 100)


def copies_of_the_bytes(db: au.Cluster) -> float:
    stored = [node.bytes for node in db.status().nodes]
    return sum(stored) / max(stored)


def test_half_the_bytes(tmp_path: Path) -> None:
    """Nodes pack what they have at moments of their own, so that the six are equal again only once the slowest has
    done so: right after the last commit, a busy machine showed 5.47 copies of the largest."""
    for tails in (False, True):
        with au.open(tmp_path / str(tails), tails=tails) as db:
            table = db.create_table("rows", Row)
            db.load(table, (Row(i, payload_of(i)) for i in range(10_000)))
            for first in range(10_000, 30_000, 500):
                with db.transaction() as tx:
                    tx.insert_many(table, [Row(i, payload_of(i)) for i in range(first, first + 500)])
            if tails:
                assert eventually(lambda db=db: tail_bytes(db) == 0)  # type: ignore[misc]
                assert copies_of_the_bytes(db) < 3.5, db.status()
            else:
                assert eventually(lambda db=db: copies_of_the_bytes(db) > 5.5), db.status()  # type: ignore[misc]

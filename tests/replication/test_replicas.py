"""Replicas: what they show, what they refuse, how many there may be."""

from __future__ import annotations

import contextlib
import os
import signal
import subprocess
import sys
import threading
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

import aurora_engine as au
from aurora_engine import exceptions as ex
from tests.readings import Reading
from tests.support import PATIENCE_S, eventually


@pytest.fixture
def db() -> Iterator[au.Cluster]:
    with au.open(memory=True, replicas=2) as cluster:
        yield cluster


@pytest.fixture
def readings(db: au.Cluster) -> au.Table[Reading]:
    return db.create_table("readings", Reading)


def put(db: au.Cluster, table: au.Table[Reading], key: int, value: int) -> au.Commit:
    with db.transaction() as tx:
        tx.upsert(table, Reading(key, value))
    assert tx.committed is not None
    return tx.committed


def test_a_view_after_a_commit_reads_it(db: au.Cluster, readings: au.Table[Reading]) -> None:
    for value in range(100):
        commit = put(db, readings, value % 3, value)
        with db.reader.view(after=commit, timeout=PATIENCE_S) as view:
            assert view.get(readings, value % 3) == Reading(value % 3, value)
            assert view.lsn >= commit.lsn
    assert all(status.cache.hits > 0 for status in db.status().instances)


def test_replicas_come_and_go(db: au.Cluster, readings: au.Table[Reading]) -> None:
    assert db.instances == ("instance-1", "instance-2", "instance-3")
    assert db.add_replica("reports", tier=9, instance_class="db.r6g.small") == "reports"
    assert db.status().instances[-1].instance_class == "db.r6g.small"
    commit = put(db, readings, 1, 1)
    with db.instance("reports").view(after=commit) as view:
        db.remove_replica("reports")
        put(db, readings, 1, 2)
        assert view.get(readings, 1) == Reading(1, 1)
    with pytest.raises(ex.UnknownInstance) as unknown:
        db.remove_replica("reports")
    assert unknown.value.available == ["instance-1", "instance-2", "instance-3"]
    assert [event.what for event in db.events()][-2:] == ["replica added", "replica removed"]
    with pytest.raises(ex.InvalidOption, match="fail over first"):
        db.remove_replica("instance-1")


def test_the_sixteenth_and_other_regions_are_refused_with_the_reason(db: au.Cluster) -> None:
    for _ in range(13):
        db.add_replica()
    with pytest.raises(ex.InvalidOption, match="expected at most 15 replicas of one volume, got 16"):
        db.add_replica()
    with pytest.raises(ex.RegionMismatch, match="must be in its cluster's region"):
        db.add_replica(region="elsewhere")
    with pytest.raises(ex.InvalidOption, match="expected 0 to 15"):
        au.open(memory=True, replicas=16)
    db.remove_replica("instance-9")
    for arguments, message in (
        ({"tier": 16}, "expected 0 to 15"),
        ({"instance_class": "t2"}, "expected small, medium"),
        ({"name": "instance-2"}, "no other instance uses"),
    ):
        with pytest.raises(ex.InvalidOption, match=message):
            db.add_replica(**arguments)  # type: ignore[arg-type]


def test_a_write_at_a_replica_names_the_writer(db: au.Cluster, readings: au.Table[Reading]) -> None:
    with (
        pytest.raises(ex.ReadOnlyInstance, match="the writer is instance-1") as refused,
        db.instance("instance-2").transaction(read_only=False),
    ):
        pass
    assert refused.value.writer == "instance-1"
    with db.instance("instance-2").transaction() as tx, pytest.raises(ex.ReadOnlyInstance, match="is instance-1"):
        tx.insert(readings, Reading(1, 1))
    with db.instance("instance-1").transaction(read_only=False) as tx:
        tx.insert(readings, Reading(1, 1))


def test_a_replica_that_stands_still_is_seen_and_stops_nobody(db: au.Cluster, readings: au.Table[Reading]) -> None:
    replica = db._instance("instance-2")
    replica._pause(True)
    commit = put(db, readings, 1, 1)
    with pytest.raises(ex.ReplicaLag) as late:
        db.instance("instance-2").view(after=commit, timeout=0.02)
    assert late.value.instance == "instance-2"
    assert late.value.expected == commit.lsn > late.value.got
    status = next(status for status in db.status().instances if status.name == "instance-2")
    assert status.lag_lsns > 0
    assert status.lag_ms > 0
    waiting = threading.Thread(target=lambda: db.instance("instance-2").get(readings, 1, after=commit))
    waiting.start()
    replica._pause(False)
    waiting.join()
    with db.instance("instance-2").view(after=commit) as view:
        assert view.get(readings, 1) == Reading(1, 1)
    assert "instance-2 (tier 1, large)" in str(db.status())


def test_a_reader_that_is_kept_never_goes_back(db: au.Cluster, readings: au.Table[Reading]) -> None:
    reader, last = db.reader, 0
    for value in range(50):
        put(db, readings, 1, value)
        with reader.view() as view:
            assert view.lsn >= last
            last = view.lsn
    commit = put(db, readings, 1, -1)
    assert reader.get(readings, 1, after=commit) == Reading(1, -1)
    assert reader.get_many(readings, [1, 2]) == [Reading(1, -1), None]


@pytest.mark.parametrize("writes", [False, True])
def test_a_session_remembers_its_transactions(db: au.Cluster, readings: au.Table[Reading], writes: bool) -> None:
    """What a transaction had seen or written was forgotten, and the next view went back in time."""
    session = db.endpoints.create("moving", static=["instance-1"], kind="ANY")
    with db.faults.replica_failure("instance-2"):
        if not writes:
            put(db, readings, 1, 1)
        with session.transaction(read_only=not writes) as tx:
            if writes:
                tx.insert(readings, Reading(1, 1))
        db.endpoints.create("moving", static=["instance-2"], exist_ok=True)
        with pytest.raises(ex.ReplicaLag):
            session.view(timeout=0)
    assert session.get(readings, 1) == Reading(1, 1)


def test_a_transaction_waits_for_what_its_session_has_seen(
    db: au.Cluster, readings: au.Table[Reading], monkeypatch: pytest.MonkeyPatch
) -> None:
    """It began at once at a replica that was behind."""
    behind = db._instance("instance-2")
    db.instance("instance-2").get(readings, 1, after=put(db, readings, 1, 1))
    behind._pause(True)

    class CatchesUpWhenWaitedFor:
        lsn, transaction = behind.lsn, behind.transaction

        def view(self, *, after: int, timeout_s: float | None) -> au.View:
            behind._pause(False)
            return behind.view(after=after, timeout_s=timeout_s)

    session = db.reader
    assert session.get(readings, 1, after=put(db, readings, 1, 2)) == Reading(1, 2)
    db.remove_replica("instance-3")
    monkeypatch.setattr(type(session), "pick", lambda _: CatchesUpWhenWaitedFor())
    with session.transaction() as tx:
        assert tx.get(readings, 1) == Reading(1, 2)


def test_a_session_goes_back_with_a_backtrack(db: au.Cluster, readings: au.Table[Reading]) -> None:
    """It asked for an LSN that was no more, and raised `OutsideWindow` until the next commit."""
    session, first = db.reader, put(db, readings, 1, 1)
    assert session.get(readings, 1, after=put(db, readings, 1, 2)) == Reading(1, 2)
    db.backtrack(first)
    assert session.get(readings, 1) == Reading(1, 1)


def test_scans_and_views_at_times_run_at_replicas(db: au.Cluster, readings: au.Table[Reading]) -> None:
    first = [put(db, readings, key, 0) for key in range(300)][-1]
    for key in range(300):
        put(db, readings, key, 1)
    endpoint = db.instance("instance-3")
    with endpoint.view(at=first) as view:
        assert sum(row.value for row in view.range(readings)) == 0
        assert view.scan(readings).count() == 300
    with endpoint.view(after=db.vdl) as view:
        assert sum(row.value for row in view.scan(readings)) == 300


def test_what_replicas_cost_is_shown(db: au.Cluster, readings: au.Table[Reading]) -> None:
    with db.reader.view(after=put(db, readings, 1, 1)):
        assert sum(status.connections for status in db.status().instances) == 1
    for name in db.instances[1:]:
        db.instance(name).get(readings, 1, after=db.vdl)
    replicas = db.status().instances[1:]
    assert all(status.role == "replica" for status in replicas)
    assert all(0 < status.shown_ms_p50 <= status.shown_ms_p99 for status in replicas)


def test_replicas_follow_a_backtrack(db: au.Cluster, readings: au.Table[Reading]) -> None:
    first = put(db, readings, 1, 1)
    left = put(db, readings, 1, 2)
    for name in db.instances[1:]:
        assert db.instance(name).get(readings, 1, after=left) == Reading(1, 2)
    db.backtrack(to=first)
    for name in db.instances:
        assert db.instance(name).get(readings, 1) == Reading(1, 1)
        with pytest.raises(ex.OutsideWindow):
            db.instance(name).view(after=left)
    commit = put(db, readings, 1, 3)
    added = db.add_replica()
    for name in (*db.instances[1:], added):
        assert db.instance(name).get(readings, 1, after=commit) == Reading(1, 3)
    db.failover(added)
    assert db.get(readings, 1) == Reading(1, 3)
    db.backtrack(to=first)
    assert db.reader.get(readings, 1) == Reading(1, 1)


def test_replicas_follow_changes_of_tables(db: au.Cluster, readings: au.Table[Reading]) -> None:
    put(db, readings, 1, 1)
    table = db.add_column("readings", "note", str | None)
    with db.transaction() as tx:
        tx.update(table, 1, note="n")
    for name in db.instances[1:]:
        row = db.instance(name).get(table, 1, after=tx.committed)
        assert row is not None
        assert (row.value, row.note) == (1, "n")
    db.failover()
    with db.transaction() as tx:
        tx.update(table, 1, note=None)
    row = db.get(table, 1)
    assert row is not None
    assert row.note is None


def test_replicas_of_a_cluster_on_disk(tmp_path: object) -> None:
    with au.open(f"{tmp_path}/c", replicas=1) as db:
        readings = db.create_table("readings", Reading)
        commit = put(db, readings, 1, 1)
        assert db.reader.get(readings, 1, after=commit) == Reading(1, 1)
    with au.open(f"{tmp_path}/c", read_only=True) as db:
        with pytest.raises(ex.ReadOnlyCluster):
            db.add_replica()
        assert db.reader.get(db.table("readings", Reading), 1) == Reading(1, 1)


def ranks(db: au.Cluster) -> list[tuple[str, str, int, str]]:
    return [(one.name, one.role, one.tier, one.instance_class) for one in db.status().instances]


def test_replicas_belong_to_the_cluster(tmp_path: Path) -> None:
    with au.open(tmp_path / "c") as db:
        db.add_replica("reports", tier=9, instance_class="small")
        db.add_replica("gone")
        db.add_replica("standby", tier=0)
        db.remove_replica("gone")
        db.failover("standby")
        before = ranks(db)
        assert db.instances == ("standby", "reports", "instance-1")
    with au.open(tmp_path / "c", replicas=1) as db:
        assert ranks(db) == before, "there are more than were asked for"
        readings = db.create_table("readings", Reading)
        commit = put(db, readings, 1, 1)
        assert db.instance("reports").get(readings, 1, after=commit) == Reading(1, 1)
        with db.clone(memory=True) as clone:
            assert clone.instances == ("instance-1",)
        db.clone(tmp_path / "clone").close()
        put(db, readings, 1, 2)
        db.backtrack(to=commit)
        assert ranks(db) == before
        db.remove_replica("instance-1")
    with au.open(tmp_path / "clone") as clone:
        assert clone.instances == ("instance-1",)
    with au.open(tmp_path / "c", read_only=True) as db:
        assert db.instances == ("standby",)
    with au.open(tmp_path / "c") as db:
        assert db.instances == ("standby", "reports")


def test_replicas_of_an_opening_end_with_it(tmp_path: Path) -> None:
    with au.open(tmp_path / "c", replicas=2) as db:
        db.add_replica("reports")
        assert db.instances == ("instance-1", "instance-2", "instance-3", "reports")
    with au.open(tmp_path / "c") as db:
        assert db.instances == ("instance-1", "reports")
    with au.open(tmp_path / "c", replicas=2) as db:
        assert db.instances == ("instance-1", "reports", "instance-2")


KILLED = """
import os, signal, sys
import aurora_engine as au
db = au.open(sys.argv[1])
db.add_replica("reports", tier=9)
db.add_replica("gone")
db.remove_replica("gone")
db.endpoints.create("monthly", static=["reports"])
os.kill(os.getpid(), signal.SIGKILL)
"""


def test_kill_9_leaves_replicas_and_endpoints(tmp_path: Path) -> None:
    killed = subprocess.run([sys.executable, "-c", KILLED, tmp_path / "c"], check=False, timeout=PATIENCE_S)
    assert killed.returncode == -signal.SIGKILL
    with au.open(tmp_path / "c") as db:
        assert ranks(db) == [("instance-1", "writer", 1, "large"), ("reports", "replica", 9, "large")]
        assert db.endpoints["monthly"].pick().name == "reports"


def test_replicas_without_anything_to_do_sleep(db: au.Cluster, readings: au.Table[Reading]) -> None:
    """Two idle replicas took a whole core: whoever was woken woke the next, whether there was anything new or not."""
    put(db, readings, 1, 1)
    # The shortest of some: other things of the process end meanwhile.
    shares = []
    for _ in range(5):
        since, used = time.perf_counter(), time.process_time()
        time.sleep(0.2)
        shares.append((time.process_time() - used) / (time.perf_counter() - since))
    assert min(shares) < 0.3, f"expected replicas that sleep, got {shares} of a core"

    # A busy machine gives a spinning replica little of a core, but about as much as it gives this thread if it spins.
    def replica_threads() -> list[list[str]]:
        stats = []
        for path in Path("/proc/self/task").glob("*/stat"):
            with contextlib.suppress(OSError):
                stats.append(path.read_text().split())
        return [fields for fields in stats if fields[1] == "(aurora-replica)"]

    def replicas_cpu_s() -> float:
        return sum(int(ticks) for fields in replica_threads() for ticks in fields[13:15]) / os.sysconf("SC_CLK_TCK")

    def share_of_a_spinning_thread() -> float:
        used, end = replicas_cpu_s(), time.thread_time() + 0.2
        while time.thread_time() < end:
            pass
        return (replicas_cpu_s() - used) / 0.2

    assert eventually(lambda: len(replica_threads()) >= 2)
    assert any(share_of_a_spinning_thread() < 0.3 for _ in range(5)), "expected replicas that sleep"


def test_a_replica_is_warm_again_after_a_restart(tmp_path: Path) -> None:
    """The pages that it had in memory are fetched again by the background, before anybody reads."""
    keys = range(0, 20_000, 50)
    with au.open(tmp_path / "c", replicas=1) as db:
        readings = db.create_table("readings", Reading)
        db.load(readings, [Reading(n, n) for n in range(20_000)])
        with db.instance("instance-2").view(after=db.vdl) as view:
            assert view.get_many(readings, keys) == [Reading(n, n) for n in keys]
        pages = db.status().instances[1].cache.bytes
        assert pages > 100_000
    with au.open(tmp_path / "c", replicas=1) as db:
        assert eventually(lambda: db.status().instances[1].cache.bytes >= pages), db.status()
        before = db.status().instances[1].cache.misses
        readings = db.table("readings", Reading)
        with db.instance("instance-2").view(after=db.vdl) as view:
            assert view.get_many(readings, keys) == [Reading(n, n) for n in keys]
        assert db.status().instances[1].cache.misses == before
    # A hint and nothing more.
    warm = tmp_path / "c" / "warm"
    warm.write_bytes(warm.read_bytes()[:-1])
    with au.open(tmp_path / "c", replicas=1) as db, db.instance("instance-2").view(after=db.vdl) as view:
        assert view.get(db.table("readings", Reading), 50) == Reading(50, 50)


def test_a_writer_that_was_replaced_by_force_gets_its_pages_back() -> None:
    """It stayed cold, and the next forced failover, which chose it, took several times as long as the first."""
    with au.open(memory=True, replicas=1) as db:
        db.insert_many(db.create_table("readings", Reading), [Reading(n, n) for n in range(20_000)])
        db.failover(force=True)
        assert eventually(lambda: db.status().instances[1].cache.bytes >= 20_000 * 16), db.status()

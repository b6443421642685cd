"""No single file can lose a commit, and a cluster that has lost too much says so."""

import datetime as dt
import os
import shutil
import signal
import struct
import subprocess
import sys
import tempfile
from pathlib import Path

import pytest

import aurora_engine as au
from aurora_engine import exceptions as ex
from tests.support import count, eventually

COMMITS = 400
ZONES = ("az1", "az2", "az3")
WRITER = """
import os, signal, sys
import aurora_engine as au
from tests.storage.test_wal import COMMITS, Item, commit, eventually

db = au.open(sys.argv[1], wal=sys.argv[2])
db.create_table("items", Item)
for key in range(COMMITS):
    commit(db, key)
    if key == 20 and sys.argv[4] == "flush":
        ballast = db.create_table("ballast", Item)
        with db.transaction() as tx:
            tx.insert_many(ballast, [Item(n, "x" * 5000) for n in range(1000)])
        assert eventually(lambda: db.status().background.flushed_bytes)
if sys.argv[3] == "closed":
    db.close()
os.kill(os.getpid(), signal.SIGKILL)
"""


class Item(au.Row, key="id"):
    id: int
    text: str


def commit(db, key):
    with db.transaction() as tx:
        tx.insert(db.table("items", Item), Item(key, f"{key:>100}"))


def keys(db):
    with db.view() as view:
        return [item.id for item in view.range(db.table("items", Item))]


def happened(db):
    return [(event.what, event.who) for event in db.events()]


@pytest.fixture(scope="module")
def originals(tmp_path_factory):
    return tmp_path_factory.mktemp("originals")


@pytest.fixture
def written(originals, tmp_path):
    """Returns a fresh copy of a cluster with 400 commits, whose process was killed or had closed it."""

    def copy(end="killed", wal="zone", flush=False):
        original = originals / f"{end}-{wal}-{flush}"
        if not original.exists():
            command = [sys.executable, "-c", WRITER, original, wal, end, "flush" if flush else ""]
            root = Path(__file__).parents[2]
            assert subprocess.run(command, cwd=root, check=False).returncode == -signal.SIGKILL
        shutil.rmtree(tmp_path / "cluster", ignore_errors=True)
        return Path(shutil.copytree(original, tmp_path / "cluster", ignore=shutil.ignore_patterns("*.sock")))

    return copy


def used(file):
    """The length of a file without the zeros, and the marker of an unfilled WAL file, at its end."""
    return len(file.read_bytes().removesuffix(b"unfilled").rstrip(b"\0"))


def overwrite(file, offset, data):
    with file.open("r+b") as out:
        out.seek(offset)
        out.write(data)


def zero_end(file, keep=0.5):
    start = int(used(file) * keep)
    overwrite(file, start, bytes(file.stat().st_size - start))


DAMAGES = {
    "removed": Path.unlink,
    "emptied": lambda file: os.truncate(file, 0),
    "records cut": lambda file: os.truncate(file, used(file) // 2),
    "half cut": lambda file: os.truncate(file, file.stat().st_size // 2),
    "end zeroed": zero_end,
    "newest overwritten": lambda file: overwrite(file, max(used(file) - 9000, 0), b"\xa5" * min(used(file), 9000)),
    "24 KiB of zeros": lambda file: overwrite(file, 24 << 10, bytes(24 << 10)),
}


def newest(wal):
    return max(wal.glob("log-*"), key=used)


def level(path):
    return struct.unpack_from("<I", max(path.glob("manifest-*")).read_bytes(), 8)[0]


@pytest.mark.parametrize("end", ["killed", "closed"])
@pytest.mark.parametrize("damage", DAMAGES)
def test_a_damaged_wal_file_loses_nothing_and_is_repaired(written, end, damage):
    path = written(end)
    zone, other = [ZONES[(len(damage) + n) % 3] for n in (0, 1)]
    DAMAGES[damage](newest(path / zone / "log"))
    with au.open(path, read_only=True) as db:
        assert keys(db) == list(range(COMMITS))
    with au.open(path) as db:
        assert keys(db) == list(range(COMMITS))
        assert {("WAL damaged", f"{zone}/log"), ("WAL repaired", f"{zone}/log")} <= set(happened(db))
        assert {node.state for node in db.status().nodes} == {"healthy"}
        commit(db, COMMITS)
    # The repaired WAL is the only one left.
    for lost in set(ZONES) - {zone}:
        zero_end(newest(path / lost / "log"), keep=0.5 if lost == other else 0)
    with au.open(path) as db:
        assert keys(db) == list(range(COMMITS + 1))


@pytest.mark.parametrize("damage", ["records cut", "removed", "newest overwritten"][: count(quick=1, full=3)])
def test_any_other_file_loses_nothing_and_is_repaired(written, damage):
    path = written(flush=True)
    files = [file.relative_to(path) for file in (*path.glob("*"), *path.glob("az2/node3/**/*")) if file.is_file()]
    latest = max(file.name for file in files if file.name.startswith("manifest-"))
    assert any("layers" in file.parts for file in files)
    for file in files:
        DAMAGES[damage](written(flush=True) / file)
        with au.open(path) as db:
            assert keys(db) == list(range(COMMITS)), file
            assert eventually(lambda: {node.state for node in db.status().nodes} == {"healthy"}), file
            is_spare = file.name in ("owner.lock", "events", "warm") or file.name.startswith("manifest-")
            if file.name == latest or not is_spare:
                assert any(Path(who) in (path, *file.parents) for _, who in happened(db)), (file, happened(db))


@pytest.mark.parametrize("damage", ["records cut", "end zeroed", "removed"])
def test_a_lost_zone_and_a_damaged_wal_are_refused_until_salvaged(written, damage):
    path = written()
    shutil.rmtree(path / "az1")
    DAMAGES[damage](newest(path / "az2" / "log"))
    for read_only in (True, False):
        with pytest.raises(ex.Corrupt, match=r"az1/log.*az2/log.*salvage=True"):
            au.open(path, read_only=read_only)
    assert not (path / "az1").exists()
    with au.open(path, salvage=True) as db:
        assert keys(db) == list(range(COMMITS))
        assert "salvaged" in dict(happened(db))
        commit(db, COMMITS)
    with au.open(path) as db:
        assert keys(db) == list(range(COMMITS + 1))


def kill_with_az3_behind(path):
    """Makes 100 commits that az3 misses, in a process that is then killed."""
    program = """
import os, signal, sys
import aurora_engine as au
from tests.storage.test_wal import Item, commit

db = au.open(sys.argv[1])
db.create_table("items", Item)
with db.faults.az_down("az3"):
    for key in range(100):
        commit(db, key)
    os.kill(os.getpid(), signal.SIGKILL)
"""
    command = [sys.executable, "-c", program, path]
    assert subprocess.run(command, cwd=Path(__file__).parents[2], check=False).returncode == -signal.SIGKILL


@pytest.mark.parametrize(("zones_at_home", "wal"), [(1, "log"), (2, "log_b")])
def test_a_lost_zone_and_a_zeroed_wal_lose_nothing_when_other_disks_are_behind(cluster_dir, zones_at_home, wal):
    """The zone that was left had one WAL, and nothing revealed the zeros over its end."""
    with tempfile.TemporaryDirectory(dir="/dev/shm") as other:
        zones = {zone: Path("" if at < zones_at_home else other, zone) for at, zone in enumerate(ZONES)}
        nodes = [(zone, str(place / node)) for zone, place in zones.items() for node in "ab"]
        au.open(cluster_dir, nodes=nodes).close()
        kill_with_az3_behind(cluster_dir)
        shutil.rmtree(cluster_dir / zones["az2"])
        zero_end(newest(cluster_dir / "az1" / wal))
        with au.open(cluster_dir) as db:
            assert keys(db) == list(range(100))
            assert ("WAL damaged", f"az1/{wal}") in happened(db)


def replace_node(db, zone, old, new):
    db.add_node(zone, new)
    db.drain_node(str(old))
    assert eventually(lambda: ("node drained", str(old)) in happened(db))
    db.remove_node(str(old))


@pytest.mark.parametrize("is_zeroed", [False, True])
def test_the_wal_of_a_zone_that_moved_away_still_reveals_zeros(cluster_dir, is_zeroed):
    with tempfile.TemporaryDirectory(dir="/dev/shm") as other:
        with au.open(cluster_dir) as db:
            for node in ("node5", "node6"):
                replace_node(db, "az3", f"az3/{node}", Path(other, node))
        kill_with_az3_behind(cluster_dir)
        shutil.rmtree(cluster_dir / "az2")
        if is_zeroed:
            zero_end(newest(cluster_dir / "az1/log"))
            with pytest.raises(ex.QuorumLost, match="az1/log"):
                au.open(cluster_dir)
        with au.open(cluster_dir, salvage=is_zeroed) as db:
            assert keys(db) == list(range(100))


def test_a_node_does_not_join_a_wal_that_has_no_witness(cluster_dir):
    with tempfile.TemporaryDirectory(dir="/dev/shm") as other:
        at_home = ("az1/a", "az2/a", "az2/b")
        paths = [f"{zone}/{node}" for zone in ZONES for node in "ab"]
        nodes = [(path[:3], path if path in at_home else f"{other}/{path}") for path in paths]
        with au.open(cluster_dir, nodes=nodes) as db:
            replace_node(db, "az1", f"{other}/az1/b", "az1/b")
        kill_with_az3_behind(cluster_dir)
        shutil.rmtree(cluster_dir / "az2")
        zero_end(newest(cluster_dir / "az1/log"))
        with au.open(cluster_dir) as db:
            assert keys(db) == list(range(100))


def test_a_lost_zone_and_a_lost_node_lose_nothing(written):
    path = written()
    shutil.rmtree(path / "az1")
    shutil.rmtree(path / "az3" / "node6")
    with au.open(path) as db:
        assert keys(db) == list(range(COMMITS))
        assert {("WAL repaired", "az1/log"), ("node lost", "az3/node6")} <= set(happened(db))


@pytest.mark.parametrize(
    ("wal", "end", "damage"),
    [
        ("zone", "killed", "records cut"),
        ("zone", "closed", "end zeroed"),
        ("shared", "killed", "records cut"),
        ("shared", "closed", "end zeroed"),
        ("shared", "closed", "24 KiB of zeros"),
    ],
)
def test_damage_to_every_wal_is_refused_and_a_salvage_opens_the_rest(written, wal, end, damage):
    path = written(end, wal)
    wals = [path / "log"] if wal == "shared" else [path / zone / "log" for zone in ZONES]
    for directory in wals:
        DAMAGES[damage](newest(directory))
    for read_only in (True, False):
        with pytest.raises(ex.Corrupt, match=r"too much of the WAL is lost.*salvage=True"):
            au.open(path, read_only=read_only)
    with au.open(path, read_only=True, salvage=True) as db:
        left = keys(db)
    assert left == list(range(len(left)))
    assert 0 < len(left) < COMMITS
    with au.open(path, salvage=True) as db:
        assert keys(db) == left
        commit(db, len(left))
    assert all(list(directory.glob("damaged-1/log-*")) for directory in wals)
    with au.open(path) as db:
        assert keys(db) == [*left, len(left)]


def test_a_salvage_opens_a_single_zone(written):
    path = written()
    for zone in ("az1", "az3"):
        shutil.rmtree(path / zone)
    with pytest.raises(ex.QuorumLost, match="salvage=True"):
        au.open(path)
    for read_only in (True, False):
        with au.open(path, read_only=read_only, salvage=True) as db:
            assert keys(db) == list(range(COMMITS))
    with au.open(path) as db:
        commit(db, COMMITS)
        assert keys(db) == list(range(COMMITS + 1))


def test_a_salvaged_cluster_leaves_its_backup_alone(written, tmp_path):
    """After an opening without commits, the salvaged cluster continued the backup and so emptied it."""
    path, old, new = written(), tmp_path / "old", tmp_path / "new"
    with au.open(path, backup=old) as db:
        db.backup_now()
    au.open(path).close()
    for zone in ZONES:
        shutil.rmtree(path / zone / "log")
    with pytest.warns(au.BackupWarning, match="salvaged"):
        au.open(path, salvage=True).close()
    with au.open(path, backup=False) as db:
        db.create_table("items", Item, exist_ok=True)
        commit(db, COMMITS)
        left = keys(db)
    with au.open(path, backup=new) as db:
        db.backup_now()
    for backup, expected in [(old, list(range(COMMITS))), (new, left)]:
        with au.restore(backup, memory=True) as db:
            assert keys(db) == expected


def test_a_salvage_works_with_nodes_outside_the_directory(cluster_dir, tmp_path):
    with au.open(cluster_dir, nodes=[(f"az{n % 3}", tmp_path / f"node{n}") for n in range(6)]) as db:
        db.create_table("items", Item)
        for key in range(100):
            commit(db, key)
    for wal in (cluster_dir / "log").iterdir():
        zero_end(newest(wal))
    with pytest.raises(ex.Corrupt, match="salvage=True"):
        au.open(cluster_dir)
    with au.open(cluster_dir, salvage=True) as db:
        assert 0 < len(keys(db)) < 100


def test_a_salvage_changes_nothing_in_a_sound_cluster(written):
    path = written()
    with au.open(path, salvage=True) as db:
        assert keys(db) == list(range(COMMITS))
        assert happened(db) == []


@pytest.mark.parametrize("damage", ["removed", "records cut"])
def test_a_wal_that_is_damaged_under_a_running_cluster_is_repaired(written, damage):
    path = written()
    with au.open(path) as db:
        # A spare file appears once the WAL is in use and the first is filled. Until then, zeros may be on their way.
        db.insert_many(db.create_table("filler", Item), [Item(1, "x" * 800_000)])
        assert eventually(lambda: len(list((path / "az2" / "log").glob("log-*"))) > 1)
        DAMAGES[damage](newest(path / "az2" / "log"))
        for key in range(COMMITS, COMMITS + 20):
            commit(db, key)
        assert eventually(lambda: ("WAL repaired", "az2/log") in happened(db))
        assert [what for what, _ in happened(db)] == ["WAL damaged", "WAL repaired"]
        # The zone counts again.
        with db.faults.az_down("az1"):
            commit(db, COMMITS + 20)
    for zone in ("az1", "az3"):
        shutil.rmtree(path / zone / "log")
    with au.open(path) as db:
        assert keys(db) == list(range(COMMITS + 21))


def test_the_layout_is_converted_in_both_directions_and_remembered(written):
    path = written(wal="shared")
    with au.open(path, read_only=True, wal="zone"), pytest.raises(ex.InvalidOption, match="wal"):
        au.open(path, wal="mirrored")
    for step, (wal, is_shared) in enumerate(
        [(None, True), ("zone", False), (None, False), ("shared", True), (None, True)]
    ):
        with au.open(path, wal=wal) as db:
            assert keys(db) == list(range(COMMITS + step))
            commit(db, COMMITS + step)
        wals = {file.parent.relative_to(path).as_posix() for file in path.rglob("log-*")}
        assert wals == ({"log"} if is_shared else {f"{zone}/log" for zone in ZONES})
        assert level(path) == (1 if is_shared else 5)


def test_nodes_outside_zone_directories_get_a_wal_for_each_zone_too(cluster_dir):
    nodes = [(f"zone {n % 3}", f"node{n}") for n in range(6)]
    with au.open(cluster_dir, nodes=nodes, window=dt.timedelta(minutes=1)) as db:
        db.create_table("items", Item)
        db.add_node("zone 1", "node6")
        commit(db, 0)
    assert sorted(wal.name for wal in (cluster_dir / "log").iterdir()) == ["zone1", "zone2", "zone3"]
    assert not (cluster_dir / "node6" / "log").exists()
    shutil.rmtree(cluster_dir / "log" / "zone2")
    with au.open(cluster_dir) as db:
        assert keys(db) == [0]
        assert {node.state for node in db.status().nodes} == {"healthy"}


@pytest.mark.parametrize("damage", ["half cut", "end zeroed"])
def test_the_verifier_reports_a_short_wal_and_reads_the_others(written, damage):
    path = written()
    DAMAGES[damage](newest(path / "az1" / "log"))
    with au.verify(path, progress=False) as report:
        assert report.problems
        assert all(problem.object.startswith("az1/log") for problem in report.problems)
        assert len(list(report.rows("items"))) == COMMITS

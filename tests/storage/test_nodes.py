"""More than six storage nodes, and nodes that come and go while the cluster is open.

Whatever moves and whatever is lost within the promise - a zone and one node more - every row that was acknowledged is
there, with the payload that its number says.
"""

from __future__ import annotations

import shutil
import signal
import subprocess
import sys
import textwrap
import threading
from pathlib import Path

import pytest

import aurora_engine as au
from aurora_engine import col
from aurora_engine.exceptions import Damaged, InvalidOption
from tests.support import eventually, size

MIB = 1 << 20


class Row(au.Row, key="id"):
    id: int
    payload: bytes


def payload_of(number: int) -> bytes:
    return number.to_bytes(8, "big") * 500


def places(*counts: int) -> list[tuple[str, str]]:
    """So many nodes in each zone."""
    return [(f"az{zone}", f"az{zone}/n{node}") for zone, count in enumerate(counts, 1) for node in range(1, count + 1)]


def settled(db: au.Cluster) -> bool:
    """Nothing is on its way, and all copies have everything."""
    status = db.status()
    return status.background.moves_pending == 0 and status.copies == {6: status.segments}


def check(db: au.Cluster, count: int) -> None:
    table = db.table("rows", Row)
    assert {row.id: row.payload for row in db.scan(table)} == {number: payload_of(number) for number in range(count)}
    sums = db.scan(table).agg(rows=au.count(), total=col("id").sum()).to_dicts()
    assert sums == [{"rows": count, "total": sum(range(count))}]


def write(db: au.Cluster, first: int, count: int) -> int:
    table = db.create_table("rows", Row, exist_ok=True)
    for start in range(first, first + count, 100):
        with db.transaction() as tx:
            for number in range(start, min(start + 100, first + count)):
                tx.upsert(table, Row(number, payload_of(number)))
    return first + count


def test_a_volume_on_nine_nodes(cluster_dir: Path) -> None:
    nodes = places(4, 3, 2)
    with au.open(cluster_dir, nodes=nodes, segment_bytes=MIB) as db:
        table = db.create_table("rows", Row)
        db.load(table, ((number, payload_of(number)) for number in range(3_000)))
        count = write(db, 3_000, 1_000)
        check(db, count)
        status = db.status()
        assert status.segments > 10
        for zone in ("az1", "az2", "az3"):
            groups = [node.groups for node in status.nodes if node.az == zone]
            assert sum(groups) == 2 * status.segments
            assert max(groups) - min(groups) <= 1
        assert "groups" in repr(status)
    shutil.rmtree(cluster_dir / "az1")
    shutil.rmtree(cluster_dir / "az2" / "n2")
    with au.open(cluster_dir, nodes=nodes) as db:
        check(db, count)
        count = write(db, count, 500)
        assert eventually(lambda: settled(db))
        check(db, count)


def test_nodes_come_and_go_while_a_thread_commits(cluster_dir: Path, tmp_path: Path) -> None:
    with au.open(cluster_dir, segment_bytes=MIB) as db:
        count = [write(db, 0, 2_000)]
        stop = threading.Event()

        def commit() -> None:
            # A pace that leaves something of two cores to the copies that move.
            while not stop.wait(0.05):
                # Growth has a limit, or a slow machine would get ever more groups to move.
                count[0] = write(db, count[0], 100 if count[0] < size(quick=5_000, full=10_000) else 1)

        thread = threading.Thread(target=commit)
        thread.start()
        try:
            added = [db.add_node(f"az{zone}", tmp_path / f"disk{zone}") for zone in (1, 2, 3)]
            assert [(node.az, node.state) for node in added] == [(f"az{zone}", "healthy") for zone in (1, 2, 3)]
            assert eventually(lambda: settled(db) and all(node.groups for node in db.status().nodes))
            db.drain_node("az1/node1")
            db.drain_node("az2/node4")
            drained = ["az1/node1", "az2/node4"]
            assert eventually(lambda: drained == sorted(e.who for e in db.events() if e.what == "node drained"))
            assert set(drained) <= {event.who for event in db.events() if event.what == "copy moved"}
            for node in drained:
                db.remove_node(node)
                assert not any((cluster_dir / node).iterdir())
        finally:
            stop.set()
            thread.join()
        check(db, count[0])
        assert [node.path for node in db.status().nodes] == [
            "az1/node2", "az2/node3", "az3/node5", "az3/node6", *(str(tmp_path / f"disk{zone}") for zone in (1, 2, 3)),
        ]  # fmt: skip
        assert eventually(lambda: settled(db))
    shutil.rmtree(cluster_dir / "az3")
    shutil.rmtree(tmp_path / "disk1")
    with au.open(cluster_dir) as db:
        check(db, count[0])


def test_clones_backups_and_the_independent_reader(cluster_dir: Path, tmp_path: Path) -> None:
    """None of nine nodes has everything: some that have it together are read."""
    backup = tmp_path / "backup"
    with au.open(cluster_dir, nodes=places(4, 3, 2), segment_bytes=MIB, backup=backup) as db:
        table = db.create_table("rows", Row)
        db.load(table, ((number, payload_of(number)) for number in range(2_000)), show_progress=False)
        count = write(db, 2_000, 500)
        db.backup.base()
        db.add_node("az3", "az3/more")
        count = write(db, count, 500)
        with db.clone(memory=True) as clone:
            check(clone, count)
        with db.clone(tmp_path / "clone") as clone:
            count_there = write(clone, count, 100)
            check(clone, count_there)
        assert eventually(lambda: settled(db))
        count = write(db, count, 100)
        db.backup.wait()
    for place in (cluster_dir, tmp_path / "clone", backup):
        report = au.verify(place)
        report.raise_for_problems()
        assert report.tables["rows"].rows == count
    shutil.rmtree(cluster_dir / "az1")
    shutil.rmtree(cluster_dir / "az2/n1")
    with pytest.raises(Damaged):
        au.verify(cluster_dir).raise_for_problems()
    with au.restore(backup, tmp_path / "restored") as db:
        check(db, count)


def test_what_cannot_come_or_go_is_refused(cluster_dir: Path, tmp_path: Path) -> None:
    with au.open(cluster_dir) as db:
        with pytest.raises(InvalidOption, match="one of az1, az2, az3"):
            db.add_node("az4", "az4/node7")
        with pytest.raises(InvalidOption, match="an empty directory"):
            db.add_node("az1", "az1/node1")
        with pytest.raises(InvalidOption, match="keeps two other nodes"):
            db.drain_node("az1/node1")
        with pytest.raises(InvalidOption, match="drain_node"):
            db.remove_node("az1/node1")
        with pytest.raises(InvalidOption, match=r"of a node \(az1/node1, .*az3/node6\)"):
            db.drain_node("az9/node1")
        with pytest.raises(InvalidOption, match="directory or address of a node"):
            db.drain_node("az1")
        assert len(db.status().nodes) == 6
    with au.open(tmp_path / "tails", tails=True) as db:
        with pytest.raises(InvalidOption, match="another node of the same kind"):
            db.drain_node("az1/node1")
        added = [db.add_node("az1", f"az1/node{number}") for number in (7, 8)]
        nodes = {node.path: node.log_only for node in db.status().nodes}
        assert len(added) == 2
        assert (nodes["az1/node7"], nodes["az1/node8"]) == (False, True)
        db.drain_node("az1/node1")
    with pytest.raises(InvalidOption, match="6 to 60 placements"):
        au.open(tmp_path / "few", nodes=places(4, 1, 2))


@pytest.mark.parametrize(
    "path", ["az1/../az1/node1", "link", "new/../link", "az1/node1/inner", "link/inner", "log/inner", "sort/n"]
)
def test_a_node_shares_no_directory_under_any_name(cluster_dir: Path, path: str) -> None:
    """Under another name, a member's directory was taken for what a removed node had left, and was emptied."""
    with au.open(cluster_dir) as db:
        (cluster_dir / "link").symlink_to(cluster_dir / "az1/node1")
        identity = (cluster_dir / "az1/node1/identity").read_bytes()
        with pytest.raises(InvalidOption, match="does not overlap"):
            db.add_node("az1", path)
        assert (cluster_dir / "az1/node1/identity").read_bytes() == identity
        assert len(db.status().nodes) == 6


@pytest.mark.parametrize("path", ["az1/../az1/n1", "az1/n1/inner", "az1", "log", "sort/n"])
def test_nor_do_the_nodes_of_a_new_cluster(cluster_dir: Path, path: str) -> None:
    """Two members had one directory, and nodes below `sort` were removed with it at the next opening."""
    with pytest.raises(InvalidOption, match="does not overlap"):
        au.open(cluster_dir, nodes=[*places(2, 2, 1), ("az3", path)])
    au.open(cluster_dir, nodes=places(2, 2, 2)).close()


def test_a_node_of_a_copied_cluster_is_not_taken(cluster_dir: Path, tmp_path: Path) -> None:
    """It has the identity of the original, which took it for what a removed node had left."""
    au.open(cluster_dir).close()
    with au.open(shutil.copytree(cluster_dir, tmp_path / "copy")) as copy:
        copy.add_node("az1", "az1/n7")
    with au.open(cluster_dir) as db, pytest.raises(InvalidOption, match="an empty directory"):
        db.add_node("az1", tmp_path / "copy/az1/n7")


def test_nor_is_one_that_has_pages_outside_that_cluster(cluster_dir: Path, tmp_path: Path) -> None:
    """The original emptied it."""
    au.open(cluster_dir).close()
    disk = tmp_path / "disk7"
    with au.open(shutil.copytree(cluster_dir, tmp_path / "copy")) as copy:
        copy.add_node("az1", disk)
        write(copy, 0, 2_000)
        copy.drain_node("az1/node1")
        assert eventually(lambda: settled(copy) and any((disk / "layers").iterdir()))
    pages = sorted((disk / "layers").iterdir())
    with au.open(cluster_dir) as db, pytest.raises(InvalidOption, match="an empty directory"):
        db.add_node("az1", disk)
    assert sorted((disk / "layers").iterdir()) == pages


KILLED = """
    import sys
    import aurora_engine as au
    from tests.storage.test_nodes import Row, write

    db = au.open(sys.argv[1], segment_bytes=1 << 20)
    count = int(sys.argv[2])
    for node in db.status().nodes:
        if node.draining and not node.groups:
            db.remove_node(node.path)
    nodes = db.status().nodes
    # A number that is free is given again, so that of a node does not name its directory.
    db.add_node("az1", f"az1/more{sys.argv[3]}")
    stays = [node for node in nodes if node.az == "az1" and not node.draining]
    if len(stays) > 2:
        db.drain_node(stays[0].path)
    while True:
        count = write(db, count, 100)
        print(count, flush=True)
"""


def test_killed_while_copies_move(cluster_dir: Path) -> None:
    count = 0
    for round_ in range(6):
        command = [sys.executable, "-c", textwrap.dedent(KILLED), str(cluster_dir), str(count), str(round_)]
        root = Path(__file__).parents[2]
        with subprocess.Popen(command, stdout=subprocess.PIPE, text=True, cwd=root) as process:
            assert process.stdout is not None
            for _ in range(3 + 4 * round_):
                count = int(process.stdout.readline())
            process.send_signal(signal.SIGKILL)
            # What was acknowledged and not read yet.
            count = max([count, *(int(line) for line in process.stdout if line.endswith("\n"))])
        with au.open(cluster_dir, read_only=True) as db:
            found = {row.id: row.payload for row in db.scan(db.table("rows", Row))}
            assert {number: payload_of(number) for number in range(count)}.items() <= found.items()
    with au.open(cluster_dir) as db:
        assert eventually(lambda: settled(db))

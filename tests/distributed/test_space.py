"""Storage servers give disk space back, and the window shrinks before one of their disks fills."""

import datetime as dt
import os
import resource
import shutil

import pytest

from aurora_engine import exceptions as ex
from tests.distributed.deployment import NAMES, insert, keys, wait_for_event, wait_until_whole
from tests.limits.test_growth import wal_bytes
from tests.load.aborts import OPTIONS, check_freed, each_abort
from tests.storage.test_space import MB, NO_WINDOW, Doc, delete_large_values, reload_often, stored_bytes
from tests.support import QUICK, eventually

SEGMENT = 1 << 20


@pytest.mark.parametrize("work", [reload_often, delete_large_values])
def test_idle_nodes_free_what_is_unreachable(cluster, work):
    db = cluster.open(window=NO_WINDOW)
    live = work(db)
    assert eventually(lambda: 6 * live < stored_bytes(cluster.directory) < 6 * 2.2 * live, every_s=0.1)
    db.close()
    assert sum(map(len, cluster.open().scan("docs").to_arrow()["body"].to_pylist())) == live


@each_abort
def test_an_aborted_load_leaves_no_blobs(cluster, abort):
    check_freed(cluster.open(**OPTIONS), abort, cluster.directory)


@pytest.mark.skipif(QUICK, reason="it writes half a gigabyte")
def test_the_wals_of_idle_nodes_shrink(cluster):
    db = cluster.open()
    db.insert_many(db.create_table("docs", Doc), [Doc(key, 0, os.urandom(1 << 20)) for key in range(80)])
    assert eventually(lambda: all(wal_bytes(cluster.directory / name) <= 64 << 20 for name in NAMES), every_s=0.1)
    db.close()
    cluster.kill(*NAMES)
    cluster.start(*NAMES)
    assert cluster.open().scan("docs").count() == 80


def test_status_tells_live_data_from_history(cluster):
    db = cluster.open()
    live = delete_large_values(db)

    def is_estimated():
        status = db.status()
        return (status.history_bytes or 0) > 9 * MB and live / 4 < status.live_bytes < 4 * live

    assert eventually(is_estimated, every_s=0.1), db.status()


def test_empty_groups_are_released_rebuilt_and_used_again(cluster):
    rows = [Doc(key, 0, os.urandom(30_000)) for key in range(200)]
    db = cluster.open(segment_bytes=SEGMENT, window=dt.timedelta(milliseconds=100))
    db.load(db.create_table("gone", Doc), rows)
    db.drop_table("gone")
    assert eventually(lambda: db.status().segments_released >= 4, every_s=0.1), db.status()
    assert eventually(lambda: stored_bytes(cluster.directory) < 6 * MB, every_s=0.1)

    cluster.wipe("az1-a", "az1-b")
    wait_for_event(db, "node replaced", 2)
    wait_until_whole(db)
    db.load(db.create_table("again", Doc), rows[:100])
    wait_for_event(db, "group in use again")
    wait_until_whole(db)
    db.close()
    cluster.kill("az2-a", "az2-b")
    assert cluster.open().scan("again").to_arrow()["body"].to_pylist() == [row.body for row in rows[:100]]


def test_the_window_shrinks_before_a_nodes_disk_is_full(bare, small_disk):
    (bare.directory / "az1-a").symlink_to(small_disk)
    bare.start(*NAMES)
    db = bare.open()
    table = db.create_table("docs", Doc)
    first, began = db.vdl, dt.datetime.now(dt.UTC)

    def has_room():
        disk = os.statvfs(small_disk)
        return disk.f_bavail > disk.f_blocks / 3

    # The full tier writes twice what the disk holds.
    for version in range(50 if QUICK else 320):
        row = Doc(0, version, os.urandom(MB))
        with db.transaction() as tx:
            tx.upsert(table, row)
        assert eventually(has_room, every_s=0.1)

    wait_for_event(db, "window shrinks")
    assert eventually(lambda: db.backtrack_window.earliest > began, every_s=0.1)
    with pytest.raises(ex.OutsideWindow):
        db.backtrack(first)
    wait_until_whole(db)
    assert "the disk has failed" not in bare.log("az1-a")
    assert db.get(table, 0) == row


def test_a_load_that_fits_no_disk_fails_and_leaves_the_cluster_usable(bare, mount_small_disk):
    for name in NAMES:
        mount_small_disk(bare.directory / name)
    bare.start(*NAMES)
    db = bare.open(window=NO_WINDOW)
    insert(db, range(3))
    rows = [Doc(key, 0, os.urandom(MB)) for key in range(170)]
    with pytest.raises(ex.DiskFull, match=r"no space left for 127\.0\.0\.1:"):
        db.load(db.create_table("docs", Doc), rows)
    insert(db, range(3, 5))
    assert keys(db) == list(range(5))
    assert eventually(lambda: stored_bytes(bare.directory) < 6 * MB, every_s=0.1)
    db.load(db.table("docs", Doc), rows[:20])
    assert db.scan("docs").to_arrow()["body"].to_pylist() == [row.body for row in rows[:20]]
    assert not [name for name in NAMES if "the disk has failed" in bare.log(name)]


def test_the_retry_of_a_refused_load_stores_nothing_on_the_nodes_that_have_room(bare, mount_small_disk):
    disks = [mount_small_disk(bare.directory / name) for name in NAMES[:3]]
    bare.start(*NAMES)
    db = bare.open()
    table, rows = db.create_table("docs", Doc), [Doc(key, 0, os.urandom(MB)) for key in range(20)]
    for disk in disks:
        (disk / "ballast").write_bytes(bytes(shutil.disk_usage(disk).free - 40 * MB))
    stored = []
    for _ in range(2):
        with pytest.raises(ex.DiskFull):
            db.load(table, rows)
        stored.append(stored_bytes(bare.directory))
    assert stored[1] < stored[0] + 10 * MB

    for disk in disks:
        (disk / "ballast").unlink()
    db.load(table, rows)
    assert db.scan("docs").to_arrow()["body"].to_pylist() == [row.body for row in rows]


@pytest.mark.parametrize("limit", ["disk", "file size"])
def test_a_spare_replaces_the_one_node_that_has_no_room_for_a_load(bare, mount_small_disk, limit):
    # Each limit leaves room for a WAL file, but not for a whole blob.
    room, disk = 28 * MB, mount_small_disk(bare.directory / "az1-a")
    bare.start(*NAMES)
    db = bare.open(replace_after=3)
    bare.start("az1-c")
    table, body = db.create_table("docs", Doc), os.urandom(MB)
    if limit == "disk":
        (disk / "ballast").write_bytes(bytes(shutil.disk_usage(disk).free - room))
    else:
        resource.prlimit(bare.nodes["az1-a"].pid, resource.RLIMIT_FSIZE, (room, room))
    db.load(table, [Doc(key, 0, body) for key in range(70)])
    wait_for_event(db, "node replaced")
    wait_until_whole(db)
    assert bare.addresses["az1-c"] in {node.path for node in db.status().nodes}
    assert "the disk has failed" in bare.log("az1-a")
    assert "opened node" not in bare.log("az1-a")
    assert db.scan("docs").to_arrow()["body"].to_pylist() == [body] * 70


def test_two_nodes_that_a_load_has_filled_catch_up_once_they_have_room(bare, mount_small_disk):
    disks = [mount_small_disk(bare.directory / name) for name in NAMES[:2]]
    bare.start(*NAMES)
    db = bare.open()
    table, body = db.create_table("docs", Doc), os.urandom(MB)
    for disk in disks:
        (disk / "ballast").write_bytes(bytes(shutil.disk_usage(disk).free - 28 * MB))
    db.load(table, [Doc(key, 0, body) for key in range(70)])
    assert eventually(lambda: all("the disk has failed" in bare.log(name) for name in NAMES[:2]), every_s=0.1)
    insert(db, range(3))

    for disk in disks:
        (disk / "ballast").unlink()
    wait_until_whole(db)
    blobs = [{path.name for path in (bare.directory / name).glob("*/blobs/*")} for name in NAMES]
    assert blobs[0] == blobs[1] == blobs[5] != set()
    db.close()
    bare.kill(*NAMES[2:4])
    db = bare.open()
    assert keys(db) == list(range(3))
    assert db.scan("docs").to_arrow()["body"].to_pylist() == [body] * 70


def test_nodes_with_a_very_high_io_limit_free_space_and_follow_a_new_writer(cluster):
    db = cluster.open(window=NO_WINDOW, background_bytes_per_s=1 << 40)
    live = delete_large_values(db)
    assert eventually(lambda: stored_bytes(cluster.directory) < 6 * 2.2 * live, every_s=0.1)
    assert sum(map(len, cluster.open(takeover=True).scan("docs").to_arrow()["body"].to_pylist())) == live

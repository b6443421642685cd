"""Pages that the buffer pool keeps missing come from a temporary file, and are as current as those from storage."""

import contextlib
import os
import random
import tempfile
from pathlib import Path

import pytest

import aurora_engine as au

ROWS = 12_000
SMALL = 4 << 20
THREAD_IO = Path("/proc/thread-self/io")


class Item(au.Row, key="id"):
    id: int
    version: int
    payload: bytes


def temporary_bytes(folder):
    """The size of this process's nameless files in a directory."""
    total = 0
    for link in Path("/proc/self/fd").iterdir():
        with contextlib.suppress(FileNotFoundError):
            if str(link.readlink()).startswith(f"{folder}/#"):
                total += link.stat().st_size
    return total


def read_all(db, table):
    keys = random.Random(3).sample(range(0, ROWS, 10), ROWS // 10)
    return {key: db.get(table, key).version for key in keys}


@pytest.fixture
def filled(cluster_dir):
    with au.open(cluster_dir) as db:
        db.load(db.create_table("items", Item), ((key, 0, os.urandom(1_000)) for key in range(ROWS)))
    return cluster_dir


def test_reads_follow_commits_and_backtracks(filled):
    with au.open(filled, cache_bytes=SMALL) as db:
        table, commits = db.table("items", Item), []
        for version in (1, 2):
            assert set(read_all(db, table).values()) == {version - 1}
            with db.transaction() as tx:
                for key in range(0, ROWS, 10):
                    tx.update(table, key, version=version)
            commits.append(tx.committed)
        assert temporary_bytes(filled) > SMALL
        assert set(read_all(db, table).values()) == {2}
        with db.view(at=commits[0]) as view:
            assert set(read_all(view, table).values()) == {1}
        for version, commit in enumerate(commits, 1):
            db.backtrack(commit)
            assert set(read_all(db, db.table("items", Item)).values()) == {version}
    assert temporary_bytes(filled) == 0


def test_a_backtrack_forward_to_commits_from_before_the_open_shows_them(filled):
    with au.open(filled) as db:
        table, commits = db.table("items", Item), []
        for keys in ([1], range(0, ROWS, 10)):
            with db.transaction() as tx:
                for key in keys:
                    tx.update(table, key, version=1)
            commits.append(tx.committed)
        db.backtrack(commits[0])
    with au.open(filled, cache_bytes=SMALL) as db:
        for _ in range(2):
            assert set(read_all(db, db.table("items", Item)).values()) == {0}
        db.backtrack(commits[1])
        assert set(read_all(db, db.table("items", Item)).values()) == {1}


def test_a_pool_that_holds_the_data_leaves_it_nearly_empty(filled):
    with au.open(filled) as db:
        for _ in range(2):
            assert set(read_all(db, db.table("items", Item)).values()) == {0}
        # A background thread and the reader can miss the same page at once, which counts as two misses.
        assert temporary_bytes(filled) < SMALL / 4


@pytest.mark.parametrize(
    ("options", "size"),
    [
        ({"cache_bytes": SMALL, "disk_cache_bytes": 0}, 0),
        ({"cache_bytes": SMALL, "read_only": True}, 0),
        ({"cache_bytes": SMALL, "disk_cache_bytes": 1 << 20}, 1 << 20),
    ],
)
def test_it_takes_no_more_than_it_may(filled, options, size):
    with au.open(filled, **options) as db:
        for _ in range(2):
            assert set(read_all(db, db.table("items", Item)).values()) == {0}
        assert temporary_bytes(filled) == size


class Tagged(au.Row, key="id", indexes=[au.index("by_tag", "tag")]):
    id: int
    tag: int
    version: int
    payload: bytes


def bytes_read():
    """The bytes that this thread has read from files."""
    return int(THREAD_IO.read_text().split()[1])


def reads_without_waiting(folder):
    with tempfile.TemporaryFile(dir=folder) as file:
        try:
            os.preadv(file.fileno(), [bytearray(1)], 0, os.RWF_NOWAIT)
        except OSError:
            return False
        return True


def look_up_all(view, table):
    """The versions of some rows, by every kind of read that can use an excerpt."""
    versions, index = set(), table.index("by_tag")
    for key in random.Random(4).sample(range(0, 2 * ROWS - 20, 2), 400):
        rows = [view.get(table, key), *view.range(index, prefix=-key), *view.range(table, key + 1, limit=3)]
        rows += view.get_many(table, [(key + ROWS) % (2 * ROWS), key + 8, key + 10])
        assert [row.id - key for row in rows] == [0, 0, 2, 4, 6, (key + ROWS) % (2 * ROWS) - key, 8, 10]
        assert view.get(table, key + 1) is None
        versions |= {row.version for row in rows}
    return versions


@pytest.mark.parametrize("shared", [False, True])
def test_lookups_read_a_small_part_of_the_current_leaf(cluster_dir, shared):
    with au.open(cluster_dir, cache_bytes=SMALL, shared=shared) as db:
        table, keys = db.create_table("tagged", Tagged), range(0, 2 * ROWS, 2)
        db.load(table, ((key, -key, 0, os.urandom(900)) for key in keys))
        sample = random.Random(5).sample(keys, 4_000)
        assert all(db.get(table, key).id == key for key in sample)
        # Only the count of bytes depends on the system. The rows must be right everywhere.
        if THREAD_IO.exists() and reads_without_waiting(cluster_dir):
            before = bytes_read()
            assert all(db.get(table, key).id == key for key in sample)
            assert bytes_read() - before < len(sample) * 8_192
        with db.transaction() as tx:
            tx.update(table, 0, tag=0)
        first = tx.committed
        with db.view() as old:
            assert look_up_all(old, table) == {0}
            with db.transaction() as tx:
                for key in keys:
                    tx.update(table, key, version=1)
            for _ in range(3):
                with db.view() as view:
                    assert look_up_all(view, table) == {1}
            assert look_up_all(old, table) == {0}
        with db.view() as view:
            assert look_up_all(view, table) == {1}
        db.backtrack(first)
        with db.view() as view:
            assert look_up_all(view, db.table("tagged", Tagged)) == {0}

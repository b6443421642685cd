"""After a crash, WALs on disks of their own may have lost their ends, while other disks are mounted late."""

import signal
import tempfile
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

import aurora_engine as au
from aurora_engine.cli import main
from tests.storage.test_wal import ZONES, commit, happened, keys, kill_with_az3_behind, newest, zero_end
from tests.support import PATIENCE_S, eventually, remove


@pytest.fixture
def mount(cluster_dir, tmp_path):
    """A crashed cluster whose newest commits only az2 has. The function mounts that zone's disk."""
    with tempfile.TemporaryDirectory(dir="/dev/shm") as other:
        for zone in ZONES:
            Path(other, zone).mkdir()
            (tmp_path / zone).symlink_to(Path(other, zone))
        au.open(cluster_dir, nodes=[(zone, tmp_path / zone / node) for zone in ZONES for node in "ab"]).close()
        kill_with_az3_behind(cluster_dir)
        for node in "ab":
            zero_end(newest(tmp_path / "az1" / node / "log"))
        (tmp_path / "az2").unlink()
        yield lambda: (tmp_path / "az2").symlink_to(Path(other, "az2"))


def test_an_open_waits_for_the_disk(cluster_dir, mount):
    with ThreadPoolExecutor(1) as pool:
        opening = pool.submit(au.open, cluster_dir, recovery_wait=PATIENCE_S)
        with pytest.raises(TimeoutError):
            opening.result(timeout=1)
        mount()
        with opening.result() as db:
            assert keys(db) == list(range(100))
            assert db.status().discarded == ()


def test_a_signal_ends_the_wait(cluster_dir, mount):
    def give_up(*_):
        raise InterruptedError

    before = signal.signal(signal.SIGUSR1, give_up)
    timer = threading.Timer(0.5, signal.pthread_kill, [threading.get_ident(), signal.SIGUSR1])
    timer.start()
    try:
        with pytest.raises(InterruptedError):
            au.open(cluster_dir, recovery_wait=100 * PATIENCE_S)
    finally:
        timer.cancel()
        signal.signal(signal.SIGUSR1, before)
    mount()
    with au.open(cluster_dir) as db:
        assert keys(db) == list(range(100))


@pytest.mark.parametrize("is_rebuilt", [False, True])
def test_a_disk_that_comes_too_late_keeps_its_commits_and_raises_an_alarm(cluster_dir, tmp_path, mount, is_rebuilt):
    stand_in = (tmp_path / "az1").resolve().with_name("empty")
    if is_rebuilt:
        # The disk is there without the zone's directories, so empty nodes take their places.
        stand_in.mkdir()
        (tmp_path / "az2").symlink_to(stand_in)
    with au.open(cluster_dir, recovery_wait=0.1) as db:
        left = keys(db)
        assert len(left) < 100
        assert "node not heard" in dict(happened(db))
        commit(db, 100)
        assert len(db.status().missing) == (0 if is_rebuilt else 2)
    (tmp_path / "az2").unlink(missing_ok=True)
    mount()
    with au.open(cluster_dir) as db:
        assert [what for what, _ in happened(db)].count("possible data loss") == len(db.status().discarded) == 2
        assert eventually(lambda: db.status().copies == {6: 1}, every_s=0.05)
        assert keys(db) == [*left, 100]
        for folder in db.status().discarded:
            assert main(["status", str(cluster_dir), "--check"]) == 1
            with au.open(folder, salvage=True, read_only=True) as kept:
                assert keys(kept) == list(range(100))
            remove(Path(folder))
        assert db.status().discarded == ()
        assert main(["status", str(cluster_dir), "--check"]) == 0

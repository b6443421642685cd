"""Restores as a user meets them: ended by Ctrl-C, with a bar, of objects that are read in parts."""

from __future__ import annotations

import asyncio
import os
import random
import selectors
import shutil
import signal
import socket
import subprocess
import sys
from collections.abc import Callable, Iterator
from pathlib import Path
from types import SimpleNamespace

import pytest

import aurora_engine as au
from aurora_engine import exceptions as ex
from aurora_engine._util import progress
from tests.deadlines import extended
from tests.interrupts import ctrl_c, is_running
from tests.support import PATIENCE_S

PART_BYTES = 8 << 20
"""What a restore asks for at once."""
REQUEST_TIMEOUT_S = 60
"""How long the engine waits for an object store to answer."""


class Blob(au.Row, key="id"):
    id: int
    content: bytes


def fill(folder: Path, key: bytes | None = None) -> Path:
    """Makes a cluster and its backup, which has an object that is read in parts."""
    chance = random.Random(1)
    with au.open(folder / "db", backup=folder / "backup", backup_key=key) as db:
        table = db.create_table("blobs", Blob)
        # A bulk load would make small blobs; records of commits become layers, and no flush divides a commit.
        with db.transaction() as tx:
            for n in range(6_000):
                tx.insert(table, Blob(n, chance.randbytes(4_000)))
        db.backup.base()
    assert any(found.bytes > PART_BYTES for found in au.explain_restore(folder / "backup", key=key).objects)
    return folder / "backup"


@pytest.fixture(scope="module")
def large(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A backup with an object that is read in parts."""
    return fill(tmp_path_factory.mktemp("large"))


def check(db: au.Cluster) -> None:
    chance = random.Random(1)
    table = db.table("blobs", Blob)
    for n in range(6_000):
        expected = chance.randbytes(4_000)
        if n % 97 == 0:
            row = db.get(table, n)
            assert row is not None
            assert row.content == expected


def test_a_large_object_is_read_in_parts_and_every_part_is_checked(large: Path, tmp_path: Path) -> None:
    with au.restore(large, tmp_path / "restored") as db:
        check(db)
    found = max(au.explain_restore(large).objects, key=lambda found: found.bytes)
    path = large / found.name
    chance = random.Random(2)
    places = [0, 6, 47, found.bytes - 1, found.bytes - 50, found.bytes - 100]
    with path.open("r+b") as file:
        for at in places + [chance.randrange(found.bytes) for _ in range(6)]:
            file.seek(at)
            sound = file.read(1)
            file.seek(at)
            file.write(bytes([sound[0] ^ 8]))
            file.flush()
            with pytest.raises(ex.BackupFailed, match=found.name):
                au.restore(large, tmp_path / "damaged", wait=True)
            assert not (tmp_path / "damaged").exists()
            file.seek(at)
            file.write(sound)
    end = path.read_bytes()[-1:]
    for size, mend in ((found.bytes + 1, b""), (found.bytes - 1, end)):
        os.truncate(path, size)
        with pytest.raises(ex.BackupFailed, match=found.name):
            au.restore(large, memory=True)
        os.truncate(path, min(size, found.bytes))
        with path.open("ab") as file:
            file.write(mend)
    with au.restore(large, memory=True) as db:
        check(db)


async def read_all(db: au.Cluster, table: au.Table[Blob]) -> None:
    for n in range(6_000):
        await db.aio.get(table, n)


def test_it_opens_before_everything_has_come(large: Path, tmp_path: Path) -> None:
    """The background may use one byte a second: everything else comes because it is asked for."""
    backup = tmp_path / "backup"
    shutil.copytree(large, backup)
    with au.restore(backup, tmp_path / "restored", bytes_per_s=1) as db:
        table = db.table("blobs", Blob)
        assert db.get(table, 5_000) is not None
        status = db.status().restore
        assert status is not None
        assert not status.complete
        assert status.bytes < status.bytes_in_all
        assert "restore   from" in repr(db.status())
        with db.transaction() as tx:
            tx.insert(table, Blob(9_999, b"new"))
        for refused in (
            lambda: db.clone(memory=True),
            lambda: db.backtrack(db.vdl),
            lambda: db.wait(timeout=0.01),
        ):
            with pytest.raises(ex.RestoreIncomplete):
                refused()
        before = [db.get(table, n) for n in range(0, 6_000, 500)]
        with au.open(tmp_path / "restored", read_only=True) as reader:
            assert reader.get(reader.table("blobs", Blob), 9_999) == Blob(9_999, b"new")
    moved = tmp_path / "moved"
    backup.rename(moved)
    with au.open(tmp_path / "restored") as db:
        table = db.table("blobs", Blob)
        assert [db.get(table, n) for n in range(0, 6_000, 500)] == before, "what has come is here without the backup"
        with pytest.raises(ex.RestoreIncomplete, match=str(backup)) as caught:
            check(db)
        assert caught.value.url == str(backup)
        with pytest.raises(ex.RestoreIncomplete):
            db.wait_restored()
        with pytest.raises(ex.RestoreIncomplete):
            list(db.scan(table))
        with pytest.raises(ex.RestoreIncomplete):
            asyncio.run(read_all(db, table))
        with pytest.raises(ex.RestoreIncomplete):
            db.scan(table).agg(n=au.count()).to_dicts()
        assert {node.state for node in db.status().nodes} == {"healthy"}
    with au.open(tmp_path / "restored", restore_url=moved) as db:
        db.wait_restored(progress=True)
        status = db.status().restore
        assert status is not None
        assert status.complete
        shutil.rmtree(moved)
        check(db)
        db.clone(memory=True).close()
    with au.open(tmp_path / "restored") as db:
        assert db.status().restore is None
        check(db)
        row = db.get(db.table("blobs", Blob), 9_999)
        assert row is not None
        assert row.content == b"new"


def test_ctrl_c_ends_the_wait_and_the_restore_goes_on(large: Path, tmp_path: Path) -> None:
    with au.restore(large, tmp_path / "restored", bytes_per_s=1) as db:
        with ctrl_c(once=lambda: is_running("wait_restored")):
            db.wait()
        assert db.get(db.table("blobs", Blob), 4_000) is not None
    with au.open(tmp_path / "restored", restore_bytes_per_s=1) as db:
        restore = db.status().restore
        assert restore is not None
        assert not restore.complete, "closing does not wait for the rest"
    with au.open(tmp_path / "restored") as db:
        db.wait_restored()
        check(db)


KILLED = """
import os, signal, sys
import aurora_engine as au
db = au.restore(sys.argv[1], sys.argv[2], key=bytes(32), bytes_per_s=1)
table = db.table("blobs")
with db.transaction() as tx:
    tx.update(table, 700, content=b"changed")
assert not db.status().restore.complete
os.kill(os.getpid(), signal.SIGKILL)
"""


def test_kill_9_in_the_middle_loses_no_commit(tmp_path: Path) -> None:
    backup = fill(tmp_path, bytes(32))
    killed = subprocess.run(
        [sys.executable, "-c", KILLED, backup, tmp_path / "restored"], check=False, timeout=PATIENCE_S
    )
    assert killed.returncode == -signal.SIGKILL
    with pytest.raises(ex.InvalidOption, match="restore_key"):
        au.open(tmp_path / "restored")
    with au.open(tmp_path / "restored", restore_key=lambda: bytes(32)) as db:
        table = db.table("blobs", Blob)
        assert db.get(table, 700) == Blob(700, b"changed")
        db.wait_restored(timeout=PATIENCE_S)
        shutil.rmtree(backup)
        check(db)
        assert db.scan(table).count() == 6_000


def test_a_bar_shows_how_far_it_is(
    large: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    now = [0.0]
    monkeypatch.setattr(progress, "time", SimpleNamespace(monotonic=lambda: now[0]))
    with progress.byte_progress("restore", shown=True) as report:
        now[0] = 0.9
        report(1, 100)
    assert capsys.readouterr().err == "", "what takes less than a second needs no bar"
    monkeypatch.setattr(progress, "LATE_AFTER", 0)
    with progress.byte_progress("restore", shown=True) as report:
        report(0, 0)
        assert capsys.readouterr().err == "", "nobody knows yet how much it is"
        report(30_000, 100_000)
        report(100_000, 100_000)
    shown = capsys.readouterr().err
    assert "restore" in shown
    assert "100k/100k" in shown
    with au.restore(large, memory=True):
        assert capsys.readouterr().err == "", "nobody looks at a terminal"


@pytest.fixture
def listener() -> Iterator[socket.socket]:
    with socket.create_server(("127.0.0.1", 0)) as server:
        yield server


@pytest.fixture
def silent(listener: socket.socket, monkeypatch: pytest.MonkeyPatch) -> str:
    """The address of an object store that takes connections and never answers."""
    for name, value in (("AWS_ACCESS_KEY_ID", "k"), ("AWS_SECRET_ACCESS_KEY", "s"), ("AWS_REGION", "us-east-1")):
        monkeypatch.setenv(name, value)
    return f"s3://bucket/x?endpoint=http://127.0.0.1:{listener.getsockname()[1]}"


@pytest.mark.parametrize(
    "call",
    [
        au.restore,
        lambda url, _path: au.backups(url),
        lambda url, _path: au.explain_restore(url),
    ],
    ids=["restore", "backups", "explain_restore"],
)
def test_ctrl_c_ends_what_waits_for_a_silent_store(
    silent: str, listener: socket.socket, tmp_path: Path, call: Callable[[str, Path], object]
) -> None:
    """A restore did not hear Ctrl-C before it had ended, and of a store that does not answer that was a minute."""
    with selectors.DefaultSelector() as connections:
        connections.register(listener, selectors.EVENT_READ)
        with ctrl_c(once=lambda: bool(connections.select(0)), before_s=REQUEST_TIMEOUT_S):
            call(silent, tmp_path / "restored")
    assert not (tmp_path / "restored").exists()


@pytest.mark.usefixtures("impatient_opens")
def test_ctrl_c_ends_the_wait_of_a_cluster_that_closes(silent: str, tmp_path: Path) -> None:
    """Closing waits up to ten seconds for the last commits to be in the backup; it did not hear Ctrl-C meanwhile."""
    with pytest.warns(au.BackupWarning, match="has not answered"):
        db = au.open(tmp_path / "db", backup=silent)
    table = db.create_table("blobs", Blob)
    with db.transaction() as tx:
        tx.insert(table, Blob(1, b"one"))
    with extended("backup close"), ctrl_c(once=lambda: db.closed):
        db.close()
    assert db.closed
    with au.open(tmp_path / "db", backup=False) as db:
        row = db.get(db.table("blobs", Blob), 1)
        assert row is not None
        assert row.content == b"one"

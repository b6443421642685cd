"""Going back by time after the wall clock was wrong. The scenarios run in a process whose clock can be shifted."""

from __future__ import annotations

import ctypes
import datetime as dt
import os
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path

import pytest

import aurora_engine as au
from aurora_engine import exceptions as ex
from tests.backup.common import KEY, add, numbers, restored, verified
from tests.support import eventually

HOUR_S = 3600


def shift_clock(seconds: int) -> None:
    ctypes.c_long.in_dll(ctypes.CDLL(None), "clock_shift_s").value = seconds


def now() -> dt.datetime:
    return dt.datetime.now(dt.UTC)


def clock_events(db: au.Cluster) -> int:
    return sum(event.what == "clock was ahead" for event in db.events())


def viewed(db: au.Cluster, at: dt.datetime) -> int:
    return db.scan(db.table("numbers"), at=at).count()


def assert_refused(lsns: str, *calls: Callable[[], object]) -> None:
    for call in calls:
        with pytest.raises(ex.OutsideWindow, match=lsns):
            call()


def ahead_for_one_commit(home: Path) -> None:
    path, place = home / "db", home / "backup"
    with au.open(path, backup=place) as db:
        add(db, 1)
        early = now()
        reliable = add(db, 2)
        shift_clock(HOUR_S)
        add(db, 3)
        shift_clock(0)
        wanted = add(db, 4)
        doubtful = now()
        last = add(db, 5)
        lsns = f"LSN from {reliable.lsn} to {last.lsn}"
        assert_refused(
            lsns,
            lambda: db.backtrack(doubtful),
            lambda: db.backtrack(doubtful, use_earliest=True),
            lambda: db.clone(memory=True, at=doubtful),
            lambda: db.changes("numbers", since=doubtful),
            lambda: viewed(db, doubtful),
        )
        assert (viewed(db, early), viewed(db, wanted.time), clock_events(db)) == (1, 4, 1)
        db.clone(home / "clone").close()
    # The clock catches up, so that only the stored period shows what happened.
    shift_clock(2 * HOUR_S)
    with au.open(path) as db:
        add(db, 6)
        late = now()
        add(db, 7)
        assert_refused(lsns, lambda: db.backtrack(doubtful))
        assert (viewed(db, late), clock_events(db)) == (6, 1)
    with au.open(home / "clone") as clone, au.restore(place, memory=True) as copy:
        assert_refused(lsns, lambda: viewed(clone, doubtful), lambda: viewed(copy, doubtful))
    for read, url in ((restored, place), (verified, place), (verified, path)):
        assert_refused(lsns, lambda: read(url, at=doubtful))  # noqa: B023 - called at once
        assert [len(read(url, at=at)) for at in (early, wanted, wanted.time, late)] == [1, 4, 4, 6]


def closed_while_ahead(home: Path) -> None:
    path, place = home / "db", home / "backup"
    with au.open(path, backup=place) as db:
        reliable = add(db, 1)
        shift_clock(HOUR_S)
        last = add(db, 2)
    shift_clock(0)
    lsns = f"LSN from {reliable.lsn} to {last.lsn}"
    assert_refused(lsns, lambda: restored(place, at=now()), lambda: verified(place, at=now()))
    with au.open(path, read_only=True) as db:
        assert_refused(lsns, lambda: viewed(db, now()))
    with au.open(path) as db:
        assert clock_events(db) == 1


def backtracked_while_ahead(home: Path) -> None:
    with au.open(home / "db") as db:
        first = add(db, 1)
        add(db, 2)
        shift_clock(HOUR_S)
        db.backtrack(first)
        shift_clock(0)
        assert eventually(lambda: clock_events(db) == 1)
        add(db, 3)
        assert_refused("the clock was ahead", lambda: db.backtrack(now()))
        assert numbers(db) == [1, 3]


def ahead_for_longer_than_its_error(home: Path) -> None:
    with au.open(home / "db") as db:
        reliable = add(db, 1)
        # Each lookup by time reads the clocks, so that no jump passes unseen on a busy machine.
        assert viewed(db, now()) == 1
        shift_clock(2)
        last = add(db, 2)
        between = last.time - dt.timedelta(seconds=1)
        assert viewed(db, now()) == 2
        assert eventually(lambda: now() > last.time + dt.timedelta(seconds=2))
        shift_clock(0)
        assert_refused(f"LSN from {reliable.lsn} to {last.lsn}", lambda: viewed(db, between))


def paused_for_an_hour(home: Path) -> None:
    path, place = home / "db", home / "backup"
    with au.open(path, backup=place, backup_key=KEY) as db:
        add(db, 1)
    shift_clock(HOUR_S)
    with pytest.warns(au.BackupWarning, match="is paused"), au.open(path) as db:
        add(db, 2)
    assert_refused("last up to date", lambda: restored(place, key=KEY, at=now()))
    assert restored(place, key=KEY) == [1]
    au.open(path, backup_key=KEY).close()
    assert restored(place, key=KEY, at=now()) == [1, 2]


@pytest.fixture(scope="module")
def shifted_clock(tmp_path_factory: pytest.TempPathFactory) -> Path:
    library = tmp_path_factory.mktemp("clock") / "shifted_clock.so"
    subprocess.run(["cc", "-shared", "-fPIC", "-o", library, Path(__file__).with_name("shifted_clock.c")], check=True)
    return library


def run(scenario: Callable[[Path], None], shifted_clock: Path, home: Path) -> None:
    command = [sys.executable, "-W", "error", "-m", __name__, scenario.__name__, home]
    environment = os.environ | {"LD_PRELOAD": str(shifted_clock)}
    subprocess.run(command, env=environment, cwd=Path(__file__).parents[2], check=True)


@pytest.mark.parametrize(
    "scenario", [ahead_for_one_commit, closed_while_ahead, backtracked_while_ahead, ahead_for_longer_than_its_error]
)
def test_doubtful_times_are_refused(scenario: Callable[[Path], None], shifted_clock: Path, tmp_path: Path) -> None:
    run(scenario, shifted_clock, tmp_path)


def test_a_time_long_after_the_last_upload_warns(shifted_clock: Path, tmp_path: Path) -> None:
    run(paused_for_an_hour, shifted_clock, tmp_path)


def test_a_time_between_the_last_commit_and_now_restores_that_commit(tmp_path: Path) -> None:
    with au.open(memory=True, backup=tmp_path) as db:
        last = add(db, 1)
    assert au.explain_restore(tmp_path, now()).lsn == last.lsn
    assert restored(tmp_path, at=now()) == verified(tmp_path, at=now()) == [1]
    with pytest.raises(ex.OutsideWindow):
        restored(tmp_path, at=now() + dt.timedelta(hours=1))


if __name__ == "__main__":
    globals()[sys.argv[1]](Path(sys.argv[2]))

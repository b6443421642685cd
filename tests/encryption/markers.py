"""Plants a marker wherever a cluster stores what users give it, and searches files for it."""

import contextlib
import hashlib
import os
from pathlib import Path

import pytest

import aurora_engine as au
from aurora_engine.exceptions import InvalidOption

KEY, OTHER_KEY = bytes(range(32)), bytes(range(32, 64))
MARKER = "zq7marker"
TABLE = f"{MARKER}_rows"
ROWS = 2_000
SPILLING = {"transaction_spill_bytes": 32 << 10}


def key_file(folder: Path, key: bytes = KEY) -> str:
    path = folder / f"{key[0]}.key"
    path.write_bytes(key)
    return str(path)


def plant(db: au.Cluster) -> None:
    """Puts the marker in a table's name, a loaded blob, small commits, the change log and a snapshot's name."""
    db.enable_change_log()
    db.sql(f"CREATE TABLE {TABLE} (id int PRIMARY KEY, {MARKER}_text text, noise bytea)")
    # The noise keeps pages from being compressed so well that the marker disappears.
    db.load(TABLE, ((n, f"{MARKER} {n}", MARKER.encode() + os.urandom(400)) for n in range(ROWS)))
    for n in range(ROWS, ROWS + 10):
        db.sql(f"INSERT INTO {TABLE} VALUES ($1, $2)", [n, f"{MARKER} {n}"])
    db.snapshot(f"{MARKER} snapshot")


def check_rows(db: au.Cluster) -> None:
    found = db.sql(f"SELECT count(*) FROM {TABLE} WHERE {MARKER}_text = '{MARKER} ' || id").to_list()
    assert found == [(ROWS + 10,)]


def files_with_marker(folder: Path) -> set[str]:
    found = set()
    for path in folder.rglob("*"):
        with contextlib.suppress(FileNotFoundError):
            if MARKER in path.name or (path.is_file() and MARKER.encode() in path.read_bytes()):
                found.add(str(path.relative_to(folder)))
    return found


def kinds(files: set[str]) -> set[str]:
    """Such as ``log`` for ``az1/log/log-00000002``."""
    return {Path(file).name.partition("-")[0] for file in files}


def unnamed_files(folder: Path) -> dict[int, bytes]:
    """The content of this process's unnamed files below a folder, by inode."""
    found = {}
    for link in Path("/proc/self/fd").iterdir():
        with contextlib.suppress(FileNotFoundError):
            target, status = link.readlink(), link.stat()
            if target.is_relative_to(folder) and target.name.startswith("#") and status.st_size:
                found[status.st_ino] = link.read_bytes()
    return found


def spills_with_marker(db: au.Cluster, folder: Path) -> dict[str, bool]:
    """Spills a transaction, a sort and a load to ``folder``. Tells for each whether its files have the marker."""
    seen: dict[str, bool] = {}
    before = unnamed_files(folder)

    def look(what: str) -> None:
        new = [data for inode, data in unnamed_files(folder).items() if before.get(inode) != data]
        assert new, f"the {what} has not spilled"
        seen[what] = any(MARKER.encode() in data for data in new)

    def unsorted_rows():
        yield from ((n * 7919 % 100_003, MARKER.encode() + os.urandom(1000)) for n in range(30_000))
        look("load")

    with db.sql_session() as session:
        session.sql("BEGIN")
        session.sql(f"UPDATE {TABLE} SET noise = noise || noise")
        look("transaction")
        session.sql("COMMIT")
        before = unnamed_files(folder)
        session.sql("SET aurora_query_memory = '256kB'")
        session.sql("BEGIN")
        session.sql(f"DECLARE sorted CURSOR FOR SELECT * FROM {TABLE} ORDER BY md5(noise)")
        session.sql("FETCH 1 FROM sorted")
        look("sort")
        session.sql("COMMIT")
    before = unnamed_files(folder)
    db.sql("CREATE TABLE unsorted (id int PRIMARY KEY, noise bytea)")
    db.load("unsorted", unsorted_rows(), memory_bytes=4 << 20)
    return seen


def fingerprint(folder: Path) -> dict[Path, str]:
    return {path: hashlib.sha256(path.read_bytes()).hexdigest() for path in folder.rglob("*") if path.is_file()}


def refused(match: str):
    return pytest.raises(InvalidOption, match=match)


def check_verifies(path: Path | str, key: bytes = KEY) -> None:
    with au.verify(path, encryption_key=key, progress=False) as report:
        assert report.ok, report
        assert report.tables[TABLE].rows == ROWS + 10

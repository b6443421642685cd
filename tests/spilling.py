"""A table and a transaction that spills, for the tests of spilled commits in each mode."""

import contextlib
from pathlib import Path

import aurora_engine as au
from tests.support import size

SPILLING = {"transaction_spill_bytes": 32 << 10}
THRESHOLDS = [None, 1, 500]
"""For ``transaction_spill_bytes``: the default, a spill before each write, and one after a few writes."""
ROWS = size(quick=3_000, full=12_000)
BEFORE = [(n, n % 100) for n in range(0, 2 * ROWS, 2)]
AFTER = sorted([(n, v + 1) for n, v in BEFORE if n % 3] + [(n, 7) for n in range(1, 2 * ROWS, 8)])
CHANGES = (
    "DELETE FROM pairs WHERE id % 3 = 0",
    "UPDATE pairs SET v = v + 1",
    f"INSERT INTO pairs SELECT n, 7 FROM generate_series(1, {2 * ROWS - 1}, 8) n",
)


def fill(db: au.Cluster) -> None:
    db.sql("CREATE TABLE pairs (id int PRIMARY KEY, v int)")
    db.sql("CREATE INDEX by_v ON pairs (v)")
    db.sql(f"INSERT INTO pairs SELECT n, n % 100 FROM generate_series(0, {2 * ROWS - 1}, 2) n")


def begin_change(db: au.Cluster, isolation: str = "READ COMMITTED"):
    """Returns a session whose open transaction has turned ``BEFORE`` into ``AFTER``."""
    session = db.sql_session()
    for statement in (f"BEGIN ISOLATION LEVEL {isolation}", *CHANGES):
        session.sql(statement)
    return session


def change(db: au.Cluster) -> None:
    with begin_change(db) as session:
        session.sql("COMMIT")


def pairs(reader) -> list[tuple[int, int]]:
    """Returns the rows, after checking that the index and an aggregate agree with them."""
    rows = [tuple(row) for row in reader.sql("SELECT id, v FROM pairs ORDER BY id")]
    indexed = reader.sql("SELECT id, v FROM pairs WHERE v = 7 ORDER BY id").to_list()
    assert indexed == [row for row in rows if row[1] == 7]
    assert reader.sql("SELECT sum(v) FROM pairs").to_list() == [(sum(v for _, v in rows),)]
    return rows


def temporary_bytes(pid: int, directory: Path) -> int:
    """The size of the unnamed files that a process has in a directory."""
    total = 0
    for descriptor in Path(f"/proc/{pid}/fd").iterdir():
        with contextlib.suppress(FileNotFoundError):
            target, status = descriptor.readlink(), descriptor.stat()
            if target.parent == directory and status.st_nlink == 0:
                total += status.st_size
    return total


def check_verifies(path: Path) -> None:
    with au.verify(path, progress=False) as report:
        assert report.ok, report

"""An encrypted cluster, at feature level 15, and its backup."""

import aurora_engine as au
from tests.compat.releases import FORMAT_13, unpack
from tests.sql.schema.test_schema import level, rows

KEY = bytes(range(32))
ROWS = [(n, f"row {n}") for n in range(3_003)]


def create_sample(db):
    """The sample is a copy from before the close, so its last rows are only in the WALs."""
    db.sql("CREATE TABLE t (id int PRIMARY KEY, text text)")
    db.load("t", ROWS[:-3])
    db.snapshot("loaded")
    db.backup.base()
    for row in ROWS[-3:]:
        db.sql("INSERT INTO t VALUES ($1, $2)", row)
    db.backup.wait()


def test_the_stored_cluster_opens_whole(tmp_path):
    path = unpack(FORMAT_13, "crashed", tmp_path)
    assert level(path) == 15
    with au.verify(path, encryption_key=KEY, progress=False) as report:
        assert report.ok, report
        assert report.tables["t"].rows == len(ROWS)
    with au.open(path, create=False, encryption_key=KEY, backup=False) as db:
        assert rows(db, "SELECT * FROM t ORDER BY id") == ROWS
        assert [one.name for one in db.snapshots()] == ["loaded"]


def test_the_stored_backup_restores_whole(tmp_path):
    path = unpack(FORMAT_13, "backup", tmp_path)
    with au.verify(path, encryption_key=KEY, progress=False) as report:
        assert report.ok, report
    with au.restore(path, memory=True, encryption_key=KEY) as db:
        assert rows(db, "SELECT * FROM t ORDER BY id") == ROWS

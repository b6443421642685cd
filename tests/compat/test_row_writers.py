"""The first use of ``xmin`` gives a table a writer table, at feature level 12."""

import aurora_engine as au
from tests.compat.copies import closed_copies
from tests.compat.releases import FORMAT_10, unpack
from tests.sql.schema.test_schema import level, rows


def create_sample(db):
    """The column ``writer`` repeats the row's ``xmin``."""
    db.sql("CREATE TABLE t (name text PRIMARY KEY, writer bigint)")
    db.sql("INSERT INTO t VALUES ('old', 4), ('changed', 0)")
    rows(db, "SELECT xmin FROM t")
    db.sql("UPDATE t SET writer = txid_current() WHERE name = 'changed'")


def check_stored(path):
    assert level(path) == 12
    with au.verify(path, progress=False) as report:
        assert report.ok, report
    with au.open(path, create=False) as db:
        db.sql("INSERT INTO t VALUES ('new', txid_current())")
        assert rows(db, "SELECT count(DISTINCT writer) FROM t WHERE xmin::text = writer::text") == [(3,)]


def test_the_stored_sample_opens_whole(tmp_path):
    check_stored(unpack(FORMAT_10, "closed", tmp_path))


def test_it_survives_a_restart_a_clone_and_a_restore(tmp_path):
    for path in closed_copies(tmp_path, create_sample):
        check_stored(path)


def test_a_writer_table_goes_with_its_tree(tmp_path):
    with au.open(tmp_path) as db:
        changes = ["DROP TABLE t0", "TRUNCATE t1", "ALTER TABLE t2 ALTER a TYPE text", "ALTER TABLE t3 RENAME TO kept"]
        for number, change in enumerate(changes):
            db.sql(f"CREATE TABLE t{number} AS SELECT txid_current() AS a")
            assert (level(tmp_path) == 12) == (number > 0)
            db.sql(f"INSERT INTO t{number} VALUES (1) RETURNING xmin")
            db.sql(change)
        db.sql("INSERT INTO kept VALUES (2)")
        db.sql("DELETE FROM kept WHERE a = 1")
    with au.verify(tmp_path, progress=False) as report:
        assert report.ok, report
        assert [table.rows for name, table in report.tables.items() if ".writers." in name] == [1]

"""A name that is stored with more than 63 bytes is not cut. tests/scenarios has the names that are."""

import pyarrow as pa

TABLE, COLUMN = "t" * 70, "c" * 64


def test_long_names_of_the_python_api_work_in_sql(db):
    db.create_table(TABLE, pa.schema([("id", pa.int64()), (COLUMN, pa.int64())]), key="id")
    db.sql(f"INSERT INTO {TABLE} (id, {COLUMN}) VALUES (1, 2)")
    db.sql(f"CREATE VIEW v AS SELECT {COLUMN} FROM {TABLE}")
    assert db.sql(f'SELECT "{COLUMN}" FROM v').to_list() == [(2,)]
    assert db.sql("SELECT count(*) FROM pg_class WHERE relname = $1", [TABLE]).to_list() == [(1,)]
    assert db.sql(f"SELECT relname FROM pg_class WHERE relname = '{TABLE}'").to_list() == [(TABLE,)]
    assert db.sql(f"SELECT '{TABLE}'::regclass::text").to_list() == [(TABLE,)]


def test_a_name_is_cut_once_nothing_has_it(db):
    db.sql(f"CREATE TABLE t ({COLUMN} int)", dialect="mysql")
    assert db.sql(f"SELECT count({COLUMN}) FROM t").to_list() == [(0,)]
    db.sql("DROP TABLE t")
    db.sql(f"CREATE TABLE t ({COLUMN} int)")
    names = db.sql("SELECT attname FROM pg_attribute WHERE attrelid = 't'::regclass AND attnum > 0")
    assert names.to_list() == [(COLUMN[:63],)]

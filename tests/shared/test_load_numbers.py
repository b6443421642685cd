"""A load returns its unused serial values, but none that its rows have."""

import pyarrow as pa

import aurora_engine as au


def test_the_next_serial_value_follows_those_of_a_large_load(tmp_path):
    with au.open(tmp_path / "db", shared=True) as db:
        db.sql("CREATE TABLE t (id bigserial PRIMARY KEY, v text)")
        db.sql("INSERT INTO t (v) VALUES ('first')")
        db.sql("DELETE FROM t")
        db.load("t", pa.table({"id": range(2, 501), "v": ["x" * 200] * 499}), sort=False)
        assert db.sql("INSERT INTO t (v) VALUES ('next') RETURNING id").to_list() == [(501,)]

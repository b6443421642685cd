"""Vectors pass to and from NumPy, Arrow, files and the wire protocol unchanged."""

import struct

import numpy as np
import pandas as pd
import polars as pl
import pyarrow as pa
import pyarrow.parquet as pq
import pytest

import aurora_engine as au
from tests.server.running import serving
from tests.sql.statements import run

MATRIX = np.array([[1, 2.5, -3], [0, 0.25, 8]], "float32")
LISTS = {"id": [0, 1], "v": MATRIX.tolist()}
SOURCES = {
    "matrix": {"id": np.arange(2), "v": MATRIX},
    "strided doubles": {"id": np.arange(2), "v": np.asfortranarray(MATRIX, "float64")},
    "arrow": pa.table(LISTS),
    "sliced": pa.table({"id": [9, 0, 1], "v": pa.array([None, *LISTS["v"]], pa.list_(pa.float32(), 3))})[1:],
    "text": pa.table({"id": [0, 1], "v": ["[1, 2.5, -3]", "[0, 0.25, 8]"]}),
    "polars": pl.DataFrame({"id": [0, 1], "v": MATRIX}),
    "pandas": pd.DataFrame({"id": [0, 1], "v": list(MATRIX)}),
    "rows": [(0, MATRIX[0]), {"id": 1, "v": LISTS["v"][1]}],
}


@pytest.fixture(params=["vector", "halfvec"])
def db(request):
    with au.open(memory=True) as db:
        run(db, "CREATE EXTENSION vector", f"CREATE TABLE items (id int PRIMARY KEY, v {request.param}(3))")
        yield db


def test_every_source_loads(db, tmp_path):
    pq.write_table(SOURCES["arrow"], tmp_path / "a.parquet")
    (tmp_path / "a.csv").write_text('id,v\n0,"[1, 2.5, -3]"\n1,"[0, 0.25, 8]"\n')
    (tmp_path / "a.jsonl").write_text('{"id": 0, "v": [1, 2.5, -3]}\n{"id": 1, "v": [0, 0.25, 8]}\n')
    for name, source in (SOURCES | {path.name: path for path in tmp_path.iterdir()}).items():
        db.load("items", source)
        assert db.sql("DELETE FROM items RETURNING v").to_text() == [("[1,2.5,-3]",), ("[0,0.25,8]",)], name


def test_results_are_lists_and_matrices(db):
    items = db.table("items")
    db.insert_many(items, pa.table({"id": [0, 1, 2], "v": [*LISTS["v"], None]}))
    with db.transaction() as tx:
        tx.upsert(items, tx.get(items, 1))
    assert db.get(items, 0).v == LISTS["v"][0]
    for result in (db.sql("SELECT * FROM items ORDER BY id"), db.scan(items)):
        assert [row["v"] for row in result.to_dicts()] == [*LISTS["v"], None]
        assert result.to_arrow().schema.field("v").type == pa.list_(pa.float32(), 3)
        assert result.to_polars()["v"].to_list() == [*LISTS["v"], None]
        assert result.to_pandas()["v"][1].tolist() == LISTS["v"][1]
        assert result.to_numpy()["v"].tolist() == [*LISTS["v"], [None] * 3]
    assert db.sql("SELECT v FROM items WHERE false").to_numpy()["v"].shape == (0, 3)
    assert db.sql("SELECT subvector(v, 1, id + 1) v FROM items").to_arrow()["v"].to_pylist() == [[1], [0, 0.25], None]


@pytest.mark.parametrize("wrong", [[1.0, 2.0], [1.0, 2.0, float("nan")], [1.0, None, 3.0], b"12345"])
def test_no_interface_stores_an_invalid_vector(db, wrong):
    with pytest.raises(au.AuroraError):
        db.insert_many(db.table("items"), [(0, wrong)])
    with pytest.raises(au.AuroraError, match=r"vec|nulls|dimensions"):
        db.load("items", pa.table({"id": [0], "v": [wrong]}))
    assert db.sql("SELECT * FROM items").to_list() == []


def test_the_binary_forms_are_those_of_pgvector():
    forms = {
        "vector": ("[1,0,2.5]", struct.pack(">HH3f", 3, 0, 1, 0, 2.5)),
        "halfvec": ("[1,0,2.5]", struct.pack(">HH3e", 3, 0, 1, 0, 2.5)),
        "sparsevec": ("{1:1,3:2.5}/4", struct.pack(">5i2f", 4, 2, 0, 0, 2, 1, 2.5)),
    }
    with au.open(memory=True) as db, serving(db) as server, server.connect() as connection:
        connection.execute("CREATE EXTENSION vector")
        for name, (text, binary) in forms.items():
            query = f"SELECT $1::{name}, $1::{name}::text".encode()
            result = connection.pgconn.exec_params(query, [binary], None, [1], 1)
            assert (result.get_value(0, 0), result.get_value(0, 1)) == (binary, text.encode())
            assert connection.pgconn.exec_params(query, [binary[:-1]], None, [1]).error_field(ord("C")) == b"22P03"

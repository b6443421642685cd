"""What a load cannot take as it is gets an error whose remedy works."""

import datetime as dt
import re
from decimal import Decimal
from typing import Annotated

import numpy as np
import pandas as pd
import pyarrow as pa
import pytest

import aurora_engine as au
from aurora_engine import exceptions as ex

MONTHS = pd.Series(pd.period_range("2024-01", periods=2, freq="M"))
EXTENSIONS = {
    "periods": MONTHS,
    "periods as categories": MONTHS.astype("category"),
    "intervals": pd.Series(pd.interval_range(0, 2)),
    "intervals as categories": pd.cut(pd.Series([1, 7]), [0, 5, 10]),
}


def rows(db, name="made"):
    return list(db.scan(db.table(name, rows="tuple")))


@pytest.mark.parametrize("kind", EXTENSIONS)
def test_periods_and_intervals_are_refused(db, kind):
    frame = pd.DataFrame({"id": [1, 2], "x": EXTENSIONS[kind]})
    counts = db.create_table("counts", {"id": [0], "x": [0]}, key="id")
    for call in (
        lambda: db.load("made", frame, key="id"),
        lambda: db.load("made", frame.set_index("x"), key="id"),
        lambda: db.load(counts, frame),
        lambda: db.create_table("made", frame, key="id"),
    ):
        with pytest.raises(ex.SchemaError, match=rf'"x".*pandas {kind.split()[0]}.*astype\(str\)'):
            call()
    db.load("made", frame.astype({"x": str}), key="id")
    assert [text for _, text in rows(db)] == [str(value) for value in frame["x"]]


def test_periods_are_not_inserted_as_counts(db):
    counts = db.create_table("counts", {"id": [0], "x": [0]}, key="id")
    with pytest.raises(ex.TypeMismatch, match="pandas periods"):
        db.insert_many(counts, pa.table(pd.DataFrame({"id": [1, 2], "x": MONTHS})))


@pytest.mark.parametrize("kind", ["periods", "intervals"])
def test_periods_and_intervals_in_parquet_are_refused(db, tmp_path, kind, library):
    path = tmp_path / "a.parquet"
    pd.DataFrame({"id": [1, 2], "x": EXTENSIONS[kind]}).to_parquet(path, engine="pyarrow")
    with pytest.raises(ex.StreamFailed, match=f'a.parquet, column "x".*pandas {kind}'):
        db.load("made", path, key="id")
    assert db.load("made", path, key="id", columns={"x": None}) == 2


def test_a_nested_extension_type_loads_as_json(db):
    tensors = pa.FixedShapeTensorArray.from_numpy_ndarray(np.array([[1, 2], [3, 4]]))
    db.load("made", pa.table({"id": [1, 2], "x": tensors}), key="id")
    assert rows(db) == [(1, [1, 2]), (2, [3, 4])]


def test_named_index_levels_become_columns(db):
    frame = pd.DataFrame({"id": [1, 2], "city": ["Ulm", "Pau"], "n": [5, 6]})
    db.load("made", frame.set_index("city"), key="id")
    db.load(db.create_table("described", frame.set_index("city"), key="id"), frame.set_index("city"))
    assert rows(db) == rows(db, "described") == [("Ulm", 1, 5), ("Pau", 2, 6)]
    db.load("sums", frame.groupby(["id", "city"]).sum(), key="id")
    db.load("both", frame.set_index("city", drop=False), key="id")
    assert rows(db, "sums") == rows(db, "both") == [(1, "Ulm", 5), (2, "Pau", 6)]
    with pytest.raises(ex.SchemaError, match="index level"):
        db.load("clash", frame.groupby("id").agg({"id": "count"}), key="id")


@pytest.mark.parametrize(
    ("text", "options", "values"),
    [
        ('id,n\n1,"1,234"\n2,900\n', {"decimal": "."}, [1234, 900]),
        ('id,n\n1,"1,234"\n2,"1,234,567"\n', {}, [1234, 1234567]),
        ('id,n,p\n1,"1,234",0.5\n', {}, [1234]),
        ("id;n\n1;1.234\n", {"decimal": ","}, [1234]),
        ("id;n;p\n1;1,234;0,5\n", {}, [Decimal("1.234")]),
    ],
)
def test_thousands_are_numbers(db, write, text, options, values):
    db.load("made", write(text), key="id", **options)
    assert [row[1] for row in rows(db)] == values


@pytest.mark.parametrize(("field", "order"), [("3/14/24", "MDY"), ("14.03.24", "DMY")])
def test_a_short_year_asks_for_its_pattern(db, write, field, order):
    path = write(f"id,day\n1,{field}\n")
    with pytest.raises(ex.StreamFailed, match="two digits") as caught:
        db.load("made", path, key="id", date_format=order)
    db.load("made", path, key="id", date_format=re.search('date_format="(.*?)"', str(caught.value))[1])
    assert rows(db) == [(1, dt.date(2024, 3, 14))]


@pytest.mark.parametrize("field", ["1.25", '"1,250e0"', "125e-2"])
def test_more_places_ask_for_a_wider_column(db, write, field):
    db.load("made", write("id,p\n1,1.5\n"), key="id")
    path, options = write(f"id,p\n2,{field}\n"), {"decimal": ","} if "," in field else {}
    remedy = r'alter_column\("made", "p", Annotated\[Decimal, au.precision\(19, 2\)\]\).*types=\{"p": float\}'
    with pytest.raises(ex.StreamFailed, match=remedy):
        db.load("made", path, **options)
    db.alter_column("made", "p", Annotated[Decimal, au.precision(19, 2)])
    db.load("made", path, **options)
    assert rows(db) == [(1, Decimal("1.5")), (2, Decimal("1.25"))]


def test_nan_in_json_lines(db, write):
    db.load("floats", write('{"id": 1, "x": NaN}\n{"id": 2, "x": -Infinity}\n', "a.jsonl"), key="id")
    assert str(rows(db, "floats")) == "[(1, nan), (2, -inf)]"
    mixed = write('{"id": 1, "x": "a"}\n{"id": 2, "x": NaN}\n', "b.jsonl")
    with pytest.raises(ex.StreamFailed, match=r'line 2, column "x".*null_values=\["NaN"\]'):
        db.load("made", mixed, key="id")
    db.load("made", mixed, key="id", null_values=["NaN"])
    assert rows(db) == [(1, "a"), (2, None)]


@pytest.mark.parametrize("text", ['[{"id": 1}]', '[\n  {"id": 1}\n]\n'])
def test_a_json_array_is_named(db, write, text):
    path = write(text, "a.json")
    with pytest.raises(ex.StreamFailed, match=r"JSON array.*read_json"):
        db.load("made", path, key="id")
    assert db.load("made", pd.read_json(path), key="id") == 1


def test_nanoseconds_in_a_frame_ask_for_floor(db):
    frame = pd.DataFrame({"id": [1], "at": [pd.Timestamp("2024-01-01 00:00:00.000000001")]})
    with pytest.raises(ex.InvalidValue, match=r'\.dt\.floor\("us"\)'):
        db.load("made", frame, key="id")
    assert db.load("made", frame.assign(at=frame["at"].dt.floor("us")), key="id") == 1


def test_only_a_csv_file_is_told_about_delimiters(db, write):
    with pytest.raises(ex.SchemaError, match=r"correct the name$"):
        db.load("made", pd.DataFrame({"n": [1]}), key="id")
    with pytest.raises(ex.SchemaError, match="delimiter="):
        db.load("made", write("n\n1\n"), key="id")

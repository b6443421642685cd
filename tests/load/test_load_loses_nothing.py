"""A load keeps every row and digit, or fails."""

import datetime as dt

import pandas as pd
import polars as pl
import pyarrow as pa
import pytest

from aurora_engine import exceptions as ex

NOON = dt.datetime(2024, 1, 1, 12)
NANOS = pd.Timestamp("2024-01-01 00:00:00.123456789")


@pytest.fixture
def file(tmp_path):
    def write(text, name="a.csv"):
        path = tmp_path / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
        return path

    return write


def rows(db, name="t"):
    return list(db.scan(db.table(name, rows="tuple")))


@pytest.mark.parametrize(("count", "between"), [(2, ""), (3, ""), (1000, ""), (1000, "  \n"), (1000, "ragged\n")])
def test_stray_quotes_do_not_swallow_rows(db, file, count, between):
    titles = ['"Weird Al', *["plain"] * (count - 2), 'vinyl 12"']
    first, *rest = (f"k{number},1.50,{title}\n" for number, title in enumerate(titles))
    path = file("id,price,title\n" + first + between + "".join(rest))
    with pytest.raises(ex.StreamFailed, match=r"line 2.*ambiguous"):
        db.load("t", path, key="id")
    assert db.load("one", path, key="id", quote='"') == 1
    if "ragged" not in between:
        assert db.load("all", path, key="id", quote="") == count


def test_an_address_of_two_lines_is_one_field(db, file):
    db.load("t", file('id,name,address\n1,Al,"12 Main St\nSpringfield, IL, USA"\n'), key="id")
    assert rows(db) == [(1, "Al", "12 Main St\nSpringfield, IL, USA")]


@pytest.mark.parametrize("other", ["inserts", "replaces the table", "does nothing"])
def test_a_failed_load_drops_only_its_own_empty_table(db, monkeypatch, other):
    drop = type(db)._drop_if_empty

    def at_the_last_moment(self, table):
        if other == "inserts":
            db.insert_many("t", [{"id": 7}])
        elif other == "replaces the table":
            db.drop_table("t")
            db.create_table("t", {"id": [0]}, key="id")
        drop(self, table)

    monkeypatch.setattr(type(db), "_drop_if_empty", at_the_last_moment)
    with pytest.raises(ex.DuplicateKey):
        db.load("t", {"id": [1, 1]}, key="id")
    left = {name: rows(db, name) for name in db.tables()}
    assert left == {"inserts": {"t": [(7,)]}, "replaces the table": {"t": []}, "does nothing": {}}[other]


@pytest.mark.parametrize("as_frame", [False, True])
@pytest.mark.parametrize(
    "values",
    [
        [NOON, NANOS],
        [NOON.date(), NOON],
        [NOON, NOON.replace(tzinfo=dt.UTC)],
        [NOON.replace(tzinfo=dt.UTC), NOON],
        [dt.time(1), dt.time(1, tzinfo=dt.UTC)],
        [[NOON], [NANOS]],
        [{"on": NOON.date()}, {"on": NOON}],
    ],
)
def test_objects_that_arrow_would_change_are_refused(db, values, as_frame):
    def source(values):
        columns = {"id": [1, 2], "at": pd.Series(values, dtype=object) if as_frame else values}
        return pd.DataFrame(columns) if as_frame else columns

    with pytest.raises(ex.StreamFailed, match='row 1, column "at"'):
        db.load("t", source(values), key="id")
    assert db.load("t", source([values[0], None]), key="id") == 2


@pytest.mark.parametrize(("name", "gap"), [("a.csv", ","), ("a.tsv", "\t")])
def test_a_point_in_an_integer_column_is_ambiguous(db, file, name, gap):
    text = f"id{gap}n\n1{gap}1.000\n2{gap}25.000\n"
    db.create_table("t", {"id": [0], "n": [0]}, key="id")
    with pytest.raises(ex.StreamFailed, match=r"line 2.*ambiguous.*decimal="):
        db.load("t", file(text, name))
    for more, options, expected in [
        ("", {"decimal": "."}, [1, 25]),
        ("", {"decimal": ","}, [1000, 25000]),
        (f"3{gap}7.0\n", {}, [1, 25, 7]),
    ]:
        db.load("t", file(text + more, name), on_conflict="replace", **options)
        assert [n for _, n in rows(db)] == expected


@pytest.mark.parametrize(
    "source",
    [
        lambda n: pl.DataFrame({"id": [1], "x": pl.Series([[n]]).cast(pl.List(pl.Datetime("ns")))}),
        lambda n: pl.DataFrame({"id": [1], "x": pl.Series([{"a": n}]).cast(pl.Struct({"a": pl.Time}))}),
        lambda n: pa.table({"id": [1], "x": pa.array([[n, None]], pa.list_(pa.time64("ns")))}),
        lambda n: pa.table({"id": [1], "x": pa.array([[("a", n)]], pa.map_(pa.string(), pa.time64("ns")))}),
        lambda n: pl.DataFrame(
            pa.table({"id": [1], "x": pa.array([[("a", n)]], pa.map_(pa.string(), pa.time64("ns")))})
        ),
    ],
)
def test_nested_nanoseconds_are_not_cut(db, source):
    with pytest.raises(ex.StreamFailed, match=r'"x".*beyond microseconds'):
        db.load("t", source(123456789), key="id")
    db.load("t", source(123456000), key="id")
    assert "00:00:00.123456" in str(rows(db))


@pytest.mark.parametrize("source", ["", "*/*.csv", "year=2024", "year=2024/a.csv"])
def test_folders_above_the_data_are_no_partitions(db, file, source):
    db.load("t", file("id\n1\n", "run=7/export/year=2024/a.csv").parent.parent / source, key="id")
    assert rows(db) == [(1, 2024)]


def test_a_folder_load_refuses_data_that_it_cannot_decompress(db, file):
    folder = file("id\n1\n").parent
    file("packed", "b.csv.zst")
    for options in ({}, {"format": "csv"}):
        with pytest.raises(ex.InvalidOption, match=r"b\.csv\.zst"):
            db.load("t", folder, key="id", **options)
    file("id\n2\n", "b.csv")
    assert db.load("t", folder, key="id") == 2


@pytest.mark.parametrize(
    "name", ["a.csv.1", "a.csv.2.gz", "b.csv.part", "part-2.txt", "part-2.json", "000000_0", "more.xlsx", "x/a.CSV.old"]
)
def test_a_folder_load_names_the_data_that_it_would_skip(db, file, name):
    folder = file("id\n1\n", "part-1.csv").parent
    file("id\n2\n", name)
    with pytest.raises(ex.InvalidOption, match=f"would be skipped: .*{name}; name the files"):
        db.load("t", folder, key="id")
    assert db.load("t", folder / "*.csv", key="id") == 1


def test_a_folder_load_skips_files_that_describe_the_data(db, file):
    folder = file("id\n1\n", "sales.csv").parent
    for name in ("README", "notes.txt", "_SUCCESS", ".sales.csv.crc", "sales.csv.md5", "sales.json", "sales.xlsx"):
        file("no rows", name)
    assert db.load("t", folder, key="id") == 1


@pytest.mark.parametrize(("kind", "limit"), [(pa.float64(), 2**53), (pa.float32(), 2**24)])
def test_an_integer_is_not_rounded_to_a_float(db, file, kind, limit):
    db.create_table("t", pa.schema({"id": pa.int64(), "x": kind}), key="id")
    with pytest.raises(ex.StreamFailed, match=r"line 2.*would round"):
        db.load("t", file(f"id,x\n1,{limit + 1}\n"))
    db.load("t", file(f"id,x\n1,{-limit}\n2,{2**70}\n3,{10**23}\n"))
    assert [x for _, x in rows(db)] == [-limit, 2**70, pytest.approx(1e23)]


def test_json_strings_are_dates_only_in_iso_form(db, file):
    path = file('{"id": 1, "version": "1.2.2024", "day": "2024-02-01"}\n', "a.jsonl")
    db.load("t", path, key="id")
    db.load("dates", path, key="id", date_format="DMY")
    day = dt.date(2024, 2, 1)
    assert (rows(db), rows(db, "dates")) == ([(1, "1.2.2024", day)], [(1, day, day)])

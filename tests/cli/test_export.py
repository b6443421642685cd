"""The command ``export``. pyarrow and DuckDB read what it writes."""

import datetime as dt
import json
import subprocess
import sys
import threading
import uuid
from concurrent.futures import ThreadPoolExecutor
from decimal import Decimal
from pathlib import Path
from urllib.parse import unquote

import duckdb
import pyarrow as pa
import pyarrow.parquet as pq
import pytest

import aurora_engine as au
from aurora_engine._export import parquet
from aurora_engine.cli import main
from tests.cli.serving import PROGRAM, ask, serving
from tests.sql.statements import run
from tests.support import PATIENCE_S

ID = uuid.UUID(int=7)
NATIVE = {
    "boolean": ("true", True),
    "smallint": ("-32768", -32768),
    "bigint": ("9223372036854775807", 2**63 - 1),
    "real": ("1.5", 1.5),
    "double precision": ("0.30000000000000004", 0.1 + 0.2),
    "numeric(38, 10)": ("9" * 28 + ".0000000001", Decimal("9" * 28 + ".0000000001")),
    "text": ("é\n", "é\n"),
    "char(3)": ("a", "a  "),
    "bytea": (r"\x00ff", b"\0\xff"),
    "date": ("0001-01-01", dt.date.min),
    "time": ("23:59:59.999999", dt.time.max),
    "timestamp": ("9999-12-31 23:59:59.999999", dt.datetime.max),
    "uuid": (str(ID), ID),
    "int[]": ("{1,NULL}", [1, None]),
    "uuid[]": (f"{{{ID}}}", [ID]),
    "numeric(3, 1)[]": ("{}", []),
    "mood[]": ("{sad}", ["sad"]),
    "positive": ("5", 5),
    "vector(2)": ("[1,0.5]", [1.0, 0.5]),
}
ALWAYS_TEXT = {
    "numeric": "1.50",
    "numeric(50, 1)": "1" * 49 + ".5",
    "interval": "1 year 2 mons 3 days 00:00:00.000001",
    "time with time zone": "01:02:03+05:30",
    "json": '{"a":  1, "a": 1e400}',
    "jsonb": '{"a": 0.10}',
    "mood": "sad",
    "inet": "10.0.0.1/8",
    "bit(3)": "101",
    "int4range": "[1,3)",
    "pair": '(1,"a b")',
    "money": "$1.25",
}
RARELY_TEXT = {
    "numeric(5, 2)[]": ("{1.00}", "{NaN}"),
    "date": ("2024-01-01", "infinity"),
    "timestamptz": ("2024-01-01 00:00:00+00", "-infinity"),
    "int[]": ("{1}", "{{1,2},{3,4}}"),
    "text[]": ("{a}", "[0:0]={a}"),
}


@pytest.fixture
def export(cluster_dir, tmp_path, capsys):
    """Exports to a new directory, and returns the report with the rows of each file."""
    numbers = iter(range(100))

    def call(*flags):
        target = tmp_path / f"export-{next(numbers)}"
        assert main(["export", str(cluster_dir), str(target), "--json", *map(str, flags)]) == 0, capsys.readouterr()
        report = json.loads(capsys.readouterr().out)
        files = {str(path.relative_to(target)): path for path in target.rglob("*") if path.is_file()}
        assert set(files) == {table["file"] for table in report["tables"]} - {None}
        return report, files

    return call


def rows_of(path):
    return [tuple(row.values()) for row in pq.ParquetFile(path).read().to_pylist()]


def in_duckdb(query, *parameters):
    with duckdb.connect(config={"autoinstall_known_extensions": False}) as connection:
        return connection.execute(query, list(map(str, parameters))).fetchall()


def create(db, name, kinds, *rows):
    run(db, f"CREATE TABLE {name} ({', '.join(f'c{at} {kind}' for at, kind in enumerate(kinds))})")
    for row in rows:
        db.sql(f"INSERT INTO {name} VALUES ({', '.join(f'${at + 1}' for at in range(len(row)))})", list(row))


def test_every_value_comes_back_unchanged(cluster_dir, export):
    texts, values = zip(*NATIVE.values(), strict=True)
    with au.open(cluster_dir) as db:
        run(db, "CREATE TYPE mood AS ENUM ('sad')", "CREATE TYPE pair AS (n int, s text)", "CREATE EXTENSION vector")
        run(db, "CREATE DOMAIN positive AS int CHECK (VALUE > 0)")
        create(db, "native", NATIVE, texts, [None] * len(texts))
        create(db, "texts", ALWAYS_TEXT, ALWAYS_TEXT.values())
        create(db, "zoned", ["timestamptz"], ["2024-01-01 09:00:00.000001+09"])
        create(db, "empty", ["int"])
    report, files = export()
    assert not any(table["text_columns"] for table in report["tables"])
    for name, expected in (
        ("native", [values, (None,) * len(values)]),
        ("texts", [tuple(ALWAYS_TEXT.values())]),
        ("empty", []),
    ):
        path = files[f"aurora/public/{name}.parquet"]
        assert rows_of(path) == in_duckdb("FROM read_parquet($1)", path) == expected
    zoned = files["aurora/public/zoned.parquet"]
    assert rows_of(zoned) == [(dt.datetime(2024, 1, 1, microsecond=1, tzinfo=dt.UTC),)]
    assert in_duckdb("SELECT typeof(c0), epoch_us(c0) FROM read_parquet($1)", zoned) == [
        ("TIMESTAMP WITH TIME ZONE", 1_704_067_200_000_001)
    ]


def test_a_column_is_text_if_its_type_lacks_one_value(cluster_dir, export):
    usual, rare = zip(*RARELY_TEXT.values(), strict=True)
    with au.open(cluster_dir) as db:
        create(db, "t", [*RARELY_TEXT, "int"], [*usual, 1])
        run(db, "INSERT INTO t SELECT t.* FROM t, generate_series(1, 2000)")
        db.sql("INSERT INTO t VALUES ($1, $2, $3, $4, $5, 2)", rare)
        with db.sql_session(dialect="mysql") as session:
            run(
                session,
                "SET sql_mode = ''",
                "CREATE TABLE m (d date, t time, n bigint unsigned, b blob, h int INVISIBLE)",
            )
            run(
                session,
                "INSERT INTO m (d, t, n, b, h) VALUES ('2024-00-00', '-100:00:00', 18446744073709551615, 0xff, 1)",
            )
    report, files = export()
    assert [table["text_columns"] for table in report["tables"]] == [["d", "t"], ["c0", "c1", "c2", "c3", "c4"]]
    assert rows_of(files["aurora/public/t.parquet"]) == [(*usual, 1)] * 2001 + [(*rare, 2)]
    assert rows_of(files["aurora/public/m.parquet"]) == [("2024-00-00", "-100:00:00", 2**64 - 1, b"\xff", 1)]


def test_it_writes_all_tables_once_or_the_chosen_ones(cluster_dir, export):
    with au.open(cluster_dir) as db:
        run(db, "CREATE DATABASE shop", "CREATE SCHEMA sales", "CREATE TABLE sales.t AS SELECT 1 AS id")
        run(db, "CREATE TABLE t (id int) PARTITION BY LIST (id)", "CREATE TABLE t2 PARTITION OF t FOR VALUES IN (2)")
        run(
            db, "CREATE TABLE rest PARTITION OF t DEFAULT", "INSERT INTO t VALUES (2), (3)", "CREATE VIEW v AS SELECT 4"
        )
        with db.sql_session(database="shop") as shop, db.sql_session(dialect="mysql") as mysql:
            run(shop, "CREATE TABLE t AS SELECT 5 AS id", "CREATE TEMP TABLE scratch AS SELECT 0")
            run(
                mysql,
                "CREATE DATABASE my",
                "CREATE TABLE my.p (id int PRIMARY KEY) PARTITION BY HASH (id) PARTITIONS 2",
            )
            run(mysql, "INSERT INTO my.p VALUES (6), (7)")

            def exported(*flags):
                files = export(*flags)[1]
                return {name.removesuffix(".parquet"): sorted(n for (n,) in rows_of(files[name])) for name in files}

            in_aurora = {"aurora/public/t": [2, 3], "aurora/sales/t": [1]}
            assert exported() == {**in_aurora, "my/public/p": [6, 7], "shop/public/t": [5]}
            assert exported("-d", "aurora") == exported("-t", "aurora.t") == in_aurora
            assert exported("--schema", "sales") == exported("--table", "sales.t") == {"aurora/sales/t": [1]}
            assert exported("-t", "t2", "-t", "aurora.public.v") == {"aurora/public/t2": [2], "aurora/public/v": [4]}


def test_any_name_gives_a_file_of_its_own_within_the_target(cluster_dir, export):
    names = ["..", "../up", "a/b", "a%2Fb", "a b*", 'quo"te', "line\nbreak", "größe", "A", "a", "x.parquet"]
    with au.open(cluster_dir) as db:
        run(db, 'CREATE SCHEMA ".."')
        for number, name in enumerate(names):
            run(db, f"""CREATE TABLE ".."."{name.replace('"', '""')}" AS SELECT {number} AS "a.b" """)
        for end in "12":
            db.sql(f"CREATE TABLE `{'€' * 30}{end}` SELECT {end} AS n", dialect="mysql")
    _, files = export()
    found = {unquote(path.stem): rows_of(path) for name, path in files.items() if name.startswith("aurora/%2E%2E/")}
    assert found == {name: [(number,)] for number, name in enumerate(names)}
    assert sorted(rows_of(path) for name, path in files.items() if name.startswith("aurora/public/")) == [
        [(1,)],
        [(2,)],
    ]


@pytest.mark.parametrize("shared", [False, True])
def test_changes_during_an_export_are_not_in_it(cluster_dir, export, monkeypatch, shared):
    with au.open(cluster_dir, shared=shared) as db:
        for name in "abcd":
            run(db, f"CREATE TABLE {name} AS SELECT generate_series(1, 3000) AS id")
        changes = [
            "DELETE FROM a",
            "TRUNCATE b",
            "DROP TABLE c",
            "ALTER TABLE d ALTER id TYPE text",
            "CREATE TABLE e ()",
        ]

        def write(view, relation, path, _on_rows, write=parquet.write):
            return write(view, relation, path, lambda _: [db.sql(changes.pop()) for _ in range(len(changes))])

        monkeypatch.setattr(parquet, "write", write)
        _, files = export()
    assert changes == []
    assert [rows_of(path) for path in files.values()] == [[(n,) for n in range(1, 3001)]] * 4


def test_the_owner_of_a_shared_cluster_may_leave(cluster_dir, export, monkeypatch):
    with au.open(cluster_dir, shared=True) as db:
        for name in "ab":
            run(db, f"CREATE TABLE {name} AS SELECT generate_series(1, 3000) AS id")

        def write(view, relation, path, _on_rows, write=parquet.write):
            return write(view, relation, path, lambda _: db.close())

        monkeypatch.setattr(parquet, "write", write)
        assert export()[0]["rows"] == 6000


def test_it_runs_beside_a_server_that_writes(cluster_dir, tmp_path):
    done = threading.Event()
    with serving(cluster_dir, "--trust") as served, ThreadPoolExecutor(1) as pool:
        ask(served.url, "CREATE TABLE a AS SELECT 0 AS n; CREATE TABLE b AS SELECT 0 AS n")

        def transfer():
            ask(served.url, "UPDATE a SET n = n + 1; UPDATE b SET n = n - 1")

        def keep_writing():
            while not done.wait(0.01):
                transfer()

        transfer()
        writer = pool.submit(keep_writing)
        try:
            subprocess.run([*PROGRAM, "export", cluster_dir, tmp_path / "out"], check=True, timeout=PATIENCE_S)
        finally:
            done.set()
        writer.result()
    [(total, least)] = in_duckdb("SELECT sum(n), min(n) FROM read_parquet($1)", tmp_path / "out/*/*/*.parquet")
    assert total == 0
    assert least < 0


def test_it_exports_the_past_of_an_encrypted_cluster(cluster_dir, tmp_path, export, capsys):
    (tmp_path / "key").write_bytes(key := bytes(range(32)))
    flags = ["--encryption-key-file", tmp_path / "key"]
    with au.open(cluster_dir, encryption_key=key) as db:
        run(db, "CREATE TABLE t AS SELECT 1 AS n")
        first = db.snapshot("first")
        run(db, "INSERT INTO t VALUES (2)")
        db.snapshot("abandoned")
        db.backtrack("first")
        run(db, "DROP TABLE t")
    assert export(*flags)[1] == {}
    for at, expected in (
        ("first", [(1,)]),
        (first.lsn, [(1,)]),
        (first.created.isoformat(), [(1,)]),
        ("abandoned", [(1,), (2,)]),
    ):
        assert [rows_of(path) for path in export(*flags, "--at", at)[1].values()] == [expected]
    assert main(["export", str(cluster_dir), str(tmp_path / "out")]) == 2
    assert "--encryption-key-file" in capsys.readouterr().err


def test_row_groups_bound_the_memory_and_a_bar_shows_the_progress(cluster_dir, tmp_path, monkeypatch, capsys):
    with au.open(cluster_dir) as db:
        run(db, "CREATE TABLE t AS SELECT n, repeat('x', 1000) FROM generate_series(1, 5000) n", "CREATE TABLE bare ()")
    monkeypatch.setattr(parquet, "_GROUP_BYTES", 1 << 20)
    monkeypatch.setattr(sys.stderr, "isatty", lambda: True)
    assert main(["export", str(cluster_dir), str(tmp_path / "out")]) == 0
    out, err = capsys.readouterr()
    assert "export: 100%" in err
    assert out.startswith(
        "aurora.public.bare has no columns, so it has no file.\nExported 5,000 rows of 1 table at LSN"
    )
    file = pq.ParquetFile(tmp_path / "out/aurora/public/t.parquet")
    assert file.num_row_groups > 2
    assert file.read(["n"])["n"].combine_chunks() == pa.array(range(1, 5001), pa.int32())


def test_a_failed_export_leaves_no_file_and_overwrites_none(cluster_dir, tmp_path, monkeypatch, capsys):
    with au.open(cluster_dir) as db:
        run(db, "CREATE TABLE t AS SELECT generate_series(-3000, 0) AS n", "CREATE VIEW v AS SELECT 1 / n FROM t")
    target = tmp_path / "out"

    def fails(*flags, source=cluster_dir, to=target):
        assert main(["export", str(source), str(to), *flags]) == 2
        return capsys.readouterr().err

    def write(view, relation, path, _on_rows, write=parquet.write):
        return write(view, relation, path, lambda _: seen.extend(target.rglob("*.parquet")))

    seen = []
    monkeypatch.setattr(parquet, "write", write)
    assert "division by zero" in fails("-t", "t", "-t", "v")
    assert seen == []
    for flag in ("--table", "--schema", "--database", "--at"):
        assert '"nothing"' in fails(flag, "nothing")
    assert "OutsideWindow" in fails("--at", "2001-01-01T00:00:00+00:00")
    assert "NotACluster" in fails(source=tmp_path / "missing")
    assert "not a URL" in fails(to="s3://bucket/prefix")
    assert sorted(tmp_path.iterdir()) == [cluster_dir]
    target.mkdir()
    assert main(["export", str(cluster_dir), str(target)]) == 0
    for taken in (target, target / "aurora/public/t.parquet", cluster_dir):
        assert "not an empty directory" in fails(to=taken)
    assert [path.relative_to(target) for path in target.rglob("*.*")] == [Path("aurora/public/t.parquet")]
    monkeypatch.setitem(sys.modules, "pyarrow.parquet", None)
    assert "export: missing library pyarrow.parquet: pip install pyarrow" in fails(to=tmp_path / "new")

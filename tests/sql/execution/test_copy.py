"""COPY from and to files, and statements whose rows exceed the size of a transaction."""

from concurrent.futures import ThreadPoolExecutor

import pytest

import aurora_engine as au
from tests.support import size

VALUES = [(1, "plain", [1, None]), (2, None, None), (3, "", []), (4, 'a,"b"\t\\\r\né', [2]), (5, "\\.", None)]


@pytest.fixture
def db():
    with au.open(memory=True) as db:
        db.sql("CREATE TABLE t (id serial PRIMARY KEY, s varchar(20) DEFAULT 'none', a int[])")
        yield db


def rows(db):
    return db.sql("SELECT * FROM t ORDER BY id").to_list()


@pytest.mark.parametrize(
    ("options", "text"),
    [
        ("", '1\tplain\t{1,NULL}\n2\t\\N\t\\N\n3\t\t{}\n4\ta,"b"\\t\\\\\\r\\né\t{2}\n5\t\\\\.\t\\N\n'),
        ("(FORMAT csv, HEADER)", 'id,s,a\n1,plain,"{1,NULL}"\n2,,\n3,"",{}\n4,"a,""b""\t\\\r\né",{2}\n5,"\\.",\n'),
        ("CSV DELIMITER ';' NULL '-'", '1;plain;{1,NULL}\n2;-;-\n3;;{}\n4;"a,""b""\t\\\r\né";{2}\n5;"\\.";-\n'),
    ],
)
def test_rows_come_back_from_a_file(db, tmp_path, options, text):
    for row in VALUES:
        db.sql("INSERT INTO t VALUES ($1, $2, $3)", row)
    assert db.sql(f"COPY t TO '{tmp_path}/t' {options}").status == "COPY 5"
    assert (tmp_path / "t").read_bytes().decode() == text
    db.sql("TRUNCATE t")
    assert db.sql(f"COPY t FROM '{tmp_path}/t' {options}").status == "COPY 5"
    assert rows(db) == VALUES


@pytest.mark.parametrize(("options", "bare"), [("", None), ("(NULL '-')", "N")])
def test_only_a_whole_field_is_the_null_marker(db, tmp_path, options, bare):
    fields = ["first", r"\N", r"\Na", r"a\N", r"\\N", "\\\t\\N"]
    (tmp_path / "t").write_text("".join(f"{field}\n" for field in fields))
    db.sql(f"COPY t (s) FROM '{tmp_path}/t' {options}")
    assert [text for _, text, _ in rows(db)] == ["first", bare, "Na", "aN", r"\N", "\tN"]


def test_columns_that_are_left_out_get_their_defaults(db, tmp_path):
    db.sql(f"COPY (SELECT ARRAY[n] FROM generate_series(7, 8) n) TO '{tmp_path}/t'")
    db.sql(f"COPY t (a) FROM '{tmp_path}/t'")
    assert rows(db) == [(1, "none", [7]), (2, "none", [8])]


@pytest.mark.parametrize(
    "text", [b"1,x\r\n2,y\r\n", b"1,x\r2,y\r", b"\xef\xbb\xbf1,x\r2,y", b"1,x\n2,y", b"1,x\n2,y\n\\.\n"]
)
def test_line_ends(db, tmp_path, text):
    (tmp_path / "t").write_bytes(text)
    db.sql(f"COPY t (id, s) FROM '{tmp_path}/t' CSV")
    assert rows(db) == [(1, "x", None), (2, "y", None)]


@pytest.mark.parametrize(
    ("line", "sqlstate", "message"),
    [
        (b"two,y", "22P02", 'line 2: column "id"'),
        (b"2", "22P04", "line 2: expected 2 fields"),
        (b'2,"y', "22P04", "line 2"),
        (b"2,\xff", "22021", "line 2"),
        (b"2," + b"y" * 21, "22001", "line 2"),
        (b",y", "23502", "line 2"),
        (b"1,y", "23505", "1"),
    ],
)
def test_a_bad_line_loads_nothing(db, tmp_path, line, sqlstate, message):
    (tmp_path / "t").write_bytes(b"1,x\n" + line)
    with db.transaction() as tx, pytest.raises(au.AuroraError, match=message) as caught:
        tx.sql(f"COPY t (id, s) FROM '{tmp_path}/t' CSV")
    assert (caught.value.sqlstate, rows(db)) == (sqlstate, [])


def test_a_missing_file_is_named(db, tmp_path):
    with pytest.raises(au.SqlError, match="missing") as caught:
        db.sql(f"COPY t FROM '{tmp_path}/missing'")
    assert caught.value.sqlstate == "58P01"


def test_an_insert_is_not_bound_by_the_size_of_a_transaction(db):
    """The quick tier passes only the size from which rows are loaded."""
    count = size(quick=60, full=300)
    db.sql("CREATE TABLE big (id serial PRIMARY KEY, b text)")
    db.sql("INSERT INTO big (b) VALUES ('first')")
    with db.transaction() as tx:
        tx.sql("INSERT INTO big (b) VALUES ('second')")
        tx.sql(f"INSERT INTO big (b) SELECT repeat('x', 1000000) FROM generate_series(1, {count})")
        assert tx.sql("INSERT INTO big (b) VALUES ('') RETURNING id").to_list() == [(count + 3,)]
    assert db.sql("SELECT count(*), sum(length(b)) FROM big").to_list() == [(count + 3, count * 1_000_000 + 11)]


MANY = 20_000


@pytest.fixture
def many(tmp_path):
    """A COPY of enough rows for a load."""
    (tmp_path / "many").write_text("".join(f"{n}\n" for n in range(MANY)))
    return f"COPY t (s) FROM '{tmp_path}/many'"


def test_many_rows_for_an_empty_table_stay_out_of_the_log(db, many):
    db.sql("CREATE INDEX ON t (s)")
    with db.transaction() as older:
        assert older.sql("SELECT count(*) FROM t").to_list() == [(0,)]
        before = db.status().points.allocated
        db.sql(many)
        assert db.status().points.allocated - before < MANY // 50
        assert older.sql("SELECT count(*) FROM t").to_list() == [(0,)]
    assert db.sql("SELECT id FROM t WHERE s = '77'").to_list() == [(78,)]
    assert db.sql("INSERT INTO t DEFAULT VALUES RETURNING id").to_list() == [(MANY + 1,)]


def test_many_rows_for_an_empty_table_can_be_listed_and_undone(db, many):
    before = db.vdl
    db.sql(many)
    assert db.changes("t", since=before).count("insert") == MANY
    assert db.preview_backtrack(before)["t"].count("delete") == MANY
    with db.transaction() as tx:
        tx.restore_rows("t", before)
    assert db.sql("SELECT count(*) FROM t").to_list() == [(0,)]


def test_after_a_copy_within_a_transaction_an_older_transaction_can_still_write(db, many):
    with db.sql_session() as older, db.sql_session() as session:
        older.sql("BEGIN ISOLATION LEVEL REPEATABLE READ")
        older.sql("SELECT count(*) FROM t")
        session.sql("BEGIN")
        session.sql(many)
        session.sql("COMMIT")
        older.sql("INSERT INTO t (id) VALUES (-1)")
        older.sql("COMMIT")
    assert db.sql("SELECT count(*) FROM t").to_list() == [(MANY + 1,)]


def test_many_rows_for_an_empty_table_do_not_wait_for_its_other_writer(db, many):
    with db.sql_session() as session:
        session.sql("BEGIN")
        session.sql("INSERT INTO t (id) VALUES (-1)")
        db.sql(many)
        session.sql("COMMIT")
    assert db.sql("SELECT count(*) FROM t").to_list() == [(MANY + 1,)]


def test_concurrent_copies_into_an_empty_table_all_succeed(db, many):
    with ThreadPoolExecutor(4) as pool:
        list(pool.map(db.sql, [many] * 4))
    assert db.sql("SELECT count(DISTINCT id), count(DISTINCT s) FROM t").to_list() == [(4 * MANY, MANY)]


@pytest.mark.parametrize(("bad", "sqlstate"), [("-1\tab", "23514"), ("1\tabcd", "22001")])
def test_a_load_checks_every_row(db, tmp_path, bad, sqlstate):
    db.sql("CREATE TABLE checked (n int CHECK (n >= 0), code char(3))")
    lines = [f"{n}\tab " for n in range(MANY)]
    (tmp_path / "good").write_text("\n".join(lines))
    (tmp_path / "bad").write_text("\n".join([*lines[:777], bad, *lines[777:]]))
    with pytest.raises(au.AuroraError) as caught:
        db.sql(f"COPY checked FROM '{tmp_path}/bad'")
    assert caught.value.sqlstate == sqlstate
    db.sql(f"COPY checked FROM '{tmp_path}/good'")
    assert db.sql("SELECT count(*), max(code) FROM checked WHERE code = 'ab'").to_list() == [(MANY, "ab ")]


@pytest.mark.parametrize("shared", [False, True])
def test_a_new_primary_key_sorts_rows_that_only_begin_in_order(cluster_dir, shared):
    ordered = 60_000
    with au.open(cluster_dir, shared=shared) as db:
        db.sql(f"CREATE TABLE late AS SELECT generate_series(1, {ordered}) AS id")
        db.sql(f"INSERT INTO late SELECT -generate_series(0, {MANY})")
        db.sql("INSERT INTO late VALUES (7)")
        with pytest.raises(au.AuroraError) as caught:
            db.sql("ALTER TABLE late ADD PRIMARY KEY (id)")
        assert caught.value.sqlstate == "23505"
        db.sql("DELETE FROM late WHERE id = 7")
        db.sql("ALTER TABLE late ADD PRIMARY KEY (id)")
        assert db.sql("SELECT count(*), min(id) FROM late").to_list() == [(ordered + MANY, -MANY)]
    assert au.verify(cluster_dir).ok


def test_a_file_from_a_spreadsheet(db, tmp_path):
    (tmp_path / "t").write_bytes('name;day\r"Zoë\n€";01.02.2024\rsum;\r'.encode("cp1252"))
    with db.sql_session() as session:
        session.sql("CREATE TABLE visit (name text, day date NOT NULL)")
        session.sql("SET DateStyle = DMY")
        options = "FORMAT csv, DELIMITER ';', ENCODING 'windows-1252'"
        assert (
            session.sql(f"COPY visit FROM '{tmp_path}/t' ({options}, HEADER MATCH) WHERE name <> 'sum'").status
            == "COPY 1"
        )
        session.sql(f"COPY visit TO '{tmp_path}/t' ({options}, FORCE_QUOTE *)")
    assert (tmp_path / "t").read_bytes() == '"Zoë\n€";"2024-02-01"\n'.encode("cp1252")


@pytest.mark.parametrize(
    ("data", "options", "message"),
    [
        (b"id,s\n", "", "add HEADER"),
        (b"s,id\n", ", HEADER MATCH", 'field 1: got "s", expected "id"'),
        (b"1;x\n", "", "DELIMITER ';'"),
        (b"1,\xe9\n", "", "ENCODING"),
        ("1,x\n".encode("utf-16"), "", "UTF-16"),
        (b"1,x\n\n", "", "line 2.*empty line"),
        (b"1,x\r2,y\n", "", "line 2: a newline"),
    ],
)
def test_an_error_names_the_cause(db, tmp_path, data, options, message):
    (tmp_path / "t").write_bytes(data)
    with pytest.raises(au.SqlError, match=message):
        db.sql(f"COPY t (id, s) FROM '{tmp_path}/t' (FORMAT csv{options})")


@pytest.mark.parametrize("count", [3, 1500, 17_000])
@pytest.mark.parametrize("repeated", ["2,new", "-1,2"])
def test_a_duplicate_key_names_its_line(db, tmp_path, count, repeated):
    db.sql("CREATE UNIQUE INDEX ON t (s)")
    lines = ['0,"two', 'lines"', *(f"{n},{n}" for n in range(1, count + 1)), repeated, "-2,last"]
    (tmp_path / "t").write_text("\n".join(lines))
    with pytest.raises(au.exceptions.DuplicateKey, match=f"line {count + 3}: "):
        db.sql(f"COPY t (id, s) FROM '{tmp_path}/t' CSV")


def test_the_query_can_change_data(db, tmp_path):
    db.sql("INSERT INTO t (id) VALUES (1), (2)")
    archive = f"COPY (DELETE FROM t WHERE id = 1 RETURNING id) TO '{tmp_path}/old'"
    with db.sql_session() as session:
        session.sql("BEGIN READ ONLY")
        with pytest.raises(au.AuroraError, match="read-only"):
            session.sql(archive)
    db.sql(archive)
    assert ((tmp_path / "old").read_text(), rows(db)) == ("1\n", [(2, "none", None)])

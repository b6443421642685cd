"""Only a crash skips the values of a sequence, and then few."""

import signal
import subprocess

import pyarrow as pa
import pytest

import aurora_engine as au
from tests.cli.serving import ask, connect, serving
from tests.sql.postgres import programs_or_skip
from tests.support import PATIENCE_S, eventually

SCHEMA = "CREATE SEQUENCE s; CREATE TABLE t (id serial PRIMARY KEY, n int)"
INSERT = "INSERT INTO t (n) VALUES (0) RETURNING id"
RESERVED_MAX = 1000
# The last reservation of this many rows leaves more than RESERVED_MAX values.
MANY = 17_000


def test_a_clean_restart_skips_no_value(tmp_path):
    for expected, flags in enumerate([(), ("--replicas", "1"), ()], 1):
        with serving(tmp_path / "db", "--trust", *flags) as served:
            if expected == 1:
                ask(served.url, SCHEMA)
            assert (ask(served.url, "SELECT nextval('s')"), ask(served.url, INSERT)) == (expected, expected)


def test_processes_that_write_in_turn_skip_no_value(tmp_path):
    with au.open(tmp_path / "db", shared=True) as owner:
        owner.sql("CREATE SEQUENCE s")
        for expected in (1, 2):
            with au.open(tmp_path / "db", shared=True) as other:
                assert other.sql("SELECT nextval('s')").to_list() == [(expected,)]
        assert owner.sql("SELECT nextval('s')").to_list() == [(3,)]


def test_a_range_is_not_returned_below_another(tmp_path):
    with au.open(tmp_path / "db", shared=True) as owner:
        owner.sql("CREATE SEQUENCE s")
        with au.open(tmp_path / "db", shared=True) as other:
            other.sql("SELECT nextval('s')")
            [(given,)] = owner.sql("SELECT nextval('s')").to_list()
        with au.open(tmp_path / "db", shared=True) as third:
            assert third.sql("SELECT nextval('s')").to_list()[0][0] > given


def test_a_replica_shows_no_reserved_value(tmp_path):
    programs = programs_or_skip()
    with serving(tmp_path / "db", "--trust", "--replicas", "1", "--http-port", "0") as served:
        served.instances("writer", "replica")
        ask(served.url, f"{SCHEMA}; SELECT nextval('s'), nextval('s'); {INSERT}")
        assert eventually(lambda: ask(served.reader_url, "SELECT count(*) FROM pg_sequences") == 2)
        assert ask(served.reader_url, "SELECT pg_is_in_recovery()")
        assert ask(served.reader_url, "SELECT array_agg(last_value ORDER BY sequencename) FROM pg_sequences") == [2, 1]
        command = [programs / "pg_dump", "--data-only", served.reader_url]
        dump = subprocess.run(command, capture_output=True, text=True, check=True, timeout=PATIENCE_S).stdout
        assert "setval('public.s', 2, true)" in dump
        assert "setval('public.t_id_seq', 1, true)" in dump


def test_a_crash_after_a_bulk_statement_skips_few_values(tmp_path):
    tables = ("inserted", "copied", "failed")
    with serving(tmp_path / "db", "--trust") as served:
        with connect(served.url) as connection:
            for table in tables:
                connection.execute(f"CREATE TABLE {table} (id serial, n int); INSERT INTO {table} (n) VALUES (0)")
            connection.execute(f"INSERT INTO inserted (n) SELECT generate_series(1, {MANY})")
            connection.execute(f"ALTER TABLE failed ADD CHECK (n < {MANY})")
            with pytest.raises(Exception, match="check constraint"):
                connection.execute(f"INSERT INTO failed (n) SELECT generate_series(1, {MANY})")
            with connection.cursor().copy("COPY copied (n) FROM STDIN") as copy:
                copy.write("1\n" * MANY)
        served.stop(signal.SIGKILL)
    with au.open(tmp_path / "db") as db:
        for table in tables:
            [(first,)] = db.sql(f"INSERT INTO {table} (n) VALUES (0) RETURNING id").to_list()
            assert 0 <= first - (MANY + 2) <= RESERVED_MAX, table


def test_a_bulk_statement_leaves_no_gap(tmp_path):
    with au.open(tmp_path / "db") as db, db.sql_session() as session:
        session.sql("CREATE TABLE t (id serial, n int)")
        session.sql(f"INSERT INTO t (n) SELECT generate_series(1, {MANY})")
        assert session.sql(INSERT).to_list() == [(MANY + 1,)]


@pytest.mark.parametrize("rows", [10, 30_500])
def test_a_load_in_a_shared_cluster_skips_no_value(tmp_path, rows):
    with au.open(tmp_path / "db", shared=True) as db:
        db.sql("CREATE TABLE t (id serial PRIMARY KEY, n int)")
        for loads in (1, 2):
            db.load("t", [{"n": 0}] * rows)
            assert db.sql("SELECT last_value FROM t_id_seq").to_list() == [(loads * (rows + 1) - 1,)]
            assert db.sql(INSERT).to_list() == [(loads * (rows + 1),)]
        # This value lies in the range that the insert has reserved.
        db.load("t", pa.table({"id": [2 * rows + 500], "n": [0]}))
        assert db.sql(INSERT).to_list() == [(2 * rows + 501,)]


def test_a_sequence_stays_uncalled_across_a_restart(tmp_path):
    with au.open(tmp_path / "db", shared=True) as db:
        db.sql("CREATE SEQUENCE s")
        db.sql("SELECT setval('s', 40, false)")
    with au.open(tmp_path / "db") as db:
        assert db.sql("SELECT last_value, is_called FROM s").to_list() == [(40, False)]

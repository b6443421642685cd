"""The counters that monitoring reads hold real values, and none is null."""

import socket

import pytest

import aurora_engine as au
from tests.server.running import serving
from tests.support import eventually

# Each count and duration in a view of statistics.
COUNTERS = """
    SELECT relname, attname FROM pg_class c JOIN pg_attribute ON attrelid = c.oid
    WHERE relname ~ '^(pg_stat|pg_statio|aurora_stat)_' AND relkind = 'v'
    AND attname NOT IN ('query_id', 'client_serial') AND atttypid::regtype IN ('int8', 'float8', 'numeric')"""


def of_database(connection, columns):
    return connection.execute(f"SELECT {columns} FROM pg_stat_database WHERE datname = current_database()").fetchone()


def test_no_counter_is_null(connection):
    connection.execute("CREATE TABLE t (id serial PRIMARY KEY); INSERT INTO t DEFAULT VALUES")
    counters = connection.execute(COUNTERS).fetchall()
    assert len(counters) > 250
    for view in {view for view, _ in counters}:
        columns = ", ".join(column for own, column in counters if own == view)
        assert connection.execute(f"SELECT * FROM {view} WHERE num_nulls({columns}) > 0").fetchall() == [], view


@pytest.mark.parametrize("statement_stats", [True, False])
def test_pages_are_counted_for_the_database_the_table_and_the_index(tmp_path, statement_stats):
    with au.open(tmp_path) as db:
        db.sql("CREATE TABLE t (id int PRIMARY KEY, n int UNIQUE, body text)")
        db.sql("CREATE TABLE idle (id int PRIMARY KEY)")
        db.sql("INSERT INTO t SELECT n, n, md5(n::text) FROM generate_series(1, 3000) n")
    with au.open(tmp_path) as db, serving(db, statement_stats=statement_stats) as served, served.connect() as client:
        pages = "SELECT heap_blks_read + heap_blks_hit, idx_blks_read + idx_blks_hit FROM pg_statio_user_tables"
        client.execute("SET aurora_parallel_query = off; SET aurora_access_paths = force")
        client.execute("SELECT * FROM t")
        (_, _), (scanned, by_index) = client.execute(f"{pages} ORDER BY relname").fetchall()
        assert scanned > 3
        assert by_index == 0
        assert of_database(client, "blks_read + blks_hit")[0] >= scanned

        (hit,) = of_database(client, "blks_hit")
        client.execute("SELECT body FROM t WHERE n = 5")
        assert of_database(client, "blks_hit")[0] > hit
        indexes = "SELECT indexrelname FROM pg_statio_user_indexes WHERE idx_blks_read + idx_blks_hit > 0"
        assert client.execute(indexes).fetchall() == [("t_n_key",)]
        assert client.execute(f"{pages} WHERE relname = 'idle'").fetchall() == [(0, 0)]

        same = "pg_stat_get_db_blocks_fetched(datid) - pg_stat_get_db_blocks_hit(datid), blks_read"
        fetched, read = of_database(client, same)
        assert fetched == read == client.execute("SELECT buffers_alloc FROM pg_stat_bgwriter").fetchone()[0]
        assert client.execute("SELECT reads, hits > 0 FROM pg_stat_io").fetchall() == [(read, True)]


def test_the_last_scans_have_their_times(connection):
    connection.execute("CREATE TABLE t (id int PRIMARY KEY, n int)")
    times = """
        SELECT last_seq_scan <= now(), t.last_idx_scan <= now(), i.last_idx_scan = t.last_idx_scan
        FROM pg_stat_user_tables t JOIN pg_stat_user_indexes i USING (relid)"""
    assert connection.execute(times).fetchall() == [(None, None, None)]
    connection.execute("SELECT * FROM t WHERE id = 1")
    assert connection.execute(times).fetchall() == [(None, True, True)]
    connection.execute("SELECT * FROM t WHERE n = 1")
    assert connection.execute(times).fetchall() == [(True, True, True)]


def test_temporary_files_are_counted(connection):
    assert of_database(connection, "temp_files, temp_bytes") == (0, 0)
    connection.execute("SET aurora_query_memory = '1MB'")
    connection.execute("SELECT repeat(md5(n::text), 30) FROM generate_series(1, 3000) n ORDER BY 1")
    assert of_database(connection, "temp_files > 0, temp_bytes > 1000000") == (True, True)


def test_a_temporary_file_is_listed_while_its_statement_runs(connection):
    listed = "SELECT count(*) > 0, coalesce(sum(size), 0) > 1000000 FROM pg_ls_tmpdir()"
    connection.execute("SET aurora_query_memory = '1MB'")
    with connection.transaction():
        connection.execute(
            "DECLARE c CURSOR FOR SELECT repeat(md5(n::text), 30) FROM generate_series(1, 9000) n ORDER BY 1"
        )
        connection.execute("FETCH c")
        assert connection.execute(listed).fetchall() == [(True, True)]
    assert connection.execute(listed).fetchall() == [(False, False)]


def test_the_rows_of_a_dropped_table_stay_counted(connection):
    connection.execute(
        "CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1), (2); UPDATE t SET id = 3 WHERE id = 1"
    )
    connection.execute("DROP TABLE t")
    assert of_database(connection, "tup_inserted, tup_updated, tup_fetched") == (2, 1, 1)


def test_a_transaction_sees_its_own_counts(served, connection):
    counts = "SELECT n_tup_ins, n_tup_del, pg_stat_get_xact_tuples_inserted(relid) FROM pg_stat_xact_user_tables"
    connection.execute("CREATE TABLE t (id int PRIMARY KEY)")
    connection.execute("INSERT INTO t VALUES (1)")
    with connection.transaction(), served.connect() as other:
        connection.execute("INSERT INTO t VALUES (2), (3); DELETE FROM t WHERE id = 1")
        assert connection.execute(counts).fetchall() == [(2, 1, 2)]
        assert other.execute(counts).fetchall() == [(0, 0, 0)]
    assert connection.execute(counts).fetchall() == [(0, 0, 0)]


def test_the_times_and_the_ends_of_sessions_are_counted(served, connection):
    with served.connect() as polite:
        polite.execute("BEGIN; SELECT pg_sleep(0.05)")
    with served.connect() as killed:
        connection.execute("SELECT pg_terminate_backend(%s, 600000)", [killed.info.backend_pid])
    with served.connect() as lost, socket.fromfd(lost.fileno(), socket.AF_INET, socket.SOCK_STREAM) as line:
        line.shutdown(socket.SHUT_RDWR)
    ends = "numbackends, sessions, sessions_killed, sessions_abandoned, sessions_fatal"
    assert eventually(lambda: of_database(connection, ends) == (1, 4, 1, 1, 0)), of_database(connection, ends)
    whole, active, idle = of_database(connection, "session_time, active_time, idle_in_transaction_time")
    assert whole >= active + idle
    assert active >= 50
    assert idle > 0
    connection.execute("SELECT pg_stat_reset()")
    assert of_database(connection, "sessions_killed, idle_in_transaction_time") == (0, 0)


def test_a_view_of_the_whole_instance_is_reset_by_name(connection):
    times = "SELECT b.stats_reset > w.stats_reset FROM pg_stat_bgwriter b, pg_stat_wal w"
    assert connection.execute(times).fetchone() == (False,)
    connection.execute("SELECT pg_stat_reset_shared('bgwriter')")
    assert connection.execute(times).fetchone() == (True,)


def test_the_function_behind_the_activity_gives_one_connection_or_all(served, connection):
    with served.connect(application_name="other") as other:
        query = "SELECT application_name, host(client_addr), ssl FROM pg_stat_get_activity(%s::int) ORDER BY pid"
        assert connection.execute(query, [other.info.backend_pid]).fetchall() == [("other", "127.0.0.1", False)]
        assert len(connection.execute(query, [None]).fetchall()) == 2

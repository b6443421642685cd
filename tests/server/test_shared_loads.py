"""A large COPY beside other work on its table."""

from concurrent.futures import ThreadPoolExecutor, wait

import pytest

from tests.support import PATIENCE_S

# Enough bytes for a COPY into an empty table to begin a new tree.
ROWS, PAD = 1600, "x" * 40_000
in_blocks = pytest.mark.parametrize("begin", ["", "BEGIN"], ids=["alone", "block"])


@pytest.fixture(params=[0, 1], ids=["empty", "filled"])
def present(request, connection):
    """Makes the table, and returns the number of its rows."""
    connection.execute("CREATE TABLE t (id int PRIMARY KEY, pad text)")
    return connection.execute("INSERT INTO t SELECT -n FROM generate_series(1, %s) n", [request.param]).rowcount


def send(copy, first):
    for key in range(first, first + ROWS):
        copy.write(f"{key}\t{PAD}\n")
    while copy.connection.pgconn.flush():
        pass


@in_blocks
def test_two_loads_and_a_small_writer_share_a_table(served, connection, present, begin):
    connection.execute(f"SET lock_timeout = '{PATIENCE_S}s'")
    with served.connect() as one, served.connect() as other:
        one.execute(begin)
        other.execute(begin)
        with one.cursor().copy("COPY t FROM STDIN") as first, other.cursor().copy("COPY t FROM STDIN") as second:
            send(first, 0)
            send(second, ROWS)
        connection.execute("INSERT INTO t VALUES (-2)")
    assert connection.execute("SELECT count(*) FROM t").fetchone() == (present + 2 * ROWS + 1,)


@in_blocks
def test_a_load_and_a_new_column_both_complete(served, connection, present, begin):
    with ThreadPoolExecutor() as pool:
        with served.connect() as loader:
            loader.execute(begin)
            with loader.cursor().copy("COPY t FROM STDIN") as copy:
                send(copy, 0)
                altering = pool.submit(connection.execute, "ALTER TABLE t ADD n int DEFAULT 1")
                wait([altering], timeout=0.3)
                copy.write_row((ROWS, None))
        altering.result()
    assert connection.execute("SELECT sum(n) FROM t").fetchone() == (present + ROWS + 1,)

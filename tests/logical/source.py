"""A real PostgreSQL as the source of logical replication, and the comparison of its tables with a follower's."""

import contextlib
import itertools
import subprocess
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import psycopg

import aurora_engine as au
from tests.sql import postgres
from tests.support import PATIENCE_S, eventually

SETTINGS = {
    "wal_level": "logical",
    "max_connections": "40",
    "max_replication_slots": "20",
    "max_wal_senders": "20",
    # The least, so that a few hundred rows are streamed before their commit.
    "logical_decoding_work_mem": "64kB",
}
POSTGRES_15 = Path("/usr/lib/postgresql/15/bin")
_numbers = itertools.count()

Query = Callable[[str], list[tuple]]


class Source:
    """A database of its own on a server."""

    def __init__(self, server: postgres.Server) -> None:
        self.server, self.name = server, f"source_{next(_numbers)}"
        self.url = server.url(self.name)
        with server.connect() as connection:
            connection.execute(f"CREATE DATABASE {self.name}")

    def connect(self) -> psycopg.Connection:
        return self.server.connect(self.name)

    def sql(self, text: str) -> list[tuple]:
        """Runs statements in one transaction, and returns the rows of the first."""
        with self.connect() as connection:
            cursor = connection.execute(text)
            return [] if cursor.description is None else cursor.fetchall()

    def slots(self) -> list[str]:
        return [
            name for (name,) in self.sql(f"SELECT slot_name FROM pg_replication_slots WHERE database = '{self.name}'")
        ]

    def flushed(self) -> str:
        """A position after every commit so far."""
        return self.sql("SELECT pg_current_wal_flush_lsn()::text")[0][0]

    def pgbench(self, *arguments: object) -> None:
        command = [postgres.programs_or_skip() / "pgbench", *map(str, arguments), self.url]
        subprocess.run(command, check=True, capture_output=True, timeout=PATIENCE_S)

    def close(self) -> None:
        def is_dropped() -> bool:
            # That drops the slots too, once their senders have noticed that the follower has gone.
            with contextlib.suppress(psycopg.errors.ObjectInUse), self.server.connect() as connection:
                connection.execute(f"DROP DATABASE {self.name} WITH (FORCE)")
                return True
            return False

        eventually(is_dropped, every_s=0.05)


def query_of(db: au.Cluster, database: str = "aurora") -> Query:
    def query(text: str) -> list[tuple]:
        with db.sql_session(database=database) as session:
            result = session.sql(text)
            return list(map(tuple, result.to_list())) if text.lstrip().upper().startswith(("SELECT", "WITH")) else []

    return query


def create_both(source: Source, db: au.Cluster, *statements: str) -> None:
    for statement in statements:
        source.sql(statement)
        db.sql(statement)


def subscribe(source: Source, db: au.Cluster, options: str = "", publish: str | None = "FOR ALL TABLES") -> None:
    """Creates the publication ``p`` and the subscription ``s``, whose slot has the name of the source's database."""
    if publish is not None:
        source.sql(f"CREATE PUBLICATION p {publish}")
    db.sql(subscription_to(source, options))


def subscription_to(source: Source, options: str = "", connection: str | None = None) -> str:
    listed = ", ".join(filter(None, [f"slot_name = {source.name}", options]))
    return f"CREATE SUBSCRIPTION s CONNECTION '{connection or source.url}' PUBLICATION p WITH ({listed})"


def catch_up(source: Source, query: Query) -> None:
    """Waits until all of the source's commits are applied. Fails at once if the subscription stops."""
    text = f"SELECT state, error, applied_lsn >= '{source.flushed()}' FROM aurora_stat_subscription"

    def has_arrived() -> bool:
        [(state, error, is_there)] = query(text)
        assert state != "stopped", error
        return state == "following" and is_there

    eventually(has_arrived, every_s=0.05)


def stopped(query: Query, state: str = "stopped") -> str:
    """Waits until the subscription stops, and returns the cause."""
    found = []

    def has_stopped() -> bool:
        found[:] = query(f"SELECT error FROM aurora_stat_subscription WHERE state = '{state}' AND error IS NOT NULL")
        return bool(found)

    eventually(has_stopped, every_s=0.05)
    return found[0][0]


def texts(query: Query, table: str) -> list[str]:
    return sorted(text for (text,) in query(f"SELECT whole::text FROM {table} whole"))


def assert_equal(source: Source, query: Query, *tables: str) -> None:
    catch_up(source, query)
    for table in tables:
        assert texts(query, table) == texts(source.sql, table), table


@contextlib.contextmanager
def writing(source: Source, statement: Callable[[int], str]) -> Iterator[Callable[[], None]]:
    """Runs numbered statements at the source, also across its restarts. Yields a function that waits for more."""
    done, numbers, committed = threading.Event(), itertools.count(), []

    def write() -> None:
        while not done.wait(0.02):
            with contextlib.suppress(psycopg.OperationalError), source.connect() as connection:
                while not done.wait(0.003):
                    connection.execute(statement(number := next(numbers)))
                    committed.append(number)

    def wait_for_more() -> None:
        goal = len(committed) + 20
        eventually(lambda: writer.done() or len(committed) >= goal)

    with ThreadPoolExecutor(1) as pool:
        writer = pool.submit(write)
        try:
            yield wait_for_more
        finally:
            done.set()
        writer.result()

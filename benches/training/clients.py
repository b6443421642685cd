"""Runs the rental service through each wire protocol, and through the library."""

from __future__ import annotations

import itertools
from concurrent.futures import ProcessPoolExecutor, ThreadPoolExecutor
from functools import cache, partial
from random import Random
from typing import TYPE_CHECKING, Any
from urllib.parse import urlsplit

import mysql.connector
import psycopg
import psycopg2

import aurora_engine as au
from benches.peers.servers import our_server
from benches.training import rentals

if TYPE_CHECKING:
    from collections.abc import Callable
    from pathlib import Path

    from benches.training.rentals import Execute

THREADS = 4
"""For each way to send a statement. Together they queue for the server's workers, as the clients of a busy one do."""
ROUNDS = 400
INSERT_ROWS = 500
CONFLICT = "40001"


def _rows(cursor: Any, statement: str, parameters: tuple[Any, ...], **options: Any) -> list[tuple[Any, ...]]:
    cursor.execute(statement, parameters, **options)
    return cursor.fetchall() if cursor.description else []


def _simple(url: str) -> Execute:
    connection = psycopg2.connect(url)
    connection.autocommit = True
    cursor = connection.cursor()
    return lambda statement, *parameters: _rows(cursor, statement, parameters)


def _extended(url: str, **options: bool) -> Execute:
    cursor = psycopg.connect(url, autocommit=True).cursor()
    return lambda statement, *parameters: _rows(cursor, statement, parameters, **options)


def _mysql(url: str, *, prepared: bool) -> Execute:
    parts = urlsplit(url)
    login = {"host": parts.hostname, "port": parts.port, "user": parts.username, "database": parts.path[1:]}
    connection = mysql.connector.connect(**login, autocommit=True, ssl_disabled=True)
    # A cursor keeps one statement prepared, and recognises it by the identity of its text.
    cursor_for = cache(lambda statement: (connection.cursor(prepared=prepared and "%s" in statement), statement))
    return lambda statement, *parameters: _rows(*cursor_for(statement), parameters)


def _create(execute: Execute, serial: str, fill: Callable[[str, list[tuple[Any, ...]]], None]) -> None:
    for table in rentals.TABLES:
        execute(f"CREATE TABLE {table.format(serial=serial)}")
    for table, rows in rentals.first_rows():
        fill(table, rows)
    for index in rentals.INDEXES:
        execute(f"CREATE INDEX {index}")


def _copy(url: str, table: str, rows: list[tuple[Any, ...]]) -> None:
    with psycopg.connect(url) as connection, connection.cursor().copy(f"COPY {table} FROM STDIN") as copy:
        for row in rows:
            copy.write_row(row)


def _insert(execute: Execute, table: str, rows: list[tuple[Any, ...]]) -> None:
    values = f"({', '.join(['%s'] * len(rows[0]))})"
    for start in range(0, len(rows), INSERT_ROWS):
        part = rows[start : start + INSERT_ROWS]
        execute(f"INSERT INTO {table} VALUES {', '.join([values] * len(part))}", *itertools.chain(*part))


def _work(connect: Callable[[], Execute], seed: str) -> None:
    execute, dice = connect(), Random(seed)
    for _ in range(ROUNDS):
        for transaction in rentals.TRANSACTIONS:
            execute("BEGIN")
            try:
                transaction(execute, dice)
            except mysql.connector.Error as error:
                # MySQL's default isolation level can refuse a write.
                if error.sqlstate != CONFLICT:
                    raise
            execute("COMMIT" if dice.randrange(50) else "ROLLBACK")
        rentals.visit(execute, dice)


def _work_in_threads(connect: Callable[[], Execute], seed: int) -> None:
    with ThreadPoolExecutor(THREADS) as threads:
        list(threads.map(partial(_work, connect), [f"{seed} {number}" for number in range(THREADS)]))


def _run(ways: list[Callable[[], Execute]]) -> None:
    with ProcessPoolExecutor(len(ways)) as processes:
        list(processes.map(_work_in_threads, ways, itertools.count()))
    # A lone client takes other paths: it waits for its own commits.
    _work(ways[0], "alone")
    execute = ways[0]()
    for report in rentals.REPORTS:
        execute(report)


def through_postgresql(folder: Path) -> None:
    """Send statements with literals, with parameters, and prepared."""
    with our_server(folder) as (url, _):
        simple = partial(_simple, url)
        _create(simple(), "bigserial", partial(_copy, url))
        _run([simple, simple, partial(_extended, url, prepare=False), partial(_extended, url, binary=True)])


def through_mysql(folder: Path) -> None:
    """Send statements as text, and prepared."""
    with our_server(folder, for_mysql=True) as (url, _):
        text, prepared = (partial(_mysql, url, prepared=choice) for choice in (False, True))
        execute = text()
        _create(execute, "bigint AUTO_INCREMENT", partial(_insert, execute))
        _run([text, prepared, prepared])


def _use_rows(db: au.Cluster, seed: int) -> None:
    dice, riders, waypoints = Random(seed), db.table("riders"), db.table("waypoints")

    def work(transaction: au.Transaction) -> None:
        rider, ride = dice.randrange(rentals.RIDERS), dice.getrandbits(60)
        list(transaction.range(riders, rider, rider + 10))
        transaction.update(riders, rider, points=au.col("points") + 1)
        transaction.insert_many(waypoints, [{"ride": ride, "step": step, "x": 0.5, "y": 1.5} for step in range(4)])

    for _ in range(ROUNDS * 4):
        db.run(work)
        with db.transaction() as transaction:
            transaction.insert(waypoints, {"ride": dice.getrandbits(60), "step": 0, "x": 0.5, "y": 1.5})
        rider = dice.randrange(rentals.RIDERS)
        db.get(riders, rider)
        db.sql("SELECT name, credit FROM riders WHERE email = $1", [rentals.email_of(rider)]).to_list()


def through_library(folder: Path) -> None:
    """Use the row API on the cluster of `through_postgresql`, with a cache that is too small for it."""
    with au.open(folder, cache_bytes=16 << 20) as db:
        _use_rows(db, THREADS)
        with ThreadPoolExecutor(THREADS) as threads:
            list(threads.map(partial(_use_rows, db), range(THREADS)))

"""What encryption at rest costs `aurora-engine serve`: pgbench, and TPC-H Q1 and Q6 on cold caches."""

from __future__ import annotations

import os
from functools import partial
from typing import TYPE_CHECKING, Any

import psycopg

import aurora_engine as au
from benches.measure import in_turns
from benches.peers.servers import our_server, pgbench, transaction_rate
from benches.queries import timed
from benches.report import Budget, Row
from benches.tpch import generate_files
from benches.tpch_sql import KEYS, QUERIES, same_rows

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator
    from pathlib import Path

    from benches.groups import Context

GROUP = "serve_encryption"
CLIENTS = 16
FLOOR = Budget(">=", 0.85)
PEER = "no encryption"
COLD_RUNS = 3
"""For each round, because a single cold query is short."""


def _pgbench(context: Context, flag: str) -> Row:
    def filled(url: str) -> Callable[[], float]:
        pgbench(url, "--initialize", f"--scale={context.scaled(CLIENTS)}")
        return partial(transaction_rate, url, context.server_seconds, CLIENTS)

    with (
        our_server(context.folder / "pgbench-encrypted", flag) as (encrypted, _),
        our_server(context.folder / "pgbench-plain") as (plain, _),
    ):
        what = f"encryption at rest, under pgbench with {CLIENTS} clients"
        return in_turns(GROUP, what, "/s", filled(encrypted), (PEER, filled(plain), FLOOR), context.rounds)


def _evict(folder: Path) -> None:
    """Drop a closed cluster's files from the page cache."""
    for path in filter(lambda path: path.is_file(), folder.rglob("*")):
        with path.open("rb") as file:
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def _cold_rate(number: int, answers: list[Any], folder: Path, *flags: str) -> float:
    """Start a server on cold caches, and return how often a minute it would answer its first query."""
    _evict(folder)
    with our_server(folder, *flags) as (url, _), psycopg.connect(url, autocommit=True) as connection:
        return 60 / timed(lambda: answers.append(connection.execute(QUERIES[number]).fetchall()))


def _cold_queries(context: Context, key: bytes, flag: str) -> Iterator[Row]:
    lineitem = generate_files(["lineitem"], context.folder, context.scale)["lineitem"]
    encrypted, plain = context.folder / "tpch-encrypted", context.folder / "tpch-plain"
    for folder, its_key in ((encrypted, key), (plain, None)):
        with au.open(folder, encryption_key=its_key) as db:
            db.load("lineitem", lineitem, key=KEYS["lineitem"], show_progress=False)
    for number in (1, 6):
        answers: list[Any] = []
        ours, theirs = (
            partial(_cold_rate, number, answers, encrypted, flag),
            partial(_cold_rate, number, answers, plain),
        )
        what = f"encryption at rest, TPC-H Q{number} at scale {context.scale:g}, cold"
        row = in_turns(GROUP, what, "/min", ours, (PEER, theirs, FLOOR), COLD_RUNS * context.rounds)
        if not all(same_rows(answer, answers[0]) for answer in answers):
            raise AssertionError(f"the answer to Q{number} differs with encryption")
        yield row


def run(context: Context) -> Iterator[Row]:
    """Give an encrypted and a plain cluster the same data, and let them take turns."""
    key, key_file = os.urandom(32), context.folder / "key"
    key_file.write_bytes(key)
    flag = f"--encryption-key-file={key_file}"
    yield _pgbench(context, flag)
    yield from _cold_queries(context, key, flag)

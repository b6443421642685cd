"""Copies tables from a snapshot of the source.

Each table commits with the position of its snapshot, and the applier leaves its earlier changes out. So a crash costs
only the tables that were not finished, and those get a new snapshot.
"""

from __future__ import annotations

import json
import os
from collections import defaultdict
from collections.abc import Callable, Iterable
from concurrent.futures import FIRST_EXCEPTION, ThreadPoolExecutor, wait
from contextlib import suppress
from dataclasses import dataclass
from queue import Empty, SimpleQueue

from aurora_engine import _engine
from aurora_engine.exceptions import AuroraError, Deadlock, ReplicationStopped
from aurora_engine.replication.links import LinkError
from aurora_engine.replication.postgres.source import Snapshot, literal, quoted, rows, snapshot, value
from aurora_engine.replication.postgres.subscription import Changes, Subscription

_WORKERS_MAX = 4
_WATCH_S = 0.1
_GENERATED_COLUMNS_SINCE = 18

Name = tuple[str, str]
Watch = Callable[[int, int], None]
"""Gets the rows that are copied, and about how many there are. An exception ends the copy."""


class RewrittenError(LinkError):
    """A table was emptied or rewritten after the snapshot, which then no longer has its rows."""


@dataclass(frozen=True, slots=True)
class Published:
    """What the publications have of a table."""

    name: Name
    oid: int
    is_partitioned: bool
    columns: list[str]
    condition: str | None
    rows: int
    """The source's estimate."""
    pages: int

    def copy(self, link: _engine.PostgresLink, at: int, batch: _engine.SubscriptionBatch) -> None:
        """Adds its rows to the table here. ``link`` sees the snapshot of the position ``at``."""
        table = f"{'' if self.is_partitioned else 'ONLY '}{quoted(*self.name)}"
        condition = "" if self.condition is None else f" WHERE {self.condition}"
        query = f"SELECT {', '.join(map(quoted, self.columns))} FROM {table}{condition}"
        try:
            # The lock lasts, so nothing can rewrite the table after the test.
            link.query(f"SELECT FROM {table} LIMIT 0")
            if value(link, _REWRITTEN.format(oid=self.oid)) != "0":
                raise RewrittenError(f"table {'.'.join(self.name)} was rewritten during its copy")
            batch.copy(link, f"COPY ({query}) TO STDOUT", at, (*self.name, self.columns))
        except AuroraError as error:
            error.add_note(f"in the copy of table {'.'.join(self.name)}")
            raise


# A snapshot has the old row of pg_class, while the function tells the present file.
_REWRITTEN = """
    SELECT count(*) FROM pg_class c WHERE c.relkind = 'r' AND c.relfilenode <> pg_relation_filenode(c.oid)
        AND c.oid IN (SELECT {oid}::oid UNION ALL SELECT relid::oid FROM pg_partition_tree({oid}::oid::regclass))
"""
_PUBLISHED = """
    SELECT t.schemaname, t.tablename, c.oid, c.relkind, c.reltuples::int8, c.relpages, to_json(t.attnames), t.rowfilter
    FROM pg_publication_tables t JOIN pg_namespace n ON n.nspname = t.schemaname
        JOIN pg_class c ON c.relnamespace = n.oid AND c.relname = t.tablename
    WHERE t.pubname IN ({names})
"""


def published(link: _engine.PostgresLink, subscription: Subscription, names: Iterable[Name]) -> list[Published]:
    """Describes tables, the largest first."""
    generated: set[tuple[str, ...]] = set()
    # Earlier versions list them although they never send them. A mirror computes them itself.
    if link.version < _GENERATED_COLUMNS_SINCE or subscription.digest is not None:
        text = "SELECT attrelid, attname FROM pg_attribute WHERE attgenerated IN ('s', 'v')"
        generated = set(map(tuple, rows(link, text)))
    entries = defaultdict(list)
    for schema, table, *rest in rows(link, _PUBLISHED.format(names=", ".join(map(literal, subscription.publications)))):
        entries[schema, table].append(rest)
    found = []
    for name in names:
        if not entries[name]:
            message = f"table {'.'.join(name)} is no longer published; run ALTER SUBSCRIPTION ... REFRESH PUBLICATION"
            raise ReplicationStopped(message, position=None)
        oid, kind, count, pages, *_ = entries[name][0]
        lists = {tuple(of for of in json.loads(one[4] or "[]") if (oid, of) not in generated) for one in entries[name]}
        if len(lists) > 1:
            message = f"cannot use different column lists for table {'.'.join(name)} in different publications"
            raise ReplicationStopped(message, position=None)
        filters = [one[5] for one in entries[name]]
        condition = " OR ".join(f"({of})" for of in filters) if all(filters) else None
        found.append(Published(name, int(oid), kind == "p", [*lists.pop()], condition, max(0, int(count)), int(pages)))
    return sorted(found, key=lambda table: -table.pages)


def copy_uncopied(subscription: Subscription, expected: Changes, watch: Watch) -> None:
    """Copies the tables that wait for it, each in a transaction that commits if the entries are as expected."""
    workers = min(_WORKERS_MAX, max(2, len(os.sched_getaffinity(0))))
    while names := subscription.uncopied_tables():
        with snapshot(subscription.connect) as taken:
            with taken.link() as link:
                tables = published(link, subscription, names)
            try:
                _copy_all(subscription, (taken, tables), expected, watch, workers)
            except Deadlock:
                # Foreign keys that form a cycle make the loads of their tables wait for each other.
                if workers == 1:
                    raise
                workers = 1


def _copy_all(
    subscription: Subscription, what: tuple[Snapshot, list[Published]], expected: Changes, watch: Watch, workers: int
) -> None:
    taken, tables = what
    waiting: SimpleQueue[Published] = SimpleQueue()
    links: list[_engine.PostgresLink] = []
    for table in tables:
        waiting.put(table)

    def work() -> None:
        with taken.link() as link, suppress(Empty):
            links.append(link)
            while True:
                # The table then stays uncopied, and gets the next snapshot.
                with suppress(RewrittenError):
                    table = waiting.get_nowait()
                    with subscription.batch() as batch:
                        if subscription.digest is not None:
                            # A read-only cluster can number rows without a key only in a table that is new.
                            batch.query(f"TRUNCATE {quoted(*table.name)}")
                        table.copy(link, taken.lsn, batch)
                        batch.commit(subscription.named(expected), [])

    calls = [_engine.Cancellable(work) for _ in tables[:workers]]
    with ThreadPoolExecutor(len(calls), "aurora-copy") as pool:
        try:
            running = {pool.submit(call.run) for call in calls}
            while running:
                done, running = wait(running, _WATCH_S, FIRST_EXCEPTION)
                for future in done:
                    future.result()
                watch(sum(link.copied_rows for link in links), sum(table.rows for table in tables))
        finally:
            for call in calls:
                call.cancel()

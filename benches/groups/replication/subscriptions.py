"""How fast a subscription copies and applies, beside PostgreSQL 18 as the subscriber of the same source."""

from __future__ import annotations

import time
from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING

import psycopg

from benches.measure import in_turns
from benches.peers.servers import Postgres18, execute, new_database, our_server, pgbench
from benches.queries import timed
from benches.report import Budget
from benches.reporting import copy_csv, write_csv
from benches.tpch import generate_files
from benches.tpch_sql import KEYS

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from benches.groups import Context
    from benches.report import Row

GROUP = "subscriptions"
SCALE = CLIENTS = 16
BACKLOG = 200_000
ORDERS, ORDER_BACKLOG = 100_000, 10_000
ROUNDS_MAX = 3
POLL_S = 0.02

ORDER_TABLE = """
    create table orders (
        id bigint primary key, customer integer not null, code uuid not null unique, status text not null,
        total numeric(12, 2) not null, placed timestamptz not null, tags text[], details jsonb, note text
    );
    create index on orders (customer, placed);
    create index on orders (status)
"""
NEW_ORDERS = """
    insert into orders select n, n::bigint * 7919 % 50021, md5(n::text)::uuid, 'new', n % 9973 / 7.0,
        timestamptz '2025-01-01 00:00+00' + n * interval '1 s', array['web', 'tag' || n % 10],
        jsonb_build_object('items', n % 5, 'city', 'city ' || n % 300, 'gift', n % 9 = 0), repeat(md5(n::text), 20)
    from generate_series({}, {}) n
"""


@dataclass(frozen=True)
class Backlog:
    """Tables that begin equal on all servers, and the transactions that the source then commits."""

    what: str
    tables: tuple[str, ...]
    fill: Callable[[str], object]
    write: Callable[[str], int]
    """Returns the number of transactions."""
    floor: float


def _bank(context: Context) -> Backlog:
    def write(url: str) -> int:
        each = max(context.scaled(BACKLOG) // CLIENTS, 1)
        pgbench(url, "--no-vacuum", f"--client={CLIENTS}", "--jobs=2", f"--transactions={each}")
        return each * CLIENTS

    def fill(url: str) -> None:
        pgbench(url, "--initialize", f"--scale={context.scaled(SCALE)}")

    tables = tuple(f"pgbench_{name}" for name in ("accounts", "branches", "tellers", "history"))
    return Backlog("pgbench's transactions", tables, fill, write, 1.5)


def _orders(context: Context, identity: str) -> Backlog:
    """Each transaction inserts ten rows of about 800 bytes, and changes ten others and deletes two."""
    rows, count = context.scaled(ORDERS), context.scaled(ORDER_BACKLOG)

    def fill(url: str) -> None:
        execute(url, f"{ORDER_TABLE}; alter table orders replica identity {identity}")
        execute(url, NEW_ORDERS.format(1, rows))

    def write(url: str) -> int:
        insert = NEW_ORDERS.format(f"{rows} + 10 * i + 1", f"{rows} + 10 * i + 10")
        execute(
            url,
            f"""do $$ begin for i in 0..{count - 1} loop
                {insert};
                update orders set status = 'paid', total = total + 1 where id = any (array(
                    select (10 * i + k)::bigint * 7919 % {rows} + 1 from generate_series(0, 9) k));
                delete from orders where id in (2 * i + 1, 2 * i + 2);
                commit;
            end loop; end $$""",
        )
        return count

    what = f"transactions of 22 wide rows with four indexes, replica identity {identity}"
    return Backlog(what, ("orders",), fill, write, 1)


def _checksums(url: str, tables: tuple[str, ...]) -> list[object]:
    hashes = "sum(('x' || left(md5(t::text), 15))::bit(60)::int8)::text"
    return [execute(f"{url}?options=-cTimeZone%3DUTC", f"select {hashes} from {table} t") for table in tables]


def _subscribe(url: str, source: str, options: str, has_ended: str) -> float:
    """Return the seconds from `CREATE SUBSCRIPTION` until a query returns true, and drop the subscription."""
    with psycopg.connect(url, autocommit=True) as connection:

        def follow() -> None:
            create = f"create subscription turn connection '{source}' publication everything"
            connection.execute(f"{create} with (disable_on_error, {options})".encode())
            poll = f"select ({has_ended}), subenabled from pg_subscription".encode()
            while (found := connection.execute(poll).fetchone()) != (True, True):
                if found != (False, True):
                    raise RuntimeError("the subscription has stopped")
                time.sleep(POLL_S)

        seconds = timed(follow)
        connection.execute("drop subscription turn")
    return seconds


def _settle(url: str) -> None:
    """No turn pays for the writes that came before it."""
    execute(url, "checkpoint")


def _clear(server: str) -> None:
    """A server would otherwise vacuum or compact its tables during the other one's turn."""
    _settle(new_database(server))


def _apply(context: Context, urls: tuple[str, str, str], backlog: Backlog) -> Row:
    source, ours, peer = new_database(urls[0]), *urls[1:]
    backlog.fill(source)
    execute(source, "create table ended (id integer primary key); create publication everything for all tables")
    execute(source, "select pg_create_logical_replication_slot('start', 'pgoutput')")
    count = backlog.write(f"{source}?options=-csynchronous_commit%3Doff")
    execute(source, "insert into ended values (1)")
    expected = _checksums(source, backlog.tables)
    _settle(source)

    def rate(server: str) -> float:
        backlog.fill(url := new_database(server))
        execute(url, "create table ended (id integer primary key)")
        execute(source, "select pg_copy_logical_replication_slot('start', 'turn')")
        _settle(url)
        seconds = _subscribe(url, source, "create_slot = false, copy_data = false", "exists (select from ended)")
        if _checksums(url, backlog.tables) != expected:
            raise AssertionError("the subscriber's rows differ from the source's")
        _clear(server)
        return count / seconds

    theirs, rounds = ("PostgreSQL", partial(rate, peer), Budget(">=", backlog.floor)), min(context.rounds, ROUNDS_MAX)
    what = f"applying a backlog of {backlog.what}"
    return in_turns(GROUP, what, "/s", partial(rate, ours), theirs, rounds, warm_up=False)


def _first_copy(context: Context, urls: tuple[str, str, str]) -> Row:
    source, ours, peer = new_database(urls[0]), *urls[1:]
    files = generate_files(KEYS, context.folder, context.scale)
    columns = {table: write_csv(file) for table, file in files.items()}
    with psycopg.connect(source, autocommit=True) as connection:
        for table, file in files.items():
            copy_csv(connection, table, columns[table], file)
        connection.execute("create publication everything for all tables")
        connection.execute("vacuum (freeze, analyze)")
    counts = f"select {' || '.join(f'(select count(*) from {table}) || chr(32)' for table in files)}"
    expected = execute(source, counts)
    _settle(source)

    def seconds(server: str) -> float:
        url = new_database(server)
        for table in files:
            execute(url, f"create table {table} ({columns[table]}, primary key ({', '.join(KEYS[table])}))")
        _settle(url)
        copied = "select bool_and(srsubstate in ('s', 'r')) from pg_subscription_rel"
        taken = _subscribe(url, source, "copy_data = true", copied)
        if execute(url, counts) != expected:
            raise AssertionError("the subscriber has other numbers of rows than the source")
        _clear(server)
        return taken

    theirs, rounds = ("PostgreSQL", partial(seconds, peer), Budget("<=", 0.8)), min(context.rounds, ROUNDS_MAX)
    what = f"the first copy of TPC-H at scale {context.scale:g}"
    return in_turns(GROUP, what, "s", partial(seconds, ours), theirs, rounds, warm_up=False)


def run(context: Context) -> Iterator[Row]:
    """Each turn subscribes in a new database, with the default options. Only our commits then wait for the disk."""
    folders = context.folder, context.folder / "source"
    folders[1].mkdir()
    for folder in folders:
        folder.chmod(0o755)
    with (
        Postgres18(folders[1], "wal_level=logical") as source,
        our_server(context.folder / "ours") as (ours, _),
        Postgres18(context.folder) as peer,
    ):
        urls = source.url, ours, peer.url
        for backlog in (_bank(context), _orders(context, "default"), _orders(context, "full")):
            yield _apply(context, urls, backlog)
        yield _first_copy(context, urls)

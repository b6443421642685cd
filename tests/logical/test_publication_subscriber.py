"""A real PostgreSQL subscribes to our publications."""

import contextlib
import itertools
import random
import threading
from collections.abc import Iterator
from pathlib import Path

import psycopg
import pytest

import aurora_engine as au
from tests.logical.consumers import ServerProcess, Subscriber, rows_as_text, subscriber, value
from tests.server.running import Running, serving
from tests.support import count, eventually

STRICT = "disable_on_error = true"


@pytest.fixture(scope="module")
def running_subscriber() -> Iterator[Subscriber]:
    with subscriber() as running:
        yield running


@pytest.fixture
def there(running_subscriber: Subscriber) -> Iterator[Subscriber]:
    yield running_subscriber
    if running_subscriber.run("TABLE pg_subscription"):
        running_subscriber.run("ALTER SUBSCRIPTION copy DISABLE; ALTER SUBSCRIPTION copy SET (slot_name = NONE)")
        running_subscriber.run("DROP SUBSCRIPTION copy")
    running_subscriber.run("DROP SCHEMA public CASCADE; CREATE SCHEMA public")


@pytest.fixture
def served() -> Iterator[Running]:
    with au.open(memory=True) as db, serving(db) as running:
        yield running


@pytest.fixture
def here(served: Running) -> Iterator[psycopg.Connection]:
    with served.connect() as connection:
        yield connection


def define(here: psycopg.Connection, there: Subscriber, text: str) -> None:
    here.execute(text)
    there.run(text)


def assert_same(here: psycopg.Connection, there: Subscriber, *tables: str) -> None:
    there.catch_up(here)
    for table in tables:
        assert there.rows(f"TABLE {table}") == rows_as_text(here, f"TABLE {table}"), table


@contextlib.contextmanager
def transfers(source: ServerProcess) -> Iterator[list[int]]:
    """Moves money in the background, and journals it in a table that would show a commit twice. Yields the count."""
    done, stop, chance = [0], threading.Event(), random.Random(1)

    def work() -> None:
        while not stop.wait(0.01):
            with contextlib.suppress(psycopg.OperationalError), source.connect() as connection:
                while not stop.wait(0.002):
                    one, other = chance.sample(range(500), 2)
                    with connection.transaction():
                        connection.execute("UPDATE accounts SET balance = balance - 1 WHERE id = %s", [one])
                        connection.execute("UPDATE accounts SET balance = balance + 1 WHERE id = %s", [other])
                        connection.execute("INSERT INTO journal VALUES (%s, %s)", [one, other])
                    done[0] += 1

    thread = threading.Thread(target=work)
    thread.start()
    try:
        yield done
    finally:
        stop.set()
        thread.join()


def test_it_follows_under_load_through_a_crash_of_each_side(tmp_path: Path, there: Subscriber) -> None:
    with ServerProcess(tmp_path) as source:
        with source.connect() as here:
            define(here, there, "CREATE TABLE accounts (id int PRIMARY KEY, balance int)")
            define(here, there, "CREATE TABLE journal (payer int, payee int)")
            here.execute("INSERT INTO accounts SELECT n, 100 FROM generate_series(0, 499) n")
            here.execute("CREATE PUBLICATION bank FOR TABLE accounts, journal")
        with transfers(source) as done:
            for event in (lambda: there.subscribe(source.url, "bank"), there.await_copies, source.crash, there.crash):
                event()
                eventually(lambda goal=done[0] + 30: done[0] >= goal)
                assert there.run("SELECT sum(balance) FROM accounts") in ([(None,)], [(50_000,)])
        with source.connect() as here:
            assert_same(here, there, "accounts", "journal")
            confirmed = "SELECT confirmed_flush_lsn = pg_current_wal_lsn() FROM pg_replication_slots"
            eventually(lambda: here.execute(confirmed).fetchall() == [(True,)], every_s=0.05)
            assert value(here, "SELECT application_name FROM pg_stat_replication WHERE pid > 0") == "copy"
            there.run("DROP SUBSCRIPTION copy")
            assert value(here, "SELECT count(*) FROM pg_replication_slots") == 0


def test_row_filters_and_column_lists(served: Running, here: psycopg.Connection, there: Subscriber) -> None:
    here.execute("CREATE TABLE t (id int, region text, n int, secret text, PRIMARY KEY (id, region))")
    here.execute("INSERT INTO t VALUES (1, 'eu', 0, 'x'), (2, 'us', 0, 'x'), (30, 'us', 0, 'x')")
    here.execute("CREATE PUBLICATION eu FOR TABLE t (id, region, n) WHERE (upper(region) = 'EU')")
    here.execute("CREATE PUBLICATION high FOR TABLE t (region, id, n) WHERE (id >= 30)")
    there.run("CREATE TABLE t (n int, id int, region text, PRIMARY KEY (id, region))")
    there.subscribe(served.url(), "eu, high", STRICT)
    there.await_copies()
    here.execute("INSERT INTO t VALUES (3, 'eu', 0, 'x'), (4, 'us', 0, 'x'), (40, 'us', 0, 'x')")
    here.execute("UPDATE t SET region = CASE id WHEN 1 THEN 'us' ELSE 'eu' END WHERE id < 3")
    here.execute("UPDATE t SET n = id")
    here.execute("DELETE FROM t WHERE id IN (4, 30)")
    there.catch_up(here)
    assert there.rows("SELECT id, region, n FROM t") == [("(2,eu,2)",), ("(3,eu,3)",), ("(40,us,40)",)]


@pytest.mark.parametrize("via_root", [False, True])
def test_partitions(served: Running, here: psycopg.Connection, there: Subscriber, via_root: bool) -> None:
    root = "CREATE TABLE t (id int PRIMARY KEY, word text)"
    leaves = """
        CREATE TABLE low PARTITION OF t FOR VALUES FROM (0) TO (10);
        CREATE TABLE high (word text, id int PRIMARY KEY);
        ALTER TABLE t ATTACH PARTITION high FOR VALUES FROM (10) TO (20)"""
    here.execute(f"{root} PARTITION BY RANGE (id); {leaves}; INSERT INTO t VALUES (1, 'a'), (11, 'b')")
    there.run(root if via_root else f"{root} PARTITION BY RANGE (id); {leaves}")
    here.execute(f"CREATE PUBLICATION p FOR TABLE t WITH (publish_via_partition_root = {via_root})")
    there.subscribe(served.url(), "p", STRICT)
    there.await_copies()
    for text in (
        "INSERT INTO t VALUES (2, 'c'), (12, 'd'); UPDATE t SET id = 13 WHERE id = 1; DELETE FROM high WHERE id = 11",
        "BEGIN; TRUNCATE t; INSERT INTO t SELECT n, 'c' FROM generate_series(2, 9) n; COMMIT",
    ):
        here.execute(text)
        assert_same(here, there, "t")


def test_a_rewrite_sends_nothing(served: Running, here: psycopg.Connection, there: Subscriber) -> None:
    define(
        here, there, "CREATE TABLE parent (id int PRIMARY KEY, n text); CREATE TABLE child (id int REFERENCES parent)"
    )
    here.execute("INSERT INTO parent VALUES (1, '5'); CREATE PUBLICATION p FOR ALL TABLES")
    there.subscribe(served.url(), "p", STRICT)
    there.await_copies()
    define(here, there, "ALTER TABLE parent ALTER n TYPE int USING n::int")
    here.execute("INSERT INTO parent VALUES (2, 6)")
    assert_same(here, there, "parent")


def test_a_table_without_identity_follows_other_interfaces(
    served: Running, here: psycopg.Connection, there: Subscriber
) -> None:
    define(here, there, "CREATE TABLE p (id int PRIMARY KEY); CREATE TABLE c (id int REFERENCES p ON DELETE CASCADE)")
    here.execute(
        "INSERT INTO p VALUES (1), (2); INSERT INTO c VALUES (1), (1), (2); CREATE PUBLICATION p FOR ALL TABLES"
    )
    there.subscribe(served.url(), "p", STRICT)
    there.await_copies()
    with pytest.raises(psycopg.errors.ObjectNotInPrerequisiteState, match="does not have a replica identity"):
        here.execute("DELETE FROM c")
    here.execute("DELETE FROM p WHERE id = 1")
    assert_same(here, there, "p", "c")


# Each type with an expression that gives one of its values for the integer n.
TYPES = {
    "bigint": "n * 1234567891",
    "numeric": "n / 7.0",
    "numeric(12, 2)": "n / 3.0",
    "float8": "n / 3.0::float8",
    "bool": "n % 2 = 0",
    "text": "repeat('ä' || n, (n % 4) * (n % 1500))",
    "char(12)": "n",
    "bytea": "sha256(n::text::bytea)",
    "date": "date '2000-01-01' + n % 9000",
    "timestamptz": "to_timestamp(n * 1000.5)",
    "interval": "n * interval '1 day 1 second'",
    "uuid": "md5(n::text)::uuid",
    "jsonb": "jsonb_build_object('n', n)",
    "int[]": "ARRAY[n, NULL]",
    "mood": "(enum_range(NULL::mood))[1 + n % 2]",
    "small": "n % 100",
    "int4range": "int4range(n, n + 2)",
}
IDENTITIES = {
    "id int PRIMARY KEY, code int NOT NULL UNIQUE": "DEFAULT",
    "id numeric PRIMARY KEY, code int NOT NULL UNIQUE": "DEFAULT",
    "id int NOT NULL, code int NOT NULL UNIQUE": "USING INDEX {table}_code_key",
    "id int, code int": "FULL",
}


class RandomTable:
    """Its columns ``id`` and ``code`` are unique, and the others random."""

    def __init__(self, name: str, chance: random.Random) -> None:
        self.name, self.chance, self.numbers = name, chance, itertools.count(1)
        self.columns = {f"c{number}": chance.choice(list(TYPES)) for number in range(chance.randrange(1, 5))}
        keys, identity = chance.choice(list(IDENTITIES.items()))
        columns = ", ".join(f"{column} {kind}" for column, kind in self.columns.items())
        identity = identity.format(table=name)
        self.definition = f"CREATE TABLE {name} ({keys}, {columns}); ALTER TABLE {name} REPLICA IDENTITY {identity}"

    def add_column(self) -> str:
        column = f"c{len(self.columns)}"
        self.columns[column] = self.chance.choice(list(TYPES))
        return f"ALTER TABLE {self.name} ADD {column} {self.columns[column]}"

    def _value(self, column: str) -> str:
        kind = self.columns[column]
        return f"CASE WHEN n % 5 > 0 THEN ({TYPES[kind]})::{kind} END"

    def change(self) -> str:
        chance, table, first = self.chance, self.name, next(self.numbers) * 2000
        some, column = f"id % {chance.randrange(2, 9)} = {chance.randrange(2)}", chance.choice(list(self.columns))
        rows, values = chance.choice([1, 3, 20, 20, 1100]), ", ".join(map(self._value, self.columns))
        pair = f"(SELECT min(code) AS low, max(code) AS high FROM {table})"
        statements = {
            f"INSERT INTO {table} SELECT n, n, {values} FROM generate_series({first}, {first + rows - 1}) n": 8,
            f"UPDATE {table} SET {column} = {self._value(column)} FROM (SELECT {first + 1} AS n) v WHERE {some}": 5,
            f"UPDATE {table} SET id = -id WHERE {some}": 2,
            # The lowest and the highest code change places.
            f"""CREATE TEMP TABLE pair AS {pair};
                UPDATE {table} SET code = -code FROM pair WHERE code IN (low, high);
                UPDATE {table} SET code = low + high + code FROM pair WHERE code < 0; DROP TABLE pair""": 2,
            f"DELETE FROM {table} WHERE {some}": 4,
            f"TRUNCATE {table}": 1,
        }
        return chance.choices(list(statements), list(statements.values()))[0]


@pytest.mark.parametrize("seed", range(int(count(quick=1, full=8))))
def test_random_schemas_and_changes_with_kills(tmp_path: Path, there: Subscriber, seed: int) -> None:
    chance = random.Random(seed)
    tables = [RandomTable(f"t{number}", chance) for number in range(3)]
    with ServerProcess(tmp_path) as source:
        with source.connect() as here:
            define(here, there, "CREATE TYPE mood AS ENUM ('calm', 'glad'); CREATE DOMAIN small AS int")
            for table in tables:
                define(here, there, table.definition)
                here.execute(table.change())
            here.execute("CREATE PUBLICATION p FOR ALL TABLES")
        there.subscribe(source.url, "p", f"binary = {seed % 2 == 1}")
        for _ in range(3):
            with source.connect() as here:
                for _ in range(8):
                    with here.transaction(force_rollback=chance.random() < 0.1):
                        for table in chance.choices(tables, k=chance.randrange(1, 4)):
                            here.execute(table.change())
                there.await_copies()
                added = chance.choice(tables).add_column()
                there.run(added)
                here.execute(added)
            chance.choice([source.crash, there.crash])()
        with source.connect() as here:
            assert_same(here, there, *(table.name for table in tables))
    conflicts = "SELECT confl_insert_exists + confl_update_exists + confl_update_missing + confl_delete_missing"
    assert there.run(f"{conflicts} FROM pg_stat_subscription_stats") == [(0,)]

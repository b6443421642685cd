"""Random schemas and changes at a real PostgreSQL, while both sides are killed.

``AURORA_SUBSCRIPTION_SEED`` sets the first seed.
"""

import contextlib
import os
import random
import signal
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import psycopg
import pytest

import aurora_engine as au
from tests.logical.source import Source, assert_equal, query_of, subscribe
from tests.support import count

FIRST_SEED = int(os.environ.get("AURORA_SUBSCRIPTION_SEED", "1"))
SEEDS = range(FIRST_SEED, FIRST_SEED + int(count(quick=1, full=6)))
KILLS = int(count(quick=3, full=8))

# For each type, the value that stands for the integer `n`. Those of the keys differ for each.
KEYS = {
    "int": "n",
    "bigint": "n::int8 * 1000000007",
    "text": "'k' || n",
    "numeric": "n / 4.0",
    "uuid": "md5(n::text)::uuid",
    "timestamptz": "'2020-01-01 00:00+02'::timestamptz + n * interval '1.000001 s'",
}
VALUES = KEYS | {
    "bool": "n % 2 = 0",
    "float4": "(ARRAY['NaN', '-0', 'Infinity', '0.1'])[n % 4 + 1]::float4",
    "float8": "n / 7.0::float8",
    "numeric(12, 3)": "n / 3.0",
    "char(6)": "(n % 100)::text",
    "varchar(40)": r"E'tab\t line\n \\ é ' || n",
    "bytea": "decode(md5(n::text), 'hex')",
    "date": "'1999-12-31'::date + n % 999",
    "interval": "n * interval '1 mon -1 day 1.5 s'",
    "jsonb": "jsonb_build_object('n', n, 'a', ARRAY[1.50, NULL])",
    "json": "('{\"n\":  ' || n || '}')::json",
    "int[]": "ARRAY[n, NULL]",
    "int4range": "int4range(n, n + 5)",
    "inet": "'10.0.0.0/8'::inet + n",
    "mood": "(enum_range(NULL::mood))[n % 2 + 1]",
    "varchar": "(SELECT string_agg(md5((n + i)::text), '') FROM generate_series(1, 100) i)",
}
FOLLOW = "import sys, time, aurora_engine as au; db = au.open(sys.argv[1]); print(flush=True); time.sleep(600)"


class Table:
    def __init__(self, name: str, chance: random.Random) -> None:
        self.name, self.chance, self.next = name, chance, 0
        self.key = chance.choice(list(KEYS))
        self.columns = {f"c{at}": kind for at, kind in enumerate(chance.sample(list(VALUES), chance.randint(1, 5)))}
        self.identity = chance.choice(["DEFAULT", "DEFAULT", "FULL", "FULL without a key", f"USING INDEX {name}_k_key"])
        self.is_partitioned = self.identity == "DEFAULT" and self.key != "numeric" and chance.random() < 0.4

    def definition(self) -> list[str]:
        key = "" if "without" in self.identity else "NOT NULL UNIQUE" if "INDEX" in self.identity else "PRIMARY KEY"
        columns = ", ".join(f"{name} {kind}" for name, kind in self.columns.items())
        create = f"CREATE TABLE {self.name} (n int, k {self.key} {key}, {columns})"
        if not self.is_partitioned:
            return [create, f"ALTER TABLE {self.name} REPLICA IDENTITY {self.identity.removesuffix(' without a key')}"]
        part = f"CREATE TABLE {self.name}_{{0}} PARTITION OF {self.name} FOR VALUES WITH (MODULUS 2, REMAINDER {{0}})"
        return [f"{create} PARTITION BY HASH (k)", part.format(0), part.format(1)]

    def value(self, kind: str) -> str:
        """A null now and then, and otherwise one that depends on the row."""
        shifted = f"(SELECT {VALUES[kind]} FROM (SELECT n + {self.chance.randrange(99)}) shifted (n))"
        return f"CASE WHEN n % 7 <> {self.chance.randrange(7)} THEN {shifted} END"

    def insert(self) -> str:
        first, self.next = self.next, self.next + self.chance.choice([1, 3, 10, 120])
        values = ", ".join(map(self.value, self.columns.values()))
        numbers = f"generate_series({first}, {self.next - 1}) n"
        names = ", ".join(self.columns)
        return f"INSERT INTO {self.name} (n, k, {names}) SELECT n, {KEYS[self.key]}, {values} FROM {numbers}"

    def change(self) -> str:
        chance = self.chance
        some, column = f"n % 23 = {chance.randrange(23)}", chance.choice(list(self.columns))
        moved = f"(SELECT {KEYS[self.key]} FROM (SELECT n + {chance.randrange(1, 999)} * 100000) moved (n))"
        return chance.choices(
            [
                self.insert,
                lambda: f"UPDATE {self.name} SET {column} = {self.value(self.columns[column])} WHERE {some}",
                lambda: f"UPDATE {self.name} SET k = {moved} WHERE {some}",
                lambda: f"DELETE FROM {self.name} WHERE {some}",
                lambda: f"TRUNCATE {self.name}",
            ],
            [8, 8, 3, 4, 1],
        )[0]()

    def alter(self) -> str:
        chance, column = self.chance, self.chance.choice(list(self.columns))
        new, kind = f"c{chance.randrange(10**6)}", chance.choice(list(VALUES))
        match chance.randrange(4):
            case 0 if len(self.columns) > 1:
                del self.columns[column]
                return f"ALTER TABLE {self.name} DROP {column}"
            case 1:
                self.columns[new] = self.columns.pop(column)
                return f"ALTER TABLE {self.name} RENAME {column} TO {new}"
            case 2:
                self.columns[column] = kind
                value = VALUES["text" if kind == "varchar" else kind]
                return f"ALTER TABLE {self.name} ALTER {column} TYPE {kind} USING {value}"
            case _:
                self.columns[new] = "int"
                return f"ALTER TABLE {self.name} ADD {new} int DEFAULT {chance.choice(['NULL', '7'])}"


def write(source: Source, tables: list[Table], chance: random.Random) -> None:
    with source.connect() as connection:
        for _ in range(10):
            with connection.transaction():
                for _ in range(chance.randint(1, 5)):
                    with connection.transaction() as savepoint:
                        connection.execute(chance.choice(tables).change())
                        if chance.random() < 0.15:
                            raise psycopg.Rollback(savepoint)
                if chance.random() < 0.1:
                    raise psycopg.Rollback


@contextlib.contextmanager
def following(directory: Path) -> Iterator[None]:
    """Opens a cluster in another process, and kills that afterwards."""
    with subprocess.Popen([sys.executable, "-c", FOLLOW, directory], stdout=subprocess.PIPE) as process:
        try:
            assert process.stdout.readline() == b"\n"
            yield
        finally:
            process.kill()


@pytest.mark.crash
@pytest.mark.parametrize("is_mirror", [False, True], ids=["subscription", "mirror"])
@pytest.mark.parametrize("seed", SEEDS)
def test_no_row_differs_and_nothing_stops(source, cluster_dir, seed, is_mirror):
    chance = random.Random(seed)
    tables = [Table(f"t{number}", chance) for number in range(5)]
    definitions = ["CREATE TYPE mood AS ENUM ('sad', 'ok')", *(text for of in tables for text in of.definition())]
    source.sql("; ".join(definitions))
    write(source, tables, chance)
    with au.open(cluster_dir) as db:
        if is_mirror:
            db.follow_postgres(source.url, database="aurora")
        else:
            for text in definitions:
                db.sql(text)
            via_root = chance.choice(["true", "false"])
            publish = f"FOR ALL TABLES WITH (publish_via_partition_root = {via_root})"
            subscribe(source, db, f"streaming = {chance.choice(['on', 'off'])}, disable_on_error", publish)
    for _ in range(KILLS):
        with following(cluster_dir):
            write(source, tables, chance)
            if is_mirror:
                source.sql(chance.choice(tables).alter())
                if chance.random() < 0.3:
                    tables.append(Table(f"t{len(tables)}", chance))
                    source.sql("; ".join(tables[-1].definition()))
            if chance.random() < 0.3:
                source.server.stop(chance.choice([signal.SIGINT, signal.SIGQUIT]))
                source.server.start()
            write(source, tables, chance)
    with au.open(cluster_dir) as db:
        if is_mirror:
            assert all(one.is_equal for one in db.compare_with_postgres())
        assert_equal(source, query_of(db), *(table.name for table in tables))
        errors = "SELECT apply_error_count + sync_error_count FROM pg_stat_subscription_stats"
        assert db.sql(errors).to_list() == [(0,)]

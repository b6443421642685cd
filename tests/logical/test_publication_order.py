"""The same transactions give the same list of changes as in PostgreSQL."""

import contextlib
import itertools
import random
from collections.abc import Iterator
from pathlib import Path

import psycopg
import pytest

import aurora_engine as au
from tests.logical.consumers import changes, create_slot
from tests.server.running import serving
from tests.sql import postgres
from tests.support import PATIENCE_S, count

SCHEMA = """
CREATE TABLE t (id int PRIMARY KEY, code int UNIQUE, n int DEFAULT 0 CHECK (n < 1000));
CREATE TABLE child (
    id int PRIMARY KEY, t int REFERENCES t ON DELETE CASCADE ON UPDATE CASCADE,
    code int REFERENCES t (code) ON DELETE SET NULL
);
CREATE TABLE split (id int PRIMARY KEY, n int) PARTITION BY RANGE (id);
CREATE TABLE low PARTITION OF split FOR VALUES FROM (MINVALUE) TO (5);
CREATE TABLE high PARTITION OF split DEFAULT;
CREATE SEQUENCE spacer;
CREATE TABLE watched (id int PRIMARY KEY, n int);
CREATE TABLE audit (what text, id int);
ALTER TABLE audit REPLICA IDENTITY FULL;
CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS $$
    BEGIN INSERT INTO audit VALUES (TG_WHEN || TG_OP, coalesce(NEW.id, OLD.id)); RETURN coalesce(NEW, OLD); END $$;
CREATE TRIGGER early BEFORE INSERT OR UPDATE OR DELETE ON watched FOR EACH ROW EXECUTE FUNCTION note();
CREATE TRIGGER late AFTER INSERT OR UPDATE OR DELETE ON watched FOR EACH ROW EXECUTE FUNCTION note();
CREATE PUBLICATION everything FOR ALL TABLES;
CREATE PUBLICATION roots FOR TABLE split, t WHERE (id > 3) WITH (publish_via_partition_root);
CREATE PUBLICATION updates FOR TABLE t, split WITH (publish = 'update');
CREATE PUBLICATION others FOR TABLES IN SCHEMA public WITH (publish = 'insert, delete');
"""
PUBLICATIONS = ["everything", "roots", "updates", "others"]
# In PostgreSQL a message has the LSN of the next record, and may swap places with it across subtransactions.
MESSAGE = "SELECT pg_logical_emit_message(true, '{}', ''), setval('spacer', 1)"
# SQL leaves the order of a statement's rows open, so the changes between two of these are sorted.
BORDER = MESSAGE.format("any order")

Pair = tuple[psycopg.Connection, psycopg.Connection]


@pytest.fixture(scope="module")
def reference() -> Iterator[postgres.Server]:
    with postgres.running_server(wal_level="logical") as server:
        yield server


@contextlib.contextmanager
def pair_of(db: au.Cluster, reference: postgres.Server) -> Iterator[Pair]:
    with reference.connect() as admin:
        admin.execute("DROP DATABASE IF EXISTS ordered WITH (FORCE)")
        admin.execute("CREATE DATABASE ordered")
    with serving(db) as served, served.connect() as ours, reference.connect("ordered") as theirs:
        for connection in (ours, theirs):
            connection.prepare_threshold = None
            connection.execute(SCHEMA)
            for slot in ("feed", *PUBLICATIONS):
                create_slot(connection, slot, "test_decoding" if slot == "feed" else "pgoutput")
        yield ours, theirs


@contextlib.contextmanager
def cluster(mode: str, folder: Path) -> Iterator[au.Cluster]:
    options = {"transaction_spill_bytes": 4096} if "spilling" in mode else {}
    if "member" not in mode:
        with au.open(memory=True, **options) as db:
            yield db
        return
    with (
        au.open(folder / "data", shared=True, lease=PATIENCE_S, **options),
        au.open(folder / "data", shared=True, **options) as member,
    ):
        yield member


def outcome(connection: psycopg.Connection, statement: str) -> str | None:
    """Runs a statement, which undoes only itself if it fails. Returns the class of its error."""
    if statement.startswith(("BEGIN", "COMMIT", "ROLLBACK", "SAVEPOINT", "RELEASE")):
        connection.execute(statement)
        return None
    try:
        connection.execute(f"SAVEPOINT own; {statement}; RELEASE own")
    except psycopg.Error as error:
        connection.execute("ROLLBACK TO own; RELEASE own")
        return error.sqlstate[:2]
    return None


def published(connection: psycopg.Connection, publication: str) -> list[bytes]:
    """The changes of ``pgoutput``, with the description of each table in place of its OID."""
    options = ["proto_version", "1", "publication_names", publication, "messages", "on"]
    query = "SELECT data FROM pg_logical_slot_get_binary_changes(%s, NULL, NULL, VARIADIC %s::text[])"
    found, described = [], {}
    for (data,) in connection.execute(query, [publication, options]):
        match data[:1]:
            case b"R":
                described[data[1:5]] = data[5:]
            case b"I" | b"U" | b"D":
                found.append(data[:1] + described[data[1:5]] + data[5:])
            case b"T":
                found.append(data[:6] + b"".join(described[data[at : at + 4]] for at in range(6, len(data), 4)))
            case b"M":
                found.append(data[:2] + data[10:])
            case kind:
                found.append(kind)
    return found


def settled(messages: list[bytes]) -> list[bytes]:
    found, is_open = [], False
    for is_border, group in itertools.groupby(messages, lambda message: b"any order" in message):
        part = list(group)
        if is_border:
            is_open ^= len(part) % 2 == 1
        else:
            found += sorted(part) if is_open else part
    return found


def assert_same_changes(pair: Pair) -> None:
    ours, theirs = (settled([line.encode() for line in changes(connection)]) for connection in pair)
    assert ours == theirs
    for publication in PUBLICATIONS:
        ours, theirs = (settled(published(connection, publication)) for connection in pair)
        assert ours == theirs, publication


def random_statement(chance: random.Random) -> str:
    key, other, n = chance.randrange(9), chance.randrange(9), chance.choice([1, 2, 3, 3, 1000])
    table, first = chance.choice(["t", "t", "split", "watched"]), chance.randrange(1, 50) * 100
    ordered = {
        f"INSERT INTO {table} (id, n) VALUES ({key}, {n})": 10,
        f"INSERT INTO {table} (id, n) VALUES ({key}, 1), ({other}, {n}) ON CONFLICT DO NOTHING": 3,
        f"INSERT INTO {table} (id, n) VALUES ({key}, {n}) ON CONFLICT (id) DO UPDATE SET n = excluded.n": 4,
        f"INSERT INTO {table} (id, n) SELECT {first} + {chance.choice('+-')}n, 1 FROM generate_series(1, 40) n": 2,
        f"INSERT INTO child SELECT {other}, id, code FROM t WHERE id = {key}": 5,
        f"UPDATE {table} SET n = {n} WHERE id = {key}": 8,
        f"UPDATE {table} SET n = n WHERE id = {key}": 2,
        f"UPDATE t SET code = {other} WHERE id = {key}": 4,
        f"UPDATE {chance.choice(['split', 'watched'])} SET id = {other} WHERE id = {key}": 4,
        f"DELETE FROM {chance.choice(['split', 'watched'])} WHERE id = {key}": 4,
        f"""MERGE INTO split USING (SELECT {key} AS id) v ON split.id = v.id WHEN MATCHED AND n = 3 THEN DELETE
            WHEN MATCHED THEN UPDATE SET id = {other} WHEN NOT MATCHED THEN INSERT VALUES (v.id, {n})""": 3,
        MESSAGE.format(key): 3,
        f"TRUNCATE {chance.choice(['split', 'low', 'watched, audit', 't CASCADE', 'child RESTART IDENTITY'])}": 2,
        f"ALTER TABLE {table} ALTER n TYPE {chance.choice(['int', 'bigint', 'numeric'])} USING n % 7": 2,
        f"ALTER TABLE {table} ADD extra int DEFAULT {key}": 1,
        f"ALTER TABLE {table} DROP extra": 1,
    }
    unordered = {
        f"UPDATE t SET id = {other} WHERE id = {key}": 4,
        f"DELETE FROM t WHERE id = {key}": 4,
        f"UPDATE {table} SET n = n + 1": 2,
        f"DELETE FROM {table} WHERE id > 50 OR id % 4 = {key}": 2,
        "UPDATE split SET id = -id WHERE id > 50": 1,
    }
    statements = ordered | {f"{BORDER}; {text}; {BORDER}": weight for text, weight in unordered.items()}
    return chance.choices(list(statements), list(statements.values()))[0]


def random_transaction(chance: random.Random) -> Iterator[str]:
    yield "BEGIN"
    savepoints = 0
    for _ in range(chance.choice([1, 3, 8, 20])):
        if chance.random() < 0.1:
            savepoints += 1
            yield f"SAVEPOINT s{savepoints}"
        elif savepoints and chance.random() < 0.15:
            savepoints = chance.randint(1, savepoints)
            yield f"ROLLBACK TO s{savepoints}"
        yield random_statement(chance)
    yield "COMMIT" if chance.random() < 0.9 else "ROLLBACK"


MODES = ["exclusive", "spilling", "member", "spilling member"]


@pytest.mark.parametrize("seed", range(int(count(quick=1, full=5))))
@pytest.mark.parametrize("mode", MODES)
def test_random_transactions(reference: postgres.Server, tmp_path: Path, mode: str, seed: int) -> None:
    chance = random.Random(f"{mode} {seed}")
    with cluster(mode, tmp_path) as db, pair_of(db, reference) as (ours, theirs):
        for _ in range(3):
            for statement in itertools.chain.from_iterable(random_transaction(chance) for _ in range(10)):
                assert outcome(ours, statement) == outcome(theirs, statement), statement
            assert_same_changes((ours, theirs))


ROWS = "INSERT INTO r VALUES (2, 2), (1, 1)"
REWRITE = "ALTER TABLE r ALTER n TYPE bigint USING n * 2"
# Each is one transaction, after the creation of the table r.
SCRIPTS = [
    f"{ROWS}; DELETE FROM r WHERE id = 1; DELETE FROM r",
    f"{ROWS}; {REWRITE}; UPDATE r SET n = 0 WHERE id = 2",
    f"{ROWS}; ALTER TABLE r RENAME TO s; UPDATE s SET id = 3 WHERE id = 1; ALTER TABLE s RENAME n TO m; TRUNCATE s",
    f"{ROWS}; ALTER TABLE r ADD a serial, ADD b int GENERATED ALWAYS AS (n + 1) STORED; DELETE FROM r WHERE id = 1",
    f"{ROWS}; ALTER TABLE r ADD a int GENERATED ALWAYS AS IDENTITY; ALTER TABLE r ADD b float8 DEFAULT random()",
    f"{ROWS}; ALTER TABLE r REPLICA IDENTITY FULL; ALTER TABLE r DROP CONSTRAINT r_pkey; DELETE FROM r WHERE n = 1",
    f"{ROWS}; DROP TABLE r",
    f"{ROWS}; ALTER PUBLICATION updates ADD TABLE r; UPDATE r SET n = 3 WHERE id = 1;"
    "ALTER PUBLICATION updates DROP TABLE r; UPDATE r SET n = 4 WHERE id = 1",
    f"ALTER PUBLICATION others SET (publish = 'delete'); {ROWS};"
    "ALTER PUBLICATION others SET (publish = 'insert, delete'); INSERT INTO r VALUES (3, 3)",
    f"CREATE SCHEMA a; ALTER TABLE r SET SCHEMA a; {ROWS.replace(' r ', ' a.r ')}; DROP SCHEMA a CASCADE",
    "INSERT INTO split VALUES (1, 1); ALTER TABLE split RENAME n TO m; INSERT INTO split VALUES (2, 2);"
    "ALTER TABLE split DETACH PARTITION low; INSERT INTO low VALUES (3, 3)",
    "CREATE TABLE s AS SELECT n FROM generate_series(9, 1, -1) n; CREATE MATERIALIZED VIEW v AS TABLE s",
    f"CREATE TABLE s AS SELECT n FROM generate_series(5000, 1, -1) n; {ROWS}; ALTER TABLE s ALTER n TYPE text",
    "CREATE TABLE s AS SELECT n FROM generate_series(1, 5000) n; INSERT INTO s VALUES (0); CREATE TABLE u AS TABLE s",
    f"INSERT INTO r SELECT n, n FROM generate_series(1, 5000) n; {REWRITE}; DELETE FROM r WHERE id = 9",
    f"{ROWS}; DO $$ BEGIN DELETE FROM r; INSERT INTO r VALUES (1 / 0); EXCEPTION WHEN OTHERS THEN NULL; END $$",
    f"{ROWS}; WITH gone AS (DELETE FROM r WHERE id = 1 RETURNING id) INSERT INTO audit SELECT 'gone', id FROM gone",
]


@pytest.mark.parametrize("mode", ["exclusive", "spilling member"])
def test_schema_changes_between_the_changes_of_rows(reference: postgres.Server, tmp_path: Path, mode: str) -> None:
    with cluster(mode, tmp_path) as db, pair_of(db, reference) as pair:
        for script in SCRIPTS:
            for connection in pair:
                connection.execute("DROP TABLE IF EXISTS r, s, u CASCADE; CREATE TABLE r (id int PRIMARY KEY, n int)")
                connection.execute(script)
            assert_same_changes(pair)


def copy(connection: psycopg.Connection, keys: range) -> None:
    with connection.cursor().copy("COPY r FROM STDIN") as rows:
        rows.write("".join(f"{key}\t{'x' * 200}\n" for key in keys))


@pytest.mark.parametrize("mode", ["exclusive", "member"])
def test_bulk_loads(reference: postgres.Server, tmp_path: Path, mode: str) -> None:
    with cluster(mode, tmp_path) as db, pair_of(db, reference) as pair:
        for connection in pair:
            for publication in PUBLICATIONS:
                connection.execute(f"ALTER PUBLICATION {publication} SET (publish = 'truncate')")
            connection.execute("CREATE TABLE r (id int PRIMARY KEY, text text)")
            copy(connection, range(20_000, 0, -1))
            for keys, afterwards in [(range(15_000, 21_000), ""), (range(6_000), "DELETE FROM r WHERE id = 7")]:
                with connection.transaction():
                    connection.execute("TRUNCATE r")
                    copy(connection, keys)
                    connection.execute(afterwards)
            with connection.transaction():
                copy(connection, range(6_000, 12_000))
                with connection.transaction(force_rollback=True):
                    copy(connection, range(12_000, 24_000))
                connection.execute("DELETE FROM r WHERE id = 6000")
        assert_same_changes(pair)

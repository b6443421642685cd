"""The same statements give the same output of each plugin as in PostgreSQL."""

import contextlib
import re
import struct
from collections.abc import Iterator
from pathlib import Path

import psycopg
import pytest

import aurora_engine as au
from tests.logical.consumers import create_slot
from tests.server.running import serving
from tests.sql import postgres

SCHEMA = """
CREATE SCHEMA "Other";
CREATE TYPE mood AS ENUM ('calm', 'glad');
CREATE DOMAIN positive AS int CHECK (VALUE > 0);
CREATE TABLE typed (
    id int PRIMARY KEY, name varchar(20) NOT NULL, pad char(4), price numeric(8, 2), weight numeric, ratio float8,
    sold bool, mood mood, amount positive, tags text[], details jsonb, picture bytea, born date, seen timestamptz(3),
    took interval, bits bit(3), letter "char", twice int GENERATED ALWAYS AS (id * 2) STORED
);
CREATE TABLE "Other"."full" (a int, "B c" text);
ALTER TABLE "Other"."full" REPLICA IDENTITY FULL;
CREATE TABLE indexed (id int PRIMARY KEY, code text NOT NULL UNIQUE, n int);
ALTER TABLE indexed REPLICA IDENTITY USING INDEX indexed_code_key;
CREATE TABLE keyless (a int);
CREATE UNLOGGED TABLE unlogged (a int);
CREATE PUBLICATION everything FOR ALL TABLES;
CREATE PUBLICATION part FOR TABLE indexed (code, n) WHERE (code < 'm') WITH (publish = 'insert, update');
"""
CHANGES = [
    r"""INSERT INTO typed VALUES (1, 'it''s "ä"', 'x', 1.5, 0.125, 'NaN', true, 'calm', 3, '{a,"b c"}', '{"k": [1]}',
        '\x00ff', '2001-02-03', '2020-01-02 03:04:05.678+02', '1 day 2 hours', B'101', 'c')""",
    r"INSERT INTO typed (id, name, ratio) VALUES (2, E'a\tb\\', 1e100), (3, '', -0.5)",
    "UPDATE typed SET sold = false WHERE id = 2",
    "DELETE FROM typed WHERE id = 1",
    """INSERT INTO "Other"."full" VALUES (1, NULL), (2, 'b')""",
    """UPDATE "Other"."full" SET a = a + 10""",
    """DELETE FROM "Other"."full" WHERE a = 11""",
    "INSERT INTO indexed VALUES (1, 'a', 0), (2, 'b', 0), (3, 'x', 0)",
    "UPDATE indexed SET n = 1",
    "UPDATE indexed SET code = code || code WHERE id < 3",
    "UPDATE indexed SET code = 'c' WHERE id = 3",
    "UPDATE indexed SET code = 'z' WHERE id = 1",
    "DELETE FROM indexed WHERE id = 2",
    "INSERT INTO keyless VALUES (1)",
    "INSERT INTO unlogged VALUES (1)",
    "SELECT pg_logical_emit_message(true, 'inside', 'a \"text\"'); INSERT INTO keyless VALUES (2)",
    "SELECT pg_logical_emit_message(false, 'outside', 'other')",
    "BEGIN; SELECT pg_logical_emit_message(true, 'undone', ''); ROLLBACK",
    "TRUNCATE indexed, keyless",
    "INSERT INTO keyless VALUES (3)",
]

Pair = tuple[psycopg.Connection, psycopg.Connection]


@contextlib.contextmanager
def changed_pair(plugins: list[str], programs: Path | None = None) -> Iterator[Pair]:
    """Our server and PostgreSQL, each with a slot for each plugin that has the changes."""
    with (
        postgres.running_server(programs, wal_level="logical") as reference,
        au.open(memory=True) as db,
        serving(db) as served,
        served.connect() as ours,
        reference.connect() as theirs,
    ):
        for connection in (ours, theirs):
            connection.execute(SCHEMA)
            for plugin in plugins:
                create_slot(connection, plugin, plugin)
            for text in CHANGES:
                connection.execute(text)
        yield ours, theirs


@pytest.fixture(scope="module")
def built_in() -> Iterator[Pair]:
    with changed_pair(["pgoutput", "test_decoding"]) as pair:
        yield pair


@pytest.fixture(scope="module")
def with_wal2json() -> Iterator[Pair]:
    library = next(Path("/usr/lib/postgresql").glob("*/lib/wal2json.so"), None)
    if library is None:
        pytest.skip("Debian's package postgresql-N-wal2json is not installed")
    with changed_pair(["wal2json"], library.parents[1] / "bin") as pair:
        yield pair


def peek(connection: psycopg.Connection, slot: str, options: str) -> list[bytes]:
    words = [word for option in options.split() for word in option.split("=")]
    query = "SELECT data FROM pg_logical_slot_peek_binary_changes(%s, NULL, NULL, VARIADIC %s::text[])"
    return [data for (data,) in connection.execute(query, [slot, words])]


def comparable(connection: psycopg.Connection, messages: list[bytes]) -> list[bytes]:
    """Has names for OIDs, no LSNs and times, and no description that repeats the last one of its table or type."""
    query = "SELECT oid::int8, relname FROM pg_class UNION SELECT oid::int8, typname FROM pg_type"
    names = {struct.pack(">I", oid): name.encode() for oid, name in connection.execute(query) if oid >= 16384}
    kept, described = [], {}
    for message in messages:
        kind = message[:1]
        text = {b"B": kind, b"C": kind, b"M": message[:2] + message[10:]}.get(kind, message)
        for oid, name in names.items():
            text = text.replace(oid, name)
        if kind not in b"RY" or described.get(message[:5]) != text:
            kept.append(text)
        described[message[:5]] = text
    return kept


@pytest.mark.parametrize(
    "options",
    [
        "proto_version=1 publication_names=everything",
        "proto_version=4 publication_names=everything binary=true messages=true streaming=parallel origin=none",
        "proto_version=1 publication_names=part",
    ],
)
def test_pgoutput(built_in: Pair, options: str) -> None:
    ours, theirs = (comparable(of, peek(of, "pgoutput", options)) for of in built_in)
    assert ours == theirs


def test_test_decoding(built_in: Pair) -> None:
    ours, theirs = (peek(of, "test_decoding", "include-xids=off skip-empty-xacts=on") for of in built_in)
    assert ours == theirs


@pytest.mark.parametrize("version", [1, 2])
@pytest.mark.parametrize(
    "options",
    [
        "",
        "include-pk=1 include-not-null=1 include-column-positions=1 include-domain-data-type=1",
        "include-xids=1 include-lsn=1 include-timestamp=1 include-origin=1 include-type-oids=1",
        "include-schemas=0 include-typmod=0 include-transaction=0",
        "include-types=0 include-pk=1 write-in-chunks=1",
        "pretty-print=1 include-pk=1",
        "pretty-print=1 write-in-chunks=1",
        "add-tables=public.*,*.full filter-tables=public.typed actions=insert,delete filter-msg-prefixes=inside",
    ],
)
def test_wal2json(with_wal2json: Pair, version: int, options: str) -> None:
    def output(connection: psycopg.Connection) -> list[str]:
        varying = r'(?<="xid":)\d+|(?<=lsn":)"[^"]+"|(?<="timestamp":)"[^"]+"|\b\d{5,}\b'
        texts = peek(connection, "wal2json", f"format-version={version} {options}")
        return [re.sub(varying, "?", text.decode()) for text in texts]

    ours, theirs = map(output, with_wal2json)
    # wal2json 2.5 begins the list of a message outside a transaction with a comma, which is not JSON.
    assert ours == [re.sub(r'(?<=\[)(\s*),(?=\{\s*"kind": ?"message")', r"\1", text) for text in theirs]


@pytest.mark.parametrize(
    ("slot", "options"),
    [
        ("pgoutput", "publication_names=part"),
        ("pgoutput", "proto_version=1"),
        ("pgoutput", "proto_version=9 publication_names=part"),
        ("pgoutput", "proto_version=1 publication_names=part streaming=on"),
        ("pgoutput", "proto_version=1 publication_names=part,everything"),
        ("test_decoding", "include-xids=perhaps"),
        ("test_decoding", "other=1"),
        ("test_decoding", "odd"),
        ("missing", ""),
    ],
)
def test_bad_options(built_in: Pair, slot: str, options: str) -> None:
    states = []
    for connection in built_in:
        with pytest.raises(psycopg.Error) as caught:
            peek(connection, slot, options)
        states.append(caught.value.sqlstate)
    assert states[0] == states[1]

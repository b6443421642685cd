"""Publications in PostgreSQL's client programs, and in the copy of a database."""

import re
from collections.abc import Iterator

import pytest

import aurora_engine as au
from tests.server.running import serving
from tests.server.twins import Twins, twins_of

SCRIPT = """
CREATE SCHEMA s;
CREATE TABLE a (id int PRIMARY KEY, v text, code int NOT NULL UNIQUE);
ALTER TABLE a REPLICA IDENTITY USING INDEX a_code_key;
CREATE TABLE s.b (id int);
ALTER TABLE s.b REPLICA IDENTITY FULL;
CREATE PUBLICATION everything FOR ALL TABLES WITH (publish = 'insert', publish_generated_columns = stored);
CREATE PUBLICATION "A few" FOR TABLE a (v, code) WHERE (code > 5 AND v <> 'x'), s.b;
CREATE PUBLICATION whole FOR TABLES IN SCHEMA s WITH (publish_via_partition_root);
COMMENT ON PUBLICATION whole IS 'One schema';
ALTER PUBLICATION "A few" OWNER TO clerk;
"""
# PostgreSQL warns of its wal_level.
QUIET = "SET client_min_messages = error;"
TABLES = "SELECT * FROM pg_publication_tables ORDER BY 1, 2, 3"


@pytest.fixture(scope="module")
def twins() -> Iterator[Twins]:
    with au.open(memory=True) as db, serving(db) as served, twins_of(served) as both:
        yield both


@pytest.fixture(scope="module")
def pair(twins: Twins) -> list[str]:
    urls = [twins.new_database(side, "published") for side in ("ours", "theirs")]
    for url in urls:
        twins.psql(url, input=QUIET + SCRIPT)
    return urls


def test_a_dump_has_them_and_restores(twins: Twins, pair: list[str]) -> None:
    ours, theirs = (twins.run("pg_dump", url) for url in pair)
    statements = re.compile(r"(?m)^[A-Z].*(?:PUBLICATION|REPLICA IDENTITY).*;$")
    assert statements.findall(ours) == statements.findall(theirs) != []
    restored = twins.new_database("ours")
    twins.psql(restored, input=ours)
    assert twins.query(restored, TABLES) == twins.query(pair[1], TABLES)


@pytest.mark.parametrize("command", [r"\dRp+", r"\d a", r"\d s.b", r"\dn s"])
def test_psql_describes_them(twins: Twins, pair: list[str], command: str) -> None:
    ours, theirs = (twins.psql(url, "--command", command) for url in pair)
    assert ours == theirs


def test_a_copy_of_the_database_has_them(twins: Twins, pair: list[str]) -> None:
    assert twins.query(twins.ours, "CREATE DATABASE second TEMPLATE published") == "CREATE DATABASE"
    assert twins.query(pair[0].replace("/published", "/second"), TABLES) == twins.query(pair[1], TABLES)

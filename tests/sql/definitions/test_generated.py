"""Generated definitions mean what they mean in PostgreSQL after renames, in other sessions, and after a dump."""

import random

import psycopg
import pytest

import aurora_engine as au
from tests.scenarios.sides import Failure, Postgres
from tests.server.running import serving
from tests.server.twins import twins_of
from tests.sql.definitions.generator import DEFAULT_SETTINGS, SETUP, Generator, Script, settings
from tests.support import size


@pytest.fixture(scope="module")
def twins():
    with au.open(memory=True) as db, serving(db) as served, twins_of(served) as both:
        yield both


def answers(url: str, statements: list[str]) -> list[tuple[str, object]]:
    with psycopg.connect(url, autocommit=True, prepare_threshold=None) as connection:
        found = [Postgres.ask(connection, statement) for statement in statements]
    ordered = [sorted(answer, key=repr) if isinstance(answer, list) else answer for answer in found]
    return list(zip(statements, ordered, strict=True))


def check_same(ours: list, theirs: list, script: Script) -> None:
    pairs = zip(ours, theirs, strict=True)
    differences = [f"{own[0]}\n  ours: {own[1]}\n  real: {other[1]}" for own, other in pairs if own != other]
    if differences:
        made = [statement for statement in script.definitions + script.changes if not statement.startswith("SET")]
        pytest.fail("\n".join([*differences, "", *made]), pytrace=False)


def probing(script: Script, rng: random.Random) -> list[str]:
    return [text for probe in script.probes for text in ("BEGIN", *settings(rng), *probe, "ROLLBACK")]


@pytest.mark.parametrize("seed", range(size(quick=2, full=8)))
def test_definitions_keep_their_meaning(twins, tmp_path, seed):
    rng = random.Random(seed)
    script = Generator(rng).script()
    ours, theirs = twins.new_database("ours"), twins.new_database("theirs")
    making = [*SETUP, *script.definitions, *settings(rng), *script.changes, *DEFAULT_SETTINGS]
    made = answers(theirs, making)
    assert [step for step in made if isinstance(step[1], Failure)] == []
    check_same(answers(ours, making), made, script)
    probes = probing(script, rng)
    expected = answers(theirs, probes)
    check_same(answers(ours, probes), expected, script)

    # What the catalog shows must create the same definitions on both servers.
    twins.run("pg_dump", ours, "--file", tmp_path / "dump")
    for side in ("theirs", "ours"):
        restored = twins.new_database(side)
        twins.psql(restored, "--file", tmp_path / "dump")
        check_same(answers(restored, probes), expected, script)

    check_same(answers(ours, script.drops), answers(theirs, script.drops), script)

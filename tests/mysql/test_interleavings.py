"""Concurrent transactions leave only rows that they could leave on a real MySQL."""

import collections
import contextlib
from collections.abc import Iterator

import pytest

import aurora_engine as au
from tests.mysql import interleavings, servers
from tests.mysql.interleavings import LEVELS, Sessions
from tests.scenarios import sides

pytestmark = servers.needs_mysql


@pytest.fixture(scope="module")
def theirs() -> Iterator[Sessions]:
    with servers.running_mysql() as server, contextlib.closing(Sessions(sides.MySql(server))) as sessions:
        yield sessions


def compare(db: au.Cluster, theirs: Sessions, level: str, seeds: range) -> collections.Counter:
    with servers.serving(db) as server:
        side = sides.OurMySql(server, f"postgresql://admin@{servers.HOST}:{server.server.port}/aurora")
        with contextlib.closing(Sessions(side)) as ours:
            outcomes = [interleavings.compare(ours, theirs, level, seed) for seed in seeds]
    assert any(any(run.waits) for _, run in outcomes)
    return collections.Counter(how for how, _ in outcomes)


@pytest.mark.parametrize("level", LEVELS[1:])
def test_a_few_interleavings(tmp_path, theirs, level):
    with au.open(tmp_path / "db", shared=True) as db:
        compare(db, theirs, level, range(12))


@pytest.mark.parametrize("level", LEVELS)
def test_many_interleavings(tmp_path, theirs, level):
    seeds = range(100, 300)
    with au.open(tmp_path / "db") as db:
        counts = compare(db, theirs, level, seeds)
    # A missing wait often leaves rows that some other order explains.
    assert counts["other order"] <= len(seeds) // 20, counts

"""Concurrent SQL sessions wait, fail and leave rows as on a real PostgreSQL."""

import contextlib
from collections.abc import Iterator

import pytest

import aurora_engine as au
from tests.server.running import serving
from tests.sql import postgres
from tests.transactions import interleavings
from tests.transactions.interleavings import LEVELS, TOPICS, WAITS, Sessions


@pytest.fixture(scope="module")
def theirs() -> Iterator[Sessions]:
    with (
        postgres.running_server(**interleavings.POSTGRES_SETTINGS) as server,
        contextlib.closing(Sessions(server.connect)) as sessions,
    ):
        yield sessions


def compare(db: au.Cluster, theirs: Sessions, topic: str, level: str, seeds: range) -> None:
    with serving(db) as served, contextlib.closing(Sessions(lambda: served.connect(prepare_threshold=None))) as ours:
        runs = [interleavings.interleave(ours, theirs, topic, level, seed) for seed in seeds]
        ours.end_all()
    for seed, run in zip(seeds, runs, strict=True):
        assert run.expected is None or interleavings.known_difference(run, level), f"seed {seed}:\n{run}"
    assert any(run.expected is None for run in runs)
    assert any(WAITS in outcome.values() for run in runs for _, _, outcome in run.steps)


@pytest.mark.parametrize("topic", TOPICS)
def test_a_few_interleavings(tmp_path, theirs, topic):
    with au.open(tmp_path / "db", shared=True) as db:
        compare(db, theirs, topic, "READ COMMITTED", range(6))


@pytest.mark.parametrize("level", LEVELS)
@pytest.mark.parametrize("topic", TOPICS)
def test_many_interleavings(tmp_path, theirs, topic, level):
    with au.open(tmp_path / "db") as db:
        compare(db, theirs, topic, level, range(40))

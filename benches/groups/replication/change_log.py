"""What the change log costs a commit, and how fast a region replica follows it."""

from __future__ import annotations

import asyncio
import multiprocessing
import time
from contextlib import closing, contextmanager
from functools import partial
from typing import TYPE_CHECKING

import aurora_engine as au
from benches.measure import Sample, fresh, interleave, paired_row, rates_of, run_threads
from benches.ours import Ours
from benches.report import Budget, Row

if TYPE_CHECKING:
    from collections.abc import Iterator
    from multiprocessing.connection import Connection
    from pathlib import Path

    from benches.groups import Context

THREADS, TASKS = 16, 256
LAG_RATE, LAG_TASKS = 2_000, 64
SAMPLE_S = 0.002


def _position(db: au.Cluster) -> int:
    return db.enable_change_log().position


def _cost(context: Context) -> Iterator[Row]:
    with closing(Ours(context.folder / "on")) as on, closing(Ours(context.folder / "off")) as off:
        on.db.enable_change_log()
        for threads in (1, THREADS):
            steps = {"on": on, "off": off}
            slots = {
                name: partial(run_threads, [one.committer(i, threads) for i in range(threads)], context.seconds)
                for name, one in steps.items()
            }
            ours, peer = rates_of(interleave(slots, context.rounds)).values()
            what = f"commits with the change log on, {threads} thread{'s' if threads > 1 else ''}"
            yield paired_row("change_log", what, "/s", ours, ("log off", peer, Budget(">=", 0.75)))


async def _commit(source: Ours, tasks: int, seconds: float, rate: float | None = None) -> int:
    """Commits from asyncio tasks, as fast as they can or at a rate. Returns the number of commits."""
    begin = time.perf_counter()

    async def work(task: int) -> int:
        commit, first, count = source.async_committer(task, tasks), fresh(), 0
        while (elapsed := time.perf_counter() - begin) < seconds:
            if rate is not None:
                await asyncio.sleep(max(0, (count * tasks + task) / rate - elapsed))
            await commit(first + count)
            count += 1
        return count

    return sum(await asyncio.gather(*map(work, range(tasks))))


def _backlog_round(source: Ours, place: Path, seconds: float) -> tuple[float, float]:
    """The replica's rate on a backlog, and the better of the source's two rates while it made that."""
    steps = [source.committer(i, THREADS) for i in range(THREADS)]
    by_threads = run_threads(steps, seconds)
    by_tasks = asyncio.run(_commit(source, TASKS, seconds))
    last, begin = _position(source.db), time.perf_counter()
    with au.open(place) as replica:
        replica.wait_for_replication(last)
        took = time.perf_counter() - begin
    return (by_threads.count + by_tasks) / took, max(by_threads.rate, by_tasks / seconds)


def _watch(place: Path, pipe: Connection) -> None:
    """Runs the replica, and notes when it shows each position, until it is sent the last one."""
    with au.open(place) as replica:
        pipe.send(None)
        seen, last = list[tuple[int, int]](), None
        while last is None or seen[-1][0] < last:
            status = replica.replication()
            seen.append((0 if status is None else status.position or 0, time.time_ns()))
            if pipe.poll(SAMPLE_S):
                last = pipe.recv()
    pipe.send(seen)


@contextmanager
def _replica_process(place: Path) -> Iterator[Connection]:
    spawn = multiprocessing.get_context("spawn")
    near, far = spawn.Pipe()
    process = spawn.Process(target=_watch, args=(place, far))
    process.start()
    far.close()
    try:
        near.recv()
        yield near
    finally:
        process.kill()
        process.join()


def _lag(source: Ours, place: Path, seconds: float) -> Sample:
    """For each commit, the time from its commit time until the replica's status shows it."""
    with _replica_process(place) as pipe:
        stream = source.db.change_stream(timeout=0)
        asyncio.run(_commit(source, LAG_TASKS, seconds, LAG_RATE))
        pipe.send(_position(source.db))
        seen = iter(pipe.recv())
    (position, at_ns), lags = next(seen), []
    for commit in stream:
        while position < commit.position:
            position, at_ns = next(seen)
        lags.append(at_ns - round(commit.time.timestamp() * 1e9))
    return Sample.of(lags, seconds)


def run(context: Context) -> Iterator[Row]:
    """One-row updates. The replica is on the same disk, and reads through the source's process."""
    yield from _cost(context)
    with closing(Ours(context.folder / "source")) as source:
        place = context.folder / "replica"
        source.db.create_region_replica(place, region="elsewhere").close()
        rounds = [_backlog_round(source, place, context.seconds) for _ in range(context.rounds)]
        ours, peer = zip(*rounds, strict=True)
        compared = "the source's best rate", peer, Budget(">=", 1.0)
        yield paired_row("change_log", "a region replica on a backlog, with its open", "/s", ours, compared)
        lag = _lag(source, place, max(2.0, context.seconds) * context.rounds)
        what = f"its lag p99, {LAG_RATE:,} commits/s"
        note = f"p50 {lag.p50_us / 1e3:.1f} ms; {lag.rate:,.0f} /s reached"
        yield Row("change_log", what, lag.p99_us / 1e3, "ms", budget=Budget("<=", 1000, "ours"), note=note)

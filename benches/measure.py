"""Timing that survives a noisy machine: ours and the peers in turn, several rounds, medians of paired ratios."""

from __future__ import annotations

import statistics
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import dataclass
from itertools import pairwise
from typing import TYPE_CHECKING, TypeVar

from benches.report import Budget, Row

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Mapping, Sequence


T = TypeVar("T")


@dataclass(frozen=True)
class Sample:
    """What one slot of one round saw."""

    rate: float
    p50_us: float
    p99_us: float
    count: int

    @classmethod
    def of(cls, latencies_ns: list[int], elapsed_s: float) -> Sample:
        """Summarise the latencies of everything that finished within `elapsed_s`."""
        latencies_ns.sort()
        count = len(latencies_ns)
        if not count:
            return cls(0.0, float("inf"), float("inf"), 0)
        p50, p99 = latencies_ns[count // 2], latencies_ns[min(count - 1, count * 99 // 100)]
        return cls(count / elapsed_s, p50 / 1e3, p99 / 1e3, count)


def fresh() -> int:
    """Return where to count on from, so that no step repeats a value: an update to the same value may write nothing."""
    return time.monotonic_ns() // 1_000


def run_one(step: Callable[[int], object], seconds: float) -> Sample:
    """Call `step(n)` with n rising, in this thread, for so long."""
    clock, latencies, n = time.perf_counter_ns, [], fresh()
    begin = before = clock()
    end = begin + int(seconds * 1e9)
    while before < end:
        step(n)
        after = clock()
        latencies.append(after - before)
        before, n = after, n + 1
    return Sample.of(latencies, (before - begin) / 1e9)


def run_threads(steps: Sequence[Callable[[int], object]], seconds: float) -> Sample:
    """Call each step in a thread of its own for so long, at least once; all begin together. An error is raised here."""
    clock = time.perf_counter_ns
    latencies: list[list[int]] = [[] for _ in steps]
    errors: list[BaseException] = []
    barrier = threading.Barrier(len(steps) + 1)
    deadline = [0]

    def work(index: int, step: Callable[[int], object]) -> None:
        mine, n = latencies[index], fresh()
        barrier.wait()
        end, before = deadline[0], clock()
        try:
            while not mine or before < end:
                step(n)
                after = clock()
                mine.append(after - before)
                before, n = after, n + 1
        except BaseException as error:  # noqa: BLE001 - raised again by the caller's thread
            errors.append(error)

    threads = [threading.Thread(target=work, args=pair) for pair in enumerate(steps)]
    for thread in threads:
        thread.start()
    begin = clock()
    deadline[0] = begin + int(seconds * 1e9)
    barrier.wait()
    for thread in threads:
        thread.join()
    if errors:
        raise errors[0]
    return Sample.of([ns for mine in latencies for ns in mine], (clock() - begin) / 1e9)


def run_each(steps: Sequence[Callable[[int], object]], keys: Sequence[int]) -> Sample:
    """Give each key to one of the steps, which run in threads of their own and begin together."""
    clock, begun = time.perf_counter_ns, list[int]()
    barrier = threading.Barrier(len(steps), action=lambda: begun.append(clock()))

    def work(index: int) -> list[int]:
        barrier.wait()
        times = [clock()]
        for key in keys[index :: len(steps)]:
            steps[index](key)
            times.append(clock())
        return times

    with ThreadPoolExecutor(len(steps)) as pool:
        by_thread = list(pool.map(work, range(len(steps))))
    latencies = [after - before for times in by_thread for before, after in pairwise(times)]
    return Sample.of(latencies, (max(times[-1] for times in by_thread) - begun[0]) / 1e9)


@contextmanager
def in_background(work: Callable[[int, threading.Event], None], count: int) -> Iterator[None]:
    """Run `work(index, stop)` in so many threads. The end of the block sets `stop` and waits for them."""
    stop = threading.Event()
    threads = [threading.Thread(target=work, args=(index, stop)) for index in range(count)]
    for thread in threads:
        thread.start()
    try:
        yield
    finally:
        stop.set()
        for thread in threads:
            thread.join()


def interleave(slots: Mapping[str, Callable[[], T]], rounds: int, *, warm_up: bool = True) -> dict[str, list[T]]:
    """Run every slot once a round, each round beginning with another one, after a round that warms up."""
    results: dict[str, list[T]] = {name: [] for name in slots}
    names = list(slots)
    for round_index in range(0 if warm_up else 1, rounds + 1):
        shift = round_index % len(names)
        for name in names[shift:] + names[:shift]:
            result = slots[name]()
            if round_index:
                results[name].append(result)
    return results


def rates_of(results: Mapping[str, Sequence[Sample]]) -> dict[str, list[float]]:
    """Return the rate of each slot in each round."""
    return {name: [sample.rate for sample in samples] for name, samples in results.items()}


def median(values: Sequence[float]) -> float:
    """Return the median; of nothing, NaN."""
    return statistics.median(values) if values else float("nan")


def paired_ratio(ours: Sequence[float], peer: Sequence[float]) -> float:
    """Return the median over the rounds of ours / peer, each taken within one round."""
    return median([a / b for a, b in zip(ours, peer, strict=True) if b])


def paired_row(
    group: str,
    what: str,
    unit: str,
    ours: Sequence[float],
    peer: tuple[str, Sequence[float], Budget | None],
    note: str = "",
) -> Row:
    """Return the row for one figure of each side in each round."""
    name, theirs, budget = peer
    return Row(group, what, median(ours), unit, name, median(theirs), paired_ratio(ours, theirs), budget, note)


def in_turns(
    group: str,
    what: str,
    unit: str,
    ours: Callable[[], float],
    peer: tuple[str, Callable[[], float], Budget],
    rounds: int,
    *,
    warm_up: bool = True,
) -> Row:
    """Let us and a peer take turns, each of which gives one figure, and return the row."""
    name, theirs, budget = peer
    figures = interleave({"ours": ours, "peer": theirs}, rounds, warm_up=warm_up)
    return paired_row(group, what, unit, figures["ours"], (name, figures["peer"], budget))

"""Runs shapes on two servers, and compares their answers and times."""

from __future__ import annotations

import time
from dataclasses import dataclass
from statistics import geometric_mean, median
from typing import TYPE_CHECKING, Any

from psycopg import pq

from benches.shapes import is_ordered

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    import psycopg

    from benches.shapes import Shape

    Answer = list[tuple[int | None, list[tuple[bytes | None, ...]]]]
    """For each statement, the number of rows that it returned or changed, and the rows as text."""

NOTICEABLE_S = 0.001
"""A shape that takes us less is no cliff, whatever its ratio."""
CLIFF = 3
SLOW_S = 0.3
"""A shape that takes longer gets one run."""
ENOUGH_S = 0.05
"""A shape is not repeated once its timed runs have taken this long."""
CANCELLED = b"57014"


class Refused(Exception):  # noqa: N818 - it names what the server did
    """A server's error."""


class TimedOut(Refused):
    """The statement timeout has passed."""


class Client:
    """Runs shapes through libpq itself: the time of a driver in Python would bring every ratio closer to 1."""

    def __init__(self, connection: psycopg.Connection[Any], timeout_s: float) -> None:
        self._libpq = connection.pgconn
        self._limit = f"set statement_timeout = {round(timeout_s * 1e3)}"
        self._prepared: set[bytes] = set()
        self._send("set timezone = 'UTC'")
        self._send(self._limit)

    @staticmethod
    def _checked(result: pq.abc.PGresult) -> pq.abc.PGresult:
        if result.status == pq.ExecStatus.FATAL_ERROR:
            cancelled = result.error_field(pq.DiagnosticField.SQLSTATE) == CANCELLED
            raise (TimedOut if cancelled else Refused)(result.get_error_message().partition("\n")[0])
        return result

    def _send(self, statement: str) -> pq.abc.PGresult:
        return self._checked(self._libpq.exec_(statement.encode()))

    def _without_limit(self, statements: Sequence[str]) -> None:
        for statement in ("set statement_timeout = 0", *statements, self._limit) if statements else ():
            self._send(statement)

    def _execute(self, shape: Shape, prefix: str) -> tuple[float, list[pq.abc.PGresult]]:
        name = f"{prefix}{shape.name}".encode()
        texts = [f"{prefix}{statement}".encode() for statement in shape.statements]
        values = [None if value is None else value.encode() for value in shape.parameters or ()]
        if values and name not in self._prepared:
            self._checked(self._libpq.prepare(name, texts[0]))
            self._prepared.add(name)
        began = time.perf_counter()
        if values:
            results = [self._checked(self._libpq.exec_prepared(name, values))]
        else:
            results = [self._checked(self._libpq.exec_(text)) for text in texts]
        return time.perf_counter() - began, results

    def run(self, shape: Shape, prefix: str = "") -> tuple[float, list[pq.abc.PGresult]]:
        """Run a shape and restore the data. Returns the seconds that its statements took, and their results."""
        try:
            self._without_limit(shape.setup)
            if shape.rolled_back:
                self._send("begin")
            return self._execute(shape, prefix)
        finally:
            if shape.rolled_back:
                self._send("rollback")
            self._without_limit(shape.undo)

    def plan(self, shape: Shape) -> str:
        """Return the output of EXPLAIN, or its error."""
        try:
            return "\n".join(row[0].decode() for result in self.run(shape, "explain ")[1] for row in _rows(result))
        except Refused as error:
            return str(error)


def _rows(result: pq.abc.PGresult) -> list[tuple[Any, ...]]:
    return [tuple(result.get_value(row, column) for column in range(result.nfields)) for row in range(result.ntuples)]


def answer(shape: Shape, results: Sequence[pq.abc.PGresult]) -> Answer:
    """Return the part of the results that must be the same on every server."""
    found = []
    for statement, result in zip(shape.statements, results, strict=True):
        rows = [] if shape.count_only else _rows(result)
        found.append((result.command_tuples, rows if is_ordered(statement) else sorted(rows, key=repr)))
    return found


@dataclass(frozen=True)
class Outcome:
    """The median seconds of a shape on both servers."""

    shape: Shape
    ours: float
    theirs: float
    timed_out: bool = False
    """Whether ours was cancelled, so that its time is only a lower bound."""
    fault: str = ""
    """An error, or how the answers differ. The times then mean nothing."""

    @property
    def ratio(self) -> float:
        return self.ours / self.theirs

    @property
    def is_cliff(self) -> bool:
        return self.timed_out or (self.ours > NOTICEABLE_S and self.ratio > CLIFF)


def _time(client: Client, shape: Shape, runs: int) -> tuple[float, Answer | None]:
    """Return the median seconds, and the answer unless it timed out. The first run warms the caches."""
    began = time.perf_counter()
    try:
        first, results = client.run(shape)
        times: list[float] = []
        while first < SLOW_S and len(times) < runs and sum(times) < ENOUGH_S:
            began = time.perf_counter()
            times.append(client.run(shape)[0])
    except TimedOut:
        return time.perf_counter() - began, None
    return median(times or [first]), answer(shape, results)


def compare(shape: Shape, ours: Client, theirs: Client, runs: int) -> Outcome:
    """Time a shape on both, at most `runs` times after the run that gives its answer."""
    server = "PostgreSQL"
    try:
        their_time, expected = _time(theirs, shape, runs)
        server = "aurora-engine"
        our_time, found = _time(ours, shape, runs)
    except Refused as error:
        return Outcome(shape, 1, 1, fault=f"{server}: {error}")
    fault = ""
    if expected is None:
        fault = "PostgreSQL timed out"
    elif found is not None and found != expected:
        fault = f"the answer is {found!s:.300}, and PostgreSQL's is {expected!s:.300}"
    return Outcome(shape, our_time, their_time, found is None, fault)


def worst(outcomes: Iterable[Outcome]) -> Outcome | None:
    """Return the shape with the highest ratio, of those that take us a noticeable time."""
    noticeable = [outcome for outcome in outcomes if not outcome.fault and outcome.ours > NOTICEABLE_S]
    return max(noticeable, key=lambda outcome: outcome.ratio, default=None)


def means(outcomes: Iterable[Outcome]) -> tuple[float, float]:
    """Return the geometric means of our seconds and of PostgreSQL's."""
    ours, theirs = zip(*((outcome.ours, outcome.theirs) for outcome in outcomes if not outcome.fault), strict=True)
    return geometric_mean(ours), geometric_mean(theirs)

"""Reads scenarios, and plays one on a server."""

import concurrent.futures
import contextlib
import re
import time
from dataclasses import dataclass
from pathlib import Path

from tests.support import PATIENCE_S

_STEP = re.compile(r"(\? )?(?:(\w+)> )?(.*)")


@dataclass(frozen=True)
class Step:
    counts: bool
    connection: str
    statement: str


def read(path: Path) -> dict[str, list[Step]]:
    """The scenarios of a file, by name."""
    scenarios, name = {}, ""
    for line in path.read_text().splitlines():
        if line.startswith("--"):
            name = line.removeprefix("--").strip()
        elif line:
            assert name not in scenarios, f"{path} has two scenarios named {name!r}"
            parts = [_STEP.fullmatch(text).groups() for text in line.split(" ;; ")]
            all_count = not any(mark for mark, _, _ in parts)
            scenarios[name] = [Step(all_count or bool(mark), who or "a", text) for mark, who, text in parts]
    return scenarios


def play(steps: list[Step], side) -> list[tuple[str, object]]:
    """Returns each statement that counts, with its rows or its error. ``side`` is a class of ``sides.py``."""
    clients, results = {}, []
    with contextlib.ExitStack() as stack:
        for step in steps:
            if step.connection not in clients:
                connection = side.connect(step.connection if len(step.connection) > 1 else None)
                thread = concurrent.futures.ThreadPoolExecutor(1)
                # Closing waits for the connection's statement, which may wait for another connection to close.
                stack.callback(thread.shutdown, wait=False)
                stack.callback(thread.submit, connection.close)
                clients[step.connection] = connection, thread
            connection, thread = clients[step.connection]
            results.append((connection, thread.submit(side.ask, connection, step.statement)))
            _settle(results, side, step)
        answers = [result.result() if result.done() else "still waits" for _, result in results]
    return [(step.statement, answer) for step, answer in zip(steps, answers, strict=True) if step.counts]


def _settle(results: list, side, step: Step) -> None:
    deadline, waiting = time.monotonic() + PATIENCE_S, None
    while running := {result: connection for connection, result in results if not result.done()}:
        assert time.monotonic() < deadline, f"{step.statement} neither ends nor waits"
        has_ended = concurrent.futures.wait(running, 0.02, concurrent.futures.FIRST_COMPLETED).done
        # A server may show a wait just before it finds that the wait is a deadlock, so look twice.
        before, waiting = waiting, None if has_ended or not side.all_wait(set(running.values())) else running
        if waiting and waiting == before:
            return

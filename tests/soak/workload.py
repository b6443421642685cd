"""What a workload is, and the notes that outlive the process that wrote them."""

from __future__ import annotations

import contextlib
import json
import os
import random
import threading
from collections import UserDict
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any, ClassVar

import aurora_engine as au
from aurora_engine import Isolation
from aurora_engine import exceptions as ex

LEVELS: tuple[Isolation, ...] = ("read committed", "snapshot", "serializable")

Step = Callable[[random.Random], object]
"""One piece of work, drawn from the dice. A thread does it again and again."""

_saying = threading.Lock()


class CheckError(Exception):
    """A check that did not hold."""


def say(kind: str, *words: object) -> None:
    """One line to the parent. It is written when this returns, so a kill takes nothing of it back."""
    line = json.dumps([kind, *words]).encode() + b"\n"
    with _saying:  # What is longer than a pipe takes at once would mix with other threads' lines.
        os.write(1, line)


class Notes(UserDict[str, Any]):
    """What a workload must know of earlier children: each change goes to the parent, and from there to the next one.

    A value is a list of what may be there: more than one thing while the outcome of a commit is in doubt. Each key
    belongs to one thread.
    """

    def __init__(self, workload: str, known: Mapping[str, Any]) -> None:
        super().__init__()
        self.data = dict(known)
        self._workload = workload

    def __setitem__(self, key: str, value: Any) -> None:
        say("note", self._workload, key, value)
        self.data[key] = value

    def __delitem__(self, key: str) -> None:
        del self.data[key]
        say("forget", self._workload, key)

    def clear(self) -> None:
        """Forgets everything, all at once."""
        self.data.clear()
        say("forget", self._workload, None)

    @contextlib.contextmanager
    def doubt(self, after: Mapping[str, Any], unset: Any = None) -> Iterator[None]:
        """Around a commit: until it is told to have happened, or not, the keys may be what they were or ``after``.

        A kill within the block leaves the doubt to the next child, an unknown outcome to whoever comes next.
        """
        before = {key: self.get(key, [unset]) for key in after}
        for key, value in after.items():
            self[key] = [*before[key], value]
        try:
            yield
        except ex.OutcomeUnknown:
            raise
        except Exception:
            for key, values in before.items():
                self[key] = values
            raise
        for key, value in after.items():
            self[key] = [value]

    def settle(self, key: str, found: Any, unset: Any = None) -> None:
        """What a key is, seen when nobody works on it."""
        may_be = self.get(key, [unset])
        if found not in may_be:
            raise CheckError(f"{self._workload}: {key} is {found}, and should be {' or '.join(map(str, may_be))}")
        self[key] = [found]


class Workload:
    """Tables, work on them, and what must hold. A workload has what it needs for itself: any of them runs alone."""

    name: ClassVar[str]

    def __init__(self, db: au.Cluster, notes: Mapping[str, Any], run: int, stopping: threading.Event) -> None:
        self.db = db
        self.notes = Notes(self.name, notes)
        self.run = run
        """How many children there were before."""
        self.stopping = stopping
        """For steps that take long."""

    def make(self) -> None:
        """Opens the tables, and makes them and their first rows where they are not there yet."""
        raise NotImplementedError

    def work(self) -> Sequence[Step]:
        """What is done under faults, each by a thread of its own."""
        raise NotImplementedError

    def look(self, view: au.View) -> None:
        """Checks what must hold in every view of every instance, whoever works meanwhile."""

    def check(self) -> None:
        """Checks, while nobody works and nothing is broken, that what was acknowledged is there."""

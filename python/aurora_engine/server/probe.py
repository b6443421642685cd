"""Puts a time limit on a question to the cluster, which may hang while the network is cut."""

from __future__ import annotations

import threading
from collections.abc import Callable
from concurrent.futures import Future
from typing import Generic, TypeVar

T = TypeVar("T")


class Probe(Generic[T]):
    """Asks in a thread of its own. Callers share a question that is under way, so one that hangs takes one thread."""

    def __init__(self, ask: Callable[[], T], limit_s: float) -> None:
        self._ask, self._limit_s = ask, limit_s
        self._lock = threading.Lock()
        self._answer: Future[T] | None = None

    def __call__(self) -> T:
        """Returns the answer, or raises what the question raised.

        Raises:
            TimeoutError: There is none within the limit.
        """
        with self._lock:
            if self._answer is None or self._answer.done():
                asked: Future[T] = Future()
                threading.Thread(target=self._run, args=(asked,), name="aurora-probe", daemon=True).start()
                self._answer = asked
            answer = self._answer
        try:
            return answer.result(self._limit_s)
        except TimeoutError:
            raise TimeoutError(f"the cluster has not answered this instance within {self._limit_s:g} s") from None

    def _run(self, answer: Future[T]) -> None:
        try:
            answer.set_result(self._ask())
        except BaseException as error:  # noqa: BLE001 - the callers get it
            answer.set_exception(error)

"""Presses Ctrl-C when a condition holds."""

import _thread
import itertools
import os
import signal
import sys
import threading
import time
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from typing import TypeVar

import pytest

from tests.support import PATIENCE_S, eventually

T = TypeVar("T")

# The engine looks for signals at most once in 40 ms.
BETWEEN_CHECKS_S = 0.05


@contextmanager
def ctrl_c(once: Callable[[], bool], before_s: float = PATIENCE_S) -> Iterator[None]:
    """Interrupts the block, which must notice that before its own time-out of ``before_s`` ends its wait."""
    entered, ended, noticed = [], [], []

    def press() -> None:
        eventually(lambda: bool(ended or (entered and once())))
        os.kill(os.getpid(), signal.SIGINT)

    def notice(*_: object) -> None:
        noticed.append(time.monotonic())
        raise KeyboardInterrupt

    previous, presser = signal.signal(signal.SIGINT, notice), threading.Thread(target=press)
    presser.start()
    try:
        with pytest.raises(KeyboardInterrupt):  # noqa: PT012 - the signal must not come before this block
            entered.append(time.monotonic())
            yield
    finally:
        signal.signal(signal.SIGINT, signal.SIG_IGN)
        ended.append(True)
        presser.join()
        signal.signal(signal.SIGINT, previous)
    assert noticed[0] - entered[0] < before_s


def is_running(function: str) -> bool:
    """Whether the main thread is in this Python function, or in native code that it has called."""
    frame = sys._current_frames()[threading.main_thread().ident]
    return frame.f_code.co_name == function


def with_ctrl_c_between(first: Iterable[T], rest: Iterable[T]) -> Iterator[T]:
    """Yields ``first``, presses Ctrl-C, and yields ``rest``.

    No Python code runs after the press, so the signal stays pending until the reader looks for it.
    """
    press = itertools.chain(map(time.sleep, [BETWEEN_CHECKS_S]), map(_thread.interrupt_main, [signal.SIGINT]))
    return itertools.chain(first, filter(None, press), rest)

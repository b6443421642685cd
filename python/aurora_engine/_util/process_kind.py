"""How this process runs, which decides how good an owner of a shared cluster it is."""

from __future__ import annotations

import os
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from typing import Literal

ProcessKind = Literal["server", "background", "terminal", "interactive"]

_DECLARED: ContextVar[ProcessKind | None] = ContextVar("process_kind", default=None)


@contextmanager
def opening_as(kind: ProcessKind) -> Iterator[None]:
    """Lets a command say what it is, for the clusters that it opens in the block."""
    token = _DECLARED.set(kind)
    try:
        yield
    finally:
        _DECLARED.reset(token)


def process_kind(*, may_rank_last: bool) -> ProcessKind:
    """Returns the kind that was declared, or else detects it."""
    if (declared := _DECLARED.get()) is not None:
        return declared
    # Every prompt sets ps1, also a notebook's kernel. The script of `python -i` runs before its prompt starts.
    if may_rank_last and (hasattr(sys, "ps1") or sys.flags.inspect):
        return "interactive"
    try:
        os.close(os.open("/dev/tty", os.O_RDONLY | os.O_NONBLOCK))
    except OSError:
        return "background"
    return "terminal"

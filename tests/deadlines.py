"""Keeps tests independent of the product's short deadlines, which a busy machine can miss."""

from __future__ import annotations

import contextlib
import sys
from collections.abc import Iterator

from aurora_engine._engine import replace_deadline
from tests.support import PATIENCE_S


def extend(name: str) -> None:
    """Lets a deadline of the engine last as long as a test waits. ``rust/py/src/testing.rs`` has the names."""
    replace_deadline(name, PATIENCE_S)


@contextlib.contextmanager
def extended(name: str) -> Iterator[None]:
    """The same for a block or a function."""
    extend(name)
    try:
        yield
    finally:
        replace_deadline(name, None)


def command_with(module: str, **constants: float) -> list[str]:
    """The ``aurora-engine`` command with other values for some constants of a module."""
    code = f"""
import runpy, {module} as module
assert {constants}.keys() <= vars(module).keys()
vars(module).update({constants})
runpy.run_module("aurora_engine", run_name="__main__", alter_sys=True)
"""
    return [sys.executable, "-W", "error", "-c", code]

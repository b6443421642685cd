"""Keeps tests independent of the product's short deadlines, which a busy machine can miss.

A test that fails after it has missed one is repeated, and each trial doubles the deadlines.
"""

from __future__ import annotations

import contextlib
import sys
import time
import warnings
from collections.abc import Callable, Iterator

import pytest
from _pytest.runner import runtestprotocol

import aurora_engine as au
from aurora_engine._engine import stretch_deadlines
from tests.support import PATIENCE_S

CLAIM_S = 2
"""How long a new owner keeps the locks that members held at the hand-over."""
HEAD_START_S = 1
"""How long a member with a long lease lets the one that ranks before it take over."""
BACKUP_START_S = 1
"""The shortest time after which an open stops waiting for the first upload round."""
TRIALS_MAX = 7

_missed: list[float] = []
_trial = 1


def growing(seconds: int) -> int:
    """A deadline in this trial: one that the test chooses, such as a lease, or a fixed one of the engine."""
    return seconds * 2 ** (_trial - 1)


def command_with(module: str, **constants: float) -> list[str]:
    """The ``aurora-engine`` command with other values for some constants of a module."""
    code = f"""
import runpy, {module} as module
assert {constants}.keys() <= vars(module).keys()
vars(module).update({constants})
runpy.run_module("aurora_engine", run_name="__main__", alter_sys=True)
"""
    return [sys.executable, "-W", "error", "-c", code]


@contextlib.contextmanager
def deadline(seconds: float) -> Iterator[None]:
    """Marks a block in which the product must meet a deadline of its own for the test's checks to hold.

    A test that fails after such a block has taken longer is repeated. Any other failure counts at once.
    """
    begun = time.monotonic()
    try:
        yield
    finally:
        if time.monotonic() - begun >= seconds:
            _missed.append(seconds)


def pytest_runtest_protocol(item: pytest.Item, nextitem: pytest.Item | None) -> bool:
    """Runs a test, with new fixtures for each trial, and reports the last trial."""
    global _trial  # noqa: PLW0603 - the running test reads it
    hook = item.ihook
    hook.pytest_runtest_logstart(nodeid=item.nodeid, location=item.location)
    for trial in range(1, TRIALS_MAX + 1):
        _trial = trial
        stretch_deadlines(growing(1))
        _missed.clear()
        reports = runtestprotocol(item, nextitem=nextitem, log=False)
        failures = [report.when for report in reports if report.failed]
        if failures != ["call"] or not _missed or trial == TRIALS_MAX:
            break
        text = f"trial {trial} failed after it had missed a deadline of {_missed[0]} s, and was repeated"
        warning = warnings.WarningMessage(UserWarning(text), UserWarning, str(item.path), item.location[1] or 0)
        hook.pytest_warning_recorded.call_historic(
            kwargs={"warning_message": warning, "when": "runtest", "nodeid": item.nodeid, "location": None}
        )
    for report in reports:
        hook.pytest_runtest_logreport(report=report)
    hook.pytest_runtest_logfinish(nodeid=item.nodeid, location=item.location)
    return True


def patient(await_start: Callable[[au.Cluster], bool]) -> Callable[[au.Cluster], bool]:
    """Repeats an open's wait for its backup if the wait may have timed out. One that ends early is not repeated."""

    def await_patiently(db: au.Cluster) -> bool:
        end = time.monotonic() + PATIENCE_S
        while True:
            begun = time.monotonic()
            has_answered = await_start(db)
            if time.monotonic() - begun < BACKUP_START_S or begun > end:
                return has_answered

    return await_patiently

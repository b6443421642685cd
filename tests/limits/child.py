"""Runs tests in a process of their own with capped memory, so that a crash or a runaway fails only that test."""

from __future__ import annotations

import functools
import os
import re
import subprocess
import sys
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path

from tests.support import PATIENCE_S

MIB = 1 << 20
GIB = 1 << 30
# RLIMIT_DATA also counts what allocators and thread stacks only reserve.
CAP_BYTES = 6 * GIB
SMALL_STACK_BYTES = 256 << 10


def run_capped(program: str, *arguments: str) -> subprocess.CompletedProcess[str]:
    """Runs Python source under the memory cap."""
    cap = f"import resource; resource.setrlimit(resource.RLIMIT_DATA, ({CAP_BYTES}, {CAP_BYTES}))\n"
    return subprocess.run(
        [sys.executable, "-X", "faulthandler", "-c", cap + program, *arguments],
        cwd=Path(__file__).parents[2],
        env={**os.environ, "OPENBLAS_NUM_THREADS": "1"},
        capture_output=True,
        text=True,
        timeout=PATIENCE_S,
        check=False,
    )


def in_child(test: Callable[[], None]) -> Callable[[], None]:
    """Makes a test without fixtures run in a capped child process."""

    @functools.wraps(test)
    def parent() -> None:
        child = run_capped(f"import {test.__module__} as module; module.{test.__name__}.__wrapped__()")
        assert child.returncode == 0, child.stderr[-4000:]

    return parent


def on_small_stack(test: Callable[[], None]) -> Callable[[], None]:
    """Makes a test run in a thread with a small stack. The setting is global, so use it under ``in_child``."""

    @functools.wraps(test)
    def in_thread() -> None:
        threading.stack_size(SMALL_STACK_BYTES)
        with ThreadPoolExecutor(1) as pool:
            pool.submit(test).result()

    return in_thread


@contextmanager
def peak_below(limit_bytes: int) -> Iterator[None]:
    """Asserts that the block raises the peak of the process's resident memory by less than the limit."""

    def peak() -> int:
        found = re.search(r"VmHWM:\s*(\d+) kB", Path("/proc/self/status").read_text())
        assert found
        return int(found[1]) << 10

    before = peak()
    yield
    assert peak() - before < limit_bytes, f"the peak grew by {(peak() - before) // MIB} MiB"

"""Runs a command of ``aurora-engine`` in a process that a fork server starts.

A new interpreter spends more time on its imports than most tests spend on the node that it runs.
"""

from __future__ import annotations

import multiprocessing
import os
import sys
import warnings
from collections.abc import Sequence
from multiprocessing.connection import Connection
from pathlib import Path

from aurora_engine.cli import main
from tests.deadlines import extend

_CONTEXT = multiprocessing.get_context("forkserver")
_CONTEXT.set_forkserver_preload(["aurora_engine.cli"])


def _run(arguments: list[str], output: Connection, log: Path, extended: Sequence[str]) -> None:
    os.dup2(output.fileno(), 1)
    os.dup2(os.open(log, os.O_WRONLY | os.O_CREAT | os.O_APPEND), 2)
    warnings.simplefilter("error")
    for deadline in extended:
        extend(deadline)
    sys.exit(main(arguments))


class Forked:
    """The part of ``subprocess.Popen`` that the tests use."""

    def __init__(self, arguments: list[str], log: Path, extended: Sequence[str] = ()) -> None:
        reader, writer = _CONTEXT.Pipe(duplex=False)
        with reader, writer:
            self._process = _CONTEXT.Process(target=_run, args=(arguments, writer, log, extended))
            self._process.start()
            self.pid = self._process.pid
            self.stdout = os.fdopen(os.dup(reader.fileno()))

    def send_signal(self, number: int) -> None:
        if self._process.exitcode is None:
            os.kill(self.pid, number)

    def kill(self) -> None:
        self._process.kill()

    def wait(self) -> int:
        self._process.join()
        return self._process.exitcode

    def communicate(self) -> None:
        self.wait()
        self.stdout.close()

"""SIGHUP, and the log file that it reopens."""

from __future__ import annotations

import os
import queue
import signal
import stat
import threading
from contextlib import ExitStack, suppress
from pathlib import Path

from aurora_engine._util.reload import on_reload, reload_all
from aurora_engine.exceptions import InvalidOption

LOG_VARIABLE = "AURORA_LOG_PATH"
"""Tells a child process the name of the log that it inherits as standard error. The file may have been renamed."""
_STDOUT, _STDERR = 1, 2


class _Process:
    def __init__(self) -> None:
        self.log: Path | None = None
        self.requests: queue.SimpleQueue[object] = queue.SimpleQueue()
        self.thread: threading.Thread | None = None
        self.registered = ExitStack()


_process = _Process()


def handle_hangups(log_file: str | None) -> None:
    """Makes SIGHUP reload. Standard error goes to ``log_file``, or stays where it is; a file there is reopened too."""
    inherited = os.environ.pop(LOG_VARIABLE, None)
    named = log_file or inherited
    _process.log = Path(named).absolute() if named else _file_of_stderr()
    if log_file:
        try:
            _reopen_log(is_rotation=False)
        except OSError as error:
            message = f"cannot open the log file {log_file}: {error.strerror}; pass a file in a writable directory"
            raise InvalidOption(message, option="log_file", expected="a writable file", got=log_file) from None
    if _process.thread is None or not _process.thread.is_alive():
        _process.registered.enter_context(on_reload("the log file", _reopen_log))
        _process.thread = threading.Thread(target=_reload_on_request, name="aurora-reload", daemon=True)
        _process.thread.start()
    signal.signal(signal.SIGHUP, lambda *_: request_reload())


def request_reload() -> None:
    """Starts a reload in the background. A signal handler may call it."""
    _process.requests.put(None)


def log_environment() -> dict[str, str]:
    """The variables for a child process that shares this one's log."""
    return {LOG_VARIABLE: str(_process.log)} if _process.log else {}


def _reload_on_request() -> None:
    while True:
        _process.requests.get()
        reload_all()


def _file_of_stderr() -> Path | None:
    with suppress(OSError):
        path, found = Path(f"/proc/self/fd/{_STDERR}").readlink(), os.fstat(_STDERR)
        if stat.S_ISREG(found.st_mode) and os.path.samestat(found, path.stat()):
            return path
    return None


def _reopen_log(*, is_rotation: bool = True) -> None:
    """Replaces the descriptor itself, so that the messages of Rust and of child processes follow.

    Standard output follows only if it is in the log already. Otherwise a generated password would get there.
    """
    if _process.log is None:
        return
    with suppress(OSError):
        if os.path.samestat(os.fstat(_STDERR), _process.log.stat()):
            return
    opened = os.open(_process.log, os.O_WRONLY | os.O_APPEND | os.O_CREAT, 0o600)
    try:
        with suppress(OSError):
            if is_rotation and stat.S_ISREG(os.fstat(_STDERR).st_mode) and os.path.sameopenfile(_STDOUT, _STDERR):
                os.dup2(opened, _STDOUT)
        os.dup2(opened, _STDERR)
    finally:
        os.close(opened)

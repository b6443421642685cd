"""What a process reads again on SIGHUP: its certificates and its log files."""

from __future__ import annotations

import logging
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager

_log = logging.getLogger("aurora_engine.server")
_actions: dict[object, tuple[str, Callable[[], object]]] = {}
_reloading = threading.RLock()


@contextmanager
def on_reload(what: str, action: Callable[[], object]) -> Iterator[None]:
    """Makes ``action`` part of each reload within the block. If it raises, it must have changed nothing."""
    key = object()
    _actions[key] = what, action
    try:
        yield
    finally:
        del _actions[key]


def reload_all() -> list[str]:
    """Runs the actions in the order of their registration. Logs and returns the failures."""
    failures = []
    with _reloading:
        for what, action in list(_actions.values()):
            try:
                action()
            except Exception as error:  # noqa: BLE001 - one faulty file must not hold up the others
                failures.append(f"cannot reload {what}, so the previous one stays in use: {error}")
                _log.warning("%s", failures[-1])
        if not failures:
            _log.info("reloaded the certificates and reopened the logs")
    return failures

"""Reloads the certificates that a process uses, and warns before they expire."""

from __future__ import annotations

import datetime as dt
import logging
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager
from pathlib import Path

from aurora_engine import _engine
from aurora_engine._util.keys import MEMBER_KEY, warn_of_readable_key
from aurora_engine._util.reload import on_reload
from aurora_engine.exceptions import InvalidOption

_DAY_S = 86_400
_WARN_S = 14 * _DAY_S
_CHECK_S = _DAY_S / 2
_log = logging.getLogger("aurora_engine.server")


def expiry_of(chain: bytes) -> int | None:
    """Returns when the first certificate of a PEM chain to expire does so, in seconds since 1970."""
    return min((expires for expires, _ in _engine.describe_certificates(chain)), default=None)


def check_not_expired(path: str, chain: bytes) -> None:
    """Rejects a replacement that every client would refuse."""
    described = _engine.describe_certificates(chain)
    if described and (expires := described[0][0]) <= time.time():
        message = f"{path} expired on {_date(expires)}; replace it with a valid certificate"
        raise InvalidOption(message, option="tls_cert", expected="a valid certificate", got=path)


def reload_cluster_certificates(directory: str) -> None:
    """Reads a distributed cluster's certificates again, for all its connections in this process."""
    if fault := _engine.reload_certificates(directory):
        message = f"cannot use {directory}: {fault}; copy the files that aurora-engine certs has made"
        raise InvalidOption(message, option="tls", expected="a cluster's certificates", got=directory)
    warn_of_readable_key(Path(directory, MEMBER_KEY))


def watching_cluster_certificates(directory: str) -> AbstractContextManager[None]:
    """As ``watching``, for the directory of a distributed cluster's certificates."""
    return watching(
        "the cluster's certificate",
        lambda: reload_cluster_certificates(directory),
        lambda: _engine.certificate_expiry(directory),
        remedy="rotate it with aurora-engine certs --rotate",
    )


@contextmanager
def watching(what: str, reload: Callable[[], None], expiry: Callable[[], int | None], *, remedy: str) -> Iterator[None]:
    """Reloads a certificate on SIGHUP within the block. Its expiry is checked now, after a reload and twice a day."""
    ended = threading.Event()

    def check() -> None:
        expires = expiry()
        if expires is not None and expires <= time.time():
            _log.error("%s expired on %s, so new connections fail; %s", what, _date(expires), remedy)
        elif expires is not None and expires <= time.time() + _WARN_S:
            _log.warning("%s expires on %s; %s", what, _date(expires), remedy)

    def reload_and_check() -> None:
        reload()
        check()

    def watch() -> None:
        while not ended.wait(_CHECK_S):
            check()

    check()
    threading.Thread(target=watch, name="aurora-expiry", daemon=True).start()
    try:
        with on_reload(what, reload_and_check):
            yield
    finally:
        ended.set()


def _date(seconds: int) -> str:
    return f"{dt.datetime.fromtimestamp(seconds, dt.UTC):%Y-%m-%d %H:%M} UTC"

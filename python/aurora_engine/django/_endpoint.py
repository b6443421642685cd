"""Lets psycopg reach a cluster in this process, through a Unix socket that only this user can open.

Django's PostgreSQL backend and its extensions rely on psycopg's own classes, so our DB-API module cannot stand in.
"""

from __future__ import annotations

import atexit
import os
import shutil
import socket
import tempfile
import threading
from collections.abc import Mapping
from contextlib import ExitStack
from typing import Any, NamedTuple

from aurora_engine._util.paths import StrPath, location
from aurora_engine._util.urls import is_url
from aurora_engine.api.open import open as open_cluster
from aurora_engine.server.options import LOGIN_TIMEOUT_S, MAX_CONNECTIONS, MAX_MESSAGE_BYTES, PORT, ServerOptions
from aurora_engine.server.service import Service

_OPTIONS = ServerOptions(
    trust=True,
    tls_cert=None,
    tls_key=None,
    max_connections=MAX_CONNECTIONS,
    max_message_bytes=MAX_MESSAGE_BYTES,
    login_timeout=LOGIN_TIMEOUT_S,
    slow_query=None,
)
# Both are by process id, because a forked worker needs its own.
_LOCKS: dict[int, threading.Lock] = {}
_DIRECTORIES: dict[tuple[int, str], str] = {}


class _Sockets(NamedTuple):
    sockets: list[socket.socket]
    is_mysql: bool = False


def socket_directory(path: StrPath, options: Mapping[str, Any]) -> str:
    """Returns psycopg's ``host`` for a cluster. It stays open until the exit, as Django connects for each request."""
    process = os.getpid()
    cluster = str(path) if is_url(path) else os.path.realpath(location(path))
    with _LOCKS.setdefault(process, threading.Lock()):
        if (process, cluster) not in _DIRECTORIES:
            _DIRECTORIES[process, cluster] = _start(cluster, options)
        return _DIRECTORIES[process, cluster]


def _start(path: str, options: Mapping[str, Any]) -> str:
    with ExitStack() as stack:
        # Workers and management commands are separate processes.
        cluster = stack.enter_context(open_cluster(path, **{"shared": True, **options}))
        directory = tempfile.mkdtemp(prefix="aurora-")
        stack.callback(shutil.rmtree, directory, ignore_errors=True)
        listening = stack.enter_context(socket.socket(socket.AF_UNIX))
        listening.bind(f"{directory}/.s.PGSQL.{PORT}")
        listening.listen(socket.SOMAXCONN)
        stack.callback(Service(cluster, _OPTIONS, [_Sockets([listening])]).stop)
        atexit.register(_stop, os.getpid(), stack.pop_all())
    return directory


def _stop(process: int, stack: ExitStack) -> None:
    if process == os.getpid():
        stack.close()

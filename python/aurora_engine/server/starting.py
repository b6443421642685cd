"""Answers on a server's ports while it opens its cluster, which may wait for etcd or for nodes without a limit."""

from __future__ import annotations

import selectors
import socket
import struct
import threading
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager, suppress
from typing import TYPE_CHECKING

from aurora_engine.server.binding import Binding

if TYPE_CHECKING:
    from ssl import SSLContext

HOLD_S = 30.0
"""How long a connection waits for an instance. That outlasts the replacement of a writer that hangs."""
_STARTING = "the database system is starting up; the server's log says what it waits for"
_POLL_S = 0.1
_CLIENT_S = 5.0
_CLIENTS_AT_ONCE = 32
_STARTUP_BYTES_MAX = 10_000
_SSL_REQUEST, _GSS_REQUEST = (struct.pack("!II", 8, code) for code in (80877103, 80877104))
_TLS_HANDSHAKE = b"\x16"
_SERVER_ISNT_AVAILABLE = 3168


@contextmanager
def starting(
    bindings: Sequence[Binding],
    http: Binding | None,
    *,
    tls_cert: str | None = None,
    tls_key: str | None = None,
    hold_s: float = HOLD_S,
) -> Iterator[None]:
    """Fails health checks within the block. SQL clients wait at first, and are refused after ``hold_s``."""
    with ExitStack() as stack:
        if http is not None:
            from aurora_engine.server.monitor import monitoring  # noqa: PLC0415 - importing HTTP takes 20 ms

            stack.enter_context(monitoring(http, lambda: {"status": _STARTING}, list))
        started = threading.Event()
        refuser = threading.Timer(hold_s, _refuse_until, (started, bindings, tls_cert, tls_key))
        refuser.daemon = True
        refuser.start()
        stack.callback(refuser.join)
        stack.callback(refuser.cancel)
        stack.callback(started.set)
        yield


def _refuse_until(
    started: threading.Event, bindings: Sequence[Binding], tls_cert: str | None, tls_key: str | None
) -> None:
    tls = None if tls_cert is None else _tls_context(tls_cert, tls_key)
    # A silent client must delay neither the others nor the start.
    pool = ThreadPoolExecutor(_CLIENTS_AT_ONCE, "aurora-starting")
    with selectors.DefaultSelector() as selector:
        for binding in bindings:
            for listening in binding.sockets:
                selector.register(listening, selectors.EVENT_READ, (listening, binding.is_mysql))
        while not started.is_set():
            for key, _ in selector.select(_POLL_S):
                listening, is_mysql = key.data
                with suppress(OSError):
                    pool.submit(_refuse, listening.accept()[0], is_mysql, tls)
    pool.shutdown(wait=False)


def _tls_context(cert: str, key: str | None) -> SSLContext:
    import ssl  # noqa: PLC0415 - few starts are long enough to need it

    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.set_alpn_protocols(["postgresql"])
    # With unusable files the handshakes fail, and the server itself reports why. The password prevents a prompt.
    with suppress(OSError):
        context.load_cert_chain(cert, key, password=b"")
    return context


def _refuse(client: socket.socket, is_mysql: bool, tls: SSLContext | None) -> None:
    with suppress(OSError), client:
        client.settimeout(_CLIENT_S)
        if is_mysql:
            _refuse_mysql(client)
        elif tls is not None and client.recv(1, socket.MSG_PEEK) == _TLS_HANDSHAKE:
            with tls.wrap_socket(client, server_side=True) as secured:
                _refuse_postgres(secured, None)
        else:
            _refuse_postgres(client, tls)


def _refuse_mysql(client: socket.socket) -> None:
    """An error in place of the greeting has no SQLSTATE."""
    error = struct.pack("<BH", 0xFF, _SERVER_ISNT_AVAILABLE) + _STARTING.encode()
    client.sendall(struct.pack("<I", len(error)) + error)


def _refuse_postgres(client: socket.socket, tls: SSLContext | None) -> None:
    """Clients do not show an error that comes before the TLS handshake, because anyone could have sent it."""
    expected = [_GSS_REQUEST, _SSL_REQUEST]
    while (request := client.recv(_STARTUP_BYTES_MAX)) in expected:
        if request == _SSL_REQUEST and tls is not None:
            client.sendall(b"S")
            with tls.wrap_socket(client, server_side=True) as secured:
                _refuse_postgres(secured, None)
            return
        expected.remove(request)
        client.sendall(b"N")
    fields = f"SFATAL\0VFATAL\0C57P03\0M{_STARTING}\0\0".encode()
    client.sendall(b"E" + struct.pack("!I", len(fields) + 4) + fields)

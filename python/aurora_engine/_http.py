"""The HTTP server of the console, the health checks and the metrics. A ``Site`` supplies the answers.

It bounds what a client can take: the number of connections, their idle time and the size of a request. None of its
threads wakes while there is no client.
"""

from __future__ import annotations

import logging
import selectors
import socket
import ssl
import threading
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from email.message import Message
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler
from typing import Any, Protocol

BODY_BYTES_MAX = 2 << 20
CONNECTIONS_MAX = 256
_ACCEPT_PAUSE_S = 1.0
_log = logging.getLogger("aurora_engine.server")


@dataclass(frozen=True, slots=True)
class HttpRequest:
    """A request that has been read in full."""

    method: str
    path: str
    query: str
    headers: Message
    body: bytes
    client: tuple[str, int]


@dataclass(frozen=True, slots=True)
class HttpResponse:
    """An answer. The server omits the body for ``HEAD``."""

    status: HTTPStatus
    content_type: str
    body: bytes
    headers: Mapping[str, str] = field(default_factory=dict)


class Site(Protocol):
    """What is served on a port."""

    name: str
    """The subject of its messages in the log."""
    idle_s: float
    """How long a client may stay silent."""
    keeps_alive: bool
    """If so, a connection takes many requests, and a stop ends it. Otherwise it takes one, which a stop lets finish."""

    def tls(self) -> ssl.SSLContext | None:
        """Returns the context for a new connection, if the site uses TLS."""

    def answer(self, request: HttpRequest) -> HttpResponse:
        """Answers a request, on the thread of its connection."""

    def failure(self, status: HTTPStatus, message: str) -> HttpResponse:
        """Words the answer to a request that the server has rejected, or for which ``answer`` has raised."""


class HttpServer:
    """Serves a site in the background until ``stop``. The caller keeps the listening sockets, and closes them."""

    def __init__(self, sockets: Sequence[socket.socket], site: Site) -> None:
        self._site = site
        self._lock, self._stopped = threading.Lock(), threading.Event()
        self._connections: dict[socket.socket, bool] = {}
        """Whether each is being answered. Those that have waited longest for a request come first."""
        self._waker, woken = socket.socketpair()
        self._acceptor = threading.Thread(target=self._accept, args=(sockets, woken), name="aurora-http", daemon=True)
        self._acceptor.start()

    def stop(self) -> None:
        """Accepts no more connections, and ends those that are kept alive."""
        self._stopped.set()
        with self._waker:
            # A forked child may have a copy of the socket, so closing it would wake nobody.
            self._waker.shutdown(socket.SHUT_WR)
        self._acceptor.join()
        if self._site.keeps_alive:
            with self._lock:
                for connection in self._connections:
                    _hang_up(connection)

    @contextmanager
    def answering(self, connection: socket.socket) -> Iterator[None]:
        """Keeps a connection from being closed in favor of a new one."""
        with self._lock:
            self._connections[connection] = True
        try:
            yield
        finally:
            with self._lock:
                del self._connections[connection]
                self._connections[connection] = False

    def _accept(self, sockets: Sequence[socket.socket], woken: socket.socket) -> None:
        with woken, selectors.PollSelector() as selector:
            selector.register(woken, selectors.EVENT_READ)
            for listening in sockets:
                listening.setblocking(False)
                selector.register(listening, selectors.EVENT_READ, listening)
            while all(ready := [key.data for key, _ in selector.select()]):
                for listening in ready:
                    try:
                        self._admit(*listening.accept())
                    except (BlockingIOError, ConnectionError):
                        pass
                    except (OSError, RuntimeError) as error:
                        _log.warning("%s cannot accept a connection: %s", self._site.name, error)
                        self._stopped.wait(_ACCEPT_PAUSE_S)

    def _admit(self, connection: socket.socket, address: Any) -> None:
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if (context := self._site.tls()) is not None:
            connection = context.wrap_socket(connection, server_side=True, do_handshake_on_connect=False)
        with self._lock:
            if len(self._connections) >= CONNECTIONS_MAX:
                # Silent connections must not keep users out.
                oldest = next((other for other, is_busy in self._connections.items() if not is_busy), connection)
                self._connections.pop(oldest, None)
                _hang_up(oldest)
            self._connections[connection] = False
        threading.Thread(target=self._serve, args=(connection, address[:2]), name="aurora-web", daemon=True).start()

    def _serve(self, connection: socket.socket, client: tuple[str, int]) -> None:
        with connection:
            try:
                _Handler(connection, client, self, self._site)
            except OSError as error:
                _log.debug("%s has lost its connection from %s: %s", self._site.name, client[0], error)
            finally:
                with self._lock:
                    self._connections.pop(connection, None)


def _hang_up(connection: socket.socket) -> None:
    with suppress(OSError):
        # The method of a TLS socket would discard the state that another thread is using.
        socket.socket.shutdown(connection, socket.SHUT_RDWR)


class _Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def __init__(self, connection: socket.socket, client: tuple[str, int], server: HttpServer, site: Site) -> None:
        self._server, self._site, self._client = server, site, client
        connection.settimeout(site.idle_s)
        super().__init__(connection, client, server)  # type: ignore[arg-type]  # the base class only stores it

    def do_GET(self) -> None:
        length, *others = self.headers.get_all("Content-Length", ["0"])
        is_number = length.isascii() and length.isdigit() and len(length) < 20
        if others or not is_number or "Transfer-Encoding" in self.headers:
            self._reject(HTTPStatus.LENGTH_REQUIRED, "the body's length is unclear; send one Content-Length")
        elif int(length) > BODY_BYTES_MAX:
            self._reject(HTTPStatus.REQUEST_ENTITY_TOO_LARGE, f"the request is larger than {BODY_BYTES_MAX >> 20} MiB")
        else:
            self._respond(self._answer(self.rfile.read(int(length))))

    do_HEAD = do_POST = do_PUT = do_PATCH = do_DELETE = do_OPTIONS = do_GET  # noqa: N815 - the base class looks for them

    def send_error(self, code: int, message: str | None = None, explain: str | None = None) -> None:  # noqa: ARG002
        """Answers malformed HTTP, without the base class's HTML."""
        self._reject(HTTPStatus(code), HTTPStatus(code).phrase.lower())

    def version_string(self) -> str:
        return "aurora-engine"

    def log_message(self, *_arguments: object, **_options: object) -> None:
        """Probes and open pages ask every few seconds, and would fill the log."""

    def _answer(self, body: bytes) -> HttpResponse:
        path, _, query = self.path.partition("?")
        try:
            with self._server.answering(self.connection):
                return self._site.answer(HttpRequest(self.command, path, query, self.headers, body, self._client))
        except OSError:
            raise
        except Exception:  # noqa: BLE001 - the client needs an answer
            _log.exception("%s has failed to answer a request", self._site.name)
            return self._site.failure(HTTPStatus.INTERNAL_SERVER_ERROR, "internal error; see the server's log")

    def _reject(self, status: HTTPStatus, message: str) -> None:
        """Ends the connection too, because the start of its next request is unknown."""
        self.close_connection = True
        self._respond(self._site.failure(status, message))

    def _respond(self, response: HttpResponse) -> None:
        self.send_response(response.status)
        own = {"Content-Type": response.content_type, "Content-Length": str(len(response.body))}
        for name, value in {**response.headers, **own}.items():
            self.send_header(name, value)
        if self.close_connection or not self._site.keeps_alive:
            # The base class acts on this header.
            self.send_header("Connection", "close")
        self.end_headers()
        if self.command != "HEAD":
            self.wfile.write(response.body)

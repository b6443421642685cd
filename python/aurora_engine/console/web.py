"""Listens, and speaks HTTP. While nobody looks, its only thread that wakes is the one that takes the samples."""

from __future__ import annotations

import json
import logging
import selectors
import socket
import threading
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler
from importlib.resources import files
from pathlib import PurePath
from typing import Any, Protocol
from urllib.parse import parse_qsl

from aurora_engine._util.reload import on_reload
from aurora_engine.console import guards
from aurora_engine.console.api import Api
from aurora_engine.console.errors import ApiError
from aurora_engine.console.instances import Address, Instance, Instances, encode
from aurora_engine.console.recorder import SAMPLE_S
from aurora_engine.console.request import Request

BODY_BYTES_MAX = 2 << 20
CONNECTIONS_MAX = 256
_ACCEPT_PAUSE_S = 1.0
_JSON = "application/json"
_TYPES = {".html": "text/html", ".css": "text/css", ".js": "text/javascript", ".svg": "image/svg+xml"}
_log = logging.getLogger("aurora_engine.server")


class Listening(Protocol):
    """The listening sockets of the console."""

    @property
    def sockets(self) -> Sequence[socket.socket]:
        """The sockets."""

    @property
    def host(self) -> str:
        """The name or address that they were bound to."""


class Security(Protocol):
    """The options that the console shares with the SQL server."""

    @property
    def trust(self) -> bool:
        """Whether logins need no password."""

    @property
    def tls_cert(self) -> str | None:
        """The file with the certificate chain."""

    @property
    def tls_key(self) -> str | None:
        """The file with its key."""

    def check_tls_not_expired(self) -> None:
        """Rejects a certificate that every browser would refuse."""


@contextmanager
def console(binding: Listening, security: Security, instances: Callable[[], list[Instance]]) -> Iterator[None]:
    """Serves the console within the block. ``instances`` returns those of this server."""
    site = _Site(binding, security, Api(Instances(instances), trust=security.trust))
    with ExitStack() as stack:
        stack.enter_context(on_reload("the console's certificate", site.reload_certificate))
        stop, stopped = map(stack.enter_context, socket.socketpair())
        acceptor = threading.Thread(target=site.accept, args=(stopped,), name="aurora-console", daemon=True)
        acceptor.start()
        threading.Thread(target=site.record, name="aurora-samples", daemon=True).start()
        stack.callback(site.close)
        stack.callback(acceptor.join)
        # A forked child may have a copy of the socket, so closing it would wake nobody.
        stack.callback(stop.send, b"\0")
        yield


class _Site:
    def __init__(self, binding: Listening, security: Security, api: Api) -> None:
        self.binding, self._security, self.api = binding, security, api
        self.certificate: guards.Certificate | None = None
        self._load_certificate()
        self.files = {
            f"/{file.name}": (f"{_TYPES[suffix]}; charset=utf-8", file.read_bytes())
            for file in (files("aurora_engine.console") / "static").iterdir()
            if (suffix := PurePath(file.name).suffix) in _TYPES
        }
        self.files["/"] = self.files.pop("/index.html")
        self._lock, self._closed = threading.Lock(), threading.Event()
        self._connections: dict[socket.socket, bool] = {}
        """Whether each is being answered. Those that have waited longest for a request come first."""

    def reload_certificate(self) -> None:
        self._security.check_tls_not_expired()
        self._load_certificate()

    def _load_certificate(self) -> None:
        if self._security.tls_cert is not None and self._security.tls_key is not None:
            self.certificate = guards.Certificate(self._security.tls_cert, self._security.tls_key)

    def record(self) -> None:
        while not self._closed.is_set():
            self.api.recorder.take_sample()
            self.api.sessions.sweep()
            self._closed.wait(SAMPLE_S)

    def accept(self, stopped: socket.socket) -> None:
        with selectors.DefaultSelector() as selector:
            selector.register(stopped, selectors.EVENT_READ)
            for listening in self.binding.sockets:
                listening.setblocking(False)
                selector.register(listening, selectors.EVENT_READ, listening)
            while all(ready := [key.data for key, _ in selector.select()]):
                for listening in ready:
                    try:
                        self._admit(*listening.accept())
                    except (BlockingIOError, ConnectionError):
                        pass
                    except (OSError, RuntimeError) as error:
                        _log.warning("the console cannot accept a connection: %s", error)
                        self._closed.wait(_ACCEPT_PAUSE_S)

    def close(self) -> None:
        self._closed.set()
        with self._lock:
            for connection in self._connections:
                _hang_up(connection)
        self.api.sessions.sweep(ends_all=True)
        self.api.outages.close()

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

    def _admit(self, connection: socket.socket, address: Any) -> None:
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if self.certificate is not None:
            context = self.certificate.context
            connection = context.wrap_socket(connection, server_side=True, do_handshake_on_connect=False)
        with self._lock:
            if len(self._connections) >= CONNECTIONS_MAX:
                # Silent connections must not keep users out.
                oldest = next((other for other, is_busy in self._connections.items() if not is_busy), connection)
                self._connections.pop(oldest, None)
                _hang_up(oldest)
            self._connections[connection] = False
        threading.Thread(target=self._serve, args=(connection, address[:2]), name="aurora-web", daemon=True).start()

    def _serve(self, connection: socket.socket, client: Address) -> None:
        with connection:
            try:
                _Handler(connection, client, self)
            except OSError as error:
                _log.debug("the console has lost its connection from %s: %s", client[0], error)
            finally:
                with self._lock:
                    self._connections.pop(connection, None)


def _hang_up(connection: socket.socket) -> None:
    with suppress(OSError):
        # The method of a TLS socket would discard the state that another thread is using.
        socket.socket.shutdown(connection, socket.SHUT_RDWR)


class _Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    timeout = 30

    def __init__(self, connection: socket.socket, client: Address, site: _Site) -> None:
        self._site, self._client = site, client
        super().__init__(connection, client, site)  # type: ignore[arg-type]  # the base class only stores it

    def do_GET(self) -> None:
        status, content_type = HTTPStatus.OK, _JSON
        try:
            content_type, body = self._content()
        except ApiError as error:
            status, body = error.status, encode({"error": error.document()})
        except OSError:
            raise
        except Exception:  # noqa: BLE001 - the browser needs an answer
            _log.exception("the console has failed to answer a request")
            status = HTTPStatus.INTERNAL_SERVER_ERROR
            body = encode({"error": {"message": "internal error; see the server's log"}})
        self._respond(status, content_type, body)

    do_HEAD = do_POST = do_PUT = do_PATCH = do_DELETE = do_OPTIONS = do_GET  # noqa: N815 - the base class looks for them

    def send_error(self, code: int, message: str | None = None, explain: str | None = None) -> None:  # noqa: ARG002
        """Answers malformed HTTP, without the base class's HTML."""
        self.close_connection = True
        self._respond(HTTPStatus(code), _JSON, encode({"error": {"message": HTTPStatus(code).phrase.lower()}}))

    def version_string(self) -> str:
        return "aurora-engine"

    def log_message(self, *_arguments: object, **_options: object) -> None:
        """An open page asks every few seconds, and would fill the log."""

    def _content(self) -> tuple[str, bytes]:
        site, (path, _, query) = self._site, self.path.partition("?")
        data, is_api = self._body(), path.startswith("/api/")
        try:
            guards.check_host(self.headers, site.binding.host, site.certificate)
            if is_api:
                guards.check_origin(self.headers, "http" if site.certificate is None else "https")
        except ApiError as error:
            site.api.record_refusal(f"{self.command} {path}", None, self._client, error)
            raise
        if not is_api:
            if path not in site.files or self.command not in ("GET", "HEAD"):
                raise ApiError(HTTPStatus.NOT_FOUND, "there is no such page; the console is at /")
            return site.files[path]
        arguments = self._arguments(data) if self.command == "POST" else dict(parse_qsl(query))
        scheme, _, token = self.headers.get("Authorization", "").partition(" ")
        request = Request(self.command, path, arguments, token if scheme.lower() == "bearer" else None, self._client)
        with site.answering(self.connection):
            return _JSON, encode(site.api.answer(request))

    def _body(self) -> bytes:
        length, *others = self.headers.get_all("Content-Length", ["0"])
        is_number = length.isascii() and length.isdigit() and len(length) < 20
        if others or not is_number or "Transfer-Encoding" in self.headers:
            self.close_connection = True
            raise ApiError(HTTPStatus.LENGTH_REQUIRED, "the body's length is unclear; send one Content-Length")
        if int(length) > BODY_BYTES_MAX:
            self.close_connection = True
            message = f"the request is larger than {BODY_BYTES_MAX >> 20} MiB; run large scripts with a SQL client"
            raise ApiError(HTTPStatus.REQUEST_ENTITY_TOO_LARGE, message)
        return self.rfile.read(int(length))

    def _arguments(self, data: bytes) -> dict[str, Any]:
        # A form or a script of another site cannot send this type without the console's consent.
        if self.headers.get_content_type() != _JSON:
            raise ApiError(HTTPStatus.UNSUPPORTED_MEDIA_TYPE, f"the body is not JSON; send Content-Type: {_JSON}")
        with suppress(ValueError, RecursionError):
            if isinstance(arguments := json.loads(data or b"{}"), dict):
                return arguments
        raise ApiError(HTTPStatus.BAD_REQUEST, "the body is not a JSON object; send one")

    def _respond(self, status: HTTPStatus, content_type: str, body: bytes) -> None:
        self.send_response(status)
        for name, value in {**guards.HEADERS, "Content-Type": content_type, "Content-Length": str(len(body))}.items():
            self.send_header(name, value)
        if status == HTTPStatus.UNAUTHORIZED:
            self.send_header("WWW-Authenticate", "Bearer")
        if self.close_connection:
            self.send_header("Connection", "close")
        self.end_headers()
        if self.command != "HEAD":
            self.wfile.write(body)

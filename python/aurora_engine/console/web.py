"""The console as a web site. While nobody looks, its only thread that wakes is the one that takes the samples."""

from __future__ import annotations

import json
import socket
import ssl
import threading
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress
from http import HTTPStatus
from importlib.resources import files
from pathlib import PurePath
from typing import Any, Protocol
from urllib.parse import parse_qsl

from aurora_engine._http import HttpRequest, HttpResponse, HttpServer
from aurora_engine._util.reload import on_reload
from aurora_engine.console import guards
from aurora_engine.console.api import Api
from aurora_engine.console.errors import ApiError
from aurora_engine.console.instances import Instance, Instances, encode
from aurora_engine.console.recorder import SAMPLE_S
from aurora_engine.console.request import Request

_JSON = "application/json"
_TYPES = {".html": "text/html", ".css": "text/css", ".js": "text/javascript", ".svg": "image/svg+xml"}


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
    site = _Site(binding.host, security, Api(Instances(instances), trust=security.trust))
    with ExitStack() as stack:
        stack.enter_context(on_reload("the console's certificate", site.reload_certificate))
        stack.callback(site.close)
        stack.callback(HttpServer(binding.sockets, site).stop)
        threading.Thread(target=site.record, name="aurora-samples", daemon=True).start()
        yield


class _Site:
    name = "the console"
    idle_s = 30.0
    keeps_alive = True

    def __init__(self, host: str, security: Security, api: Api) -> None:
        self._host, self._security, self._api = host, security, api
        self._certificate: guards.Certificate | None = None
        self._load_certificate()
        self._files = {
            f"/{file.name}": (f"{_TYPES[suffix]}; charset=utf-8", file.read_bytes())
            for file in (files("aurora_engine.console") / "static").iterdir()
            if (suffix := PurePath(file.name).suffix) in _TYPES
        }
        self._files["/"] = self._files.pop("/index.html")
        self._closed = threading.Event()

    def reload_certificate(self) -> None:
        self._security.check_tls_not_expired()
        self._load_certificate()

    def _load_certificate(self) -> None:
        if self._security.tls_cert is not None and self._security.tls_key is not None:
            self._certificate = guards.Certificate(self._security.tls_cert, self._security.tls_key)

    def record(self) -> None:
        while not self._closed.is_set():
            self._api.recorder.take_sample()
            self._api.sessions.sweep()
            self._closed.wait(SAMPLE_S)

    def close(self) -> None:
        self._closed.set()
        self._api.sessions.sweep(ends_all=True)
        self._api.outages.close()

    def tls(self) -> ssl.SSLContext | None:
        return None if self._certificate is None else self._certificate.context

    def answer(self, request: HttpRequest) -> HttpResponse:
        try:
            return HttpResponse(HTTPStatus.OK, *self._content(request), guards.HEADERS)
        except ApiError as error:
            return _refusal(error)

    def failure(self, status: HTTPStatus, message: str) -> HttpResponse:
        remedy = "; run large scripts with a SQL client" if status == HTTPStatus.REQUEST_ENTITY_TOO_LARGE else ""
        return _refusal(ApiError(status, message + remedy))

    def _content(self, request: HttpRequest) -> tuple[str, bytes]:
        method, path, headers = request.method, request.path, request.headers
        is_api = path.startswith("/api/")
        try:
            guards.check_host(headers, self._host, self._certificate)
            if is_api:
                guards.check_origin(headers, "http" if self._certificate is None else "https")
        except ApiError as error:
            self._api.record_refusal(f"{method} {path}", None, request.client, error)
            raise
        if not is_api:
            if path not in self._files or method not in ("GET", "HEAD"):
                raise ApiError(HTTPStatus.NOT_FOUND, "there is no such page; the console is at /")
            return self._files[path]
        arguments = _arguments(request) if method == "POST" else dict(parse_qsl(request.query))
        scheme, _, token = headers.get("Authorization", "").partition(" ")
        call = Request(method, path, arguments, token if scheme.lower() == "bearer" else None, request.client)
        return _JSON, encode(self._api.answer(call))


def _arguments(request: HttpRequest) -> dict[str, Any]:
    # A form or a script of another site cannot send this type without the console's consent.
    if request.headers.get_content_type() != _JSON:
        raise ApiError(HTTPStatus.UNSUPPORTED_MEDIA_TYPE, f"the body is not JSON; send Content-Type: {_JSON}")
    with suppress(ValueError, RecursionError):
        if isinstance(arguments := json.loads(request.body or b"{}"), dict):
            return arguments
    raise ApiError(HTTPStatus.BAD_REQUEST, "the body is not a JSON object; send one")


def _refusal(error: ApiError) -> HttpResponse:
    challenge = {"WWW-Authenticate": "Bearer"} if error.status == HTTPStatus.UNAUTHORIZED else {}
    return HttpResponse(error.status, _JSON, encode({"error": error.document()}), guards.HEADERS | challenge)

"""The HTTP endpoints ``/health``, ``/health/writer`` and ``/metrics``."""

from __future__ import annotations

import json
import logging
import select
import socket
import threading
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler
from socketserver import ThreadingTCPServer
from typing import Any

from aurora_engine.exceptions import AuroraError, InvalidOption
from aurora_engine.server.binding import Binding
from aurora_engine.status.metrics import Metric, prometheus_text

_TEXT = "text/plain; version=0.0.4; charset=utf-8"
_log = logging.getLogger("aurora_engine.server")


@contextmanager
def monitoring(
    binding: Binding, health: Callable[[], dict[str, Any]], metrics: Callable[[], list[Metric]]
) -> Iterator[None]:
    """Answers requests within the block. A health whose ``status`` is not ``ok`` gives status 503."""
    with ExitStack() as stack:
        for listening in binding.sockets:
            stack.callback(_Monitor(listening, health, metrics).stop)
        yield


class _Monitor(ThreadingTCPServer):
    daemon_threads = True
    timeout = 0

    def __init__(
        self, listening: socket.socket, health: Callable[[], dict[str, Any]], metrics: Callable[[], list[Metric]]
    ) -> None:
        super().__init__(listening.getsockname(), _Handler, bind_and_activate=False)
        self.socket.close()
        self.socket, self._health, self._metrics = listening, health, metrics
        self._stopper, stopped = socket.socketpair()
        self._thread = threading.Thread(target=self._serve_until, args=(stopped,), name="aurora-http", daemon=True)
        self._thread.start()

    def _serve_until(self, stopped: socket.socket) -> None:
        """Unlike ``serve_forever``, it does not wake up to look for a stop."""
        with stopped:
            ready = select.poll()
            for one in (self.socket, stopped):
                ready.register(one, select.POLLIN)
            while stopped.fileno() not in dict(ready.poll()):
                self.handle_request()

    def stop(self) -> None:
        """Stops accepting requests. The socket stays open."""
        with self._stopper:
            self._stopper.shutdown(socket.SHUT_WR)
        self._thread.join()

    def answer(self, path: str) -> tuple[HTTPStatus, str, bytes]:
        """Returns the status, the content type and the body for a path."""
        if path in ("/health", "/health/writer"):
            health = self._health()
            has_role = path == "/health" or health.get("role") != "replica"
            status = HTTPStatus.OK if health["status"] == "ok" and has_role else HTTPStatus.SERVICE_UNAVAILABLE
            return status, "application/json", f"{json.dumps(health)}\n".encode()
        if path != "/metrics":
            return HTTPStatus.NOT_FOUND, _TEXT, b"not found; use /health or /metrics\n"
        try:
            return HTTPStatus.OK, _TEXT, prometheus_text(self._metrics)
        except InvalidOption as missing_library:
            return HTTPStatus.NOT_IMPLEMENTED, _TEXT, f"{missing_library}\n".encode()
        except (AuroraError, TimeoutError) as error:
            return HTTPStatus.SERVICE_UNAVAILABLE, _TEXT, f"{error}\n".encode()

    def handle_error(self, request: object, client_address: object) -> None:  # noqa: ARG002 - an override
        """Logs a failed request instead of printing it. Most come from clients that hung up."""
        _log.debug("an HTTP request from %s failed", client_address, exc_info=True)


class _Handler(BaseHTTPRequestHandler):
    server: _Monitor
    timeout = 10

    def do_GET(self) -> None:
        status, content_type, body = self.server.answer(self.path.partition("?")[0])
        self.send_response(status)
        self.send_header("Content-Type", content_type)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        if self.command == "GET":
            self.wfile.write(body)

    do_HEAD = do_GET  # noqa: N815 - the base class looks for this name

    def log_message(self, *_arguments: object, **_options: object) -> None:
        """Probes come every few seconds, and would fill the log."""

"""The HTTP endpoints ``/health``, ``/health/writer`` and ``/metrics``."""

from __future__ import annotations

import json
from collections.abc import Callable
from contextlib import AbstractContextManager, ExitStack
from http import HTTPStatus
from typing import Any

from aurora_engine._http import HttpRequest, HttpResponse, HttpServer
from aurora_engine.exceptions import AuroraError, InvalidOption
from aurora_engine.server.binding import Binding
from aurora_engine.status.metrics import Metric, prometheus_text

_TEXT = "text/plain; version=0.0.4; charset=utf-8"


def monitoring(
    binding: Binding, health: Callable[[], dict[str, Any]] | None, metrics: Callable[[], list[Metric]]
) -> AbstractContextManager[object]:
    """Answers requests until the block ends. A health whose ``status`` is not ``ok`` gives status 503."""
    # Not a generator: garbage collection would end that, in a forked child too, and so stop the parent's server.
    running = ExitStack()
    running.callback(HttpServer(binding.sockets, _Monitor(health, metrics)).stop)
    return running


class _Monitor:
    name = "the monitoring port"
    idle_s = 10.0
    # A server that has started takes the port over from the monitor that answered meanwhile, and no probe may fail.
    keeps_alive = False

    def __init__(self, health: Callable[[], dict[str, Any]] | None, metrics: Callable[[], list[Metric]]) -> None:
        self._health, self._metrics = health, metrics

    def tls(self) -> None:
        return None

    def answer(self, request: HttpRequest) -> HttpResponse:
        if request.method not in ("GET", "HEAD"):
            return self.failure(HTTPStatus.NOT_IMPLEMENTED, "unsupported method; use GET")
        if self._health is not None and request.path in ("/health", "/health/writer"):
            health = self._health()
            has_role = request.path == "/health" or health.get("role") != "replica"
            status = HTTPStatus.OK if health["status"] == "ok" and has_role else HTTPStatus.SERVICE_UNAVAILABLE
            return HttpResponse(status, "application/json", f"{json.dumps(health)}\n".encode())
        if request.path != "/metrics":
            return self.failure(HTTPStatus.NOT_FOUND, f"not found; use {'/health or ' if self._health else ''}/metrics")
        try:
            return HttpResponse(HTTPStatus.OK, _TEXT, prometheus_text(self._metrics))
        except InvalidOption as missing_library:
            return self.failure(HTTPStatus.NOT_IMPLEMENTED, str(missing_library))
        except (AuroraError, TimeoutError) as error:
            return self.failure(HTTPStatus.SERVICE_UNAVAILABLE, str(error))

    def failure(self, status: HTTPStatus, message: str) -> HttpResponse:
        return HttpResponse(status, _TEXT, f"{message}\n".encode())

"""The server behind ``Cluster.serve_metrics``."""

from __future__ import annotations

import os
from collections.abc import Callable
from contextlib import ExitStack
from typing import Self

from aurora_engine.server.binding import Binding
from aurora_engine.status.metrics import Metric, prometheus_text


class MetricsServer:
    """Serves ``GET /metrics`` in the Prometheus text format. Close it, or use it in a ``with`` block."""

    def __init__(self, metrics: Callable[[], list[Metric]], port: int, address: str) -> None:
        from aurora_engine.server.monitor import monitoring  # noqa: PLC0415 - importing HTTP takes 20 ms

        # A missing library must fail this call, and not only the requests.
        prometheus_text(list)
        self._pid = os.getpid()
        with ExitStack() as stack:
            self._binding = stack.enter_context(Binding(address, port))
            stack.enter_context(monitoring(self._binding, None, metrics))
            self._running = stack.pop_all()

    @property
    def url(self) -> str:
        """The URL of the metrics."""
        return f"http://{self._binding.authority}/metrics"

    def close(self) -> None:
        """Stops the server. In a forked child this does nothing, because the server belongs to the parent."""
        if os.getpid() == self._pid:
            self._running.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_exc: object) -> None:
        self.close()

    def __repr__(self) -> str:
        return f"<MetricsServer at {self.url}>"

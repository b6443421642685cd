"""The PostgreSQL and MySQL server behind ``Cluster.serve`` and ``aurora-engine serve``.

Rust speaks the protocols, on threads that never need the GIL. This package binds the ports, sets the first password,
writes the log, and answers health checks.
"""

from __future__ import annotations

import atexit
import os
from collections.abc import Callable
from contextlib import ExitStack
from functools import partial
from typing import Self

from aurora_engine._util.reload import reload_all
from aurora_engine.cluster import ClusterCore
from aurora_engine.server.binding import Binding
from aurora_engine.server.options import ServerOptions
from aurora_engine.server.service import Service

__all__ = ["Server"]


class Server:
    """A running SQL server. It stops at the end of its ``with`` block, or when its cluster closes."""

    def __init__(
        self,
        cluster: ClusterCore,
        options: ServerOptions,
        postgres: Binding,
        http: Binding | None,
        mysql: Binding | None = None,
        *,
        console: Binding | None = None,
        open_worker: Callable[[], ClusterCore] | None = None,
        relays: bool = False,
    ) -> None:
        self._console_url = None if console is None else console.web_url(has_tls=options.tls_cert is not None)
        self._postgres, self._mysql, self._http, self._pid = postgres, mysql, http, os.getpid()
        with ExitStack() as stack:
            for binding in filter(None, (postgres, mysql, http, console)):
                stack.enter_context(binding)
            bindings = [postgres, mysql] if mysql else [postgres]
            service = Service(cluster, options, bindings, open_relay=open_worker if relays else None)
            stack.callback(service.stop)
            if http is not None:
                from aurora_engine.server.monitor import monitoring  # noqa: PLC0415 - importing HTTP takes 20 ms

                stack.enter_context(monitoring(http, service.health, lambda: service.metrics(of_cluster=True)))
            if console is not None:
                from aurora_engine.console import instances, web  # noqa: PLC0415 - importing HTTP takes 20 ms

                deliver = instances.in_thread(partial(service.answer_console, open_worker=open_worker))
                own = partial(instances.Instance, service.name, deliver=deliver)
                stack.enter_context(web.console(console, options, lambda: [own(service.role)]))
            atexit.register(self.stop)
            stack.callback(atexit.unregister, self.stop)
            self._running: ExitStack | None = stack.pop_all()

    @property
    def port(self) -> int:
        """The port for PostgreSQL clients."""
        return self._postgres.port

    @property
    def url(self) -> str:
        """The ``postgresql://`` URL of the default database for the user ``admin``, without the password."""
        return self._postgres.url

    @property
    def mysql_port(self) -> int | None:
        """The port for MySQL clients, if one was given."""
        return None if self._mysql is None else self._mysql.port

    @property
    def mysql_url(self) -> str | None:
        """As ``url``, with the scheme ``mysql://``, if a MySQL port was given."""
        return None if self._mysql is None else self._mysql.url

    @property
    def http_url(self) -> str | None:
        """The URL under which ``/health`` and ``/metrics`` are served, if an HTTP port was given."""
        return None if self._http is None else f"http://{self._http.authority}"

    @property
    def console_url(self) -> str | None:
        """The URL of the web console, if a console port was given."""
        return self._console_url

    @property
    def stopped(self) -> bool:
        """Whether the server has stopped."""
        return self._running is None

    def reload(self) -> list[str]:
        """Does what SIGHUP does to ``aurora-engine serve``: all servers of this process read their certificates again.

        Connections stay open. Returns a message for each faulty file, whose previous content stays in use.
        """
        return reload_all()

    def stop(self) -> None:
        """Ends all connections, rolls their transactions back, and frees the ports. The cluster stays open.

        In a forked child this does nothing, because the server belongs to the parent.
        """
        if os.getpid() == self._pid and self._running is not None:
            running, self._running = self._running, None
            running.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_exc: object) -> None:
        self.stop()

    def __repr__(self) -> str:
        return f"<Server at {self.url}{' (stopped)' if self.stopped else ''}>"

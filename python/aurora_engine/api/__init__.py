"""The public ``Cluster``, which joins the core with the servers, and the functions that return or check one.

The modules ``open``, ``restore``, ``drill`` and ``drop`` create a ``Cluster``, so this module must not import them.
``verify`` joins the independent verifier with the engine's expressions.
"""

from __future__ import annotations

import datetime as dt
import os
import threading
from contextlib import ExitStack

from aurora_engine._util.arguments import check_flag, seconds_of
from aurora_engine._util.paths import file_path
from aurora_engine.cluster import ClusterCore
from aurora_engine.server import Server
from aurora_engine.server.binding import Binding
from aurora_engine.server.certificates import reload_cluster_certificates
from aurora_engine.server.metrics import MetricsServer
from aurora_engine.server.options import (
    HOST,
    LOGIN_TIMEOUT_S,
    MAX_CONNECTIONS,
    MAX_MESSAGE_BYTES,
    PORT,
    REPLICA_TIMEOUT_S,
    ServerOptions,
)
from aurora_engine.server.password import announcement, apply_password, generate_missing_password

_ADDING = threading.Lock()


class Cluster(ClusterCore):
    """An open cluster. It is a context manager, and any number of threads and event loops can share it."""

    _servers: tuple[Server, ...] = ()
    _metrics_servers: tuple[MetricsServer, ...] = ()

    def close(self) -> None:
        """Closes the cluster and releases its directory lock. Acknowledged commits are already durable.

        It waits up to ten seconds for the backup, and issues a ``BackupWarning`` if that is faulty or lacks commits.
        The owner of a shared cluster hands it over to another process.
        """
        servers, self._servers = self._servers, ()
        for server in servers:
            server.stop()
        metrics_servers, self._metrics_servers = self._metrics_servers, ()
        for metrics_server in metrics_servers:
            metrics_server.close()
        super().close()

    def serve(
        self,
        host: str = HOST,
        port: int = PORT,
        *,
        mysql_port: int | None = None,
        password: str | None = None,
        trust: bool = False,
        tls_cert: str | os.PathLike[str] | None = None,
        tls_key: str | os.PathLike[str] | None = None,
        max_connections: int = MAX_CONNECTIONS,
        max_message_bytes: int = MAX_MESSAGE_BYTES,
        login_timeout: dt.timedelta | float = LOGIN_TIMEOUT_S,
        slow_query: dt.timedelta | float | None = None,
        replica_timeout: dt.timedelta | float = REPLICA_TIMEOUT_S,
        audit_log: str | os.PathLike[str] | None = None,
        statement_stats: bool = True,
        http_port: int | None = None,
        http_host: str = HOST,
        console_port: int | None = None,
        console_host: str | None = None,
    ) -> Server:
        """Serves the cluster to SQL clients in the background, until the server stops or the cluster closes.

        The server logs to the logger ``aurora_engine.server``.

        Args:
            host: The address to listen on. Any but a loopback address needs TLS.
            port: The port for PostgreSQL clients, or 0 for any free port.
            mysql_port: Also serve MySQL clients, on this port. They share the users, TLS and the limits.
            password: The new password of the superuser ``admin``. Defaults to ``AURORA_PASSWORD``. If ``admin`` then
                has none, one is generated and printed once to standard output.
            trust: Ask for no password, so that every user of this machine can log in. Only on a loopback address.
            tls_cert: A PEM file with the server's certificate chain.
            tls_key: A PEM file with its private key.
            max_connections: Further clients are refused with SQLSTATE 53300, or MySQL's error 1040.
            max_message_bytes: A client that sends a larger message is disconnected.
            login_timeout: How long a client may take to log in, in seconds or as a ``timedelta``.
            slow_query: Log the statements that take at least this long.
            replica_timeout: A replica that cannot reach the writer for this long ends its connections, and takes none
                until it has caught up. With 0 it keeps serving the rows that it has.
            audit_log: Give the handle this audit log, as ``open`` does. It keeps that after the server stops.
            statement_stats: If false, the handle stops counting statements for ``pg_stat_statements``.
            http_port: Serve ``/health`` and Prometheus ``/metrics`` on this port, without authentication.
            http_host: The address for ``http_port``.
            console_port: Serve the web console on this port. It shares the users and TLS of the SQL server.
            console_host: The address for ``console_port``, by default ``host``. Any but a loopback address needs TLS.

        Raises:
            InvalidOption: An option is invalid or unsafe for ``host``, or a port is in use.
        """
        check_flag("statement_stats", statement_stats)
        options = ServerOptions(
            trust=trust,
            tls_cert=None if tls_cert is None else str(file_path(tls_cert)),
            tls_key=None if tls_key is None else str(file_path(tls_key)),
            max_connections=max_connections,
            max_message_bytes=max_message_bytes,
            login_timeout=seconds_of("login_timeout", login_timeout),
            slow_query=None if slow_query is None else seconds_of("slow_query", slow_query),
            replica_timeout=seconds_of("replica_timeout", replica_timeout),
        )
        with ExitStack() as undo:
            postgres = undo.enter_context(Binding(host, port, options.check_exposed))
            mysql = None
            if mysql_port is not None:
                mysql = undo.enter_context(Binding(host, mysql_port, options.check_exposed, is_mysql=True))
            http = None if http_port is None else undo.enter_context(Binding(http_host, http_port))
            console = None
            if console_port is not None:
                console = undo.enter_context(Binding(console_host or host, console_port, options.check_exposed))
            self._set_recording(audit_log, statement_stats=statement_stats)
            apply_password(self, password)
            server = undo.enter_context(Server(self, options, postgres, http, mysql, console=console))
            generated = generate_missing_password(self, trust=trust)
            if generated is not None:
                print(announcement(generated), flush=True)  # noqa: T201 - a log would keep it
            undo.pop_all()
        with _ADDING:
            self._servers = (*(other for other in self._servers if not other.stopped), server)
        return server

    def serve_metrics(self, port: int = 9187, *, address: str = "127.0.0.1") -> MetricsServer:
        """Serves the metrics to Prometheus until the server or the cluster closes. Needs the ``metrics`` extra.

        Args:
            port: The port to listen on, or 0 for any free port.
            address: The address to listen on. The default accepts local connections only.

        Raises:
            InvalidOption: ``prometheus-client`` is not installed, or the port is in use.
        """
        server = MetricsServer(lambda: [] if self.closed else self.metrics(), port, address)
        with _ADDING:
            self._metrics_servers += (server,)
        return server

    def reload_certificates(self) -> None:
        """Reads the certificates of a distributed cluster again, after a step of their rotation. Connections stay open.

        Raises:
            InvalidOption: The files are faulty. The previous certificates stay in use.
        """
        if self._tls is not None:
            reload_cluster_certificates(str(self._tls))

"""Serves the connections of one instance, and follows its role."""

from __future__ import annotations

import logging
import socket
import threading
import time
from collections.abc import Callable, Sequence
from contextlib import ExitStack
from typing import Any, Protocol

from aurora_engine import _engine
from aurora_engine._util.text import printable
from aurora_engine.cluster import ClusterCore
from aurora_engine.exceptions import AuroraError, ClusterClosed
from aurora_engine.server.certificates import check_not_expired, expiry_of, watching, watching_cluster_certificates
from aurora_engine.server.options import ServerOptions
from aurora_engine.server.probe import Probe
from aurora_engine.status import problem_of
from aurora_engine.status.metrics import INSTANCE, Metric, metrics_of

HEALTH_S = 0.7
"""An instance that cannot find out its health within this time is unhealthy. Load balancers wait about a second."""
METRICS_S = 4.0
_ROLE_POLL_S = 0.05
_ROLE_REST_S = 5
_PROBES_PER_TIMEOUT = 12
_PROBE_PAUSE_S = 0.2
_log = logging.getLogger("aurora_engine.server")


class Listening(Protocol):
    """The listening sockets for the clients of one protocol."""

    @property
    def sockets(self) -> Sequence[socket.socket]:
        """The sockets."""

    @property
    def is_mysql(self) -> bool:
        """Whether the clients speak MySQL's protocol."""


class Peers(Protocol):
    """The other instances behind the same endpoints."""

    def role_changed(self, *, is_writer: bool) -> None:
        """Tells them that this instance was promoted or demoted."""

    def relay_cancel(self, process_id: int, secret: str) -> None:
        """Passes on a cancel request for a connection that this instance does not have."""


class Service:
    """Runs a listener, logs its events, and replaces it when the instance stops being a writer.

    That ends all connections, as in Aurora. Otherwise a pool would keep connections on which every write fails.

    With ``must_own``, the instance counts as a writer only while it owns the storage. A promoted replica gives that up
    at the start of a failover, but refuses writes only at its end.

    With ``open_relay``, the clients of a replica can still write. It serves them from a handle that this function
    opens, and that passes their commits on to the writer. After a promotion, that handle stays until they have left.
    """

    def __init__(
        self,
        cluster: ClusterCore,
        options: ServerOptions,
        bindings: Sequence[Listening] = (),
        *,
        peers: Peers | None = None,
        must_own: bool = False,
        open_relay: Callable[[], ClusterCore] | None = None,
    ) -> None:
        self._cluster, self._options, self._tls = cluster, options, options.read_tls()
        options.warn_of_readable_key()
        self._health = Probe(lambda: _health_of(cluster), HEALTH_S)
        self._cluster_metrics = Probe(lambda: metrics_of(cluster), METRICS_S)
        self._bindings, self._peers, self._must_own = bindings, peers, must_own
        self._lock, self._stopped = threading.Lock(), threading.Event()
        self._open_relay = open_relay
        self._relay_fault: str | None = None
        self.name, self.is_writer = self._role()
        self._relay = self._try_relay()
        self._start_listener()
        self._cluster_tls, self._watched = cluster._tls, ExitStack()  # noqa: SLF001 - made for the server
        if self._cluster_tls is not None:
            self._watched.enter_context(watching_cluster_certificates(str(self._cluster_tls)))
        if self._tls is not None:
            remedy = f"replace {options.tls_cert} and its key, and send SIGHUP"
            certificate = watching("the SQL server's certificate", self._reload_tls, self._sql_expiry, remedy=remedy)
            self._watched.enter_context(certificate)
        if cluster._is_member:  # noqa: SLF001 - only a member changes its role
            threading.Thread(target=self._follow_role, name="aurora-role", daemon=True).start()
            if options.replica_timeout:
                threading.Thread(target=self._watch_writer, name="aurora-contact", daemon=True).start()

    @property
    def role(self) -> str:
        """``writer`` or ``replica``."""
        return "writer" if self.is_writer else "replica"

    @property
    def is_idle(self) -> bool:
        """Whether it has no connection."""
        return self._listener.is_idle()

    def adopt(self, connection: int, *, needs_writer: bool, is_mysql: bool, answer: Callable[[bool], None]) -> None:
        """Serves an accepted socket if the instance has the role for it. It calls ``answer`` before it reads."""
        with self._lock:
            self._check_role()
            is_taken = self.is_writer or not needs_writer
            answer(is_taken)
            if is_taken:
                self._listener.adopt(connection, is_mysql=is_mysql)

    def answer_console(self, console: socket.socket, open_worker: Callable[[], ClusterCore] | None) -> None:
        """Answers one request of the web console, and closes the socket. A replica acts through ``open_worker``."""
        from aurora_engine.console.agent import Agent  # noqa: PLC0415 - most servers have no console

        def adopt(connection: int, client: tuple[str, int]) -> None:
            with self._lock:
                self._check_role()
                self._listener.adopt(connection, is_mysql=False, client=client)

        Agent(self._cluster, adopt, open_worker).answer(console)

    def cancel(self, process_id: int, secret: str) -> None:
        """Cancels the statement of a connection, if it is here and the secret is right."""
        self._listener.cancel(process_id, secret)

    def metrics(self, *, of_cluster: bool) -> list[Metric]:
        """Returns the counters of the listener, and optionally the cluster's metrics."""
        own = [
            Metric(
                f"aurora_engine_server_{name}", f"SQL server: {name.replace('_', ' ')}", INSTANCE,
                {self.name: float(count)}, total=name != "connections",
            )
            for name, count in self._listener.statistics().items()
        ]  # fmt: skip
        of_members = None if self._cluster_tls is None else _engine.certificate_expiry(str(self._cluster_tls))
        expiries = {"cluster": of_members, "sql": self._sql_expiry()}
        if known := {name: float(expires) for name, expires in expiries.items() if expires is not None}:
            text = "When the certificate in use expires, seconds since 1970"
            own.append(Metric("aurora_engine_certificate_expiry_timestamp_seconds", text, "certificate", known))
        return self._cluster_metrics() + own if of_cluster else own

    def health(self) -> dict[str, Any]:
        """Returns the answer to a health check. Its ``status`` is ``ok``, or says what is wrong."""
        try:
            health = self._health()
        except (AuroraError, TimeoutError) as error:
            health = {"status": str(error)}
        return {**health, "instance": self.name, "role": self.role}

    def stop(self) -> None:
        """Ends all connections, and rolls their transactions back."""
        with self._lock:
            if not self._stopped.is_set():
                self._stopped.set()
                self._watched.close()
                self._stop_listener()

    def _sql_expiry(self) -> int | None:
        return None if self._tls is None else expiry_of(self._tls[0])

    def _reload_tls(self) -> None:
        if (tls := self._options.read_tls()) is not None:
            check_not_expired(str(self._options.tls_cert), tls[0])
            with self._lock:
                self._listener.set_tls(tls)
                self._tls = tls
            self._options.warn_of_readable_key()

    def _role(self) -> tuple[str, bool]:
        name, is_writable, is_owner = self._cluster._own_instance()  # noqa: SLF001 - made for the server
        return name, is_writable and (is_owner or not self._must_own)

    def _follow_role(self) -> None:
        while not self._stopped.is_set():
            try:
                with self._lock:
                    self._check_role()
                    if self._relay_fault is not None and (relay := self._try_relay()) is not None:
                        self._stop_listener()
                        self._relay = relay
                        self._start_listener()
                    if self.is_writer and not self._listener.uses_previous_handle():
                        self._close_relay()
                if self._relay_fault is not None:
                    self._stopped.wait(_PROBE_PAUSE_S)
                elif not self._cluster._rest_while_role_is_stable(_ROLE_REST_S):  # noqa: SLF001 - made for the server
                    self._stopped.wait(_ROLE_POLL_S)
            except ClusterClosed:
                return

    def _watch_writer(self) -> None:
        """Keeps clients away from a replica whose rows may be of any age."""
        limit_s = self._options.replica_timeout
        catch_up = Probe(self._cluster._quorum_fault, limit_s)  # noqa: SLF001 - it also catches up with the writer
        failing_since, refusal = None, None
        while not self._stopped.wait(_PROBE_PAUSE_S if failing_since else limit_s / _PROBES_PER_TIMEOUT):
            asked = time.monotonic()
            try:
                if not self.is_writer:
                    catch_up()
                failing_since, refusal = None, None
            except ClusterClosed:
                return
            except (AuroraError, TimeoutError):
                failing_since = failing_since or asked
                if refusal is None and time.monotonic() - failing_since >= limit_s:
                    refusal = (
                        f"the replica {self.name} has not reached the writer for {limit_s:g} s, so its rows may be "
                        "old; connect to another instance, or try again later"
                    )
                    _log.warning("%s", refusal)
            with self._lock:
                self._listener.set_refusal(None if self.is_writer else refusal)

    def _check_role(self) -> None:
        _, is_writer = self._role()
        if is_writer == self.is_writer or self._stopped.is_set():
            return
        self.is_writer = is_writer
        _log.info("%s is now %s", self.name, "the writer" if is_writer else "a replica, and ends its connections")
        self._listener.set_refusal(None)
        if self._peers is not None:
            self._peers.role_changed(is_writer=is_writer)
        if is_writer:
            if self._relay is not None:
                self._listener.switch_to(self._cluster)
            return
        self._stop_listener()
        self._relay = self._try_relay()
        self._start_listener()
        _log.info("%s serves as a replica", self.name)

    def _try_relay(self) -> ClusterCore | None:
        """Opens the handle that relays writes, if one is needed. A failure is kept, for another attempt."""
        known, self._relay_fault = self._relay_fault, None
        if self._open_relay is None or self.is_writer or self._stopped.is_set():
            return None
        try:
            relay = self._open_relay()
        except (AuroraError, OSError) as error:
            self._relay_fault = str(error)
            if self._relay_fault != known:
                _log.warning("%s takes no writes until it reaches the writer: %s", self.name, error)
            return None
        _log.info("%s passes the writes of its clients on to the writer", self.name)
        return relay

    def _start_listener(self) -> None:
        options = self._options
        self._listener = _engine.Listener(
            self._cluster if self._relay is None else self._relay, trust=options.trust, tls=self._tls,
            max_connections=options.max_connections, max_message_bytes=options.max_message_bytes,
            login_timeout=options.login_timeout, slow_query=options.slow_query,
        )  # fmt: skip
        self._events = threading.Thread(target=self._report, args=(self._listener,), name="aurora-log", daemon=True)
        self._events.start()
        try:
            for binding in self._bindings:
                for listening in binding.sockets:
                    self._listener.listen(listening.fileno(), is_mysql=binding.is_mysql)
        except BaseException:
            self._stop_listener()
            raise

    def _stop_listener(self) -> None:
        self._listener.stop()
        self._events.join()
        self._close_relay()

    def _close_relay(self) -> None:
        if self._relay is not None:
            relay, self._relay = self._relay, None
            relay.close()

    def _report(self, listener: _engine.Listener) -> None:
        for kind, number, text in iter(listener.next_event, None):
            if kind == "log":
                _log.log(number, "%s", printable(text))
            elif self._peers is not None:
                self._peers.relay_cancel(number, text)


def _health_of(cluster: ClusterCore) -> dict[str, str]:
    status = cluster.status()
    # The backup has a field of its own, so that a load balancer keeps a writer whose backup has stalled.
    backup = {} if status.backup is None else {"backup": status.backup.problem or "ok"}
    replication = {} if status.replication is None else {"replication": status.replication.problem or "ok"}
    if status.subscriptions:
        replication = {"replication": next(filter(None, (of.problem for of in status.subscriptions)), "ok")}
    return {"status": problem_of(cluster, status) or "ok", **backup, **replication}

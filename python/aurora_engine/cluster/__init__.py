"""``ClusterCore``: what an open cluster does without the tools that serve it.

Transactions, pages and quorums are implemented in Rust. ``ClusterCore`` adds independent mixins on top: ``tables``,
``ddl``, ``objects``, ``functions``, ``frames``, ``indexes``, ``writes``, ``time_travel``, ``backups`` and ``regions``.
The servers and the console build on it, and the package ``api`` joins them with it into the public ``Cluster``.
"""

from __future__ import annotations

import contextlib
import os
import threading
from collections.abc import Callable
from typing import Any, Literal, Self

from aurora_engine import audit
from aurora_engine._engine import change_encryption_key
from aurora_engine._util.arguments import check_name, check_number, invalid_option, node_directory
from aurora_engine.aio import Aio
from aurora_engine.backup import Key, key_of
from aurora_engine.cluster.backups import BackupControl
from aurora_engine.cluster.ddl import Definitions
from aurora_engine.cluster.frames import Frames
from aurora_engine.cluster.functions import Functions
from aurora_engine.cluster.indexes import Indexing
from aurora_engine.cluster.instance_classes import instance
from aurora_engine.cluster.objects import Objects
from aurora_engine.cluster.postgres_source import PostgresFollowing
from aurora_engine.cluster.shared import TIER_MAX
from aurora_engine.cluster.tables import Tables
from aurora_engine.cluster.time_travel import TimeTravel
from aurora_engine.cluster.writes import Writing
from aurora_engine.endpoints import Endpoint, Endpoints, Failover, Reader, failover_of
from aurora_engine.exceptions import AuroraError
from aurora_engine.faults import Faults
from aurora_engine.status import Event, NodeStatus, Status, status_of
from aurora_engine.status.metrics import Metric, metrics_of
from aurora_engine.status.server import StatusServer

_MAKING = threading.Lock()
"""Guards attributes that are created on first use and shared by all threads."""


class ClusterCore(
    Writing, Tables, Definitions, Objects, Functions, Frames, Indexing, TimeTravel, BackupControl, PostgresFollowing
):
    """An open cluster, without the methods that start servers."""

    _aio: Aio[Self] | None = None
    _endpoints: Endpoints | None = None
    _faults: Faults | None = None
    _status_server: StatusServer | None = None

    def close(self) -> None:
        """Stops the background work, and closes the engine."""
        self._stop_following()
        self._stop_subscriptions()
        alerts, self._backup_alerts = self._backup_alerts, None
        if alerts is not None:
            alerts.stop()
        if self._drills is not None:
            self._drills.stop()
        if self._status_server is not None:
            self._status_server.close()
        super().close()
        audit.detach(self)
        if self._faults is not None:
            self._faults._forget_intervals()  # noqa: SLF001 - its timers end with it
        # These refer back to the cluster. The cycle would hold memory and files until garbage collection.
        self._aio = self._endpoints = self._faults = self._status_server = None
        if alerts is not None:
            alerts.warn_after_close()

    def change_encryption_key(self, key: Key) -> None:
        """Replaces the key of an encrypted cluster, and of its backup unless that has its own. No data is rewritten.

        Processes that have the cluster open keep working. After a crash, either the old or the new key opens it.

        Args:
            key: The new 32-byte key, or a function that returns it.

        Raises:
            InvalidOption: The cluster is not encrypted.
            BackupFailed: The cluster has the new key, but its backup needs the old one until its next upload.
        """
        change_encryption_key(self, key_of(key, "encryption_key") or b"")

    @property
    def parallel_query(self) -> str:
        """The default mode for running queries on the storage nodes: ``"off"``, ``"auto"`` or ``"force"``."""
        return self._parallel_query()[0]

    @property
    def instance_class(self) -> str | None:
        """The instance class, such as ``db.r6g.large``, or ``None`` if none was set."""
        return self._parallel_query()[1]

    def set_parallel_query(self, mode: Literal["off", "auto", "force"], instance_class: str | None = None) -> None:
        """Sets the default parallel query mode and, if one is given, the instance class."""
        if instance_class is not None:
            instance(instance_class)
        self._set_parallel_query(mode, instance_class or self.instance_class)

    def parallel_query_counters(self) -> dict[str, int]:
        """Returns Aurora's ``Aurora_pq_*`` counters: how often queries were pushed down, and why others were not."""
        return {f"Aurora_pq_{name}": count for name, count in self._pq_counters().items()}

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_exc: object) -> None:
        self.close()

    def status(self) -> Status:
        """Returns the state of the nodes, LSNs, fault domains, storage and cache. Print it for a summary."""
        raw = self._status()
        # A cluster that cannot read its tables still has a status.
        with contextlib.suppress(AuroraError):
            raw["replication"] = self.replication()
            raw["subscriptions"] = () if raw["replication"] else tuple(self.subscriptions())
        return status_of(raw, self.last_drill)

    @property
    def aio(self) -> Aio[Self]:
        """The ``asyncio`` interface, with awaitable transactions, ``run``, ``get``, ``load``, ``status`` and more."""
        if self._aio is None:
            self._aio = Aio(self)
        return self._aio

    @property
    def reader(self) -> Reader:
        """The endpoint for read-only work. It picks the least busy replica that keeps up, or else the writer.

        Each access returns a new session. Keep the object to get monotonic reads: it never shows older data than
        before.
        """
        return Reader(self)

    def instance(self, name: str) -> Endpoint:
        """Returns the endpoint of one instance, whatever its role.

        Raises:
            UnknownInstance: No instance has this name.
        """
        return Endpoint(self, name, lambda: [self._instance(name).name])

    @property
    def endpoints(self) -> Endpoints:
        """The custom endpoints. They are stored with the cluster and survive a restart."""
        with _MAKING:
            if self._endpoints is None:
                self._endpoints = Endpoints(self)
            return self._endpoints

    def add_replica(
        self,
        name: str | None = None,
        *,
        tier: int = 1,
        instance_class: str = "large",
        region: str | None = None,
        exist_ok: bool = False,
    ) -> str:
        """Adds a replica and returns its name. A replica has its own cache and reads the shared storage.

        The replica is stored with the cluster and survives restarts until you call ``remove_replica``. For replicas
        that last only while the cluster is open, pass ``replicas=`` to ``open``.

        Args:
            name: An unused instance name. Defaults to ``instance-N``.
            tier: The promotion priority in a failover, from 0 (first) to 15 (last).
            instance_class: A size from ``small``, ``medium``, ``large`` (a cache of ``cache_bytes``) and ``xlarge``
                (twice that) up to ``24xlarge``. Or an Amazon class such as ``db.t3.small``, whose family also
                determines whether it supports parallel query. Within a tier, the larger class is promoted first.
            region: The replica's region, which must be the cluster's region.
            exist_ok: If an instance with this name exists, return its name and leave it unchanged.

        Raises:
            InvalidOption: The cluster already has 15 replicas, the name is taken, or the tier or class is invalid.
            RegionMismatch: ``region`` is not the cluster's region.
        """
        check_name("name", name)
        check_number("tier", tier, 0, TIER_MAX)
        if exist_ok and name in self.instances:
            return name
        if instance_class.startswith("db."):
            instance(instance_class)
        return self._add_replica(name, tier, instance_class, region).name

    def add_node(self, az: str, path: str | os.PathLike[str]) -> NodeStatus:
        """Adds a storage node while the cluster is open.

        Copies move to the new node in the background until its zone is balanced. Commits and reads continue.
        ``status()`` shows each node's number of protection groups, and how many moves are pending. With ``tails=True``,
        the node is log-only if its zone has fewer log-only nodes than full nodes.

        Args:
            az: One of the cluster's three Availability Zones.
            path: An empty or new directory, preferably on its own disk. A relative path is resolved against the
                cluster's directory. In a distributed cluster, the ``HOST:PORT`` of a spare in that zone.

        Raises:
            InvalidOption: The zone does not exist, the directory is in use, or the cluster already has 60 nodes.
        """
        number = self._add_node(az, node_directory("path", self.path, path))
        return next(node for node in self.status().nodes if node.id == number)

    @property
    def instances(self) -> tuple[str, ...]:
        """The names of all instances, the writer first. In shared mode these are its processes, the owner first."""
        if self._is_member:
            return tuple(instance.name for instance in self.status().instances)
        return tuple(instance.name for instance in self._instances())

    def failover(self, to: str | None = None, *, force: bool = False) -> Failover:
        """Makes another instance the writer.

        A planned failover first makes the commits in flight durable. Nothing is lost, and open transactions continue on
        the new writer without an error. A forced failover fences the old writer without its cooperation. A transaction
        that cannot tell whether its rows have changed then gets a ``Retryable`` error. If there is no replica, the
        writer is restarted.

        In shared mode the owner hands over to another process, and ``force`` has no effect.

        Args:
            to: The replica to promote. By default the policy of ``set_choose`` picks one. The built-in rule prefers the
                lowest tier, then the larger class.
            force: Do not wait for the old writer to cooperate.

        Raises:
            UnknownInstance: No instance is named ``to``.
            ReplicaLag: The target did not catch up within 10 s. The old writer continues.
        """
        check_name("to", to)
        return failover_of(self._failover(to, force))

    def set_choose(self, choose: Callable[[list[dict[str, Any]]], str | None] | None) -> None:
        """Sets the policy that picks the replica to promote in a failover.

        ``choose(candidates)`` receives one dictionary per replica (``name``, ``tier``, ``instance_class``, ``lsn``) and
        returns a name. The built-in rule applies if it returns ``None``, raises, or takes more than 100 ms.
        """
        if choose is not None and not callable(choose):
            raise invalid_option("choose", "a function", choose)
        self._set_choose(choose)

    @property
    def faults(self) -> Faults:
        """Fault injection for tests: breaks nodes, disks, replicas or the writer on purpose."""
        if self._faults is None:
            self._faults = Faults(self)
        return self._faults

    def metrics(self) -> list[Metric]:
        """Returns the current value of every metric, under Aurora's name if Aurora has one."""
        return metrics_of(self)

    def events(self) -> list[Event]:
        """Returns the latest 1,000 events of instances and storage, oldest first. Events survive a restart."""
        return [Event(**event) for event in self._events()]

    def _set_recording(self, audit_log: str | os.PathLike[str] | None, *, statement_stats: bool) -> None:
        if audit_log is not None:
            audit.attach(self, audit_log)
        if not statement_stats:
            self._turn_statement_stats_off()

    def __repr__(self) -> str:
        return f"<Cluster {self.path or 'in memory'}{' (closed)' if self.closed else ''}>"

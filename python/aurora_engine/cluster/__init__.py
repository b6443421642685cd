"""An open cluster: its instances, nodes and status, and the parts that it is put together from.

The mechanism - transactions, pages, quorums - is compiled; the policies on top of it are in ``writing`` (retries,
tokens, loads), ``tables``, ``definitions``, ``indexing`` and ``moments``. ``opening`` makes one.
"""

from __future__ import annotations

import os
import threading
from collections.abc import Callable
from typing import Any, Literal, Self

from aurora_engine._util.arguments import check_name, invalid_option
from aurora_engine.aio import Aio
from aurora_engine.cluster.backups import BackupControl
from aurora_engine.cluster.ddl import Definitions
from aurora_engine.cluster.indexes import Indexing
from aurora_engine.cluster.instance_classes import instance
from aurora_engine.cluster.tables import Tables
from aurora_engine.cluster.time_travel import TimeTravel
from aurora_engine.cluster.writes import Writing
from aurora_engine.endpoints import Endpoint, Endpoints, Failover, Reader, failover_of
from aurora_engine.faults import Faults
from aurora_engine.status import Event, NodeStatus, Status, status_of
from aurora_engine.status.metrics import Metric, MetricsServer, metrics_of
from aurora_engine.status.server import StatusServer

TIER_MAX = 15
"""The last promotion tier."""
_MAKING = threading.Lock()
"""Held for a moment by whoever asks for the endpoints: all threads share what is made then."""


class Cluster(Tables, Definitions, Indexing, Writing, TimeTravel, BackupControl):
    """An open cluster. Use it as a context manager, from as many threads and event loops as you like."""

    _aio: Aio[Self] | None = None
    _endpoints: Endpoints | None = None
    _faults: Faults | None = None
    _status_server: StatusServer | None = None
    _metrics_servers: tuple[MetricsServer, ...] = ()

    def close(self) -> None:
        """Ends the cluster and gives its directory free. Commits that were acknowledged are durable already."""
        if self._drills is not None:
            self._drills.stop()
        if self._status_server is not None:
            self._status_server.close()
        for server in self._metrics_servers:
            server.close()
        self._metrics_servers = ()
        super().close()
        if self._faults is not None:
            self._faults._forget_intervals()  # noqa: SLF001 - its timers end with it
        # They know the cluster: memory and files would stay until the garbage collector finds the circle.
        self._aio = self._endpoints = self._faults = self._status_server = None

    @property
    def parallel_query(self) -> str:
        """Whether the storage nodes run queries that do not say otherwise: ``"off"``, ``"auto"`` or ``"force"``."""
        return self._parallel_query()[0]

    @property
    def instance_class(self) -> str | None:
        """The class of the instance, such as ``db.r6g.large``, if it was given one."""
        return self._parallel_query()[1]

    def set_parallel_query(self, mode: Literal["off", "auto", "force"], instance_class: str | None = None) -> None:
        """Sets where queries run that do not say otherwise, and the class of the instance (by default as it was)."""
        if instance_class is not None:
            instance(instance_class)
        self._set_parallel_query(mode, instance_class or self.instance_class)

    def parallel_query_counters(self) -> dict[str, int]:
        """How often queries ran on the storage nodes, and how often not and why, by Aurora's names."""
        return {f"Aurora_pq_{name}": count for name, count in self._pq_counters().items()}

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_exc: object) -> None:
        self.close()

    def status(self) -> Status:
        """Nodes, LSNs, real fault domains, bytes and cache. ``print`` it."""
        return status_of(self._status(), self.last_drill)

    @property
    def aio(self) -> Aio[Self]:
        """The side for ``asyncio``: awaitable transactions, ``run``, ``get``, ``get_many``, ``load``, ``status``."""
        if self._aio is None:
            self._aio = Aio(self)
        return self._aio

    @property
    def reader(self) -> Reader:
        """The endpoint for read-only work: the replica with the fewest connections that keeps up, or the writer.

        A reader that you keep is a session: what it shows never goes back.
        """
        return Reader(self)

    def instance(self, name: str) -> Endpoint:
        """The endpoint of one instance, whatever its role.

        Raises:
            UnknownInstance: there is none of this name.
        """
        return Endpoint(self, name, lambda: [self._instance(name).name])

    @property
    def endpoints(self) -> Endpoints:
        """The custom endpoints. They belong to the cluster, and are there after the next opening."""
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
        """Adds a replica and returns its name: a reader with a cache of its own over the same storage.

        It belongs to the cluster: it is there after the next opening, until ``remove_replica``. What a program wants
        each time that it opens the cluster, and no longer, it asks ``open`` for with ``replicas=``.

        Args:
            name: A name that no instance has; ``instance-N`` if none is given.
            tier: Its promotion tier: at a failover 0 comes first, 15 last.
            instance_class: ``small``, ``medium``, ``large`` (a cache as large as ``cache_bytes``), ``xlarge`` (twice
                that), up to ``24xlarge``; or one of Amazon's, such as ``db.t3.small``, whose family also says whether
                it runs parallel query. Of equal tiers the larger class is promoted.
            region: Where it is to be; a replica lives in its cluster's region.
            exist_ok: An instance that has the name already, from an earlier opening, is as good, as it is.

        Raises:
            InvalidOption: it would be the sixteenth, the name is taken, the tier or class is none.
            RegionMismatch: it would be in another region.
        """
        check_name("name", name)
        if not isinstance(tier, int) or isinstance(tier, bool) or not 0 <= tier <= TIER_MAX:
            raise invalid_option("tier", f"0 to {TIER_MAX}", repr(tier))
        if exist_ok and name in self.instances:
            return name
        if instance_class.startswith("db."):
            instance(instance_class)
        return self._add_replica(name, tier, instance_class, region).name

    def add_node(self, az: str, path: str | os.PathLike[str]) -> NodeStatus:
        """Adds a storage node while the cluster is open.

        Copies come to it in the background, until the nodes of its zone have as many as each other; commits and reads
        go on. ``status()`` says how many groups each node has, and how many copies are still to move. On a cluster
        with tails it is one if its zone has fewer of them than full nodes.

        Args:
            az: One of the three zones that the cluster has.
            path: A directory that is empty or not there yet, best on a disk of its own; relative ones are below the
                cluster's.

        Raises:
            InvalidOption: the cluster has no such zone, the directory is taken, or there are 60 nodes already.
        """
        number = self._add_node(az, path)
        return next(node for node in self.status().nodes if node.id == number)

    @property
    def instances(self) -> tuple[str, ...]:
        """The names of all instances, the writer first."""
        return tuple(instance.name for instance in self._instances())

    def failover(self, to: str | None = None, *, force: bool = False) -> Failover:
        """Has another instance write.

        Planned, commits that are under way become durable first, nothing is lost, and transactions that are open go
        on at the new writer without an error. Forced, the old writer is not asked: it is fenced, and a transaction
        that cannot know whether a row has changed meanwhile gets a ``Retryable``. Without a replica the writer is made
        anew.

        Args:
            to: The replica that is to write; otherwise policy chooses (``set_choose``): by default the lowest tier,
                then the larger class.
            force: Do not ask the old writer.

        Raises:
            UnknownInstance: there is no ``to``.
            ReplicaLag: the target has not caught up within 10 s; the old writer goes on.
        """
        check_name("to", to)
        return failover_of(self._failover(to, force))

    def set_choose(self, choose: Callable[[list[dict[str, Any]]], str | None] | None) -> None:
        """Sets the policy that chooses which replica becomes the writer.

        ``choose(candidates)`` gets a dictionary for each (``name``, ``tier``, ``instance_class``, ``lsn``) and returns
        a name. No answer within 100 ms, an exception or ``None``, and the built-in rule decides.
        """
        if choose is not None and not callable(choose):
            raise invalid_option("choose", "a function", choose)
        self._set_choose(choose)

    @property
    def faults(self) -> Faults:
        """What can be broken on purpose, for tests: nodes, disks, the writer."""
        if self._faults is None:
            self._faults = Faults(self)
        return self._faults

    def metrics(self) -> list[Metric]:
        """Every metric as it is now, under Aurora's names where Aurora has one."""
        return metrics_of(self)

    def serve_metrics(self, port: int = 9187, *, address: str = "127.0.0.1") -> MetricsServer:
        """Serves the metrics to Prometheus, until the server or the cluster closes. Needs ``aurora-engine[metrics]``.

        Args:
            port: Where to listen; 0 for any free port.
            address: At which address; by default for this machine only.

        Raises:
            InvalidOption: ``prometheus-client`` is not installed.
        """
        server = MetricsServer(self, port, address)
        with _MAKING:
            self._metrics_servers += (server,)
        return server

    def events(self) -> list[Event]:
        """What happened to instances and copies, the oldest first: the latest 1,000, also of those before a restart."""
        return [Event(**event) for event in self._events()]

    def __repr__(self) -> str:
        return f"<Cluster {self.path or 'in memory'}{' (closed)' if self.closed else ''}>"

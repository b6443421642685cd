"""Metrics under Aurora's names, and their text for Prometheus.

Metrics are computed on request, and reading them resets nothing. Rates cover Aurora's periods of one or five minutes,
or the time since the cluster was opened if that is shorter. Names that start with ``aurora_engine_`` have no
counterpart in Aurora.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import Any

from aurora_engine.backup import BackupStatus
from aurora_engine.exceptions import AuroraError, InvalidOption
from aurora_engine.status import Monitored

INSTANCE = "DBInstanceIdentifier"
"""The label that names an instance."""
_MINUTE_S = 60
_NODE_STATES = ("healthy", "repairing", "lost", "unresponsive", "unreachable")
_BACKUP_STATES = ("starting", "running", "failing", "refused", "paused", "stopped")
_PQ_GAUGES = ("Aurora_pq_request_in_progress", "Aurora_pq_scan_cache_bytes")


@dataclass(frozen=True, slots=True)
class Metric:
    """A metric and its current values."""

    name: str
    """The metric's name."""
    help: str
    """Its meaning and unit."""
    label: str | None
    """The name of the label that distinguishes its values, or ``None`` if it has a single value."""
    values: dict[str, float]
    """The values by label. A metric without a label uses the key ``""``."""
    total: bool = False
    """Whether it is a counter that only increases, rather than a gauge."""


def metrics_of(cluster: Monitored) -> list[Metric]:
    """Returns the current value of every metric of a cluster."""
    status, events = cluster.status(), Counter(event.what for event in cluster.events())
    replicas = [instance for instance in status.instances if instance.role == "replica"]
    lags = {instance.name: instance.lag_ms for instance in replicas}
    states = {state: float(sum(node.state == state for node in status.nodes)) for state in _NODE_STATES}
    left = max(0, status.volume_bytes_max - status.volume_bytes)

    behind = None if status.replication is None else status.replication.lag

    def one(name: str, text: str, value: float, *, total: bool = False) -> Metric:
        return Metric(name, text, None, {"": value}, total)

    found = [
        Metric("AuroraReplicaLag", "Age of the oldest durable commit that is not yet visible, ms", INSTANCE, lags),
        *(
            () if behind is None
            else [one("AuroraBinlogReplicaLag", "Lag of a region replica behind its source, s", behind.total_seconds())]
        ),
        one("AuroraReplicaLagMaximum", "The largest lag of all replicas, ms", max(lags.values(), default=0.0)),
        one("AuroraReplicaLagMinimum", "The smallest lag of all replicas, ms", min(lags.values(), default=0.0)),
        Metric(
            "BufferCacheHitRatio", "Share of page lookups served from the cache, percent", INSTANCE,
            {instance.name: 100 * instance.cache.hit_ratio for instance in status.instances},
        ),
        Metric(
            "DatabaseConnections", "The instance's SQL clients, and its open views and transactions", INSTANCE,
            {instance.name: float(instance.connections) for instance in status.instances},
        ),
        one("VolumeBytesUsed", "Bytes stored for one copy of the volume", float(status.used_bytes)),
        one("AuroraVolumeBytesLeftTotal", "Bytes by which the volume can still grow", float(left)),
        one("BacktrackChangeRecordsStored", "Log records that a backtrack can undo", float(status.change_records)),
        Metric(
            "aurora_engine_replica_rejoins", "Times the replica fell too far behind and dropped its cache", INSTANCE,
            {instance.name: float(instance.rejoins) for instance in replicas}, total=True,
        ),
        Metric(
            "aurora_engine_replica_shown_ms_p99", "p99 delay from LSN assignment to visibility, ms", INSTANCE,
            {instance.name: instance.shown_ms_p99 for instance in replicas},
        ),
        one("aurora_engine_failovers", "Failovers among the latest 1,000 events", float(events["failover"])),
        one("aurora_engine_nodes_lost", "Storage nodes that have lost their data", float(len(status.missing))),
        one(
            "aurora_engine_possible_data_loss", "Folders with records that a recovery has missed",
            float(len(status.discarded)),
        ),
        one("aurora_engine_volume_bytes", "Bytes of the segments that are not released", float(status.volume_bytes)),
        one("aurora_engine_segments_released", "Unused segments available for reuse", float(status.segments_released)),
        one("aurora_engine_vdl", "The volume durable LSN", float(status.points.vdl)),
        one("aurora_engine_log_bytes", "WAL bytes that are not yet in layers", float(status.log_bytes)),
        one(
            "aurora_engine_repaired_records", "Log records sent to copies that were missing them",
            float(status.background.repaired_records), total=True,
        ),
        one(
            "aurora_engine_repaired_parts", "Corrupt parts of layers, pages and blobs repaired from a peer",
            float(status.background.repaired_parts), total=True,
        ),
        Metric("aurora_engine_nodes", "Storage nodes in each state", "state", states),
        one("aurora_engine_repairs_pending", "Copies waiting for repair", float(status.background.repairs_pending)),
        one("aurora_engine_moves_pending", "Copies waiting to move", float(status.background.moves_pending)),
        one("aurora_engine_nodes_unresponsive", "Storage nodes whose disks do not respond", states["unresponsive"]),
        *_backup(status.backup),
        *(one(*figure) for figure in (*_rates(cluster), *_backtrack_window(cluster))),
        *(
            one(name, "Parallel query: see parallel_query_counters()", float(count), total=name not in _PQ_GAUGES)
            for name, count in cluster.parallel_query_counters().items()
        ),
    ]  # fmt: skip
    return [metric for metric in found if metric.values]


def _backup(backup: BackupStatus | None) -> Iterator[Metric]:
    if backup is None:
        return
    states = {state: float(state == backup.state) for state in _BACKUP_STATES}
    yield Metric("aurora_engine_backup_state", "1 for the backup's current state, else 0", "state", states)
    text = "Age of the oldest commit that is not yet restorable, at most, seconds"
    yield Metric("aurora_engine_backup_lag_seconds", text, None, {"": backup.lag_s})


def _rates(cluster: Monitored) -> Iterator[tuple[str, str, float]]:
    """Name, help and value of what is counted over a period."""
    minute, five = cluster._activity(_MINUTE_S), cluster._activity(5 * _MINUTE_S)  # noqa: SLF001 - for this module
    latency_ms = minute["commit_us"] / max(minute["commits"], 1) / 1000
    yield "CommitLatency", "Mean time to make a commit durable in the last minute, ms", latency_ms
    yield "CommitThroughput", "Commits per second in the last minute", minute["commits"] / minute["seconds"]
    yield "VolumeReadIOPs", "Pages fetched from storage in the last 5 minutes", five["reads"]
    yield "VolumeWriteIOPs", "Batches of log records sent to storage in the last 5 minutes", five["writes"]
    yield "BacktrackChangeRecordsCreationRate", "Log records created in the last 5 minutes", five["records"]


def _backtrack_window(cluster: Monitored) -> Iterator[tuple[str, str, float]]:
    """The same of the window. It is read from storage: when that fails, the other metrics are needed all the more."""
    try:
        window = cluster.backtrack_window
    except AuroraError:
        return
    yield "BacktrackWindowActual", "Current reach of a backtrack, minutes", window.actual.total_seconds() / _MINUTE_S
    yield "BacktrackWindowAlert", "1 while low disk space shortens the window", float(window.allowed < window.target)


class _Collector:
    """Metrics as a Prometheus registry asks for them."""

    def __init__(self, read: Callable[[], list[Metric]]) -> None:
        self._read = read

    def collect(self) -> Iterator[Any]:
        """Every metric as it is now."""
        from prometheus_client.metrics_core import CounterMetricFamily, GaugeMetricFamily  # noqa: PLC0415 - optional

        for metric in self._read():
            family = (CounterMetricFamily if metric.total else GaugeMetricFamily)(
                metric.name, metric.help, labels=[metric.label] if metric.label else []
            )
            for value_label, value in metric.values.items():
                family.add_metric([value_label] if metric.label else [], value)
            yield family


def registry_of(cluster: Monitored) -> Any:
    """Returns a ``prometheus_client`` registry with the cluster's metrics, to serve along with your own.

    Raises:
        InvalidOption: ``prometheus_client`` is not installed.
    """
    return _registry(lambda: [] if cluster.closed else metrics_of(cluster))


def prometheus_text(read: Callable[[], list[Metric]]) -> bytes:
    """Returns metrics in the Prometheus text format. Raises as ``registry_of``."""
    registry = _registry(read)
    from prometheus_client import generate_latest  # noqa: PLC0415 - optional

    return generate_latest(registry)


def _registry(read: Callable[[], list[Metric]]) -> Any:
    try:
        from prometheus_client import CollectorRegistry  # noqa: PLC0415 - optional
    except ModuleNotFoundError as missing:
        raise InvalidOption(
            "missing library prometheus-client: pip install prometheus-client",
            option="metrics", expected="prometheus-client", got=None,
        ) from missing  # fmt: skip
    registry = CollectorRegistry()
    registry.register(_Collector(read))
    return registry

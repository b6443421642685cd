"""Fault injection for tests: break nodes, disks, replicas and the writer on demand, then let them recover.

```python
with db.faults.az_down("az1"):          # an Availability Zone is down
    service.transfer(...)               # the service keeps working
db.faults.crash_writer(during_commit="lost")
service.transfer(...)                   # the service must retry the lost commit
```

The names follow Aurora's fault injection queries where they exist: ``ALTER SYSTEM CRASH``, and
``ALTER SYSTEM SIMULATE`` with ``DISK FAILURE``, ``DISK CONGESTION`` or ``READ REPLICA FAILURE``, each
``FOR INTERVAL ...``.

Faults act inside the process and never kill it. A node that is down still receives manifest writes, backtracks and
writer crashes. A WAL fails per node, never as a file. A replica that restarts during ``replica_failure`` follows the
log again. A read of uncached data that only paused nodes have raises ``QuorumLost``, as can happen after a writer
crash. ``crash_writer`` must write a manifest, so on a full disk it raises ``DiskFull`` instead.
"""

from __future__ import annotations

import contextlib
import datetime as dt
import random
import threading
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from types import TracebackType
from typing import ClassVar, Literal, Self

from aurora_engine import _engine
from aurora_engine._util.text import plural
from aurora_engine.exceptions import AuroraError, ClusterClosed, ForkedProcess, InvalidOption

SECONDS_MAX = threading.TIMEOUT_MAX
"""The upper limit of a fault's interval."""
SCHEDULE_SECONDS_MAX = SECONDS_MAX - 3600.0
"""The longest gap or duration in a schedule. It leaves a margin for the timer that ends a fault."""


@dataclass(frozen=True, slots=True)
class Corruption:
    """The location of injected corruption."""

    path: str
    """The corrupted file."""
    offset: int
    """The offset in the file."""
    bytes: int
    """The number of corrupted bytes."""


@dataclass(frozen=True, slots=True)
class Spec:
    """The description of a fault, for ``Faults.start`` and ``Faults.schedule``."""

    kind: ClassVar[str]
    draws: ClassVar[bool] = False
    """Whether a schedule picks a random node if none is given."""
    node: str | None = None
    """A storage node such as ``az1/node1``, its alias, or an Availability Zone. ``None`` means all nodes."""


@dataclass(frozen=True, slots=True)
class NodeDown(Spec):
    """A node behaves as if its process had stopped: it accepts and answers nothing, but loses no data."""

    kind: ClassVar[str] = "node_down"
    draws: ClassVar[bool] = True


@dataclass(frozen=True, slots=True)
class Partition(Spec):
    """A node is cut off in both directions. It catches up by gossip afterwards."""

    kind: ClassVar[str] = "partition"
    draws: ClassVar[bool] = True


@dataclass(frozen=True, slots=True)
class Pause(Spec):
    """A node stalls, without being treated as failed."""

    kind: ClassVar[str] = "pause"
    draws: ClassVar[bool] = True


@dataclass(frozen=True, slots=True)
class DiskCongestion(Spec):
    """A slow disk: each I/O is delayed by ``min_ms`` to ``max_ms`` milliseconds."""

    kind: ClassVar[str] = "disk_congestion"
    min_ms: float = 0.0
    max_ms: float = 20.0


@dataclass(frozen=True, slots=True)
class Network(Spec):
    """A bad link from the writer of a distributed cluster to a node: it is slow, or loses messages."""

    kind: ClassVar[str] = "network"
    delay_ms: float = 0.0
    loss_percent: int = 0


@dataclass(frozen=True, slots=True)
class DiskFailure(Spec):
    """A failing disk: ``percent`` percent of its I/Os fail."""

    kind: ClassVar[str] = "disk_failure"
    percent: int = 10


@dataclass(frozen=True, slots=True)
class DiskFull(Spec):
    """A disk with no free space."""

    kind: ClassVar[str] = "disk_full"


@dataclass(frozen=True, slots=True)
class ReplicaFailure(Spec):
    """A replica receives nothing from the writer. ``node`` is the replica's name, or ``None`` for all replicas."""

    kind: ClassVar[str] = "replica_failure"


@dataclass(frozen=True, slots=True)
class CrashWriter(Spec):
    """The writer crashes. This fault is instantaneous."""

    kind: ClassVar[str] = "crash_writer"
    during_commit: Literal["lost", "kept"] | None = None


@dataclass(frozen=True, slots=True)
class CorruptPage(Spec):
    """A page is corrupted on one node's disk, instantly. A read or a scrub triggers the repair."""

    kind: ClassVar[str] = "corrupt_page"
    draws: ClassVar[bool] = True


class Fault:
    """An active fault. It ends with its ``with`` block, its interval, ``end()``, or when the cluster closes."""

    def __init__(self, faults: Faults, number: int, text: str, interval: dt.timedelta | None) -> None:
        self._faults = faults
        self._number = number
        self._text = text
        self._ended = False
        self._timer: threading.Timer | None = None
        if interval is not None:
            self._timer = threading.Timer(interval.total_seconds(), self.end)
            self._timer.daemon = True
            # Before it starts: it may be over at once.
            faults._with_interval[number] = self  # noqa: SLF001 - one module
            self._timer.start()

    @property
    def ended(self) -> bool:
        """Whether the fault has ended, for any reason."""
        # In a fork: the parent knows, and here is what was known then.
        with contextlib.suppress(ForkedProcess):
            self._ended = self._ended or self._number not in self._faults._numbers()  # noqa: SLF001 - one module
        return self._ended

    def end(self) -> None:
        """Ends the fault. Does nothing if it has already ended."""
        self._forget_interval()
        # In a fork: the parent's cluster, and the parent's fault.
        with contextlib.suppress(ForkedProcess):
            self._faults._end(self._number)  # noqa: SLF001 - one module
        self._ended = True

    def _forget_interval(self) -> None:
        if self._timer is not None:
            self._timer.cancel()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_exc: object) -> None:
        self.end()

    def __repr__(self) -> str:
        return f"<Fault {self._text}{' (ended)' if self.ended else ''}>"


class Faults:
    """The fault injection interface: ``Cluster.faults``. Print it to see the active faults.

    A lasting fault starts immediately and returns a ``Fault`` for a ``with`` block. An ``interval`` limits its
    duration.
    """

    def __init__(self, cluster: _engine.Cluster) -> None:
        self._raw = _engine.Faults(cluster)
        self._with_interval: dict[int, Fault] = {}

    @property
    def nodes(self) -> tuple[str, ...]:
        """An alias for each storage node, such as ``az1-a``, which is the same wherever the nodes are placed."""
        return tuple(name for name, _, _ in self._raw.nodes())

    @property
    def zones(self) -> tuple[str, ...]:
        """The Availability Zones."""
        return tuple(dict.fromkeys(az for _, az, _ in self._raw.nodes()))

    @property
    def active(self) -> tuple[str, ...]:
        """Descriptions of the active faults, oldest first."""
        armed = ("a writer crash during the next commit",) if self._raw.crash_is_armed else ()
        return (*(text for _, text in self._raw.active()), *armed)

    def node_down(self, node: str, *, interval: dt.timedelta | None = None) -> Fault:
        """Makes a storage node behave as if its process had stopped: it accepts and answers nothing.

        Nothing is killed. The node is cut off as by ``partition``, and keeps its memory. Afterwards it catches up from
        its peers.

        Args:
            node: A node's ``path`` as in ``status().nodes``, an alias from ``nodes``, or an Availability Zone.
            interval: The fault's duration. By default it lasts until ``end()``.

        Raises:
            InvalidOption: The node does not exist. The message lists the nodes.
        """
        return self.start(NodeDown(node), interval=interval)

    def az_down(self, az: str, *, interval: dt.timedelta | None = None) -> Fault:
        """Applies ``node_down`` to every storage node of an Availability Zone."""
        zones = self.zones
        if az not in zones:
            raise _refused("az", f"one of {', '.join(zones)}", az)
        return self.start(NodeDown(az), interval=interval)

    def partition(self, node: str, *, interval: dt.timedelta | None = None) -> Fault:
        """Cuts off a node or an Availability Zone. It receives nothing, and catches up by gossip afterwards."""
        return self.start(Partition(node), interval=interval)

    def pause(self, node: str | None = None, *, interval: dt.timedelta) -> Fault:
        """Stalls a node, a zone or all nodes for ``interval``. They do not count as failed.

        Commits wait while too few other nodes remain for a write quorum.
        """
        return self.start(Pause(node), interval=interval)

    def disk_congestion(
        self, min_ms: float, max_ms: float, *, node: str | None = None, interval: dt.timedelta | None = None
    ) -> Fault:
        """Slows down one node's disk, or all disks. Like Aurora's ``SIMULATE ... DISK CONGESTION``."""
        return self.start(DiskCongestion(node, min_ms, max_ms), interval=interval)

    def network(
        self,
        node: str | None = None,
        *,
        delay_ms: float = 0.0,
        loss_percent: int = 0,
        interval: dt.timedelta | None = None,
    ) -> Fault:
        """Delays and loses what the writer of a distributed cluster sends to one node, to a zone, or to all nodes."""
        return self.start(Network(node, delay_ms, loss_percent), interval=interval)

    def disk_failure(self, percent: int, *, node: str | None = None, interval: dt.timedelta | None = None) -> Fault:
        """Fails ``percent`` percent of the I/Os on one node's disk, or on all. Like ``SIMULATE ... DISK FAILURE``."""
        return self.start(DiskFailure(node, percent), interval=interval)

    def disk_full(self, node: str | None = None, *, interval: dt.timedelta | None = None) -> Fault:
        """Makes one node's disk full, or all disks. If all are full, commits raise ``DiskFull`` or wait for space.

        A storage server whose disk is full stops answering instead.
        """
        return self.start(DiskFull(node), interval=interval)

    def replica_failure(self, to: str | None = None, *, interval: dt.timedelta | None = None) -> Fault:
        """Cuts off one replica, or all, from the writer. Like ``SIMULATE 100 PERCENT READ REPLICA FAILURE``.

        Raises:
            UnknownInstance: The instance does not exist.
            InvalidOption: The instance is the writer, or the cluster has no replica.
        """
        return self.start(ReplicaFailure(to), interval=interval)

    def crash_writer(self, *, during_commit: Literal["lost", "kept"] | None = None) -> None:
        """Crashes the writer, which loses everything in its memory. Like Aurora's ``ALTER SYSTEM CRASH``.

        Open transactions raise a ``Retryable`` error, and commits in flight raise ``CommitUnknown``. A replica takes
        over after the ``detection`` time. If there is no replica, the writer is restarted. New work waits until then.

        Args:
            during_commit: Delay the crash until the next commit, whose caller gets ``CommitUnknown``. With ``"lost"``
                that commit never reaches storage, and with ``"kept"`` it is durable. Only a token tells them apart.
        """
        self._raw.crash_writer(during_commit)

    def crash_replica(self, name: str) -> None:
        """Crashes a replica. It is restarted after the ``detection`` time.

        Raises:
            UnknownInstance: The instance does not exist.
            InvalidOption: The instance is the writer.
        """
        self._raw.crash_replica(name)

    def corrupt_page(self, node: str) -> Corruption:
        """Corrupts one sector of a page on a node's disk. Reads use another copy, and the page is repaired."""
        return Corruption(*self._raw.corrupt_page(self._name_of(node)))

    def start(self, spec: Spec, *, interval: dt.timedelta | None = None) -> Fault:
        """Starts a lasting fault from its description."""
        if isinstance(spec, (CrashWriter, CorruptPage)) or not isinstance(spec, Spec):
            raise _refused("spec", "a lasting fault", spec)
        if interval is not None and not (
            isinstance(interval, dt.timedelta) and dt.timedelta(0) < interval < dt.timedelta(seconds=SECONDS_MAX)
        ):
            raise _refused("interval", "a datetime.timedelta above 0", interval)
        if interval is None and isinstance(spec, Pause):
            raise _refused(
                "interval", "a datetime.timedelta above 0 (a pause blocks its callers, so it must end)", None
            )
        percent, least, most = _values(spec)
        target = spec.node if spec.node is None or isinstance(spec, ReplicaFailure) else self._name_of(spec.node)
        number, text = self._raw.start(spec.kind, target, percent=percent, least_ms=least, most_ms=most)
        return Fault(self, number, text, interval)

    def _name_of(self, target: str) -> str:
        """Resolves a node's alias, so that a fault and its events name the node as the status does."""
        return next((path for path, alias in self._aliases().items() if alias == target), target)

    def _aliases(self) -> dict[str, str]:
        """Each node's alias, by its path."""
        return {path: alias for alias, _, path in self._raw.nodes()}

    def _check(self, spec: Spec) -> None:
        """Refuses what could never begin."""
        percent, least, most = _values(spec)
        if isinstance(spec, CrashWriter):
            return
        # A page rots at a node, and so a node must be named as it is for others.
        kind = Partition.kind if isinstance(spec, CorruptPage) else spec.kind
        node = self.nodes[0] if spec.draws and spec.node is None else spec.node
        self._raw.check(kind, node, percent=percent, least_ms=least, most_ms=most)

    def _numbers(self) -> set[int]:
        """What is on."""
        return {number for number, _ in self._raw.active()}

    def _end(self, number: int) -> None:
        self._with_interval.pop(number, None)
        self._raw.end(number)

    def _forget_intervals(self) -> None:
        """Has no timer live on whose fault is over."""
        while self._with_interval:
            _, fault = self._with_interval.popitem()
            fault._forget_interval()  # noqa: SLF001 - one module

    def schedule(
        self,
        steps: Sequence[Spec],
        *,
        seed: int = 0,
        gap: tuple[float, float] = (0.05, 0.3),
        lasting: tuple[float, float] = (0.05, 0.5),
        count: int | None = None,
    ) -> Schedule:
        """Creates a random sequence of faults. The same seed gives the same faults in the same order.

        The schedule does nothing until you call ``Schedule.start()`` or enter it in a ``with`` block.

        Args:
            steps: The faults to choose from. A ``NodeDown``, ``Partition``, ``Pause`` or ``CorruptPage`` without a node
                gets a random node.
            seed: The seed for all random choices.
            gap: The minimum and maximum seconds from the end of one fault to the start of the next.
            lasting: The minimum and maximum duration of a fault, in seconds.
            count: The number of faults. By default the schedule runs until it is stopped.

        Raises:
            InvalidOption: A step, a time or the count is invalid.
            UnknownInstance: A ``ReplicaFailure`` names an instance that does not exist.
        """
        return Schedule(self, steps, seed=seed, gap=gap, lasting=lasting, count=count)

    def seed(self, seed: int) -> None:
        """Seeds the random choices of disk failures, disk delays and page corruption."""
        self._raw.seed(seed)

    def end_all(self) -> None:
        """Ends every fault, and cancels a crash that is waiting for a commit."""
        self._raw.end_all()
        self._forget_intervals()

    def __repr__(self) -> str:
        return f"<Faults: {', '.join(self.active) or 'none active'}>"


@dataclass(frozen=True, slots=True)
class Step:
    """One fault of a schedule."""

    gap_s: float
    """The seconds to wait before the fault."""
    fault: Spec
    """The fault to inject."""
    lasting_s: float
    """The fault's duration in seconds, or 0 if it is instantaneous."""


class Schedule:
    """A seeded sequence of faults that start and end automatically. Create it with ``Faults.schedule``."""

    def __init__(
        self,
        faults: Faults,
        steps: Sequence[Spec],
        *,
        seed: int,
        gap: tuple[float, float],
        lasting: tuple[float, float],
        count: int | None,
    ) -> None:
        self._faults = faults
        self._steps = tuple(_engine.bounded("steps", steps))
        if not self._steps or not all(isinstance(step, Spec) for step in self._steps):
            raise _refused("steps", "faults such as faults.NodeDown()", steps)
        for step in self._steps:
            faults._check(step)  # noqa: SLF001 - one module
        self._gap, self._lasting = _span("gap", gap), _span("lasting", lasting)
        if count is not None and (not isinstance(count, int) or isinstance(count, bool) or count < 0):
            raise _refused("count", "a non-negative integer or None", count)
        if not isinstance(seed, int):
            raise _refused("seed", "an integer", seed)
        self._seed, self._count = seed, count
        self._nodes = faults.nodes
        self._stop = threading.Event()
        self._thread: threading.Thread | None = None
        self._error: BaseException | None = None
        self._armed: int | None = None
        self.done: list[Step] = []
        """The steps that have run so far."""
        self.failures: list[tuple[Step, AuroraError]] = []
        """The steps that failed in the cluster's state at the time, such as a crash while the disk was full."""

    def plan(self, count: int) -> list[Step]:
        """Returns the first ``count`` steps without running them."""
        drawn = self._draw()
        return [next(drawn) for _ in range(count)]

    def start(self) -> Self:
        """Starts the schedule in a background thread."""
        if self._thread is not None:
            message = "the schedule has already been started; create a new one"
            raise InvalidOption(message, option="schedule", expected="a new schedule", got="a started schedule")
        self._thread = threading.Thread(target=self._run, name="aurora-faults", daemon=True)
        self._thread.start()
        return self

    def stop(self) -> None:
        """Stops the schedule, ends its active fault, and cancels its crash if one is waiting for a commit.

        If the schedule had failed with an error other than the cluster closing, that error is raised.
        """
        self._end()
        self._raise()

    def join(self, timeout: float | None = None) -> bool:
        """Waits until all faults have ended. Returns ``False`` if that takes more than ``timeout`` seconds.

        If the schedule failed with an error, that error is raised.
        """
        if self._thread is None:
            return True
        self._thread.join(timeout)
        if self._thread.is_alive():
            return False
        self._raise()
        return True

    def __enter__(self) -> Self:
        return self.start()

    def __exit__(
        self, _kind: type[BaseException] | None, error: BaseException | None, _traceback: TracebackType | None
    ) -> None:
        self._end()
        if error is None:
            self._raise()
        elif self._error is not None and self._error is not error:
            error.add_note(f"the fault schedule also failed: {self._error!r}")

    def _end(self) -> None:
        self._stop.set()
        if self._thread is not None:
            self._thread.join()
        if self._armed is not None:
            with contextlib.suppress(ForkedProcess):
                self._faults._raw.call_off_crash(self._armed)  # noqa: SLF001 - one module
            self._armed = None

    def _raise(self) -> None:
        if self._error is not None:
            raise self._error

    def __repr__(self) -> str:
        names = ", ".join(step.kind for step in self._steps)
        return f"<Schedule of {names}, seed {self._seed}: {plural(len(self.done), 'fault')} so far>"

    def _draw(self) -> Iterator[Step]:
        dice = random.Random(self._seed)
        while True:
            gap_s, spec, lasting_s = dice.uniform(*self._gap), dice.choice(self._steps), dice.uniform(*self._lasting)
            if spec.draws and spec.node is None:
                spec = replace(spec, node=dice.choice(self._nodes))
            if isinstance(spec, (CrashWriter, CorruptPage)):
                lasting_s = 0.0
            yield Step(gap_s, spec, lasting_s)

    def _run(self) -> None:
        try:
            self._go()
        except BaseException as error:  # noqa: BLE001 - whatever it is, whoever waits for the thread gets it
            self._error = error

    def _go(self) -> None:
        for number, step in enumerate(self._draw()):
            if number == self._count or self._stop.wait(step.gap_s):
                return
            try:
                self._happen(step)
            except ClusterClosed:
                return
            except AuroraError as error:
                # Who is a replica changes with every crash of the writer. All else was checked before.
                if isinstance(error, InvalidOption) and not isinstance(step.fault, ReplicaFailure):
                    raise
                self.failures.append((step, error))
            else:
                self.done.append(step)

    def _happen(self, step: Step) -> None:
        spec = step.fault
        if isinstance(spec, CrashWriter):
            self._armed = self._faults._raw.crash_writer(spec.during_commit) or self._armed  # noqa: SLF001 - one module
        elif isinstance(spec, CorruptPage):
            self._faults.corrupt_page(spec.node or self._nodes[0])
        else:
            # The interval is only for who is paused: the end comes from here.
            interval = dt.timedelta(seconds=step.lasting_s + 60)
            with self._faults.start(spec, interval=interval):
                self._stop.wait(step.lasting_s)


def _values(spec: Spec) -> tuple[int, float, float]:
    """Percent, and the least and the most milliseconds, of a description that means something."""
    if spec.node is not None and not isinstance(spec.node, str):
        raise _refused("node", "the name of a storage node or an Availability Zone", spec.node)
    percent, least, most = 100, 0.0, 0.0
    if isinstance(spec, CrashWriter):
        if spec.node is not None:
            raise _refused("node", "None (the writer is not a storage node)", spec.node)
        if spec.during_commit not in (None, "lost", "kept"):
            raise _refused("during_commit", '"lost", "kept" or None', spec.during_commit)
    if isinstance(spec, DiskFailure | Network):
        option, percent = (
            ("loss_percent", spec.loss_percent) if isinstance(spec, Network) else ("percent", spec.percent)
        )
        if not isinstance(percent, int) or isinstance(percent, bool) or not 0 <= percent <= 100:
            raise _refused(option, "an integer from 0 to 100", percent)
    if isinstance(spec, Network):
        least = most = spec.delay_ms
        if not _is_number(least):
            raise _refused("delay_ms", "a number of milliseconds", least)
    if isinstance(spec, DiskCongestion):
        least, most = spec.min_ms, spec.max_ms
        for option, got in (("min_ms", least), ("max_ms", most)):
            if not _is_number(got):
                raise _refused(option, "a number of milliseconds", got)
    return percent, least, most


def _span(option: str, span: tuple[float, float]) -> tuple[float, float]:
    """Seconds at least and at most, both of which can be waited for."""
    expected = "(minimum, maximum) seconds such as (0.05, 0.3)"
    if not isinstance(span, (tuple, list)) or len(span) != 2 or not all(_is_number(end) for end in span):
        raise _refused(option, expected, span)
    if not 0 <= span[0] <= span[1] <= SCHEDULE_SECONDS_MAX:
        raise _refused(option, expected, span)
    return span[0], span[1]


def _is_number(value: object) -> bool:
    return isinstance(value, (int, float)) and not isinstance(value, bool)


def _refused(option: str, expected: str, got: object) -> InvalidOption:
    return InvalidOption(f"{option}: expected {expected}, got {got!r}", option=option, expected=expected, got=got)


__all__ = [
    "CorruptPage",
    "Corruption",
    "CrashWriter",
    "DiskCongestion",
    "DiskFailure",
    "DiskFull",
    "Fault",
    "Faults",
    "Network",
    "NodeDown",
    "Partition",
    "Pause",
    "ReplicaFailure",
    "Schedule",
    "Spec",
    "Step",
]

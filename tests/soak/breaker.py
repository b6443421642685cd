"""Faults that overlap, within what a volume promises to bear: an Availability Zone, and one node beside it.

Each lane is a thread with dice of its own: it waits, has something break, and repairs it. So a node is paused while its
zone is cut off and the writer crashes. What would take away more than the promise covers does not happen.
"""

from __future__ import annotations

import contextlib
import datetime as dt
import random
import threading
import time
from collections.abc import Callable, Iterator
from dataclasses import replace
from typing import Literal

import aurora_engine as au
from aurora_engine import exceptions as ex
from aurora_engine import faults
from tests.soak.workload import say

GAP_S, LASTING_S = (0.0, 0.6), (0.02, 1.0)
NODE_LANES = 3
AFTERMATH_S = 10.0
"""For so long after a fault an operation may still be refused because of it."""

SOME = (
    faults.NodeDown(),
    faults.Partition(),
    faults.Pause(),
    faults.DiskFull(),
    faults.DiskFailure(None, 10),
    faults.DiskFailure(None, 60),
    faults.DiskCongestion(None, 0, 60),
)
"""What befalls a node or a zone."""
ALL = (faults.DiskFull(), faults.DiskFailure(None, 10), faults.DiskCongestion(None, 0, 20))
"""What befalls all disks, while nothing else is away."""

REFUSALS = (
    ex.Retryable, ex.UnknownInstance, ex.InvalidOption, ex.QuorumLost, ex.DiskFull, ex.DiskFailed, ex.LogFailed,
)  # fmt: skip
"""What a fault may meet that begins while others are on."""


class Breaker:
    """Has things break until it is stopped."""

    def __init__(self, db: au.Cluster, seed: int, run: int) -> None:
        self.db = db
        self.seed = f"{seed}/{run}"
        self.nodes, self.zones = db.faults.nodes, db.faults.zones
        # What has rotted may stay so until somebody reads it. In one zone, whatever run it is: then a zone and a node
        # may go, and of every page a good copy is left.
        self.rotting = random.Random(seed).choice(self.zones)
        self._away: list[frozenset[str]] = []
        self._lock = threading.Lock()
        self._last = -AFTERMATH_S
        self._stopping = threading.Event()
        self._problem: BaseException | None = None
        lanes = [*[self._break_nodes] * NODE_LANES, self._break_instances, self._rot]
        self._threads = [threading.Thread(target=self._go, args=lane, daemon=True) for lane in enumerate(lanes)]

    def start(self) -> None:
        """Begins."""
        self.db.faults.seed(random.Random(self.seed).randrange(1 << 32))
        for thread in self._threads:
            thread.start()

    def stop(self) -> None:
        """Repairs everything; raises what no fault may end in."""
        self._stopping.set()
        for thread in self._threads:
            if thread.ident is not None:
                thread.join()
        self.db.faults.end_all()
        if self._problem is not None:
            raise self._problem

    def excuses(self, begun: float) -> bool:
        """Whether something was broken, or had been a moment before, while an operation ran that began at ``begun``."""
        return bool(self._away) or self._last + AFTERMATH_S >= begun

    def _go(self, lane: int, happen: Callable[[random.Random], None]) -> None:
        dice = random.Random(f"{self.seed}/{lane}")
        try:
            while not self._stopping.wait(dice.uniform(*GAP_S)):
                happen(dice)
        except ex.ClusterClosed:
            pass
        except BaseException as error:  # noqa: BLE001 - raised by `stop`
            self._problem = error

    @contextlib.contextmanager
    def _taking_away(self, nodes: frozenset[str]) -> Iterator[bool]:
        """Counts nodes as away; False if the promise does not cover that now. All of them may only be away alone."""
        with self._lock:
            bearable = within_promise(nodes.union(*self._away)) or not self._away
            if bearable:
                self._away.append(nodes)
        try:
            yield bearable
        finally:
            if bearable:
                with self._lock:
                    self._last = time.monotonic()
                    self._away.remove(nodes)

    def _break_nodes(self, dice: random.Random) -> None:
        """A node, a zone or all disks, for a while."""
        where, lasting = dice.choice((*self.nodes, *self.zones, None)), dice.uniform(*LASTING_S)
        spec = replace(dice.choice(ALL if where is None else SOME), node=where)
        with self._taking_away(frozenset(node for node in self.nodes if node.startswith(where or ""))) as bearable:
            if bearable:
                self._have(spec, lasting)

    def _have(self, spec: faults.Spec, lasting: float) -> None:
        # The interval is only for who is paused: the end comes from here.
        with self.db.faults.start(spec, interval=dt.timedelta(seconds=lasting + 60)):
            say("fault", spec.kind)
            self._stopping.wait(lasting)

    def _break_instances(self, dice: random.Random) -> None:
        """The writer, a replica, or who of them writes."""
        during: Literal["lost", "kept"] = dice.choice(("lost", "kept"))
        lasting = dice.uniform(*LASTING_S)
        replica = dice.choice(self.db.instances[1:] or self.db.instances)
        kinds: dict[str, Callable[[], object]] = {
            "crash_writer": self.db.faults.crash_writer,
            f"crash_writer, its commit {during}": lambda: self.db.faults.crash_writer(during_commit=during),
            "crash_replica": lambda: self.db.faults.crash_replica(replica),
            "replica_failure": lambda: self._have(faults.ReplicaFailure(), lasting),
            "failover": self.db.failover,
            "forced failover": lambda: self.db.failover(replica, force=True),
        }
        kind = dice.choice(tuple(kinds))
        self._try(kind, kinds[kind])

    def _rot(self, dice: random.Random) -> None:
        node = dice.choice([node for node in self.nodes if node.startswith(self.rotting)])
        self._try("corrupt_page", lambda: self.db.faults.corrupt_page(node))

    def _try(self, kind: str, happen: Callable[[], object]) -> None:
        """What the cluster may refuse as it is now: who is a replica changes, and a crash needs room on the disks."""
        try:
            happen()
        except REFUSALS as error:
            say("refused", kind, str(error))
        else:
            say("fault", kind)
        self._last = time.monotonic()


def within_promise(away: frozenset[str]) -> bool:
    """Whether these nodes are a zone at the most, and one more. A node's name begins with its zone's."""
    zones = {node.rpartition("-")[0] for node in away}
    return len(away) <= 1 or any(len([node for node in away if not node.startswith(zone)]) <= 1 for zone in zones)

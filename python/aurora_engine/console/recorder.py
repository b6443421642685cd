"""Keeps the samples and events of the last hour, so that they are there when someone first looks.

They are kept here and not in an instance, because a new writer starts its counters again.
"""

from __future__ import annotations

import datetime as dt
import threading
import time
from collections import deque
from contextlib import suppress
from typing import Any

from aurora_engine.console.errors import ApiError
from aurora_engine.console.instances import Instances

SAMPLE_S = 5
KEPT_S = 3600
SETTLED_S = 1.5
"""A healthy copy has every commit that has been durable for this long."""
_EVENTS_MAX = 1000
_FIGURES = ("commits_per_s", "commit_ms", "lag_ms", "cache_hit_percent", "connections", "volume_bytes")
_PUBLIC_SUBJECTS = ("failover", "backtrack", "replica", "writer")
"""Events of other kinds may name a path or an address."""


class Recorder:
    """One thread takes the samples, and any thread may read."""

    def __init__(self, instances: Instances) -> None:
        self._instances = instances
        self._lock = threading.Lock()
        self._samples: deque[tuple[dt.datetime, dict[str, Any]]] = deque(maxlen=KEPT_S // SAMPLE_S)
        self._events: dict[tuple[str, ...], dict[str, Any]] = {}
        self._events_read = time.monotonic() - KEPT_S
        self._caches: dict[str, list[int]] = {}
        self._lsns: deque[tuple[float, int]] = deque([(0.0, 0)])

    def take_sample(self) -> None:
        """Adds a sample. Its figures are all ``None`` if no instance answers."""
        figures: dict[str, Any] = {}
        with suppress(ApiError):
            asked = time.monotonic()
            figures = self._instances.pick().call("sample", seconds=SAMPLE_S, events_s=self._unread_s())
            figures["cache_hit_percent"] = self._hit_percent(figures["caches"])
            self.note_lsn(figures["lsn"])
            self.add_events(figures["events"])
            self._events_read = asked
        with self._lock:
            self._samples.append((dt.datetime.now(dt.UTC), {name: figures.get(name) for name in _FIGURES}))

    def note_lsn(self, lsn: int) -> None:
        """Notes the present durable LSN."""
        with self._lock:
            self._lsns.append((time.monotonic(), lsn))
        self.settled_lsn()

    def settled_lsn(self) -> int:
        """Returns the latest LSN that was noted at least ``SETTLED_S`` ago, and forgets those before it."""
        with self._lock:
            while len(self._lsns) > 1 and self._lsns[1][0] <= time.monotonic() - SETTLED_S:
                self._lsns.popleft()
            return self._lsns[0][1]

    def read_events(self) -> None:
        """Adds the events since the last sample, for a page that is open."""
        with suppress(ApiError):
            self.add_events(self._instances.pick().call("events", seconds=self._unread_s()))

    def add_events(self, events: list[dict[str, Any]]) -> None:
        """Adds those of the events that are new."""
        with self._lock:
            for event in events:
                self._events.setdefault((event["time"], event["kind"], event["detail"]), event)
            while len(self._events) > _EVENTS_MAX:
                del self._events[next(iter(self._events))]

    def samples(self, after: dt.datetime | None) -> list[dict[str, Any]]:
        """Returns the samples after a time, the oldest first."""
        start = max(filter(None, (after, _hour_ago())))
        with self._lock:
            return [{"time": taken, **figures} for taken, figures in self._samples if taken > start]

    def events(self, *, details: bool) -> list[dict[str, Any]]:
        """Returns the events of the last hour, the oldest first."""
        start = _hour_ago().isoformat()
        with self._lock:
            events = sorted((one for one in self._events.values() if one["time"] > start), key=lambda one: one["time"])
        return events if details else list(map(_without_details, events))

    def _unread_s(self) -> float:
        # The margin covers the clocks of other machines.
        return time.monotonic() - self._events_read + 2 * SAMPLE_S

    def _hit_percent(self, caches: dict[str, list[int]]) -> float | None:
        hits = misses = 0
        for name in caches.keys() & self._caches.keys():
            new_hits, new_misses = (now - before for now, before in zip(caches[name], self._caches[name], strict=True))
            # The counters of an instance start again when it restarts or changes its role.
            if min(new_hits, new_misses) >= 0:
                hits, misses = hits + new_hits, misses + new_misses
        self._caches = caches
        return round(100 * hits / (hits + misses), 2) if hits + misses else None


def _hour_ago() -> dt.datetime:
    return dt.datetime.now(dt.UTC) - dt.timedelta(seconds=KEPT_S)


def _without_details(event: dict[str, Any]) -> dict[str, Any]:
    subject = event["subject"] if event["kind"].startswith(_PUBLIC_SUBJECTS) else None
    return {**event, "subject": subject, "detail": None}

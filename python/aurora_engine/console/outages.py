"""The nodes and zones that the console has taken down.

The console ends these faults, and not the instance that started them. That instance may restart, and a new writer
numbers its faults from the start, so an old timer there could end another fault.
"""

from __future__ import annotations

import datetime as dt
import threading
from http import HTTPStatus
from typing import Any

from aurora_engine.console.errors import ApiError
from aurora_engine.console.instances import Instances

_RETRY_S = 1.0


class Outages:
    """Any thread may call it."""

    def __init__(self, instances: Instances) -> None:
        self._instances = instances
        self._lock = threading.Lock()
        self._by_id: dict[int, tuple[dict[str, Any], threading.Timer]] = {}
        self._is_closed = False

    def add(self, started: dict[str, Any], seconds: int) -> dict[str, Any]:
        """Ends a fault after ``seconds``. Returns it as the API shows it."""
        fault = {**started, "ends": dt.datetime.now(dt.UTC) + dt.timedelta(seconds=seconds)}
        with self._lock:
            self._schedule(fault, 0 if self._is_closed else seconds)
        return fault

    def pending(self) -> list[dict[str, Any]]:
        """Returns the faults whose time has not run out. Some may have ended in another way."""
        with self._lock:
            return [fault for fault, _ in self._by_id.values()]

    def close(self) -> None:
        """Ends all faults now, because the cluster may outlive the console."""
        self._is_closed = True
        for fault in self.pending():
            self._end(fault)

    def _schedule(self, fault: dict[str, Any], seconds: float) -> None:
        if fault["id"] in self._by_id:
            self._by_id[fault["id"]][1].cancel()
        timer = threading.Timer(seconds, self._end, [fault])
        timer.daemon = True
        self._by_id[fault["id"]] = fault, timer
        timer.start()

    def _end(self, fault: dict[str, Any]) -> None:
        has_ended = True
        try:
            self._instances.pick().call("end_fault", number=fault["id"], description=fault["description"])
        except ApiError as error:
            has_ended = error.status == HTTPStatus.NOT_FOUND
        with self._lock:
            if self._by_id.get(fault["id"], (None,))[0] is not fault:
                return
            if has_ended or self._is_closed:
                self._by_id.pop(fault["id"])[1].cancel()
            else:
                self._schedule(fault, _RETRY_S)
